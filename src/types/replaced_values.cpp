#include "types/replaced_values.h"

#include <map>
#include <set>

#include "ipld/dag_cbor.h"
#include "types/doc.h"
#include "types/doc_fields.h"

namespace ptwop::types {
namespace {

/// For a patch with more paths, one scan of the document's paths is cheaper than a search for each.
constexpr size_t kSearchedPathsMax = 16;

/// What one operation overwrites in a stored document.
struct Overwritten {
  /// The paths that the operation sets. Unless it is a patch, that is only the empty one.
  PathSet paths;
  Document::PatchRanks patches;  ///< Has at least the patches at, above and below `paths`.
  std::set<Rank> writes;         ///< Those patches, and the winning `put`.
};

/// False for the operations that the search for conflicts lets overwrite nothing.
bool overwrites(const Operation& op) {
  if (doc_word(op) != DocWord::patch) return doc_word(op) != DocWord::free;
  ipld::CborReader patch(op.value);
  return patch.map() != 1 || !patch.key().starts_with(kKeepPrefix) || !patch.try_null();
}

Result<Overwritten> read_overwritten(const StateReader& state, const DocRow& row,
                                     const Operation& op) {
  Overwritten out;
  if (doc_word(op) == DocWord::patch)
    each_patched_path(op.value, [&](const Path& path, BytesView) { out.paths.insert(path); });
  else
    out.paths.emplace();
  if (!row.there()) return out;
  const PathSet whole{Path()};
  for (const Path& path : out.paths.size() > kSearchedPathsMax ? whole : out.paths) {
    PTWOP_TRY(auto patches, Document::patch_ranks(state, op.key, row, path));
    out.patches.merge(patches);
  }
  for (const auto& [path, rank] : out.patches)
    if (overlaps(out.paths, path)) out.writes.insert(rank);
  if (row.root != Rank{} && !is_tombstone(row.root)) out.writes.insert(row.root);
  return out;
}

/// True if a patch above `rank` has set `path`, or a path above or below it.
bool is_patched_later(const Document::PatchRanks& patches, const Path& path, const Rank& rank) {
  for (const BytesView above : path_prefixes(path))
    for (auto at = patches.lower_bound(above);
         at != patches.end() && (above == path ? at->first.starts_with(path) : at->first == above);
         ++at)
      if (at->second > rank) return true;
  return false;
}

/// Collects the markers that the operations of one write on one document need.
class UnseenValues {
 public:
  UnseenValues(const StateReader& state, const NodeSource& source, const ConflictContext& context,
               const std::function<bool(const OpId&)>& is_seen, const DocRow& row)
      : state_(state), source_(source), context_(context), is_seen_(is_seen), row_(row) {}

  Result<std::set<std::string>> run(const std::vector<Operation>& ops) {
    const std::string_view id = ops.front().key;
    PTWOP_TRY(DocConflicts conflicts, doc_conflicts(state_, id));
    for (DocConflict& one : conflicts.lost) {
      if (is_seen_(one.rank.id)) continue;
      listed_.emplace(one.rank, one.path);
      lost_.push_back(std::move(one));
    }
    if (!lost_.empty() && row_.there()) {
      PTWOP_TRY(value_, Document::value(state_, id, row_));
    }
    for (auto op = ops.begin(); op != ops.end(); ++op) {
      // With the `put` that follows it, an `over` is one write.
      if (doc_word(*op) == DocWord::over && op + 1 != ops.end() && doc_word(op[1]) == DocWord::put)
        continue;
      PTWOP_TRY(const Overwritten overwritten, read_overwritten(state_, row_, *op));
      for (const Rank& rank : overwritten.writes)
        if (!is_seen_(rank.id)) PTWOP_CHECK(add_replaced(*op, overwritten, rank));
      if (!lost_.empty()) add_decided(*op, overwritten.paths);
    }
    return std::move(markers_);
  }

 private:
  /// Adds the values of the write at `rank` that are in effect, and that `op` replaces.
  Result<void> add_replaced(const Operation& op, const Overwritten& overwritten, const Rank& rank) {
    PTWOP_TRY(const SourceNode node, source_.node(rank.id));
    PTWOP_TRY(const Bytes bytes, source_.operation(rank.id));
    PTWOP_TRY(const Operation old, doc_type().read(bytes));
    const Fields fields{Bytes(old.value)}, edit{Bytes(op.value)};
    const auto add = [&](const Path& path) {
      if (!listed_.contains({rank, path}) && !is_patched_later(overwritten.patches, path, rank))
        markers_.insert(DocConflict{.path = path, .writer = node.writer, .rank = rank}.marker());
    };
    for (const auto& [path, value] : fields.all()) {
      // An equal value is no conflict, unless it may be an increment.
      const bool is_repeated = doc_word(op) != DocWord::patch && edit.at(path) == value;
      if (!is_repeated && can_be_lost(context_, path) && overlaps(overwritten.paths, path))
        add(path);
    }
    // An empty document is a value too, which only a deletion replaces.
    if (rank == row_.root && old.value.size() == 1 && op.value.empty()) add({});
    return {};
  }

  /// Adds the listed conflicts that `op` ends, and applies it to `value_`.
  void add_decided(const Operation& op, const PathSet& paths) {
    const Fields before(value_), edit{Bytes(op.value)};
    value_ = doc_word(op) == DocWord::patch ? apply_merge_patch(value_, op.value) : edit.object();
    const Fields after(value_);
    for (const DocConflict& one : lost_) {
      const bool is_restored = !one.is_twin && edit.at(one.path) == one.value;
      if (overlaps(paths, one.path) && (is_restored || is_decision(before, after, one.path)))
        markers_.insert(one.marker());
    }
  }

  const StateReader& state_;
  const NodeSource& source_;
  const ConflictContext& context_;
  const std::function<bool(const OpId&)>& is_seen_;
  const DocRow& row_;
  std::vector<DocConflict> lost_;           ///< The listed conflicts of unseen writes...
  std::set<std::pair<Rank, Path>> listed_;  ///< ...and their places.
  Bytes value_;                             ///< The document so far, if `lost_` has any.
  std::set<std::string> markers_;
};

}  // namespace

Result<void> DocumentType::add_replaced(const StateReader& state, const Operation& op,
                                        std::vector<OpId>& replaced) const {
  PTWOP_TRY(const auto row, Document::row(state, op.key));
  if (!row || !overwrites(op)) return {};
  PTWOP_TRY(const Overwritten overwritten, read_overwritten(state, *row, op));
  for (const Rank& rank : overwritten.writes) replaced.push_back(rank.id);
  PTWOP_TRY(const DocConflicts conflicts, doc_conflicts(state, op.key));
  for (const DocConflict& one : conflicts.lost)
    if (overlaps(overwritten.paths, one.path)) replaced.push_back(one.rank.id);
  return {};
}

Result<KeepingOps> keep_replaced_values(const StateReader& state, const NodeSource& source,
                                        const ConflictContext& context,
                                        const std::vector<Bytes>& ops,
                                        const std::function<bool(const OpId&)>& is_seen) {
  std::map<std::string_view, std::vector<Operation>> by_document;
  for (const Bytes& bytes : ops) {
    PTWOP_TRY(const Operation op, doc_type().read(bytes));
    if (overwrites(op)) by_document[op.key].push_back(op);
  }
  KeepingOps out;
  for (const auto& [id, its_ops] : by_document) {
    PTWOP_TRY(const auto row, Document::row(state, id));
    if (!row) continue;
    PTWOP_TRY(const auto markers, UnseenValues(state, source, context, is_seen, *row).run(its_ops));
    if (markers.size() > kKeptValuesMax) continue;
    // With a base stamp of 0, a patch is void after an `over`, so that it leaves nothing behind.
    std::vector<Bytes>& to = row->there() || row->over != Rank{} ? out.separable : out.inseparable;
    for (const std::string& marker : markers)
      to.push_back(doc_patch_op(id, keeping_patch(marker), 0));
  }
  return out;
}

}  // namespace ptwop::types
