// Decides which operations on documents compaction may drop or reduce. README.md states the rules.
#include <algorithm>
#include <cassert>

#include "base/mutant.h"
#include "ipld/dag_cbor.h"
#include "types/doc.h"
#include "types/doc_fold.h"

namespace ptwop::types {
namespace {

constexpr size_t kFoldWeight = 8;  ///< An empty fold takes the memory of this many entries.
constexpr size_t kCacheWeightMax = 1 << 18;

bool has_value(DocWord word) {
  return word == DocWord::put || word == DocWord::hold || word == DocWord::patch;
}

Bytes empty_object() { return ipld::CborWriter().map(0).take(); }

/// Returns the operation `bytes` with `object` in place of `old`, which points into it.
Bytes with_object(BytesView bytes, BytesView old, BytesView object) {
  return Bytes(bytes).replace(static_cast<size_t>(old.data() - bytes.data()), old.size(), object);
}

class DocJudge final : public Judge {
 public:
  DocJudge(const StateReader& state, const NodeSource& source, const RetentionWindow& window)
      : state_(state), source_(source), window_(window) {}

  Result<Verdict> judge(const OpContext& at, BytesView bytes) override {
    PTWOP_TRY(const Operation op, doc_type().read(bytes));
    const Rank rank = rank_of(at.id, op.stamp);
    if (!is_past(rank)) return Verdict{};
    PTWOP_TRY(const auto row, Document::row(state_, op.key));
    if (!row) return corrupt_state("doc");
    const Subject subject{at, rank, doc_word(op), op, bytes, *row};
    // Fast path: without holders, a `put` or `over` supersedes whatever ranks below it.
    if (!row->holds && !is_tombstone(rank) && is_past(row->over)) {
      if (rank < row->over) return dead_by(subject, row->over);
      if (rank < row->root && rank != row->over && is_past(row->root))
        return dead_by(subject, row->root);
    }

    DocFold& fold = cached_fold(op.key);
    cache_weight_ -= fold.size();
    const auto advanced = fold.advance(state_, source_, op.key, *row, window_);
    cache_weight_ += fold.size();
    if (!advanced) return advanced.error();
    if (!*advanced) return Verdict{.fate = undecided};
    if (rank > fold.end) return Verdict{};
    if (is_tombstone(rank) && awaits_original(subject, fold))
      return Verdict{.fate = restated, .op = Bytes(bytes)};
    if (rank <= fold.over) return judge_ended(subject, fold);
    return has_value(subject.word) ? judge_change(subject, fold) : judge_removal(subject, fold);
  }

 private:
  using enum Verdict::Fate;

  /// The operation that is being judged.
  struct Subject {
    const OpContext& at;
    Rank rank;
    DocWord word;
    const Operation& op;
    BytesView bytes;
    const DocRow& row;
  };

  bool is_past(const Rank& rank) const { return written_ms(rank) < window_.since_ms; }
  /// False while the stamp can still outrank new writes.
  bool can_restate(const Rank& rank) const { return rank.stamp >> 16 < window_.since_ms; }

  DocFold& cached_fold(std::string_view id) {
    if (const auto known = folds_.find(id); known != folds_.end()) return known->second;
    if (cache_weight_ > kCacheWeightMax) {
      folds_.clear();
      cache_weight_ = 0;
    }
    cache_weight_ += kFoldWeight;
    return folds_[Bytes(id)];
  }

  static bool holds_data(const Subject& subject) {
    return has_value(subject.word) && !is_tombstone(subject.rank);
  }
  Verdict dead_by(const Subject& subject, const Rank& by) const {
    // Reads inside the window must not change, so only another past operation supersedes.
    assert(is_past(subject.rank) && by != subject.rank);
    assert(by == Rank{} || is_past(by));
    Verdict verdict{.fate = dead, .has_dead_value = holds_data(subject)};
    if (by != Rank{}) verdict.by = {by.id};
    return verdict;
  }
  /// The operation is needed for its effect, but no read returns its value.
  static Verdict needed_unread(const Subject& subject) {
    return {.has_dead_value = holds_data(subject)};
  }

  /// True if the operation that this tombstone restates is still applied and in effect.
  static bool awaits_original(const Subject& subject, const DocFold& fold) {
    const bool is_over = subject.word == DocWord::over;
    const Rank& original = is_over                        ? fold.over
                           : subject.word == DocWord::del ? fold.del
                                                          : fold.root;
    return original > subject.rank && !is_tombstone(original) &&
           original.stamp - subject.rank.stamp <= (is_over ? 1 : 0);  // see judge_ended()
  }

  /// Judges a tombstone that is older than the horizon. It must not go before a `put` below it,
  /// which reads would then return as an empty document (see missing_reset()).
  Result<Verdict> drop(const Subject& subject, Bytes tombstone) const {
    assert(subject.rank.stamp >> 16 < window_.horizon_ms);
    Verdict verdict{.fate = dead};
    PTWOP_CHECK(Document::operations(state_, subject.op.key, subject.row, subject.rank,
                                     [&](const Rank& lower, DocWord word) {
                                       if (word != DocWord::put) return true;
                                       verdict.hides = true;
                                       if (lower.id.list == subject.rank.id.list) return true;
                                       verdict = {.fate = restated, .op = std::move(tombstone)};
                                       return false;
                                     }));
    return verdict;
  }

  /// Judges the `del`, `over` or expired `put` that is in effect.
  Result<Verdict> restate(const Subject& subject, const DocFold& fold, Bytes tombstone) const {
    const Rank& rank = subject.rank;
    if (!can_restate(rank)) return needed_unread(subject);
    if (!fold.has_real && rank.stamp >> 16 < window_.horizon_ms)
      return drop(subject, std::move(tombstone));
    Verdict verdict{.fate = restated, .op = std::move(tombstone)};
    verdict.has_dead_value = holds_data(subject);
    if (is_tombstone(rank)) return verdict;
    // The tombstone would rank below other operations with the same stamp. Those must go first, or
    // together with this one.
    const bool revived =
        subject.word == DocWord::del && (fold.patched_later || fold.holders_change_later);
    bool tied = false;
    PTWOP_CHECK(Document::operations(
        state_, subject.op.key, subject.row, rank, [&](const Rank& lower, DocWord word) {
          if (lower.stamp != rank.stamp || is_tombstone(lower)) return false;
          verdict.hides |= has_value(word);
          tied = lower.id.list != rank.id.list ||
                 (has_value(word) && (revived || keeps_holders_right(lower, fold)));
          return !tied;
        }));
    return tied && !PTWOP_MUTANT(deletion_goes_first) ? needed_unread(subject) : verdict;
  }

  /// Judges the operation that last ended the document, and those below it.
  Result<Verdict> judge_ended(const Subject& subject, const DocFold& fold) const {
    const Bytes over = doc_over_op(subject.op.key);
    if (fold.freed) {
      // A `!free` ends the document only together with the earlier holds and releases. So whichever
      // of them goes first must leave an `over` in its place.
      if (can_restate(fold.over) && subject.rank <= fold.replaceable)
        return Verdict{.fate = restated,
                       .op = with_stamp(over, fold.over.stamp),
                       .has_dead_value = holds_data(subject)};
      return subject.word == DocWord::patch ? dead_by(subject, fold.over) : needed_unread(subject);
    }
    if (subject.rank < fold.over) return dead_by(subject, fold.over);
    // An expiring `put` in the same node will get a tombstone with the same stamp. Two such
    // tombstones can rank either way, and the `over` must stay below.
    const bool shared =
        !is_tombstone(fold.over) && fold.root_expires_ms && fold.root.stamp == fold.over.stamp;
    return restate(subject, fold, with_stamp(over, fold.over.stamp - (shared ? 1 : 0)));
  }

  /// Judges a `del` or `!free` above the last `over`.
  Result<Verdict> judge_removal(const Subject& subject, const DocFold& fold) const {
    const Rank& rank = subject.rank;
    if (subject.word == DocWord::free)
      return fold.removers.contains(rank) ? Verdict{} : dead_by(subject, fold.over);
    if (rank == fold.del) {
      PTWOP_TRY(Verdict verdict,
                restate(subject, fold, with_stamp(doc_del_op(subject.op.key), rank.stamp)));
      if (verdict.fate == restated && !PTWOP_MUTANT(purged_fields_return)) {
        PTWOP_TRY(verdict.second_op, missing_reset(subject, fold));
      }
      return verdict;
    }
    const Rank by = std::max(fold.del, fold.shown);
    return rank < by ? dead_by(subject, by) : Verdict{};
  }

  /// A late patch overrides a `del`. An empty `put` just below it keeps the purged fields away,
  /// also from replicas that still have them. Returns that `put` if it is needed and missing.
  Result<Bytes> missing_reset(const Subject& subject, const DocFold& fold) const {
    const uint64_t stamp = subject.rank.stamp - 1;
    if (subject.rank.stamp >> 16 >= window_.purged_ms || stamp < kTombstoneTimeEnd ||
        fold.over.stamp >= stamp || fold.patched_later || fold.holders_change_later)
      return Bytes();
    bool exists = false;
    PTWOP_CHECK(Document::operations(
        state_, subject.op.key, subject.row, subject.rank, [&](const Rank& lower, DocWord word) {
          exists = lower.stamp == stamp && word == DocWord::put && is_tombstone(lower);
          return !exists && lower.stamp >= stamp;
        }));
    return exists ? Bytes() : with_stamp(doc_put_op(subject.op.key, empty_object(), {}), stamp);
  }

  /// Judges a `put`, `!hold` or patch above the last `over`.
  Result<Verdict> judge_change(const Subject& subject, const DocFold& fold) const {
    const Rank& rank = subject.rank;
    if (subject.op.upon && *subject.op.upon < fold.over.stamp) return dead_by(subject, fold.over);
    const bool deleted = rank < fold.del && !fold.patched_later && !fold.holders_change_later;
    const bool has_expired = fold.root_expires_ms && fold.root_expires_ms <= window_.since_ms;
    // The tombstone of an expired document removes its holders, which changes later releases.
    const bool expired = has_expired && !fold.holders_change_later && fold.last_free < fold.root;
    if (rank == fold.root && expired && !deleted)
      return restate(subject, fold,
                     with_stamp(doc_put_op(subject.op.key, empty_object(), 1), rank.stamp));
    if (keeps_holders_right(rank, fold) && (deleted || rank != fold.root))
      return needed_unread(subject);
    const bool is_reset =  // See missing_reset().
        (rank == fold.root && !fold.root_expires_ms) || rank.stamp + 1 == fold.del.stamp;
    if (deleted && is_tombstone(rank) && is_reset)
      return restate(subject, fold, Bytes(subject.bytes));
    if (deleted) return dead_by(subject, fold.del);
    if (expired) {  // without its last patch, an overridden `del` would take effect again
      const bool overrides = rank == fold.shown && fold.last_del > fold.root && fold.del == Rank{};
      return overrides ? needed_unread(subject) : dead_by(subject, fold.root);
    }
    if (rank < fold.root) {
      const auto holder = fold.holders.find(subject.at.writer);
      if (holder == fold.holders.end()) return dead_by(subject, fold.root);
      if (holder->second == rank) return needed_unread(subject);
      Verdict verdict = dead_by(subject, fold.root);
      if (holder->second != fold.root) verdict.by.push_back(holder->second.id);
      return verdict;
    }
    Verdict verdict = reduce(subject, fold);
    verdict.has_dead_value |= has_expired && holds_data(subject);
    return verdict;
  }

  /// True if, without this operation, a removed holder would return or a `!free` would end the
  /// document. The latter is harmless unless it voids a patch or outranks the `del`.
  static bool keeps_holders_right(const Rank& rank, const DocFold& fold) {
    if (fold.removers.contains(rank)) return true;
    const auto bridge = fold.bridges.find(rank);
    return bridge != fold.bridges.end() &&
           (bridge->second > fold.oldest_upon ||
            (fold.del != Rank{} && bridge->second >= fold.del.stamp));
  }

  /// Judges the winning `put` or `!hold`, or a patch above it.
  static Verdict reduce(const Subject& subject, const DocFold& fold) {
    const bool is_patch = subject.word == DocWord::patch;
    if (is_patch && PTWOP_MUTANT(patches_stay)) return {};
    std::set<OpId> by;
    const auto left = fold.remainder(subject.op.value, subject.rank, by);
    Verdict verdict{.fate = dead, .by = {by.begin(), by.end()}, .has_dead_value = true};
    if (!left && is_patch) return verdict;
    const Bytes object = left.value_or(empty_object());
    if (object == subject.op.value) return {};
    // A holder that others have released writes its whole `!hold` again (doc_ephemeral.h).
    if (subject.word == DocWord::hold) return needed_unread(subject);
    verdict.fate = reduced;
    verdict.op = with_object(subject.bytes, subject.op.value, object);
    return verdict;
  }

  const StateReader& state_;
  const NodeSource& source_;
  const RetentionWindow window_;
  std::map<Bytes, DocFold, std::less<>> folds_;
  size_t cache_weight_ = 0;
};

}  // namespace

std::unique_ptr<Judge> DocumentType::make_judge(const StateReader& state, const NodeSource& source,
                                                const RetentionWindow& window,
                                                const list::At&) const {
  return std::make_unique<DocJudge>(state, source, window);
}

}  // namespace ptwop::types
