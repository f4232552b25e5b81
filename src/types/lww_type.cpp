// Storage layout.
//
// Space::state maps each key to its winning write, so a get is one point read: time (8), list (16),
// node number and index in the node (varints), flags (1), optional expiry (8), optional stamp (8),
// writer (32), value.
//
// Space::index holds the expiry queue (keys.h), and an empty row for every operation that is not
// the winner, so a key that was written once has none. The row's key is:
//   escaped key, list, time, number, index                 without an explicit stamp
//   escaped key, list, stamp, 0 (8), time, number, index   with one (no node has number 0)
// Each list's highest-ranked operation therefore sorts last. Finding these costs one seek per list,
// however often the key was written.
#include "types/lww_type.h"

#include <algorithm>
#include <functional>
#include <set>

#include "base/limits.h"
#include "base/mutant.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

constexpr uint8_t kDeleted = 1, kExpires = 2, kStamped = 4;
constexpr size_t kPlaceBytes = list::ListId::kSize + 8 + 8 + 4;  // list, time, number, index
constexpr size_t kStampedPlaceBytes = kPlaceBytes + 8 + 8;
constexpr size_t kInListMax = 256;  ///< Scan limit; beyond it, one operation is kept.

Bytes winner_bytes(const OpContext& at, const Operation& op) {
  const Rank rank = rank_of(at.id, op.stamp);
  const bool stamped = rank.stamp != at.id.time;
  Bytes out;
  out.reserve(88 + op.value.size());
  append_be64(out, at.id.time);
  out += at.id.list.view();
  append_varint(out, at.id.number);
  append_varint(out, at.id.index);
  out += static_cast<char>((op.word == kDel ? kDeleted : 0) | (op.time_ms ? kExpires : 0) |
                           (stamped ? kStamped : 0));
  if (op.time_ms) append_be64(out, op.time_ms);
  if (stamped) append_be64(out, rank.stamp);
  out += at.writer.view();
  out += op.value;
  return out;
}

Bytes index_key(std::string_view key, const Rank& rank) {
  Bytes out = escaped(key);
  out += rank.id.list.view();
  if (rank.stamp != rank.id.time) {
    append_be64(out, rank.stamp);
    append_be64(out, 0);
  }
  append_be64(out, rank.id.time);
  append_be64(out, rank.id.number);
  append_be32(out, rank.id.index);
  return out;
}

/// Decodes the part of an index key that follows the escaped key (see index_key()).
std::optional<Rank> rank_at(BytesView place) {
  const bool stamped = place.size() == kStampedPlaceBytes;
  if (!stamped && place.size() != kPlaceBytes) return std::nullopt;
  Rank rank;
  rank.id.list = list::ListId::from(place);
  place.remove_prefix(list::ListId::kSize);
  rank.stamp = read_be64(place);
  if (stamped) place.remove_prefix(16);
  rank.id.time = read_be64(place);
  rank.id.number = read_be64(place.substr(8));
  rank.id.index = read_be32(place.substr(16));
  return rank;
}

/// Returns the highest node number in `of`'s list that `node`, which contains `by`, had seen. If
/// the node's version vector is full, the node is assumed to have seen all of its own writer's
/// earlier lists.
uint64_t seen_upto(const SourceNode& node, const OpId& by, const OpContext& of) {
  if (const auto named = node.seen.find(of.id.list); named != node.seen.end())
    return named->second.number;
  const bool is_own = node.writer == of.writer && by.time > of.id.time;
  return is_own && node.seen.size() == limits::kSeenMax ? UINT64_MAX : 0;
}

}  // namespace

std::optional<Winner> winner_from(BytesView stored) {
  constexpr size_t kIdBytes = 8 + list::ListId::kSize;
  Winner out;
  if (stored.size() < kIdBytes) return std::nullopt;
  out.at.id.time = read_be64(stored);
  out.at.id.list = list::ListId::from(stored.substr(8));
  stored.remove_prefix(kIdBytes);
  const auto number = read_varint(stored), index = read_varint(stored);
  if (!number || !index || *index > UINT32_MAX || stored.empty()) return std::nullopt;
  out.at.id.number = *number;
  out.at.id.index = static_cast<uint32_t>(*index);
  const auto flags = static_cast<uint8_t>(stored[0]);
  stored.remove_prefix(1);
  out.deleted = flags & kDeleted;
  const size_t rest =
      list::PublicKey::kSize + (flags & kExpires ? 8 : 0) + (flags & kStamped ? 8 : 0);
  if (stored.size() < rest) return std::nullopt;
  for (const auto& [flag, to] : {std::pair(kExpires, &out.expires_ms), {kStamped, &out.stamp}}) {
    if (!(flags & flag)) continue;
    *to = read_be64(stored);
    stored.remove_prefix(8);
  }
  out.at.writer = list::PublicKey::from(stored);
  out.value = stored.substr(list::PublicKey::kSize);
  return out;
}

Result<std::optional<LwwType::Known>> LwwType::known(const StateReader& state,
                                                     std::string_view key) const {
  PTWOP_TRY(const auto stored, state.get(Space::state, key));
  if (!stored) return std::optional<Known>();
  const auto winner = winner_from(*stored);
  if (!winner) return corrupt_state(name());
  return std::optional(Known{winner->rank(), winner->expires_ms});
}

/// Returns each list's highest-ranked operation on `key` up to `upto_ms`, excluding the winner.
Result<std::vector<Rank>> LwwType::last_by_list(const StateReader& state, std::string_view key,
                                                uint64_t upto_ms) const {
  std::vector<Rank> found;
  const Bytes prefix = escaped(key);
  Bytes until = after_prefix(prefix);
  for (bool more = true; more;) {
    more = false;
    bool damaged = false;
    PTWOP_CHECK(state.scan(Space::index, prefix, until, true, [&](BytesView place, BytesView) {
      const auto rank = rank_at(place.substr(prefix.size()));
      damaged = !rank;
      if (damaged) return false;
      if (rank->id.time >> 16 > upto_ms) return true;
      found.push_back(*rank);
      more = true;
      return false;
    }));
    if (damaged) return corrupt_state(name());
    if (more) until = Bytes(prefix).append(found.back().id.list.view());  // previous list
  }
  return found;
}

Result<Bytes> LwwType::winner_of(const NodeSource& source, const OpId& id,
                                 std::string_view key) const {
  PTWOP_TRY(const SourceNode node, source.node(id));
  PTWOP_TRY(const Bytes bytes, source.operation(id));
  PTWOP_TRY(const Operation op, read(bytes));
  if (op.key != key) return corrupt_state(name());
  return winner_bytes({id, node.writer}, op);
}

Result<void> LwwType::apply(State& state, const OpContext& at, BytesView bytes) const {
  PTWOP_TRY(const Operation op, read(bytes));
  PTWOP_TRY(const auto winner, known(state, op.key));
  const Rank rank = rank_of(at.id, op.stamp);
  if (winner && PTWOP_MUTANT(no_tie_break) && winner->rank.stamp == rank.stamp &&
      winner->rank.id.list != at.id.list)
    return {};
  if (winner && winner->rank > rank && !PTWOP_MUTANT(last_comes_wins))
    return state.put(Space::index, index_key(op.key, rank), {});
  if (winner) PTWOP_CHECK(state.put(Space::index, index_key(op.key, winner->rank), {}));
  PTWOP_CHECK(move_expiry(state, op.key, winner ? winner->expires_ms : 0, op.time_ms));
  return state.put(Space::state, op.key, winner_bytes(at, op));
}

Result<void> LwwType::undo(State& state, const OpContext& at, BytesView bytes,
                           const NodeSource& source) const {
  PTWOP_TRY(const Operation op, read(bytes));
  PTWOP_TRY(const auto winner, known(state, op.key));
  if (!winner) return corrupt_state(name());
  const Rank rank = rank_of(at.id, op.stamp);
  if (winner->rank != rank) return state.erase(Space::index, index_key(op.key, rank));
  PTWOP_TRY(auto rest, last_by_list(state, op.key));
  if (PTWOP_MUTANT(undo_forgets_others)) rest.clear();
  if (rest.empty()) {
    PTWOP_CHECK(move_expiry(state, op.key, winner->expires_ms, 0));
    return state.erase(Space::state, op.key);
  }
  const Rank next = *std::ranges::max_element(rest);
  PTWOP_TRY(const Bytes stored, winner_of(source, next.id, op.key));
  PTWOP_CHECK(state.erase(Space::index, index_key(op.key, next)));
  PTWOP_CHECK(move_expiry(state, op.key, winner->expires_ms, winner_from(stored)->expires_ms));
  return state.put(Space::state, op.key, stored);
}

// There is no clock here, so an expired value counts as present. The caller checks expiry first.
Result<void> LwwType::admit(const StateReader& state, BytesView bytes) const {
  PTWOP_TRY(const Operation op, read(bytes));
  if (op.word != kDel) return {};
  PTWOP_TRY(const auto stored, state.get(Space::state, op.key));
  const auto winner = stored ? winner_from(*stored) : std::nullopt;
  if (stored && !winner) return corrupt_state(name());
  if (!winner || winner->deleted)
    return fail(Code::not_found, "There is no such key; nothing was written.");
  return {};
}

Result<uint64_t> LwwType::stamp(const StateReader& state, const OpId& id, BytesView bytes,
                                uint64_t unseen) const {
  PTWOP_TRY(const Operation op, read(bytes));
  PTWOP_TRY(const auto winner, known(state, op.key));
  const Rank least{unseen, {.time = UINT64_MAX}};
  return stamp_above(winner ? std::max(winner->rank, least) : least, id);
}

Result<std::optional<VisibleValue>> LwwType::show(const StateReader&, BytesView, BytesView stored,
                                                  uint64_t now_ms) const {
  const auto winner = winner_from(stored);
  if (!winner) return corrupt_state(name());
  if (winner->deleted || (winner->expires_ms && winner->expires_ms <= now_ms))
    return std::optional<VisibleValue>();
  return std::optional(VisibleValue{Bytes(winner->value), winner->at.writer,
                                    winner->at.id.time >> 16, winner->expires_ms});
}

Result<void> LwwType::upgrade(State& state) const {
  std::vector<std::pair<Bytes, uint64_t>> found;
  PTWOP_CHECK(state.scan(Space::state, {}, {}, false, [&](BytesView key, BytesView stored) {
    if (const auto winner = winner_from(stored); winner && winner->expires_ms)
      found.push_back({Bytes(key), winner->expires_ms});
    return true;
  }));
  for (const auto& [key, expires_ms] : found) PTWOP_CHECK(move_expiry(state, key, 0, expires_ms));
  return {};
}

Result<std::vector<Bytes>> LwwType::siblings(const StateReader& state, const NodeSource& source,
                                             std::string_view key) const {
  PTWOP_TRY(auto stored, state.get(Space::state, key));
  if (!stored) return std::vector<Bytes>();
  const auto winner = winner_from(*stored);
  if (!winner) return corrupt_state(name());
  const Rank first = winner->rank();
  std::vector<Bytes> out{std::move(*stored)};
  PTWOP_TRY(auto rest, last_by_list(state, key));
  std::erase_if(rest, [&](const Rank& rank) { return rank.id.list == first.id.list; });
  if (rest.empty()) return out;
  std::ranges::sort(rest, std::greater());
  std::map<OpId, SourceNode> nodes;
  PTWOP_TRY(nodes[first.id], source.node(first.id));
  for (const Rank& rank : rest) {
    PTWOP_TRY(nodes[rank.id], source.node(rank.id));
  }
  const auto seen_by_another = [&](const OpId& id) {
    const OpContext at{id, nodes.at(id).writer};
    return std::ranges::any_of(nodes, [&](const auto& other) {
      return seen_upto(other.second, other.first, at) >= id.number;
    });
  };
  for (const Rank& rank : rest)
    if (!seen_by_another(rank.id)) {
      PTWOP_TRY(out.emplace_back(), winner_of(source, rank.id, key));
    }
  return out;
}

// A stamp is never earlier than its operation's time. So if the winner's stamp is not after
// `time_ms`, the key has not changed since then.
Result<bool> LwwType::row_as_of(const StateReader& now, const NodeSource& source,
                                std::string_view key, uint64_t time_ms, State& then) const {
  PTWOP_TRY(const auto winner, known(now, key));
  if (!winner || winner->rank.stamp >> 16 <= time_ms) return false;
  PTWOP_TRY(auto rest, last_by_list(now, key, time_ms));
  if (winner->rank.id.time >> 16 <= time_ms) rest.push_back(winner->rank);
  if (rest.empty()) return true;
  const Rank first = *std::ranges::max_element(rest);
  for (const Rank& rank : rest)  // siblings() reads the losers from the index
    if (rank != first) PTWOP_CHECK(then.put(Space::index, index_key(key, rank), {}));
  PTWOP_TRY(Bytes stored, winner_of(source, first.id, key));
  PTWOP_CHECK(then.put(Space::state, key, std::move(stored)));
  return true;
}

namespace {

/// Returns the first indexed operation on `key` in [from, until), or the last one if `reverse`.
Result<std::optional<Rank>> find_rank(const StateReader& state, const Bytes& key, const Bytes& from,
                                      const Bytes& until, bool reverse = false) {
  std::optional<Rank> found;
  PTWOP_CHECK(state.scan(Space::index, from, until, reverse, [&](BytesView place, BytesView) {
    found = rank_at(place.substr(key.size()));
    return false;
  }));
  return found;
}

/// Decides whether an operation of another list supersedes a list's last operation on a key.
class SupersedeCheck {
 public:
  SupersedeCheck(const StateReader& state, const NodeSource& source, const Bytes& key,
                 const Rank& rank, const OpContext& at, RetentionWindow& kept)
      : state_(state), source_(source), key_(key), rank_(rank), at_(at), kept_(kept) {}

  /// True if `other` ranks higher, predates the retention window, and its writer had seen all of
  /// this list's operations on the key. Concurrent writes stay visible as siblings.
  Result<bool> is(const std::optional<Rank>& other) {
    if (!other || *other <= rank_ || !kept_.is_past(other->id)) return false;
    const bool has_end = kept_.end.list == rank_.id.list;
    uint64_t& seen_from = kept_.seen_from.try_emplace(other->id.list, UINT64_MAX).first->second;
    if (has_end && other->id.number >= seen_from) return true;
    PTWOP_TRY(const SourceNode node, source_.node(other->id));
    const uint64_t number = seen_upto(node, other->id, at_);
    if (number < rank_.id.number) return false;
    if (has_end && number >= kept_.end.position.number) {
      seen_from = other->id.number;
      return true;
    }
    if (!last_) PTWOP_CHECK(find_last());
    return number >= *last_;
  }

  /// Returns the last operation on the key in `list` that predates the retention window. Later
  /// operations of that list have seen at least as much.
  Result<std::optional<Rank>> last_past_in(const list::ListId& list) const {
    const Bytes in_list = Bytes(key_).append(list.view());
    Bytes until = in_list;
    append_be64(until, kept_.since_ms << 16);  // a stamp is never earlier than the time
    return find_rank(state_, key_, in_list, until, true);
  }

 private:
  Result<void> find_last() {
    const Bytes in_list = Bytes(key_).append(rank_.id.list.view());
    last_ = rank_.id.number;
    size_t left = kInListMax;
    PTWOP_CHECK(state_.scan(Space::index, in_list, after_prefix(in_list), true,
                            [&](BytesView place, BytesView) {
                              const auto one = rank_at(place.substr(key_.size()));
                              if (one) last_ = std::max(*last_, one->id.number);
                              return --left > 0;
                            }));
    if (left == 0) last_ = UINT64_MAX;
    return {};
  }

  const StateReader& state_;
  const NodeSource& source_;
  const Bytes& key_;
  const Rank& rank_;
  const OpContext& at_;
  RetentionWindow& kept_;
  std::optional<uint64_t> last_;  ///< Highest node number among this list's operations on the key.
};

}  // namespace

// An operation can be dropped once a later one in the same list has overwritten it. A list's last
// operation can be dropped once another list's has superseded it. A winning deletion or expired
// write can be dropped once it hides no other operation.
Result<std::optional<OpId>> LwwType::superseded_by(const StateReader& state,
                                                   const NodeSource& source, const OpContext& at,
                                                   BytesView bytes, RetentionWindow& kept) const {
  PTWOP_TRY(const Operation op, read(bytes));
  const Rank rank = rank_of(at.id, op.stamp);
  const auto by = kept.replaced.find(op.key);
  if (by != kept.replaced.end() && by->second.list == at.id.list && rank < rank_of(by->second, 0))
    return std::optional(by->second);
  if (kept.is_past(rank.id)) {
    kept.make_room();
    kept.replaced.insert_or_assign(Bytes(op.key), at.id);
  }
  const std::optional<OpId> needed;
  // Usually one seek decides it: the next index entry, wrapping around, is from the list that the
  // writer used next.
  const Bytes key = escaped(op.key);
  SupersedeCheck replacing(state, source, key, rank, at, kept);
  PTWOP_TRY(auto next, find_rank(state, key, index_key(op.key, rank) + '\0', after_prefix(key)));
  if (next && next->id.list == at.id.list) return kept.is_past(next->id) ? next->id : needed;
  if (!next) {
    PTWOP_TRY(next, find_rank(state, key, key, after_prefix(key)));
  }
  // The shortcut needs a stamp above all explicit stamps. Otherwise that list could hold a
  // higher-ranked operation that had seen less.
  if (next && next->stamp > kept.stamp_max) {
    PTWOP_TRY(const bool replaced, replacing.is(next));
    if (replaced) return std::optional(next->id);
  }

  PTWOP_TRY(const auto stored, state.get(Space::state, op.key));
  const auto winner = stored ? winner_from(*stored) : std::nullopt;
  if (!winner) return corrupt_state(name());
  const Rank first = winner->rank();
  if (rank == first) {  // keep it while its stamp can still outrank new writes
    if (!kept.is_past(rank.id)) return needed;
    const bool gone =
        (!next || PTWOP_MUTANT(deletion_goes_first)) && rank.stamp >> 16 < kept.since_ms &&
        (winner->deleted || (winner->expires_ms && winner->expires_ms <= kept.since_ms));
    return gone ? at.id : needed;
  }
  const auto found_in = [&](const list::ListId& list) -> Result<std::optional<OpId>> {
    std::optional<Rank> other = first;
    if (list != first.id.list || !kept.is_past(first.id)) {
      PTWOP_TRY(other, replacing.last_past_in(list));
    }
    PTWOP_TRY(const bool replaced, replacing.is(other));
    return replaced ? std::optional(other->id) : std::nullopt;
  };
  if (kept.by && *kept.by != at.id.list && kept.is_past(rank.id)) {
    PTWOP_TRY(const auto gone, found_in(*kept.by));
    if (gone) return gone;
  }
  if (first.id.list == at.id.list) return kept.is_past(first.id) ? first.id : needed;
  if (!kept.is_past(rank.id)) return needed;
  PTWOP_TRY(const auto by_first, found_in(first.id.list));
  if (by_first) return by_first;
  PTWOP_TRY(const auto others, last_by_list(state, op.key));
  for (const Rank& other : others) {
    if (other.id.list == at.id.list || other.id.list == first.id.list) continue;
    PTWOP_TRY(const auto gone, found_in(other.id.list));
    if (gone) kept.by = other.id.list;
    if (gone) return gone;
  }
  return needed;
}

// The index is sorted by rank only within each list, so the lists are merged here.
Result<std::vector<Rank>> LwwType::operations(const StateReader& state, std::string_view key,
                                              const std::optional<Rank>& before,
                                              size_t most) const {
  PTWOP_TRY(const auto winner, known(state, key));
  std::set<Rank, std::greater<>> latest;
  const auto is_full_at = [&](const Rank& rank) {
    return latest.size() >= most && rank < *latest.rbegin();
  };
  const auto take = [&](const Rank& rank) {
    if (before && rank >= *before) return;
    latest.insert(rank);
    if (latest.size() > most) latest.erase(std::prev(latest.end()));
  };
  if (winner) take(winner->rank);
  const Bytes prefix = escaped(key);
  Bytes until = after_prefix(prefix);
  for (bool more = true; more;) {
    more = false;
    bool damaged = false;
    PTWOP_CHECK(state.scan(Space::index, prefix, until, true, [&](BytesView place, BytesView) {
      const auto rank = rank_at(place.substr(prefix.size()));
      damaged = !rank;
      if (damaged) return false;
      const bool later = before && rank->stamp > before->stamp;
      more = later || is_full_at(*rank);
      if (!more) take(*rank);
      if (more) until = Bytes(prefix).append(rank->id.list.view());  // previous list
      if (later) append_be64(until, before->stamp + 1);              // or earlier in this list
      return !more;
    }));
    if (damaged) return corrupt_state(name());
  }
  return std::vector<Rank>(latest.begin(), latest.end());
}

}  // namespace ptwop::types
