#include "types/doc_patches.h"

#include <algorithm>

#include "ipld/dag_cbor.h"
#include "types/doc.h"

namespace ptwop::types {
namespace {

/// True if `later` overwrites all `paths` of `patch`, and stays in effect whenever `patch` does,
/// even if the document is deleted and recreated.
bool covers(const Operation& later, const Operation& patch, const std::vector<Path>& paths) {
  if (later.upon && !(patch.upon && *patch.upon <= *later.upon)) return false;
  const std::vector<Path> its = paths_of(later.value);
  return std::ranges::all_of(paths, [&](const Path& path) {
    return std::ranges::any_of(path_prefixes(path), [&](BytesView place) {
      return std::ranges::binary_search(its, place, std::less<>());
    });
  });
}

/// Fast path: looks for a superseding patch among the later patches of the same list that `kept`
/// has cached. Also adds this patch to the cache.
std::optional<OpId> replaced_in_list(const Rank& rank, const Operation& patch,
                                     const std::vector<Path>& paths, RetentionWindow& kept) {
  if (!kept.is_past(rank.id)) return std::nullopt;
  kept.make_room();
  ipld::CborWriter document;
  document.text(patch.key).array(patch.upon.has_value()).unsigned_integer(patch.upon.value_or(0));
  std::optional<OpId> by;
  bool all = true;
  for (const Path& path : paths) {
    OpId& known = kept.replaced.try_emplace(document.out() + path, rank.id).first->second;
    if (known.list != rank.id.list) known = rank.id;
    all &= rank < rank_of(known, 0);
    by = known;
  }
  return all ? by : std::nullopt;
}

}  // namespace

Result<std::optional<OpId>> patch_replaced(const StateReader& state, const NodeSource& source,
                                           const DocRow& row, const Rank& rank,
                                           const Operation& patch, RetentionWindow& kept) {
  const std::vector<Path> paths = paths_of(patch.value);
  if (const auto by = replaced_in_list(rank, patch, paths, kept)) return by;
  PTWOP_TRY(const auto others, Document::later_patches(state, patch.key, row, rank,
                                                       paths.empty() ? Path() : paths[0]));
  for (const Rank& other : others) {
    if (!kept.is_past(other.id)) continue;
    PTWOP_TRY(const Bytes bytes, source.operation(other.id));
    PTWOP_TRY(const Operation later, doc_type().read(bytes));
    if (covers(later, patch, paths)) return std::optional(other.id);
  }
  return std::optional<OpId>();
}

}  // namespace ptwop::types
