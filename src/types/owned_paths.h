// The path index of an `owned` channel. A key's path is the part after `~DID/`.
//
// Space::index has an entry for each author's key that holds a value and is not hidden: `\0`, 8,
// the escaped path, `~DID/` → the expiry (8), if any. The row `\0`, 9 records the progress of the
// pass that adds the keys of format 4.
#pragma once
#include "types/type.h"

namespace ptwop::types {

/// The keys of all authors begin with this.
inline constexpr std::string_view kAllAuthors = "~did:key:z6Mk";

/// Selects keys by their path, and orders them by path and then by author.
struct PathRange {
  std::string path;         ///< A prefix of the paths.
  std::string prefix = {};  ///< A prefix of the keys that includes `~DID/`. Empty for all authors.
  bool reverse = false;
  bool exact = false;  ///< `path` is the whole path.

  /// Errors: wrong_type; invalid_params if `prefix` covers neither all authors nor just one.
  static Result<PathRange> of(const Type& type, std::string_view path, std::string_view prefix,
                              bool reverse);
  bool contains(std::string_view key) const;
  /// True if a listing reaches `key` after `other`.
  bool is_after(std::string_view key, std::string_view other) const;
};

struct PathPage {
  std::vector<std::string> keys;
  std::optional<std::string> next;  ///< The `after` of the next page, if there may be one.
};
/// Returns up to `limit` keys that have a value at `now_ms`. To bound the work, the page ends early
/// after limits::kPageMax other keys. Error: overloaded, until the index is complete.
Result<PathPage> keys_by_path(const StateReader& state, const PathRange& range,
                              const std::optional<std::string>& after, size_t limit,
                              uint64_t now_ms);

/// Updates the entry of `row`, whose Type::gone_ms has changed. A missing row counts as 0.
Result<void> move_path_entry(State& state, BytesView row, uint64_t from_ms, uint64_t to_ms);

Result<bool> is_path_index_complete(const StateReader& state);
/// Continues to index the existing keys until `spend`, which gets each row's size, returns false.
/// Returns true once the index is complete.
Result<bool> build_path_index(State& state, const std::function<bool(size_t bytes)>& spend);

}  // namespace ptwop::types
