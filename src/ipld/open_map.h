// Reads a DAG-CBOR map to which a later release may have added fields.
#pragma once
#include <optional>
#include <string_view>

#include "ipld/dag_cbor.h"

namespace ptwop::ipld {

/// Skips the fields that the caller does not ask for. They must be strict DAG-CBOR too, and all
/// keys must be in order. Every failure is recorded in the reader.
class OpenMap {
 public:
  /// The next item of `in` must be the map. `in` must outlive this object.
  explicit OpenMap(CborReader& in) : in_(in), size_(in.map()), left_(size_) {}

  size_t size() const { return size_; }
  /// Returns the reader, at the value of the required field `name`. Ask for fields in the order of
  /// their keys, and read each value before the next call.
  CborReader& field(std::string_view name) {
    while (in_.ok() && next_key() != name) in_.item();
    return in_;
  }
  /// Skips the rest of the map.
  void close() {
    while (in_.ok() && left_ > 0) {
      next_key();
      in_.item();
    }
  }
  void fail() { in_.fail(); }

 private:
  std::string_view next_key() {
    if (left_ == 0) {
      in_.fail();
      return {};
    }
    --left_;
    const std::string_view key = in_.key();
    if (last_key_ && !key_in_order(*last_key_, key)) in_.fail();
    last_key_ = key;
    return key;
  }

  CborReader& in_;
  size_t size_, left_;
  std::optional<std::string_view> last_key_;
};

}  // namespace ptwop::ipld
