// Looks up the fields of a document or a patch.
#pragma once
#include <algorithm>
#include <map>
#include <set>

#include "types/merge_patch.h"

namespace ptwop::types {

using PathSet = std::set<Path, std::less<>>;

/// Whether one of `paths` is at, above or below `path`.
inline bool overlaps(const PathSet& paths, const Path& path) {
  const auto below = paths.lower_bound(path);
  return (below != paths.end() && below->starts_with(path)) ||
         std::ranges::any_of(path_prefixes(path),
                             [&](BytesView above) { return paths.contains(above); });
}

/// The values of a document or a patch by path. Null counts as missing.
class Fields {
 public:
  /// `object` is empty for a document that does not exist. One whose paths would take too much
  /// memory counts as a single field.
  explicit Fields(Bytes object) : object_(std::move(object)) {
    if (object_.empty()) return;
    if (!is_storable_patch({}, object_))
      all_.emplace(Path(), object_);
    else
      each_patched_path(object_, [&](const Path& path, BytesView its) { all_.emplace(path, its); });
  }
  Fields(const Fields&) = delete;
  Fields& operator=(const Fields&) = delete;

  const Bytes& object() const { return object_; }
  const std::map<Path, BytesView>& all() const { return all_; }
  /// Returns an empty value if the field is missing, and nullopt if it has members.
  std::optional<BytesView> at(const Path& path) const {
    if (path.empty()) return object_;
    const auto field = all_.lower_bound(path);
    if (field == all_.end() || !field->first.starts_with(path)) return BytesView();
    return field->first == path ? std::optional(field->second) : std::nullopt;
  }

 private:
  const Bytes object_;
  std::map<Path, BytesView> all_;
};

/// True if a write that sets `path`, and turns `before` into `after`, ends the conflicts there. It
/// does not if it only repeats the value at `path`, and changes something else.
inline bool is_decision(const Fields& before, const Fields& after, const Path& path) {
  return before.object().empty() || after.object().empty() || before.object() == after.object() ||
         !after.at(path) || before.at(path) != after.at(path);
}

}  // namespace ptwop::types
