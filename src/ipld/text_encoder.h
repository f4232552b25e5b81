// Encodes DAG-JSON text as DAG-CBOR, in one pass and without a tree. Defined in dag_json.cpp.
#pragma once
#include <span>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/json_text.h"
#include "base/result.h"

namespace ptwop::ipld {

/// Keeps its buffers, so use one encoder for many values.
class TextEncoder {
 public:
  /// Consumes the next value of `in`, which lies inside `depth` arrays or maps. Returns the same
  /// bytes as cbor_from_json, valid until the next call. Fails for the same values, but only
  /// cbor_from_json makes the error complete. After an error, the position of `in` is unspecified.
  Result<BytesView> encode(json::Scanner& in, size_t depth = 0);

 private:
  struct Extent {
    size_t at, size;
  };

  Result<void> append(json::Scanner& in, size_t depth);
  /// Returns the decoded text, within `out_`.
  BytesView append_text(std::string_view literal);
  /// Takes a number, a boolean or null.
  Result<void> append_literal(std::string_view token);
  Result<void> append_items(json::Scanner& in, size_t depth);
  Result<void> append_members(json::Scanner& in, size_t depth);
  void sort_members(size_t start, std::span<Extent> members);
  void insert_head(size_t at, char major_type, size_t count);

  Bytes out_, unsorted_;
  std::vector<Extent> members_;  ///< Of all open maps, within `out_`.
};

}  // namespace ptwop::ipld
