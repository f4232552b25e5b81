#include "types/document.h"

#include <algorithm>
#include <cassert>
#include <set>

#include "base/mutant.h"
#include "ipld/dag_cbor.h"
#include "types/conflict_tracker.h"
#include "types/doc.h"
#include "types/doc_cover.h"
#include "types/doc_ephemeral.h"
#include "types/doc_index.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

constexpr Rank kNone;
constexpr size_t kFewPlaces = 16;        ///< Larger patches may preload all patched paths.
constexpr size_t kMergeBytes = 1 << 20;  ///< Patched paths are merged in portions of this size.
constexpr size_t kOperationScanMax = 64;
constexpr size_t kIndexHeadBytes = 3;  ///< The letter and the length before the id in an index key.

Bytes index_key(char kind, std::string_view id, BytesView rest = {}) {
  Bytes out(1, kind);
  out += static_cast<char>(id.size() >> 8);
  out += static_cast<char>(id.size() & 0xff);
  return out.append(id).append(rest);
}

uint64_t bytes_of(BytesView path, BytesView value) { return path.size() + value.size(); }

/// See DocRow::removed_bytes.
uint64_t removed_bytes_of(BytesView path, BytesView value) {
  return value.empty() && !path.ends_with(kBeObject) ? path.size() : 0;
}

/// Visitor for each_patched(), which lists the patched paths at and below `path` in byte order.
using VisitPlace = std::function<void(BytesView path, const Rank& rank, BytesView value)>;
Result<void> each_patched(const StateReader& state, std::string_view id, BytesView path,
                          const VisitPlace& visit) {
  const KeyRange range = keys_with(index_key('p', id, path));
  const size_t head = range.from.size() - path.size();
  const auto visit_row = [&](BytesView key, BytesView stored) -> Result<bool> {
    const auto rank = rank_from(stored.substr(0, kRankBytes));
    if (!rank) return corrupt_state("doc");
    visit(key.substr(head), *rank, stored.substr(kRankBytes));
    return true;
  };
  return try_scan(state, Space::index, range, false, visit_row);
}

/// Visits the index rows `o` of document `id` that lie in `range`.
Result<void> each_operation(const StateReader& state, std::string_view id, const KeyRange& range,
                            bool reverse, const Document::Visit& visit) {
  const size_t head = kIndexHeadBytes + id.size();
  const auto visit_row = [&](BytesView key, BytesView word) -> Result<bool> {
    const auto rank = rank_from(key.substr(head));
    if (!rank || word.size() != 1) return corrupt_state("doc");
    return visit(*rank, static_cast<DocWord>(word[0]));
  };
  return try_scan(state, Space::index, range, reverse, visit_row);
}

/// Returns the rank of the winning patch at exactly `path`, or kNone if there is none.
Result<Rank> patched_by(const StateReader& state, std::string_view id, BytesView path) {
  PTWOP_TRY(const auto stored, state.get(Space::index, index_key('p', id, path)));
  if (!stored) return kNone;
  const auto by = rank_from(BytesView(*stored).substr(0, kRankBytes));
  if (!by) return corrupt_state("doc");
  return *by;
}

Result<Bytes> patched(const StateReader& state, std::string_view id, Bytes base) {
  std::vector<PatchedPlace> places;
  size_t bytes = 0;
  PTWOP_CHECK(each_patched(state, id, {}, [&](BytesView path, const Rank&, BytesView value) {
    places.push_back({Bytes(path), Bytes(value)});
    bytes += bytes_of(path, value);
    if (bytes < kMergeBytes) return;
    base = apply_paths(base, std::exchange(places, {}));
    bytes = 0;
  }));
  return apply_paths(base, places);
}

}  // namespace

Result<std::optional<Document::Row>> Document::row(const StateReader& state, std::string_view id) {
  PTWOP_TRY(const auto stored, state.get(Space::state, id));
  if (!stored) return std::optional<Row>();
  PTWOP_TRY(Row row, doc_row_from(*stored));
  return std::optional(std::move(row));
}

Result<Bytes> Document::value(const StateReader& state, std::string_view id, const Row& row) {
  if (row.has_value()) return row.value;
  Bytes base;
  if (row.root != kNone) {
    PTWOP_TRY(auto stored, state.get(Space::index, index_key('b', id)));
    if (!stored) return corrupt_state("doc");
    base = std::move(*stored);
  }
  return row.places > 0 ? patched(state, id, std::move(base)) : base;
}

Result<void> Document::operations(const StateReader& state, std::string_view id, const Row& row,
                                  const std::optional<Rank>& before, const Visit& visit) {
  if ((!before || row.last < *before) && !visit(row.last, row.last_word)) return {};
  KeyRange range = keys_with(index_key('o', id));
  if (before) range.until = range.from + rank_bytes(*before);
  return each_operation(state, id, range, true, visit);
}

Result<void> Document::operations_after(const StateReader& state, std::string_view id,
                                        const Row& row, const Rank& after, const Visit& visit) {
  if (row.last <= after) return {};
  KeyRange range = keys_with(index_key('o', id));
  range.from += rank_bytes(after) + '\0';
  bool more = true;
  PTWOP_CHECK(each_operation(state, id, range, false, [&](const Rank& rank, DocWord word) {
    return more = visit(rank, word);
  }));
  if (more) visit(row.last, row.last_word);
  return {};
}

Result<void> Document::each_patch(const StateReader& state, std::string_view first,
                                  std::string_view last, const VisitPatch& visit) {
  assert(first.size() == last.size());
  const KeyRange range{index_key('p', first), after_prefix(index_key('p', last))};
  const auto visit_row = [&](BytesView key, BytesView stored) -> Result<bool> {
    const auto rank = rank_from(stored.substr(0, kRankBytes));
    if (!rank || key.size() < range.from.size()) return corrupt_state("doc");
    visit(key.substr(kIndexHeadBytes, first.size()), key.substr(range.from.size()), *rank);
    return true;
  };
  return try_scan(state, Space::index, range, false, visit_row);
}

Result<Document::PatchRanks> Document::patch_ranks(const StateReader& state, std::string_view id,
                                                   const Row& row, BytesView path) {
  PatchRanks ranks;
  if (row.places == 0) return ranks;
  for (const BytesView above : path_prefixes(path)) {
    if (above == path) continue;
    PTWOP_TRY(const Rank rank, patched_by(state, id, above));
    if (rank != kNone) ranks.emplace_hint(ranks.end(), above, rank);
  }
  PTWOP_CHECK(each_patched(state, id, path, [&](BytesView place, const Rank& rank, BytesView) {
    ranks.emplace_hint(ranks.end(), place, rank);
  }));
  return ranks;
}

Result<Cover> DocumentType::cover(const StateReader& state, const OpId&, const Operation& op,
                                  uint64_t floor, BytesView rest) const {
  PTWOP_TRY(const auto stored, Document::row(state, op.key));
  if (!stored) return Cover{};
  const Rank base = std::max({stored->root, stored->over, stored->del});
  if (base.stamp > floor) {
    // A `free` has no effect after a `put` or another writer's `hold`, so it replaces neither.
    bool replaces = !stored->holds || op.value.empty() || doc_word(op) == DocWord::patch;
    if (!replaces)
      PTWOP_CHECK(
          Document::operations(state, op.key, *stored, {}, [&](const Rank& rank, DocWord word) {
            replaces = rank.stamp >= floor && word != DocWord::free && word != DocWord::patch;
            return !replaces && rank.stamp >= floor;
          }));
    return Cover{{base.id}, replaces};
  }
  std::set<OpId> writes;
  const auto take = [&](const Rank& rank) {
    const bool covers = rank != kNone && rank.stamp >= floor;
    if (covers) writes.insert(rank.id);
    return covers;
  };
  // Any later change overrides a `del`, but it does not replace what the `del` has hidden.
  if (op.value.empty()) take(stored->shown);
  bool complete = doc_word(op) == DocWord::patch;
  for (const Path& path :
       op.value.empty() ? std::set<Path>() : paths_beyond(op.key, op.value, rest)) {
    bool covered = false;
    for (const BytesView prefix : path_prefixes(path)) {
      PTWOP_TRY(const Rank rank, patched_by(state, op.key, prefix));
      covered |= take(rank);
    }
    if (!covered)
      PTWOP_CHECK(each_patched(state, op.key, path,
                               [&](BytesView, const Rank& rank, BytesView) { take(rank); }));
    complete &= covered;
  }
  complete = complete || take(base);
  return Cover{{writes.begin(), writes.end()}, complete};
}

Result<Document> Document::open(State& state, std::string_view id) {
  Document out(state, id);
  PTWOP_TRY(auto row, Document::row(state, id));
  if (row) out.row_ = std::move(*row);
  if (std::optional<uint64_t>& removed = out.row_.removed_bytes; !removed) {
    removed = 0;
    PTWOP_CHECK(each_patched(state, id, {}, [&](BytesView path, const Rank&, BytesView value) {
      *removed += removed_bytes_of(path, value);
    }));
  }
  // A first patch has all patched paths, so save() need not scan for them.
  if ((!out.row_.small() || out.row_.places == 0) && out.row_.has_value()) out.delta_.emplace();
  out.stored_apart_ = out.row_.apart();
  out.stored_expiry_ms_ = out.row_.expiry_ms();
  if (out.row_.holds) out.stored_holders_ = out.row_.holds->holders;
  return out;
}

Bytes Document::key(char kind, BytesView rest) const { return index_key(kind, id_, rest); }

Result<void> Document::apply(const OpContext& at, const Operation& op) {
  const Rank rank = rank_of(at.id, op.stamp);
  const DocWord word = doc_word(op);
  const auto note = [this](const Rank& older, DocWord its_word) {
    return state_.put(Space::index, key('o', rank_bytes(older)),
                      Bytes(1, static_cast<char>(its_word)));
  };
  const bool too_late = needs_rebuild(rank, word);
  at_ = at.causality ? &at : nullptr;
  if (at_) PTWOP_CHECK(note_rivals(rank, op));
  if (rank > row_.last) {
    if (row_.last != kNone) PTWOP_CHECK(note(row_.last, row_.last_word));
    if (row_.shown == row_.last) row_.shown_writer = row_.last_writer;
    row_.last = rank;
    row_.last_word = word;
    row_.last_writer = at.writer;
  } else {
    PTWOP_CHECK(note(rank, word));
  }
  PTWOP_CHECK(too_late ? mark() : apply_effect(at, op));
  at_ = nullptr;
  return save();
}

void Document::note_replaced(const Rank& rank) const {
  if (!at_ || rank == kNone || rank.id.list == at_->id.list) return;
  const auto seen = at_->causality->seen;
  const auto named = std::ranges::find(seen, rank.id.list, &list::At::list);
  if (named == seen.end() || named->position.number < rank.id.number)
    at_->causality->conflicts.note_concurrent(id_, rank);
}

// apply_patch() and drop_places() note the other writes that the operation replaces.
Result<void> Document::note_rivals(const Rank& rank, const Operation& op) const {
  ConflictTracker& conflicts = at_->causality->conflicts;
  PTWOP_CHECK(conflicts.note_applied(state_, id_, rank));
  if (rank < row_.last) conflicts.note_concurrent(id_, rank);
  if (op.upon && *op.upon < row_.over.stamp) conflicts.note_concurrent(id_, row_.over);
  note_replaced(row_.del);
  const DocWord word = doc_word(op);
  if (word != DocWord::patch) note_replaced(row_.root);
  // A `del` keeps the content, but hides it.
  if (word != DocWord::del) return {};
  return each_patched(state_, id_, {},
                      [this](BytesView, const Rank& by, BytesView) { note_replaced(by); });
}

Result<void> Document::note_replaced_above(BytesView path) const {
  note_replaced(row_.root);
  for (const BytesView above : path_prefixes(path)) {
    if (!at_ || row_.places == 0 || above.empty() || above == path) continue;
    PTWOP_TRY(const Rank by, patched_by(state_, id_, above));
    note_replaced(by);
  }
  return {};
}

/// True if the operation arrives out of rank order and its effect depends on that order, so that
/// the document must be rebuilt. Patches and deletions never need this: they do not change holders.
bool Document::needs_rebuild(const Rank& rank, DocWord word) const {
  if (rank > row_.last || PTWOP_MUTANT(late_hold_counts)) return false;
  if (word == DocWord::patch || word == DocWord::del) return false;
  if (row_.holds && rank < row_.holds->last) return true;
  return (word == DocWord::hold || word == DocWord::free) && rank > row_.over;
}

/// Applies the operation's effect to the row, unless a higher-ranked operation overrides it.
Result<void> Document::apply_effect(const OpContext& at, const Operation& op) {
  const Rank rank = rank_of(at.id, op.stamp);
  const DocWord word = doc_word(op);
  if (rank < row_.over) return {};
  if (word == DocWord::over) return apply_over(rank);
  if (word == DocWord::free) return apply_free(rank, op.holder);
  if (word == DocWord::del) {
    row_.del = std::max(row_.del, rank);
    return {};
  }
  if (rank < row_.root || (op.upon && *op.upon < row_.over.stamp)) return {};
  PTWOP_CHECK(word == DocWord::patch ? apply_patch(rank, op) : apply_put(rank, op));
  if (word == DocWord::hold) {
    if (!row_.holds) row_.holds.emplace();
    row_.holds->last = rank;
    auto& holders = row_.holds->holders;
    const auto place = std::ranges::lower_bound(holders, at.writer);
    if (place == holders.end() || *place != at.writer) holders.insert(place, at.writer);
  } else if (word == DocWord::put && row_.holds) {
    row_.holds->holders.clear();
  }
  if (rank > row_.shown) {
    row_.shown = rank;
    row_.shown_writer = at.writer;
  }
  return {};
}

Result<void> Document::apply_put(const Rank& rank, const Operation& op) {
  PTWOP_CHECK(drop_places({}, rank));
  row_.root = rank;
  row_.base_bytes = op.value.size();
  row_.expires_ms = op.time_ms;
  base_ = Bytes(op.value);
  delta_.reset();
  new_base_ = changed_ = true;
  return {};
}

Result<void> Document::apply_patch(const Rank& rank, const Operation& op) {
  size_t paths = 0;
  each_patched_path(op.value, [&](const Path&, BytesView) { ++paths; });
  // No path of a patch lies below another, so it can conflict only with earlier patches.
  const bool first_patch = row_.places == 0;
  if (paths > kFewPlaces && !first_patch && row_.places < kFewPlaces * paths)
    PTWOP_CHECK(read_places());
  const auto apply_path = [&](const Path& path, BytesView value) -> Result<void> {
    const uint64_t places = row_.places;
    if (!first_patch) {
      PTWOP_TRY(const bool late, replaced(path, rank));
      if (late) return {};
      PTWOP_CHECK(drop_places(path, rank));
    }
    if (row_.places == places) PTWOP_CHECK(note_replaced_above(path));
    PTWOP_CHECK(state_.put(Space::index, key('p', path), rank_bytes(rank).append(value)));
    ++row_.places;
    const Patched added{rank, bytes_of(path, value), removed_bytes_of(path, value)};
    row_.places_bytes += added.bytes;
    *row_.removed_bytes += added.removed_bytes;
    if (places_) places_->insert_or_assign(path, added);
    if (delta_ && rank > row_.shown)
      delta_->push_back({path, Bytes(value)});
    else if (delta_)  // Later patches below the path stay in effect.
      PTWOP_CHECK(each_patched(state_, id_, path, [&](BytesView place, const Rank&, BytesView its) {
        delta_->push_back({Bytes(place), Bytes(its)});
      }));
    row_.marks += mark_of(rank.id);
    changed_ = true;
    return {};
  };
  Result<void> applied;
  each_patched_path(op.value, [&](const Path& path, BytesView value) {
    if (applied) applied = apply_path(path, value);
  });
  return applied;
}

Result<void> Document::apply_free(const Rank& rank, const list::PublicKey& holder) {
  if (!row_.holds) row_.holds.emplace();
  row_.holds->last = rank;
  if (std::erase(row_.holds->holders, holder) == 0 || !row_.holds->holders.empty()) return {};
  row_.over = rank;
  return clear_content();
}

Result<void> Document::apply_over(const Rank& rank) {
  row_.over = rank;
  row_.holds.reset();
  if (row_.shown > rank)  // late arrival: only a rebuild can tell which patches it voids
    return row_.places > 0 ? mark() : Result<void>();
  return clear_content();
}

/// Clears the document's content. The index of its operations is kept.
Result<void> Document::clear_content() {
  PTWOP_CHECK(drop_places({}, std::nullopt));
  if (row_.del < row_.over) row_.del = kNone;
  row_.root = row_.shown = kNone;
  row_.base_bytes = row_.expires_ms = 0;
  base_ = Bytes();
  delta_.reset();
  changed_ = true;
  return {};
}

/// True if a patch ranked above `rank` has overwritten `path` or one of its ancestors.
Result<bool> Document::replaced(BytesView path, const Rank& rank) const {
  if (row_.places == 0 || rank > row_.shown || PTWOP_MUTANT(late_patch_wins)) return false;
  for (const BytesView place : path_prefixes(path)) {
    if (places_) {
      const auto known = places_->find(place);
      if (known != places_->end() && known->second.rank > rank) return true;
      continue;
    }
    PTWOP_TRY(const Rank by, patched_by(state_, id_, place));
    if (by > rank) return true;
  }
  return false;
}

Result<bool> Document::shows(const Rank& rank, const Operation& patch) const {
  std::vector<Path> paths;
  each_patched_path(patch.value, [&](const Path& path, BytesView) { paths.push_back(path); });
  for (const Path& path : paths) {
    PTWOP_TRY(const Rank by, patched_by(state_, id_, path));
    if (by == rank) return true;
  }
  return false;
}

Result<void> Document::drop_places(BytesView path, const std::optional<Rank>& until) {
  if (row_.places == 0) return {};
  Places below;
  if (places_) {
    for (auto at = places_->lower_bound(path); at != places_->end() && at->first.starts_with(path);
         ++at)
      below.insert(below.end(), *at);
  } else {
    PTWOP_TRY(below, places_in(path));
  }
  for (const auto& [place, patched] : below) {
    if (until && patched.rank > *until) continue;
    note_replaced(patched.rank);
    PTWOP_CHECK(state_.erase(Space::index, key('p', place)));
    if (places_) places_->erase(place);
    --row_.places;
    row_.places_bytes -= patched.bytes;
    *row_.removed_bytes -= patched.removed_bytes;
    row_.marks -= mark_of(patched.rank.id);
    changed_ = true;
  }
  return {};
}

Result<Document::Places> Document::places_in(BytesView path) const {
  Places places;
  PTWOP_CHECK(
      each_patched(state_, id_, path, [&](BytesView place, const Rank& rank, BytesView value) {
        places.emplace_hint(places.end(), Bytes(place),
                            Patched{rank, bytes_of(place, value), removed_bytes_of(place, value)});
      }));
  return places;
}

Result<void> Document::read_places() {
  if (places_) return {};
  PTWOP_TRY(places_, row_.places == 0 ? Places() : places_in({}));
  return {};
}

Result<void> Document::load_base() {
  if (base_) return {};
  if (!stored_apart_) {
    base_ = row_.root == kNone ? Bytes() : row_.value;
    return {};
  }
  PTWOP_TRY(auto stored, state_.get(Space::index, key('b')));
  if (!stored) return corrupt_state("doc");
  base_ = std::move(*stored);
  return {};
}

Result<void> Document::save() {
  if (row_.del < row_.shown) row_.del = kNone;
  const bool apart = row_.apart();
  const bool merges = changed_ && row_.wants_value() && row_.shown != kNone;
  if (apart != stored_apart_ || (merges && !delta_)) PTWOP_CHECK(load_base());
  if (changed_ && !merges) {
    row_.value.clear();
  } else if (merges && delta_) {
    row_.value = apply_paths(row_.value, *std::exchange(delta_, std::nullopt));
  } else if (merges) {
    row_.value = *base_;
    if (row_.places > 0) {
      PTWOP_TRY(row_.value, patched(state_, id_, *base_));
    }
  }
  if (apart && (!stored_apart_ || new_base_))
    PTWOP_CHECK(state_.put(Space::index, key('b'), *base_));
  if (!apart && stored_apart_) PTWOP_CHECK(state_.erase(Space::index, key('b')));
  stored_apart_ = apart;
  PTWOP_CHECK(move_expiry(state_, id_, stored_expiry_ms_, row_.expiry_ms()));
  stored_expiry_ms_ = row_.expiry_ms();
  PTWOP_CHECK(state_.put(Space::state, id_, encode(row_)));
  PTWOP_CHECK(index_holders());
  return reindex();
}

Result<void> Document::index_holders() {
  const std::vector<list::PublicKey> now =
      row_.holds ? row_.holds->holders : std::vector<list::PublicKey>();
  if (now == stored_holders_) return {};
  for (const list::PublicKey& one : std::exchange(stored_holders_, now))
    PTWOP_CHECK(state_.erase(Space::index, doc_held_key(one, id_)));
  for (const list::PublicKey& one : now)
    PTWOP_CHECK(state_.put(Space::index, doc_held_key(one, id_), {}));
  return {};
}

Result<void> Document::reindex() {
  if (!has_indexes_) return {};
  PTWOP_TRY(const DocIndexes indexes, doc_indexes(state_));
  if (indexes.ready.empty() && !indexes.pending) return {};
  Bytes now;
  if (row_.there()) {
    PTWOP_TRY(now, value(state_, id_, row_));
  }
  return doc_reindex(state_, indexes.all(), id_, now);
}

Result<void> Document::mark() {
  if (at_) at_->causality->conflicts.note_concurrent(id_, kNone);
  return state_.put(Space::index, key('m'), {});
}

Result<void> Document::undo(const OpContext& at, const Operation& op, const NodeSource& source) {
  assert(op.key == id_);
  const Rank rank = rank_of(at.id, op.stamp);
  if (at.causality) at.causality->conflicts.note_undone(id_, at.id);
  Rank gone = rank;
  if (rank == row_.last) {  // the previous operation becomes `last`
    bool found = false;
    PTWOP_CHECK(operations(state_, id_, row_, rank, [&](const Rank& each, DocWord word) {
      found = true;
      row_.last = gone = each;
      row_.last_word = word;
      return false;
    }));
    if (!found) return forget();
    PTWOP_TRY(const SourceNode node, source.node(gone.id));
    row_.last_writer = node.writer;
  }
  PTWOP_CHECK(state_.erase(Space::index, key('o', rank_bytes(gone))));
  PTWOP_TRY(const bool mattered, matters(at, op, source));
  if (mattered && !PTWOP_MUTANT(undo_forgets_others)) PTWOP_CHECK(mark());
  return state_.put(Space::state, id_, encode(row_));
}

// Compaction undoes a long history node by node, so a rebuild for each would be quadratic.
Result<bool> Document::matters(const OpContext& at, const Operation& op,
                               const NodeSource& source) const {
  const Rank rank = rank_of(at.id, op.stamp);
  const DocWord word = doc_word(op);
  if (word == DocWord::del) return rank == row_.del;
  const bool in_effect =
      rank >= (word == DocWord::over ? row_.over : std::max(row_.over, row_.root));
  if (word == DocWord::patch && in_effect && rank < row_.shown) return shows(rank, op);
  if (word == DocWord::patch || !row_.holds) return in_effect;
  if (rank < row_.over) {
    PTWOP_TRY(const bool ended, has_explicit_over());
    if (ended) return false;
  }
  if (word != DocWord::hold) return true;
  PTWOP_TRY(const bool renewed, is_renewed(rank, at.writer, source));
  return !renewed;
}

Result<bool> Document::has_explicit_over() const {
  if (row_.over == row_.last) return row_.last_word == DocWord::over;
  PTWOP_TRY(const auto word, state_.get(Space::index, key('o', rank_bytes(row_.over))));
  return word == Bytes(1, static_cast<char>(DocWord::over));
}

Result<bool> Document::is_renewed(const Rank& hold, const list::PublicKey& writer,
                                  const NodeSource& source) const {
  std::vector<OpId> holds;
  size_t left = kOperationScanMax;
  PTWOP_CHECK(operations_after(state_, id_, row_, hold, [&](const Rank& rank, DocWord word) {
    if (word == DocWord::hold) holds.push_back(rank.id);
    return word != DocWord::free && word != DocWord::put && --left > 0;
  }));
  for (const OpId& id : holds) {
    if (id.list == hold.id.list) return true;
    PTWOP_TRY(const SourceNode node, source.node(id));
    if (node.writer == writer) return true;
  }
  return false;
}

/// Deletes all stored state of the document, after its only remaining operation was undone.
Result<void> Document::forget() {
  PTWOP_CHECK(drop_places({}, std::nullopt));
  PTWOP_CHECK(move_expiry(state_, id_, stored_expiry_ms_, 0));
  for (const char kind : {'b', 'm'}) PTWOP_CHECK(state_.erase(Space::index, key(kind)));
  PTWOP_CHECK(state_.erase(Space::state, id_));
  row_ = {};
  PTWOP_CHECK(index_holders());
  return reindex();
}

Result<bool> DocumentType::unfinished(const StateReader& state) const {
  PTWOP_TRY(const auto marks, scan_keys(state, Space::index, keys_with("m"), 1));
  return !marks.empty();
}

Result<void> DocumentType::finish(State& state, const NodeSource& source) const {
  PTWOP_TRY(const auto marks, scan_keys(state, Space::index, keys_with("m")));
  for (const Bytes& mark : marks)
    PTWOP_CHECK(finish_row(state, source, mark.substr(kIndexHeadBytes)));
  return {};
}

Result<void> DocumentType::finish_row(State& state, const NodeSource& source, BytesView id) const {
  PTWOP_TRY(const auto marked, state.get(Space::index, index_key('m', id)));
  if (!marked) return {};
  PTWOP_TRY(Document document, Document::open(state, id));
  return document.rebuild(source);
}

Result<void> Document::rebuild(const NodeSource& source) {
  PTWOP_CHECK(state_.erase(Space::index, key('m')));
  std::vector<std::pair<Rank, DocWord>> all;
  // Scanning forward is faster.
  PTWOP_CHECK(operations_after(state_, id_, row_, kNone, [&](const Rank& rank, DocWord word) {
    all.push_back({rank, word});
    return true;
  }));
  std::ranges::reverse(all);
  const auto latest = [&](DocWord word) {
    const auto found = std::ranges::find(all, word, &std::pair<Rank, DocWord>::second);
    return found == all.end() ? kNone : found->first;
  };
  row_.over = latest(DocWord::over);
  row_.del = kNone;
  row_.holds.reset();
  PTWOP_CHECK(read_places());
  PTWOP_CHECK(clear_content());
  const bool held = std::max(latest(DocWord::hold), latest(DocWord::free)) > row_.over;
  const Rank from = held ? row_.over : std::max(row_.over, latest(DocWord::put));
  for (size_t i = all.size(); i-- > 0;) {  // oldest first
    const auto& [rank, word] = all[i];
    if (rank < from || word == DocWord::over) continue;
    PTWOP_TRY(const SourceNode node, source.node(rank.id));
    PTWOP_TRY(const Bytes bytes, source.operation(rank.id));
    PTWOP_TRY(const Operation op, doc_type().read(bytes));
    PTWOP_CHECK(apply_effect({rank.id, node.writer}, op));
  }
  return save();
}

}  // namespace ptwop::types
