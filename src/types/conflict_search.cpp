#include "types/conflict_search.h"

#include <map>
#include <memory>
#include <ranges>
#include <set>

#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "types/doc.h"
#include "types/doc_fields.h"
#include "types/tables.h"

namespace ptwop::types {
namespace {

struct Edit {
  Edit(const Rank& its_rank, SourceNode its_node, const Operation& op)
      : rank(its_rank),
        node(std::move(its_node)),
        word(doc_word(op) == DocWord::hold ? DocWord::put : doc_word(op)),
        upon(op.upon),
        fields(Bytes(op.value)) {}

  Bytes applied_to(BytesView document) const {
    return word == DocWord::patch ? apply_merge_patch(document, fields.object()) : fields.object();
  }

  const Rank rank;
  const SourceNode node;
  const DocWord word;
  const std::optional<uint64_t> upon;
  const Fields fields;
  /// The document on the writer's replica, once loaded. For a patch, other fields may be missing.
  std::optional<Fields> before, after;
};

bool in_one_node(const Rank& a, const Rank& b) {
  return a.id.list == b.id.list && a.id.number == b.id.number && a.id.time == b.id.time;
}

bool is_number_item(std::optional<BytesView> value) {
  const ipld::CborKind kind = ipld::CborReader(value.value_or("")).peek();
  return kind == ipld::CborKind::uint || kind == ipld::CborKind::nint ||
         kind == ipld::CborKind::real;
}

class ConflictSearch {
 public:
  ConflictSearch(const StateReader& state, const NodeSource& source, const ConflictContext& context,
                 std::string_view id, const DocRow& row, const PendingSearch& changes)
      : state_(state), source_(source), context_(context), id_(id), row_(row), changes_(changes) {}

  Result<FoundConflicts> run(DocConflicts known) {
    PTWOP_TRY(const Rank from, first_to_replay());
    const bool is_past_undone = std::ranges::any_of(
        changes_.undone, [this](const OpId& op) { return is_past(op.time >> 16); });
    for (const DocConflict& one : known.lost)
      open_.emplace(one.path, Value{one, true, is_past(one.lost_ms) && !is_past_undone});
    if (row_.over < from) over_ = row_.over.stamp;
    std::vector<std::pair<Rank, DocWord>> ops;
    PTWOP_CHECK(Document::operations_after(state_, id_, row_, {from.stamp, {}},
                                           [&](const Rank& rank, DocWord word) {
                                             if (rank >= from) ops.emplace_back(rank, word);
                                             return true;
                                           }));
    for (size_t i = 0; i < ops.size(); ++i) {
      const auto& [rank, word] = ops[i];
      const bool is_last_release = word == DocWord::free && rank == row_.over;
      if (word == DocWord::over || is_last_release) {
        over_ = rank.stamp;
        is_released_ = is_last_release;
      }
      // An ephemeral document is meant to vanish with all its changes.
      if (is_last_release)
        std::erase_if(open_, [&](const auto& one) { return one.second.rank < row_.over; });
      if (word == DocWord::free) continue;
      // With the `put` that follows it, an `over` is one write.
      if (word == DocWord::over && i + 1 < ops.size() && ops[i + 1].second == DocWord::put &&
          in_one_node(rank, ops[i + 1].first)) {
        const Rank& over = ops[i].first;
        end_each(over, [&](const Value& one) { return one.is_deletion() && one.rank < over; });
        continue;
      }
      PTWOP_TRY(const auto edit, read(rank));
      PTWOP_CHECK(replay(*edit));
    }
    PTWOP_TRY(DocConflicts open, conclude(std::move(known)));
    return FoundConflicts{std::move(open), std::move(ended_)};
  }

 private:
  /// A value that no later write has replaced knowingly.
  struct Value : DocConflict {
    bool is_lost = false;
    /// It was lost before the history window. Compaction may have erased the operations that would
    /// show that, so an operation from before the window is not judged against it a second time.
    bool is_old = false;
    bool is_deletion() const { return path.empty() && value.empty(); }
  };
  using Open = std::multimap<Path, Value, std::less<>>;

  bool is_past(uint64_t time_ms) const { return time_ms < context_.since_ms; }

  /// A void patch is judged against the writes since the first `over` that it missed. So the replay
  /// begins no later than that `over`, for each patch that it includes.
  Result<Rank> first_to_replay() const {
    Rank from = changes_.from;
    if (row_.over == Rank{} || from == Rank{}) return from;
    // The lowest base stamp of the patches from `from` on, and of all that were visited.
    uint64_t upon = row_.over.stamp, visited_upon = upon;
    const auto take = [&](const Rank& rank, DocWord word) -> Result<bool> {
      if (rank < from && (upon == row_.over.stamp || rank.stamp <= upon)) return false;
      if (word == DocWord::patch) {
        PTWOP_TRY(const Bytes bytes, source_.operation(rank.id));
        PTWOP_TRY(const Operation op, doc_type().read(bytes));
        visited_upon = std::min(visited_upon, op.upon.value_or(visited_upon));
      }
      if (word == DocWord::over) from = std::min(from, rank);
      if (rank >= from) upon = visited_upon;
      return true;
    };
    PTWOP_CHECK(each_before(std::nullopt, take));
    return from;
  }

  /// Visits the operations below `rank`, or all, from the highest down, while `take` returns true.
  Result<void> each_before(const std::optional<Rank>& rank, const auto& take) const {
    Result<bool> more = true;
    PTWOP_CHECK(Document::operations(state_, id_, row_, rank, [&](const Rank& at, DocWord word) {
      return (more = take(at, word)) && *more;
    }));
    return more ? Result<void>() : more.error();
  }

  Result<std::unique_ptr<Edit>> read(const Rank& rank) const {
    PTWOP_TRY(SourceNode node, source_.node(rank.id));
    PTWOP_TRY(const Bytes bytes, source_.operation(rank.id));
    PTWOP_TRY(const Operation op, doc_type().read(bytes));
    return std::make_unique<Edit>(rank, std::move(node), op);
  }

  bool had_seen(const Edit& edit, const OpId& other, const list::PublicKey& writer) const {
    return types::had_seen(context_, edit.node, edit.rank, other, writer);
  }

  /// True if the writer of `edit` had seen an `over` that makes `patch` void.
  Result<bool> knew_void(const Edit& edit, const Edit& patch) const {
    if (!patch.upon || *patch.upon >= row_.over.stamp) return false;
    std::vector<OpId> overs;
    PTWOP_CHECK(
        Document::operations(state_, id_, row_, patch.rank, [&](const Rank& at, DocWord word) {
          if (word == DocWord::over && at.stamp > *patch.upon) overs.push_back(at.id);
          return at.stamp > *patch.upon;
        }));
    for (const OpId& over : overs) {
      PTWOP_TRY(const SourceNode node, source_.node(over));
      if (had_seen(edit, over, node.writer)) return true;
    }
    return false;
  }

  /// Loads `before` and `after` from the operations that the writer had seen.
  Result<void> load_documents(Edit& edit, bool whole = false) const {
    if (edit.before) return {};
    std::set<Path> missing;
    for (const auto& field : edit.fields.all()) missing.insert(field.first);
    whole |= edit.word != DocWord::patch;
    std::vector<std::unique_ptr<Edit>> earlier;
    const auto take = [&](const Rank& rank, DocWord word) -> Result<bool> {
      if (word == DocWord::free ||
          (word == DocWord::over && rank.id.index + 1 == edit.rank.id.index &&
           in_one_node(rank, edit.rank) && edit.word == DocWord::put))
        return true;
      PTWOP_TRY(auto one, read(rank));
      if (!had_seen(edit, rank.id, one->node.writer)) return true;
      if (word == DocWord::over || word == DocWord::del)
        return word == DocWord::del && !earlier.empty();
      PTWOP_TRY(const bool is_void, knew_void(edit, *one));
      if (is_void) return true;
      for (const auto& field : one->fields.all()) missing.erase(field.first);
      earlier.push_back(std::move(one));
      return word == DocWord::patch && (whole || !missing.empty());
    };
    PTWOP_CHECK(each_before(edit.rank, take));
    Bytes document;
    for (const auto& one : earlier | std::views::reverse) document = one->applied_to(document);
    edit.after.emplace(edit.applied_to(document));
    edit.before.emplace(std::move(document));
    return {};
  }

  /// See is_decision().
  Result<bool> decides(Edit& edit, const Path& path) const {
    if (edit.fields.object().empty()) return true;
    PTWOP_CHECK(load_documents(edit));
    return is_decision(*edit.before, *edit.after, path);
  }

  bool may_add(const Edit& edit) const {
    return edit.word == DocWord::patch &&
           (!context_.marks_additions || edit.fields.all().contains(marker_));
  }

  /// For concurrent writes of equal values: true if an increment may be lost.
  Result<bool> are_twins(Edit& edit, const Value& other) const {
    if (context_.marks_additions)
      return edit.word == DocWord::patch && (may_add(edit) || other.may_add);
    if (!may_add(edit) || !other.may_add || !is_number_item(other.value)) return false;
    PTWOP_CHECK(load_documents(edit));
    const auto before = edit.before->at(other.path);
    return is_number_item(before) && before != other.value;
  }

  /// Returns false if `value`, which `edit` covers, can no longer be a conflict.
  Result<bool> survives(Edit& edit, bool is_void, Value& value) const {
    if (value.rank >= edit.rank) return true;
    if (value.is_old && is_past(written_ms(edit.rank)) && !changes_.applied.contains(edit.rank.id))
      return true;
    // A tombstone tells what an admin's replica held, and not what a user has seen.
    const bool is_seen = !(is_tombstone(edit.rank) && value.learned_ms) &&
                         had_seen(edit, value.rank.id, value.writer);
    if (is_void) return !(is_seen && value.is_lost);
    const bool is_equal = edit.fields.at(value.path) == value.value ||
                          (value.path.empty() && value.value.size() == 1 &&  // An empty document.
                           !edit.fields.object().empty());
    if (is_seen) {
      if (!value.is_lost || (is_equal && !value.is_twin)) return false;
      PTWOP_TRY(const bool is_decided, decides(edit, value.path));
      return !is_decided;
    }
    if (is_equal) {
      PTWOP_TRY(value.is_twin, are_twins(edit, value));
      if (!value.is_twin) return false;
    }
    value.is_lost = true;
    if (!value.lost_ms) value.lost_ms = std::max(value.time_ms(), written_ms(edit.rank));
    return true;
  }

  Open::iterator end_value(const Rank& by, Open::iterator at) {
    if (at->second.is_lost && at->second.learned_ms) ended_[by.id].push_back(std::move(at->second));
    return open_.erase(at);
  }
  void end_each(const Rank& by, const auto& is_ended) {
    for (auto at = open_.begin(); at != open_.end();)
      at = is_ended(at->second) ? end_value(by, at) : std::next(at);
  }

  /// Lets `edit` meet the values at, above and below `path`.
  Result<void> overwrite(Edit& edit, bool is_void, const Path& path) {
    for (const BytesView above : path_prefixes(path))
      for (auto at = open_.lower_bound(above);
           at != open_.end() &&
           (above == path ? at->first.starts_with(path) : at->first == above);) {
        PTWOP_TRY(const bool stays, survives(edit, is_void, at->second));
        at = stays ? std::next(at) : end_value(edit.rank, at);
      }
    return {};
  }

  void add(const Edit& edit, bool is_void, const Path& path, BytesView bytes) {
    Value value{{path, Bytes(bytes), edit.node.writer, edit.rank}, is_void};
    value.may_add = may_add(edit);
    if (is_void) value.lost_ms = std::max(value.time_ms(), over_ >> 16);
    for (auto [at, end] = open_.equal_range(path); at != end; ++at) {
      Value& other = at->second;
      if (is_void && !other.is_lost && other.value == bytes) return;
      if (other.rank != edit.rank) continue;
      if (other.is_old) return;
      // It is known already, but the write that it lost to may have been undone.
      other.is_lost = is_void;
      other.is_twin = false;
      return;
    }
    open_.emplace(path, std::move(value));
  }

  /// Returns false unless `edit` is a keeping_patch().
  bool keep(const Edit& edit) {
    const auto& fields = edit.fields.all();
    if (edit.word != DocWord::patch || fields.size() != 1) return false;
    const auto& [path, value] = *fields.begin();
    if (!value.empty() || path.size() < 2 || !path.substr(2).starts_with(kKeepPrefix)) return false;
    end_each(edit.rank,
             [marker = path.substr(2)](const Value& one) { return one.marker() == marker; });
    return true;
  }

  Result<void> replay(Edit& edit) {
    if (keep(edit)) return {};
    // A patch to a document that was deleted or created again.
    const bool is_void = edit.upon && *edit.upon < over_;
    if (is_void && is_released_) return {};
    if (edit.word != DocWord::patch) PTWOP_CHECK(overwrite(edit, false, {}));
    bool has_fields = false;
    for (const auto& [path, value] : edit.fields.all()) {
      if (edit.word == DocWord::patch) PTWOP_CHECK(overwrite(edit, is_void, path));
      if (is_tombstone(edit.rank) || !can_be_lost(context_, path)) continue;
      add(edit, is_void, path, value);
      has_fields = true;
    }
    const bool is_whole = edit.word == DocWord::put || edit.word == DocWord::del;
    if (is_whole && !has_fields && !is_tombstone(edit.rank) && edit.fields.object().size() <= 1)
      add(edit, false, {}, edit.fields.object());
    return {};
  }

  Result<DocConflicts> conclude(DocConflicts out) {
    out.lost.clear();
    std::erase_if(open_, [](const auto& one) { return !one.second.is_lost; });
    if (open_.empty()) return out;
    PTWOP_TRY(Bytes document, row_.there() ? Document::value(state_, id_, row_) : Bytes());
    const Fields now(std::move(document));
    for (auto& [path, value] : open_)
      if (value.is_twin || now.at(path) != value.value) out.lost.push_back(std::move(value));
    std::ranges::stable_sort(out.lost, std::greater(), &DocConflict::rank);
    if (row_.there()) {
      out.deleted.clear();
    } else if (!out.lost.empty()) {
      PTWOP_CHECK(keep_deleted(out));
    }
    for (DocConflict& one : out.lost)
      if (!one.learned_ms) one.learned_ms = context_.now_ms;
    return out;
  }

  /// A conflict that was known before may have lost its operation to compaction.
  Result<void> keep_deleted(DocConflicts& out) const {
    const auto newest = std::ranges::find(out.lost, 0U, &DocConflict::learned_ms);
    if (newest == out.lost.end() || (newest != out.lost.begin() && !out.deleted.empty())) return {};
    PTWOP_TRY(const auto edit, read(newest->rank));
    PTWOP_CHECK(load_documents(*edit, true));
    out.deleted = edit->after->object();
    out.deleted_ms = written_ms(std::max(row_.over, row_.del));
    return {};
  }

  const StateReader& state_;
  const NodeSource& source_;
  const ConflictContext& context_;
  const std::string_view id_;
  const DocRow& row_;
  const PendingSearch& changes_;
  const Path marker_ = member_path({}, kAddsMember);
  Open open_;
  std::map<OpId, std::vector<DocConflict>> ended_;
  uint64_t over_ = 0;         ///< The stamp of the last operation that ended the document...
  bool is_released_ = false;  ///< ...and whether that was the release of its last holder.
};

}  // namespace

bool had_seen(const ConflictContext& context, const SourceNode& node, const Rank& rank,
              const OpId& other, const list::PublicKey& writer) {
  if (rank.id.list == other.list) return true;
  if (const auto named = node.seen.find(other.list); named != node.seen.end())
    return named->second.number >= other.number;
  return context.saw_compaction(node.seen, other) ||
         (node.seen.size() == limits::kSeenMax && written_ms(rank) >= other.time >> 16 &&
          (node.writer == writer || other.time >> 16 < context.since_ms));
}

bool can_be_lost(const ConflictContext& context, BytesView path) {
  if (path.ends_with(kBeObject)) return false;
  if (!context.marks_additions || path.size() <= 2) return true;
  return path[2] != kWeakPrefix.front() && path != member_path({}, kAddsMember);
}

Result<FoundConflicts> search_conflicts(const StateReader& state, const NodeSource& source,
                                        const ConflictContext& context, std::string_view id,
                                        const PendingSearch& changes, DocConflicts known) {
  PTWOP_TRY(const auto row, Document::row(state, id));
  if (!row) return FoundConflicts{std::move(known), {}};
  return ConflictSearch(state, source, context, id, *row, changes).run(std::move(known));
}

}  // namespace ptwop::types
