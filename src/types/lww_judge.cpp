// Decides which operations of a LwwType compaction may drop. README.md states the rules.
#include <algorithm>
#include <cassert>

#include "base/mutant.h"
#include "ipld/dag_cbor.h"
#include "types/lww_index.h"
#include "types/lww_type.h"

namespace ptwop::types {
namespace {

constexpr size_t kInListMax = 256;  ///< Scan limit; beyond it, one operation is kept.
constexpr size_t kCachedKeysMax = 1 << 16;

class LwwJudge final : public Judge {
 public:
  LwwJudge(const LwwType& type, const StateReader& state, const NodeSource& source,
           const RetentionWindow& window, const list::At& end)
      : type_(type), state_(state), source_(source), window_(window), end_(end) {}

  Result<Verdict> judge(const OpContext& at, BytesView bytes) override {
    PTWOP_TRY(const Operation op, type_.read(bytes));
    Subject subject{at, rank_of(at.id, op.stamp), op.key, escaped(op.key)};
    const bool is_put = op.word != kDel, expired = op.time_ms && op.time_ms <= window_.since_ms;
    PTWOP_TRY(const auto by,
              is_tombstone(subject.rank) ? tombstone_superseder(subject) : superseder(subject));
    assert(by != at.id);  // Another write takes the place of a dead one.
    if (by) return Verdict{.fate = dead, .by = {*by}, .has_dead_value = is_put};
    // A deletion stays as it is while its stamp can still outrank new writes.
    if ((is_put && !expired) || subject.rank.stamp >> 16 >= window_.since_ms)
      return Verdict{.has_dead_value = expired};
    PTWOP_TRY(Verdict verdict, judge_deletion(subject, expired));
    verdict.has_dead_value = expired;
    return verdict;
  }

 private:
  using enum Verdict::Fate;
  using Found = Result<std::optional<OpId>>;

  /// The operation that is being judged.
  struct Subject {
    OpContext at;
    Rank rank;
    std::string_view key;
    Bytes prefix;  ///< Of the key's index rows.
    /// The highest node number among its list's operations on the key, once known.
    std::optional<uint64_t> last_number = {};
  };
  struct KeyWinner {
    Rank rank;
    bool gone = false;  ///< The key was deleted or had expired before the window.
  };

  bool is_past(const Rank& rank) const { return written_ms(rank) < window_.since_ms; }

  Result<KeyWinner> read_winner(const Subject& subject) const {
    PTWOP_TRY(const auto winner, type_.find_winner(state_, subject.key));
    if (!winner) return corrupt_state(type_.name());
    return KeyWinner{winner->rank(), is_past(winner->rank()) && winner->gone_at(window_.since_ms)};
  }

  /// Returns the key's first indexed operation in [from, until), or the last one if `reverse`.
  Result<std::optional<Rank>> find(const Subject& subject, const Bytes& from, const Bytes& until,
                                   bool reverse = false) const {
    std::optional<Rank> found;
    PTWOP_CHECK(state_.scan(Space::index, from, until, reverse, [&](BytesView place, BytesView) {
      found = rank_at(place.substr(subject.prefix.size()));
      return false;
    }));
    return found;
  }

  /// Returns the last indexed operation on the key in `list` that predates the window. It has seen
  /// at least as much as the earlier ones.
  Result<std::optional<Rank>> last_past_in(const Subject& subject, const list::ListId& list) const {
    const Bytes in_list = Bytes(subject.prefix).append(list.view());
    Bytes until = in_list;
    append_be64(until, window_.since_ms << 16);  // a stamp is never earlier than the time
    return find(subject, in_list, until, true);
  }

  Result<uint64_t> last_number(const Subject& subject) const {
    const Bytes in_list = Bytes(subject.prefix).append(subject.at.id.list.view());
    uint64_t last = subject.at.id.number;
    size_t left = kInListMax;
    PTWOP_CHECK(state_.scan(Space::index, in_list, after_prefix(in_list), true,
                            [&](BytesView place, BytesView) {
                              const auto one = rank_at(place.substr(subject.prefix.size()));
                              if (one) last = std::max(last, one->id.number);
                              return --left > 0;
                            }));
    return left == 0 ? UINT64_MAX : last;
  }

  /// Like seen_upto(), but a full version vector covers the earlier lists of every writer.
  /// Otherwise a channel with many writers would keep overwritten values forever.
  static uint64_t assumed_seen(const SourceNode& node, const OpId& by, const OpId& of) {
    return seen_upto(node, by, {of, node.writer});
  }

  /// True if `other` ranks higher, predates the window, and its writer had seen all operations on
  /// the key in the subject's list. Concurrent writes stay visible as siblings.
  Result<bool> supersedes(const std::optional<Rank>& other, Subject& subject) {
    if (!other || *other <= subject.rank || !is_past(*other) || is_tombstone(*other)) return false;
    const bool has_end = end_.list == subject.at.id.list;
    uint64_t& seen_from = seen_end_from_.try_emplace(other->id.list, UINT64_MAX).first->second;
    if (has_end && other->id.number >= seen_from) return true;
    PTWOP_TRY(const SourceNode node, source_.node(other->id));
    const uint64_t number = assumed_seen(node, other->id, subject.at.id);
    if (number < subject.at.id.number) return false;
    if (has_end && number >= end_.position.number) {
      seen_from = other->id.number;
      return true;
    }
    if (!subject.last_number) {
      PTWOP_TRY(subject.last_number, last_number(subject));
    }
    return number >= *subject.last_number;
  }

  /// Fast path: the scan has already passed a later write to the key in the same list.
  std::optional<OpId> cached_superseder(const Subject& subject) {
    const auto by = replaced_.find(subject.key);
    if (by != replaced_.end() && by->second.list == subject.at.id.list &&
        subject.rank < rank_of(by->second, 0))
      return by->second;
    if (!is_past(subject.rank)) return std::nullopt;
    if (replaced_.size() >= kCachedKeysMax) replaced_.clear();
    replaced_.insert_or_assign(Bytes(subject.key), subject.at.id);
    return std::nullopt;
  }

  Found superseder(Subject& subject) {
    if (const auto by = cached_superseder(subject)) return by;
    const std::optional<OpId> none;
    // Usually one seek decides it: the next index entry, wrapping around, is from the same list or
    // from the one that the writer used next.
    const Bytes until = after_prefix(subject.prefix);
    PTWOP_TRY(auto next, find(subject, index_key(subject.key, subject.rank) + '\0', until));
    const bool last_in_list = !next || next->id.list != subject.at.id.list;
    if (!last_in_list && is_past(*next)) return std::optional(next->id);
    if (!next) {
      PTWOP_TRY(next, find(subject, subject.prefix, until));
    }
    // The shortcut needs a stamp above all explicit stamps. Otherwise that list could hold a
    // higher-ranked operation that had seen less.
    if (last_in_list && next && next->stamp > window_.stamp_max) {
      PTWOP_TRY(const bool replaced, supersedes(next, subject));
      if (replaced) return std::optional(next->id);
    }

    PTWOP_TRY(const KeyWinner winner, read_winner(subject));
    if (winner.rank == subject.rank || !is_past(subject.rank)) return none;
    if (winner.gone || (winner.rank.id.list == subject.at.id.list && is_past(winner.rank)))
      return std::optional(winner.rank.id);
    return last_in_list ? superseder_in_other_list(subject, winner.rank) : none;
  }

  Found superseder_in_other_list(Subject& subject, const Rank& winner) {
    const auto found_in = [&](const list::ListId& list) -> Found {
      if (list == subject.at.id.list) return std::optional<OpId>();
      std::optional<Rank> other = winner;
      if (list != winner.id.list || !is_past(winner)) {
        PTWOP_TRY(other, last_past_in(subject, list));
      }
      PTWOP_TRY(const bool replaced, supersedes(other, subject));
      return replaced ? std::optional(other->id) : std::nullopt;
    };
    if (likely_list_) {
      PTWOP_TRY(const auto by, found_in(*likely_list_));
      if (by) return by;
    }
    if (winner.id.list == subject.at.id.list) return std::optional<OpId>();
    PTWOP_TRY(auto by, found_in(winner.id.list));
    if (by) return by;
    PTWOP_TRY(const auto others, last_by_list(state_, subject.key));
    for (const Rank& other : others) {
      if (other.id.list == winner.id.list) continue;
      PTWOP_TRY(by, found_in(other.id.list));
      if (!by) continue;
      likely_list_ = other.id.list;
      break;
    }
    return by;
  }

  /// A tombstone is no sibling, so it does not matter who had seen it. Its original has the same
  /// stamp and does not supersede it, because that is about to be erased.
  Found tombstone_superseder(const Subject& subject) const {
    const auto replaces = [&](const Rank& other) {
      return is_past(other) &&
             (is_tombstone(other) ? other > subject.rank : other.stamp > subject.rank.stamp);
    };
    PTWOP_TRY(const KeyWinner winner, read_winner(subject));
    if (replaces(winner.rank)) return std::optional(winner.rank.id);
    if (winner.rank == subject.rank || !is_past(subject.rank)) return std::optional<OpId>();
    PTWOP_TRY(const auto others, last_by_list(state_, subject.key, window_.since_ms - 1));
    const auto by = std::ranges::find_if(others, replaces);
    return by == others.end() ? std::nullopt : std::optional(by->id);
  }

  /// Returns each list's lowest-ranked operation on the key, excluding the winner.
  Result<std::vector<Rank>> first_by_list(const Subject& subject) const {
    std::vector<Rank> found;
    const Bytes until = after_prefix(subject.prefix);
    for (Bytes from = subject.prefix; from < until;) {
      PTWOP_TRY(const auto first, find(subject, from, until));
      if (!first) break;
      found.push_back(*first);
      from = after_prefix(Bytes(subject.prefix).append(first->id.list.view()));
    }
    return found;
  }

  /// Judges a deletion, tombstone or expired write that predates the window and is not superseded.
  Result<Verdict> judge_deletion(const Subject& subject, bool expired) const {
    const Rank& rank = subject.rank;
    assert(is_past(rank));  // Reads inside the window must not change.
    const bool real = !is_tombstone(rank);
    PTWOP_TRY(const KeyWinner winner, read_winner(subject));
    if (real && !expired && winner.rank != rank) return Verdict{};  // it may be a sibling
    // Below a winner that predates the window, an operation hides only those that it had seen.
    std::optional<SourceNode> loser;
    if (real && winner.rank != rank && is_past(winner.rank)) {
      PTWOP_TRY(loser, source_.node(rank.id));
    }
    bool alone = real ? winner.rank.id.list == rank.id.list : winner.rank == rank;
    Verdict verdict;
    PTWOP_TRY(const auto others, first_by_list(subject));
    for (const Rank& other : others) {
      const bool own = other.id.list == rank.id.list;
      alone &= real && own;
      if (!real || other >= rank || is_tombstone(other)) continue;
      verdict.hides |= own;
      // A deletion stays while it hides a write in another list. All replicas must judge alike.
      if (!own && !PTWOP_MUTANT(deletion_goes_first) &&
          (!loser || assumed_seen(*loser, rank.id, other.id) >= other.id.number))
        return Verdict{};
    }
    // What it hides may outlast it in a copy, so it then needs a tombstone whatever its age.
    alone &= !verdict.hides;
    verdict.fate = alone && rank.stamp >> 16 < window_.horizon_ms ? dead : restated;
    if (verdict.fate == restated)
      verdict.op =
          with_stamp(ipld::CborWriter().array(2).text(kDel).text(subject.key).out(), rank.stamp);
    return verdict;
  }

  const LwwType& type_;
  const StateReader& state_;
  const NodeSource& source_;
  const RetentionWindow window_;
  const list::At end_;
  std::map<Bytes, OpId, std::less<>> replaced_;  ///< By key: a write that predates the window.
  /// By list: a node number from which its nodes have seen `end_`.
  std::map<list::ListId, uint64_t> seen_end_from_;
  std::optional<list::ListId> likely_list_;  ///< Where the last full search found a superseder.
};

}  // namespace

std::unique_ptr<Judge> LwwType::make_judge(const StateReader& state, const NodeSource& source,
                                           const RetentionWindow& window,
                                           const list::At& end) const {
  return std::make_unique<LwwJudge>(*this, state, source, window, end);
}

}  // namespace ptwop::types
