#include "types/repeated_winners.h"

#include "base/limits.h"
#include "types/doc.h"
#include "types/doc_conflicts.h"
#include "types/doc_fields.h"
#include "types/document.h"

namespace ptwop::types {
namespace {

void add_paths(PathSet& paths, const Fields& fields) {
  for (const auto& [path, value] : fields.all())
    if (!path.ends_with(kBeObject)) paths.insert(path);
}

/// A document as the earlier operations of the write have left it.
struct ContestedDoc {
  Bytes value;
  uint64_t upon = 0;
  std::vector<DocConflict> lost;  ///< Of its fields. Empty if there is nothing left to decide.
};

Result<ContestedDoc> read_contested(const StateReader& state, std::string_view id,
                                    uint64_t now_ms) {
  PTWOP_TRY(DocConflicts conflicts, doc_conflicts(state, id));
  std::erase_if(conflicts.lost, [](const DocConflict& one) { return one.path.empty(); });
  if (conflicts.lost.empty()) return ContestedDoc{};
  PTWOP_TRY(const auto row, Document::row(state, id));
  if (!row || !row->live(now_ms)) return ContestedDoc{};
  PTWOP_TRY(Bytes value, Document::value(state, id, *row));
  return ContestedDoc{std::move(value), row->upon(), std::move(conflicts.lost)};
}

/// Applies a patch or a put to `doc`, and appends the patches that it needs to `keeping`.
void apply_contested(ContestedDoc& doc, const Operation& op, std::vector<Bytes>& keeping) {
  const bool is_patch = doc_word(op) == DocWord::patch;
  const Fields before(doc.value);
  doc.value = is_patch ? apply_merge_patch(doc.value, op.value) : Bytes(op.value);
  if (doc.value == before.object()) return;  // The merge takes that as a decision.
  PathSet named, in_conflict;
  add_paths(named, Fields(Bytes(op.value)));
  if (!is_patch) add_paths(named, before);  // A put removes the fields that it omits.
  for (const DocConflict& one : doc.lost) in_conflict.insert(one.path);
  if (!std::ranges::all_of(
          named, [&](const Path& path) { return !path.empty() && overlaps(in_conflict, path); }))
    return;
  const Fields after(doc.value);
  std::erase_if(doc.lost, [&](const DocConflict& one) {
    const bool is_kept = (!is_patch || overlaps(named, one.path)) && after.at(one.path) &&
                         before.at(one.path) == after.at(one.path);
    if (is_kept) keeping.push_back(doc_patch_op(op.key, keeping_patch(one.marker()), doc.upon));
    return is_kept;
  });
}

}  // namespace

// The patches come first, so that they cannot undo a deletion by the same write.
Result<void> keep_repeated_winners(const StateReader& state, std::vector<Bytes>& ops,
                                   uint64_t now_ms) {
  PTWOP_TRY(const uint64_t conflicts, count_conflicts(state));
  if (conflicts == 0) return {};
  std::map<std::string_view, ContestedDoc> docs;
  std::vector<Bytes> keeping;
  size_t bytes = 0, key_bytes = 0;
  const auto measure = [&](const Bytes& encoded) -> Result<Operation> {
    PTWOP_TRY(const Operation op, doc_type().read(encoded));
    bytes += encoded.size();
    if (doc_word(op) == DocWord::patch) key_bytes += patch_key_bytes(op.key, op.value);
    return op;
  };
  for (const Bytes& encoded : ops) {
    PTWOP_TRY(const Operation op, measure(encoded));
    const auto [entry, is_new] = docs.try_emplace(op.key);
    ContestedDoc& doc = entry->second;
    if (doc_word(op) != DocWord::patch && doc_word(op) != DocWord::put) {
      doc = {};
    } else if (is_new) {
      PTWOP_TRY(doc, read_contested(state, op.key, now_ms));
    }
    if (!doc.lost.empty()) apply_contested(doc, op, keeping);
  }
  auto end = keeping.begin();
  for (; end != keeping.end(); ++end) {
    PTWOP_CHECK(measure(*end));
    if (bytes > limits::kBatchBytesMax || key_bytes > kPatchKeyBytesMax) break;
  }
  ops.insert(ops.begin(), keeping.begin(), end);
  return {};
}

}  // namespace ptwop::types
