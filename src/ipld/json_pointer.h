// JSON Pointer (RFC 6901) lookup in IPLD data.
#pragma once
#include <optional>
#include <string_view>

#include "base/bytes.h"

namespace ptwop::ipld {

/// True if `pointer` is empty or a sequence of `/name` segments, where `~0` escapes `~` and `~1`
/// escapes `/`.
bool valid_pointer(std::string_view pointer);

/// Returns the item at `pointer` in the strict DAG-CBOR `value`, or nullopt if there is none. A
/// pointer cannot descend into byte strings or links.
std::optional<BytesView> at_pointer(BytesView value, std::string_view pointer);

}  // namespace ptwop::ipld
