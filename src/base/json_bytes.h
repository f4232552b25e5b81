// Reads the DAG-JSON form of bytes, which json::bytes_value() writes.
#pragma once
#include <optional>

#include "base/bytes.h"
#include "base/json.h"

namespace ptwop::json {

/// Returns nullopt for any other value.
inline std::optional<Bytes> as_bytes(const Value& value) {
  if (value.members.size() != 1 || value.members.front().name != "/") return std::nullopt;
  const Value& inner = value.members.front().value;
  if (inner.members.size() != 1 || inner.members.front().name != "bytes") return std::nullopt;
  return from_base64(inner.members.front().value.text);
}

}  // namespace ptwop::json
