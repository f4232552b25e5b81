// What the state says of one document (document.h).
#pragma once
#include <vector>

#include "types/lww.h"

namespace ptwop::types {

enum class DocWord : uint8_t { put, patch, del, over, hold, free };

/// A rank without a time: there is none.
struct DocRow {
  static constexpr size_t kSmallBytes = 4096;

  Rank last;  ///< Of all operations on it.
  DocWord last_word = DocWord::put;
  list::PublicKey last_writer;
  Rank over, root;  ///< What ended it last, and the `put` that counts.
  Rank del;         ///< Where that is the last word.
  Rank shown;       ///< The latest change that counts.
  list::PublicKey shown_writer;
  uint64_t expires_ms = 0;                    ///< 0: never
  uint64_t places = 0;                        ///< That are patched.
  uint64_t base_bytes = 0, places_bytes = 0;  ///< Of the `put`, of these.
  uint64_t marks = 0;                         ///< Of the patches at these.
  Bytes value;                                ///< DAG-CBOR, where `small`.

  struct Holds {
    Rank last;                             ///< The last of the operations that say who holds it.
    std::vector<list::PublicKey> holders;  ///< In order.
    bool operator==(const Holds&) const = default;
  };
  std::optional<Holds> holds;  ///< Somebody held it since the last `over`.

  bool small() const { return base_bytes + places_bytes <= kSmallBytes; }
  /// `b` has the value of the `put`.
  bool apart() const { return root != Rank{} && (places > 0 || !small()); }
  /// False: it never was, is over, or deleted.
  bool there() const { return shown != Rank{} && del == Rank{}; }
  /// When it goes by itself; 0: never.
  uint64_t expiry_ms() const { return there() ? expires_ms : 0; }
  bool live(uint64_t now_ms) const { return there() && (expires_ms == 0 || now_ms < expires_ms); }
  uint64_t version() const { return version_of(marks + mark_of(root.id) + mark_of(shown.id)); }
  /// What a patch made now stands on.
  uint64_t upon() const { return std::max(over, root).stamp; }
};

Bytes encode(const DocRow& row);
Result<DocRow> doc_row_from(BytesView stored);

}  // namespace ptwop::types
