#include "types/doc_conflicts.h"

#include <map>
#include <memory>

#include "base/limits.h"
#include "types/doc.h"
#include "types/past.h"

namespace ptwop::types {
namespace {

/// Whether the writer of `by` had seen `of`. A full version vector may have had no room for the
/// list of `of`. That is assumed for the writer's own lists, and for writes before the window.
bool had_seen(const OpContext& by, const Causality& causality, const OpContext& of) {
  if (by.id.list == of.id.list) return true;
  const auto named = std::ranges::find(causality.seen, of.id.list, &list::At::list);
  if (named != causality.seen.end()) return named->position.number >= of.id.number;
  return causality.seen.size() == limits::kSeenMax && by.id.time > of.id.time &&
         (by.writer == of.writer || of.id.time >> 16 < causality.since_ms);
}

/// Visits each field of a document, with an empty value for null. A document whose paths would
/// take too much memory counts as one field.
void each_field(BytesView object, const std::function<void(const Path&, BytesView)>& visit) {
  if (has_short_paths(object) && patch_key_bytes({}, object) <= kPatchKeyBytesMax)
    each_patched_path(object, visit);
  else
    visit({}, object);
}

/// Takes the operations of one document, newest first.
class ConflictFinder {
 public:
  /// `value` is the document, or empty if it does not exist.
  ConflictFinder(const DocRow& row, Bytes value, uint64_t since_ms)
      : row_(row), value_(std::move(value)), since_ms_(since_ms) {
    if (value_.empty()) return;
    each_field(value_, [this](const Path& path, BytesView field) {
      if (!field.empty()) fields_.emplace(path, field);
    });
  }

  bool is_full() const {
    return found.size() >= kDocConflictsMax || bytes_ >= limits::kPageBytesMax;
  }

  void add(const Rank& rank, const SourceNode& node, const Operation& op) {
    const auto write = std::make_shared<Write>(Write{{rank.id, node.writer}, {}, doc_word(op)});
    for (const auto& [list, position] : node.seen) write->seen.push_back({list, position});
    if (write->word == DocWord::patch) {
      write->is_void = op.upon && *op.upon < row_.over.stamp;
      each_patched_path(op.value, [&](const Path& path, BytesView value) {
        judge(*write, path, value);
        later_[path].try_emplace(rank.id.list, write);
      });
      return;
    }
    if (write->word == DocWord::free) return;
    if (write->word == DocWord::put || write->word == DocWord::hold) {
      each_field(op.value, [&](const Path& path, BytesView value) { judge(*write, path, value); });
    } else if (!std::exchange(has_removal_, true) && write->word == DocWord::del) {
      judge(*write, {}, {});
    }
    later_[{}].try_emplace(rank.id.list, write);
  }

  std::vector<DocConflict> found;

 private:
  struct Write {
    OpContext at;
    std::vector<list::At> seen;
    DocWord word;
    bool is_void = false;  ///< A patch to a document that was deleted or created again.
  };
  /// The newest write of each list, which has seen the most.
  using Writes = std::map<list::ListId, std::shared_ptr<const Write>>;

  bool is_current(const Path& path, BytesView value) const {
    if (path.empty()) return value == value_;
    const auto field = fields_.lower_bound(path);
    if (field == fields_.end() || !field->first.starts_with(path)) return value.empty();
    return field->first == path && field->second == value;
  }

  void judge(const Write& write, const Path& path, BytesView value) {
    if (is_full() || path.ends_with(kBeObject)) return;
    bool is_overwritten = write.is_void, is_resolved = false, is_patched = false;
    const auto look = [&](const Writes& writes) {
      for (const auto& [list, later] : writes) {
        is_overwritten = true;
        is_patched |= later->word == DocWord::patch && !later->is_void;
        is_resolved |= had_seen(later->at, {later->seen, since_ms_}, write.at);
      }
    };
    for (const BytesView above : path_prefixes(path))
      if (const auto at = later_.find(above); at != later_.end()) look(at->second);
    for (auto at = later_.upper_bound(path);
         !is_resolved && at != later_.end() && at->first.starts_with(path); ++at)
      look(at->second);
    if (!is_overwritten || is_resolved) return;
    // Two patches conflict even with equal values, because each may have computed `n + 1`.
    const bool is_repeated = write.word == DocWord::patch && is_patched && !value.empty();
    if (!is_repeated && is_current(path, value)) return;
    bytes_ += path.size() + value.size();
    found.push_back({path, Bytes(value), write.at.writer, write.at.id.time >> 16});
  }

  const DocRow& row_;
  const Bytes value_;
  const uint64_t since_ms_;
  std::map<Path, BytesView> fields_;           ///< Of `value_`.
  std::map<Path, Writes, std::less<>> later_;  ///< The operations so far, by the paths they set.
  bool has_removal_ = false;                   ///< One of them is a `del` or an `over`.
  size_t bytes_ = 0;
};

}  // namespace

Result<std::vector<DocConflict>> doc_conflicts(const StateReader& state, const NodeSource& source,
                                               std::string_view id, uint64_t now_ms,
                                               uint64_t since_ms) {
  PTWOP_TRY(const auto row, Document::row(state, id));
  if (!row || (row->there() && !row->live(now_ms))) return std::vector<DocConflict>();
  std::vector<Rank> ranks;
  PTWOP_CHECK(Document::operations(state, id, *row, {}, [&](const Rank& rank, DocWord word) {
    // A document that its last holder has released is meant to vanish with all its changes.
    if (word == DocWord::free && rank == row->over) {
      std::erase_if(ranks, [&](const Rank& above) { return above > row->shown; });
      return false;
    }
    if (is_tombstone(rank)) return false;  // What ranks below it is about to be erased.
    ranks.push_back(rank);
    return true;
  }));
  Bytes value;
  if (row->there()) {
    PTWOP_TRY(value, Document::value(state, id, *row));
  }
  ConflictFinder finder(*row, std::move(value), since_ms);
  for (auto rank = ranks.begin(); rank != ranks.end() && !finder.is_full(); ++rank) {
    PTWOP_TRY(const SourceNode node, source.node(rank->id));
    PTWOP_TRY(const Bytes bytes, source.operation(rank->id));
    PTWOP_TRY(const Operation op, doc_type().read(bytes));
    finder.add(*rank, node, op);
  }
  return std::move(finder.found);
}

Result<std::vector<std::string>> doc_hints(const StateReader& state, std::string_view prefix,
                                           const std::optional<std::string>& after, size_t limit) {
  const KeyRange range = page_range(
      doc_hint_key(prefix), after ? std::optional(doc_hint_key(*after)) : std::nullopt, false);
  std::vector<std::string> ids;
  PTWOP_CHECK(
      state.scan(Space::index, range.from, range.until, false, [&](BytesView key, BytesView) {
        ids.emplace_back(key.substr(kDocHintPrefix.size()));
        return ids.size() < limit;
      }));
  return ids;
}

// If each operation arrives in rank order and has seen the one before, no two are concurrent. But a
// replica stops waiting for a node's dependencies, so a few earlier operations are checked too.
Result<bool> may_conflict(const StateReader& state, std::string_view id, const DocRow& row,
                          const OpContext& at, const Rank& rank) {
  if (!at.causality || row.last == Rank{} || is_tombstone(rank)) return false;
  if (rank < row.last) return true;
  // A tombstone hides its writer's position, but voids the patches that have not seen the original.
  if (is_tombstone(row.last)) return row.last.stamp != rank.stamp;
  if (row.last.id.list == at.id.list) return false;
  bool is_unseen = false;
  size_t left = 16;
  PTWOP_CHECK(Document::operations(state, id, row, {}, [&](const Rank& earlier, DocWord) {
    if (is_tombstone(earlier) || earlier.id.list == at.id.list) return false;
    const list::PublicKey writer =
        earlier.id.list == row.last.id.list ? row.last_writer : list::PublicKey{};
    is_unseen = !had_seen(at, *at.causality, {earlier.id, writer});
    return !is_unseen && --left > 0;
  }));
  return is_unseen;
}

Result<void> add_doc_hints(State& state) {
  return each_row(state, {}, {}, false, [&](const Bytes& id) -> Result<bool> {
    PTWOP_TRY(const auto row, Document::row(state, id));
    bool is_shared = false;
    PTWOP_CHECK(Document::operations(state, id, *row, {}, [&](const Rank& rank, DocWord) {
      is_shared = rank.id.list != row->last.id.list;
      return !is_shared;
    }));
    if (is_shared) PTWOP_CHECK(state.put(Space::index, doc_hint_key(id), {}));
    return true;
  });
}

}  // namespace ptwop::types
