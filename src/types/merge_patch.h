// JSON Merge Patch (RFC 7396) for DAG-CBOR documents.
#pragma once
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace ptwop::types {

/// A field path: the member names from the root, each prefixed with its length (2 bytes). A path is
/// thus a prefix of all paths below it, and byte order equals DAG-CBOR member order. The empty path
/// is the document itself.
using Path = Bytes;
inline constexpr size_t kPathBytesMax = 2048;
/// A marker in place of a path's last name. It makes the field an object without setting members.
inline constexpr std::string_view kBeObject = "\xff\xff";

/// Calls `visit` for each path that `patch` changes, in byte order, with the new value. An empty
/// value means that the field is removed, unless the path ends with kBeObject.
void each_patched_path(BytesView patch,
                       const std::function<void(const Path&, BytesView value)>& visit);
/// True if no path in `patch` is longer than kPathBytesMax.
bool has_short_paths(BytesView patch);
/// Each changed path is stored under a key that repeats the document's ID and the whole path, so a
/// patch can take hundreds of times its own size. This limits the keys of one write.
inline constexpr size_t kPatchKeyBytesMax = 16 << 20;
/// Returns the total size of those keys for `patch`.
size_t patch_key_bytes(std::string_view id, BytesView patch);
/// True if `patch` is within both of these limits.
inline bool is_storable_patch(std::string_view id, BytesView patch) {
  return has_short_paths(patch) && patch_key_bytes(id, patch) <= kPatchKeyBytesMax;
}
/// Returns a merge patch that turns the object `from` into the object `to`, or nullopt if no valid
/// patch can. `id` names the document.
std::optional<Bytes> patch_between(BytesView from, BytesView to, std::string_view id = {});
/// Returns the ancestors of `path`, starting at the root, followed by `path` itself.
std::vector<BytesView> path_prefixes(BytesView path);
/// Returns `path` as a JSON Pointer (RFC 6901).
std::string pointer_to(BytesView path);
/// Returns the path of the member `name` of the object at `path`.
Path member_path(Path path, std::string_view name);

struct PatchedPlace {
  Path path;
  Bytes value;  ///< Empty: the field is removed.
};
/// Returns `document` with `places` applied. They must be in byte order, so that a nested path is
/// applied after its parent. Ancestors that are not objects become objects. An empty `document` is
/// treated as an empty object.
Bytes apply_paths(BytesView document, const std::vector<PatchedPlace>& places);
/// Returns `document` with the merge patch `patch` applied.
Bytes apply_merge_patch(BytesView document, BytesView patch);

}  // namespace ptwop::types
