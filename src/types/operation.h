// What an operation is: where it stands, and the forms that it may have.
#pragma once
#include <algorithm>
#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/bytes.h"
#include "list/position.h"

namespace ptwop::types {

/// Where an operation stands, equal on all replicas. `time` is the node's hybrid time (ms << 16 |
/// logical).
struct OpId {
  uint64_t time = 0;
  list::ListId list;
  uint64_t number = 0;  ///< The node's number in its list.
  uint32_t index = 0;   ///< The operation's place in the node, from 0.
  auto operator<=>(const OpId&) const =
      default;  ///< The channel's order: (time, list, number, index).
};

/// What may stand in an operation after its word.
enum class Item : uint8_t {
  none,
  key,      ///< 1 to limits::kKeyBytesMax bytes of UTF-8.
  value,    ///< Any IPLD data, up to limits::kValueBytesMax.
  integer,  ///< 64 bits with sign.
  time_ms,  ///< Not 0.
  entry,    ///< The place of another operation (keys.h).
  object,   ///< A value with members.
  patch,    ///< The same, whose names are no longer than merge_patch.h allows.
  upon,     ///< A stamp (document.h).
  holder    ///< Who holds a document: a public key.
};

/// {"put", {Item::key, Item::value}} stands for ["put", key, value] (DAG-CBOR).
struct Form {
  std::string_view word;
  std::array<Item, 3> items{};
  size_t size() const {  ///< How many items it has.
    return static_cast<size_t>(std::ranges::find(items, Item::none) - items.begin());
  }
};

/// An operation, read. What its form does not have is empty.
struct Operation {
  std::string_view word;
  std::string_view key;
  BytesView value;
  int64_t integer = 0;
  uint64_t time_ms = 0;
  OpId entry;
  std::optional<uint64_t> upon;
  list::PublicKey holder;
  uint64_t stamp = 0;  ///< That it carries (lww.h); 0: none.
};

}  // namespace ptwop::types
