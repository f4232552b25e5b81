#include "types/owned_paths.h"

#include "base/limits.h"
#include "types/keys.h"
#include "types/owned.h"

namespace ptwop::types {
namespace {

constexpr BytesView kPathEntries("\0\x08", 2), kPathProgress("\0\x09", 2);
constexpr BytesView kAfterAuthors = "\x7f";  ///< Follows all keys that begin with `~`.
constexpr BytesView kEscapedEnd("\0\x01", 2);

/// Returns the `~DID/` of a key, or nothing if it has none.
std::string_view author_part(std::string_view key) {
  const size_t slash = key.find('/');
  return key.starts_with('~') && slash != key.npos ? key.substr(0, slash + 1) : "";
}

Bytes path_entry(std::string_view key) {
  const std::string_view author = author_part(key);
  return Bytes(kPathEntries).append(escaped(key.substr(author.size()))).append(author);
}

std::string key_of_path_entry(BytesView entry) {
  const size_t end = entry.rfind(kEscapedEnd);
  if (end == entry.npos) return {};
  std::string key(entry.substr(end + kEscapedEnd.size()));
  for (size_t i = kPathEntries.size(); i < end; i += entry[i] == '\0' ? 2 : 1) key += entry[i];
  return key;
}

using VisitPath = std::function<bool(std::string key, uint64_t gone_ms)>;

Result<void> scan_all_authors(const StateReader& state, const PathRange& range,
                              const std::optional<std::string>& after, const VisitPath& visit) {
  PTWOP_TRY(const bool complete, is_path_index_complete(state));
  if (!complete)
    return Error{Code::overloaded,
                 "The channel's path index is still being built. Try again in a moment.",
                 R"("retry_ms":1000)"};
  Bytes prefix = Bytes(kPathEntries) + escaped(range.path);
  if (!range.exact) prefix.resize(prefix.size() - kEscapedEnd.size());
  const KeyRange entries =
      page_range(prefix, after ? std::optional(path_entry(*after)) : std::nullopt, range.reverse);
  return state.scan(Space::index, entries.from, entries.until, range.reverse,
                    [&](BytesView entry, BytesView expiry) {
                      return visit(key_of_path_entry(entry),
                                   expiry.size() == 8 ? read_be64(expiry) : UINT64_MAX);
                    });
}

// One author's keys are stored in path order, so this reads nothing of other authors.
Result<void> scan_one_author(const StateReader& state, const PathRange& range,
                             const std::optional<std::string>& after, const VisitPath& visit) {
  const std::string first =
      std::max(range.prefix, std::string(author_part(range.prefix)) + range.path);
  if (!range.contains(first)) return {};
  KeyRange keys = page_range(first, after, range.reverse);
  if (range.exact) keys.until = std::min(keys.until, first + '\0');
  if (keys.until <= keys.from) return {};
  return state.scan(Space::state, keys.from, keys.until, range.reverse,
                    [&](BytesView key, BytesView stored) {
                      return visit(std::string(key), owned_type().gone_ms(stored));
                    });
}

}  // namespace

Result<PathRange> PathRange::of(const Type& type, std::string_view path, std::string_view prefix,
                                bool reverse) {
  if (&type != &owned_type())
    return fail(Code::wrong_type, R"(Only owned channels have a "path". Use "prefix" instead.)");
  if (kAllAuthors.starts_with(prefix)) return PathRange{std::string(path), "", reverse};
  if (author_part(prefix).empty())
    return fail(Code::invalid_params,
                "With a path, \"prefix\" must name one author, as in ~did:key:z6Mk…/. Omit it to "
                "read the records of all authors.");
  return PathRange{std::string(path), std::string(prefix), reverse};
}

bool PathRange::contains(std::string_view key) const {
  const std::string_view author = author_part(key), its_path = key.substr(author.size());
  return !author.empty() && key.starts_with(prefix) &&
         (exact ? its_path == path : its_path.starts_with(path));
}

bool PathRange::is_after(std::string_view key, std::string_view other) const {
  return reverse ? path_entry(key) < path_entry(other) : path_entry(key) > path_entry(other);
}

Result<PathPage> keys_by_path(const StateReader& state, const PathRange& range,
                              const std::optional<std::string>& after, size_t limit,
                              uint64_t now_ms) {
  PathPage page;
  size_t skipped = 0;
  const auto scan = range.prefix.empty() ? scan_all_authors : scan_one_author;
  PTWOP_CHECK(scan(state, range, after, [&](std::string key, uint64_t gone_ms) {
    if (gone_ms <= now_ms) {
      if (++skipped == limits::kPageMax) page.next = std::move(key);
    } else if (page.keys.size() == limit) {
      page.next = page.keys.back();
    } else {
      page.keys.push_back(std::move(key));
    }
    return !page.next;
  }));
  return page;
}

Result<void> move_path_entry(State& state, BytesView row, uint64_t from_ms, uint64_t to_ms) {
  if (from_ms == to_ms || author_part(row).empty()) return {};
  if (to_ms == 0) return state.erase(Space::index, path_entry(row));
  return state.put(Space::index, path_entry(row), to_ms == UINT64_MAX ? Bytes() : be64(to_ms));
}

Result<bool> is_path_index_complete(const StateReader& state) {
  PTWOP_TRY(const auto next, state.get(Space::index, kPathProgress));
  return next == kAfterAuthors;
}

Result<bool> build_path_index(State& state, const std::function<bool(size_t bytes)>& spend) {
  PTWOP_TRY(const auto next, state.get(Space::index, kPathProgress));
  std::vector<std::pair<Bytes, uint64_t>> rows;
  bool complete = true;
  PTWOP_CHECK(state.scan(Space::state, next.value_or("~"), kAfterAuthors, false,
                         [&](BytesView key, BytesView stored) {
                           rows.emplace_back(key, owned_type().gone_ms(stored));
                           return complete = spend(stored.size());
                         }));
  for (const auto& [key, gone_ms] : rows) PTWOP_CHECK(move_path_entry(state, key, 0, gone_ms));
  PTWOP_CHECK(state.put(Space::index, kPathProgress,
                        complete ? Bytes(kAfterAuthors) : rows.back().first + '\0'));
  return complete;
}

}  // namespace ptwop::types
