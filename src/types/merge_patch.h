// A document with some places changed: DAG-CBOR in, DAG-CBOR out.
#pragma once
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace ptwop::types {

/// A place in a document: the names on the way to it, each after its length (2 bytes). So what lies
/// below a place begins with the place, and byte order is the order of members. Empty: the document
/// itself.
using Path = Bytes;
inline constexpr size_t kPathBytesMax = 2048;
/// At the end of a path, where no name stands: not what the place holds, but that it is an object.
inline constexpr std::string_view kBeObject = "\xff\xff";

/// The places that a JSON Merge Patch (RFC 7396) changes, in byte order, with what they become;
/// empty: nothing.
void each_patched_path(BytesView patch,
                       const std::function<void(const Path&, BytesView value)>& visit);
/// These places alone.
std::vector<Path> paths_of(BytesView patch);
/// Whether the path to each of them has kPathBytesMax at most.
bool has_short_paths(BytesView patch);
/// A JSON Merge Patch that makes `to` of `from`, both objects; nothing where there is none.
std::optional<Bytes> patch_between(BytesView from, BytesView to);
/// The place itself and all above it, the document first.
std::vector<BytesView> path_prefixes(BytesView path);

struct PatchedPlace {
  Path path;
  Bytes value;  ///< Empty: nothing is there.
};
/// `places` in byte order: one that lies below another counts after it. What is on the way to them
/// and no object becomes one. Empty `document`: an empty object.
Bytes apply_paths(BytesView document, const std::vector<PatchedPlace>& places);

}  // namespace ptwop::types
