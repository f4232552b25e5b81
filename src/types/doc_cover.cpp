#include "types/doc_cover.h"

#include <algorithm>

#include "types/doc.h"

namespace ptwop::types {
namespace {

/// The search for earlier patches looks at this many operations of the document at most.
constexpr size_t kSearchedOperationsMax = 1024;

/// The fields that a patch writes, and the stamp of the `put` or `over` that it is based on.
struct PatchFields {
  std::set<Path> paths;
  uint64_t upon = UINT64_MAX;

  bool overwrites(BytesView path) const {
    return std::ranges::any_of(path_prefixes(path),
                               [this](BytesView prefix) { return paths.contains(Path(prefix)); });
  }
};

/// Any other operation writes the whole document, which is the empty path.
Result<PatchFields> read_fields(const NodeSource& source, const OpId& id) {
  PTWOP_TRY(const Bytes bytes, source.operation(id));
  PTWOP_TRY(const Operation op, doc_type().read(bytes));
  if (doc_word(op) != DocWord::patch) return PatchFields{{Path()}};
  return PatchFields{paths_beyond(op.key, op.value, {}), op.upon.value_or(UINT64_MAX)};
}

/// Returns the newest patches before `since_ms` that together overwrite `paths`, the erased fields.
/// A `del` has no fields, and any patch overrides it. The result is empty if there are no such
/// patches, or if the whole document was replaced in between.
Result<std::vector<OpId>> earlier_patches(const StateReader& state, const NodeSource& source,
                                          const ErasedOperation& erased, std::set<Path> paths,
                                          uint64_t since_ms) {
  PTWOP_TRY(const auto row, Document::row(state, erased.op.key));
  if (!row) return std::vector<OpId>();
  const Rank erased_rank = rank_of(erased.id, erased.op.stamp);
  // An `over` may discard a patch that is based on anything older, and spare the erased operation.
  const uint64_t upon_min = std::min(erased.op.upon.value_or(erased_rank.stamp), row->over.stamp);
  std::vector<OpId> patches;
  size_t searched = 0;
  Result<PatchFields> patch = PatchFields{};
  const auto visit = [&](const Rank& rank, DocWord word) {
    if (rank <= erased_rank || ++searched > kSearchedOperationsMax) return false;
    if (word != DocWord::patch) return word == DocWord::del;
    patch = read_fields(source, rank.id);
    if (!patch) return false;
    if (patch->upon < upon_min) return true;
    const auto is_overwritten = [&patch](const Path& path) { return patch->overwrites(path); };
    if (paths.empty() || std::erase_if(paths, is_overwritten) > 0) patches.push_back(rank.id);
    return !paths.empty();
  };
  PTWOP_CHECK(Document::operations(state, erased.op.key, *row, Rank{since_ms << 16, {}}, visit));
  if (!patch) return patch.error();
  return paths.empty() ? patches : std::vector<OpId>();
}

}  // namespace

std::set<Path> paths_beyond(BytesView id, BytesView object, BytesView rest) {
  if (!is_storable_patch(id, object)) return {Path()};
  std::set<Path> paths;
  each_patched_path(object, [&](const Path& path, BytesView) { paths.insert(path); });
  if (!rest.empty() && has_short_paths(rest))
    each_patched_path(rest, [&](const Path& path, BytesView value) {
      if (!value.empty()) paths.erase(path);
    });
  return paths;
}

Result<std::vector<OpId>> superseding_writes(const StateReader& state, const NodeSource& source,
                                             const ErasedOperation& erased, uint64_t since_ms,
                                             std::vector<OpId> current) {
  const auto is_recent = [since_ms](const OpId& write) { return write.time >> 16 >= since_ms; };
  // Patches can supersede a patch, a `del`, or single fields of a `put`.
  const DocWord word = doc_word(erased.op);
  if (std::ranges::none_of(current, is_recent) ||
      (word != DocWord::patch && word != DocWord::del && erased.rest.empty()))
    return current;
  std::set<Path> paths;
  if (word != DocWord::del) paths = paths_beyond(erased.op.key, erased.op.value, erased.rest);
  bool has_other_fields = false;
  for (const OpId& write : current) {
    if (has_other_fields || !is_recent(write)) continue;
    PTWOP_TRY(const PatchFields fields, read_fields(source, write));
    has_other_fields = !std::ranges::includes(paths, fields.paths);
  }
  if (!has_other_fields) return current;
  PTWOP_TRY(auto earlier, earlier_patches(state, source, erased, std::move(paths), since_ms));
  return earlier.empty() ? current : earlier;
}

}  // namespace ptwop::types
