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
#include "types/lww_index.h"

namespace ptwop::types {
namespace {

constexpr uint8_t kDeleted = 1, kExpires = 2, kStamped = 4;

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

Result<std::optional<Winner>> LwwType::find_winner(const StateReader& state,
                                                   std::string_view key) const {
  PTWOP_TRY(const auto stored, state.get(Space::state, key));
  if (!stored) return std::optional<Winner>();
  auto winner = winner_from(*stored);
  if (!winner) return corrupt_state(name());
  winner->value = {};  // it points into `stored`
  return winner;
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
  PTWOP_TRY(const auto winner, find_winner(state, op.key));
  const Rank rank = rank_of(at.id, op.stamp);
  if (winner && PTWOP_MUTANT(no_tie_break) && winner->rank().stamp == rank.stamp &&
      winner->rank().id.list != at.id.list)
    return {};
  if (winner && winner->rank() > rank && !PTWOP_MUTANT(last_comes_wins))
    return state.put(Space::index, index_key(op.key, rank), {});
  if (winner) PTWOP_CHECK(state.put(Space::index, index_key(op.key, winner->rank()), {}));
  PTWOP_CHECK(move_expiry(state, op.key, winner ? winner->expires_ms : 0, op.time_ms));
  return state.put(Space::state, op.key, winner_bytes(at, op));
}

Result<void> LwwType::undo(State& state, const OpContext& at, BytesView bytes,
                           const NodeSource& source) const {
  PTWOP_TRY(const Operation op, read(bytes));
  PTWOP_TRY(const auto winner, find_winner(state, op.key));
  if (!winner) return corrupt_state(name());
  const Rank rank = rank_of(at.id, op.stamp);
  if (winner->rank() != rank) return state.erase(Space::index, index_key(op.key, rank));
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
  PTWOP_TRY(const auto winner, find_winner(state, op.key));
  if (!winner || winner->deleted)
    return fail(Code::not_found, "There is no such key; nothing was written.");
  return {};
}

Result<uint64_t> LwwType::stamp(const StateReader& state, const OpId& id, BytesView bytes,
                                uint64_t unseen) const {
  PTWOP_TRY(const Operation op, read(bytes));
  PTWOP_TRY(const auto winner, find_winner(state, op.key));
  const Rank least{unseen, {.time = UINT64_MAX}};
  return stamp_above(winner ? std::max(winner->rank(), least) : least, id);
}

// A write that was replaced earlier is included, because the write that had seen it stops hiding it
// once that one's list writes the key again.
Result<void> LwwType::add_replaced(const StateReader& state, const Operation& op,
                                   std::vector<OpId>& replaced) const {
  PTWOP_TRY(const auto winner, find_winner(state, op.key));
  if (!winner) return {};
  const auto add = [&replaced](const Rank& rank) {
    if (!is_tombstone(rank)) replaced.push_back(rank.id);
  };
  add(winner->rank());
  PTWOP_TRY(const auto rest, last_by_list(state, op.key, UINT64_MAX, limits::kSeenMax));
  std::ranges::for_each(rest, add);
  return {};
}

Result<std::optional<VisibleValue>> LwwType::show(const StateReader&, BytesView, BytesView stored,
                                                  uint64_t now_ms) const {
  const auto winner = winner_from(stored);
  if (!winner) return corrupt_state(name());
  if (winner->gone_at(now_ms)) return std::optional<VisibleValue>();
  return std::optional(VisibleValue{Bytes(winner->value), winner->at.writer,
                                    winner->at.id.time >> 16, winner->expires_ms});
}

uint64_t LwwType::gone_ms(BytesView stored) const {
  const auto winner = winner_from(stored);
  if (winner && winner->deleted) return 0;
  return winner && winner->expires_ms ? winner->expires_ms : UINT64_MAX;
}

Result<void> LwwType::index_expiries(State& state) const {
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
  if (is_tombstone(first)) return std::vector<Bytes>();
  std::vector<Bytes> out{std::move(*stored)};
  PTWOP_TRY(auto rest, last_by_list(state, key));
  std::erase_if(
      rest, [&](const Rank& rank) { return rank.id.list == first.id.list || is_tombstone(rank); });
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
  PTWOP_TRY(const auto winner, find_winner(now, key));
  if (!winner || winner->rank().stamp >> 16 <= time_ms) return false;
  PTWOP_TRY(auto rest, last_by_list(now, key, time_ms));
  if (written_ms(winner->rank()) <= time_ms) rest.push_back(winner->rank());
  if (rest.empty()) return true;
  const Rank first = *std::ranges::max_element(rest);
  for (const Rank& rank : rest)  // siblings() reads the losers from the index
    if (rank != first) PTWOP_CHECK(then.put(Space::index, index_key(key, rank), {}));
  PTWOP_TRY(Bytes stored, winner_of(source, first.id, key));
  PTWOP_CHECK(then.put(Space::state, key, std::move(stored)));
  return true;
}

Result<Fingerprint> LwwType::fingerprint(const StateReader& state, BytesView key,
                                         uint64_t now_ms) const {
  PTWOP_TRY(const auto winner, find_winner(state, key));
  if (!winner) return Fingerprint{};
  if (!winner->gone_at(now_ms)) return Fingerprint{op_id_bytes(winner->at.id)};
  return Fingerprint{{}, winner->rank().stamp, winner->expires_ms};
}

Result<Cover> LwwType::cover(const StateReader& state, const OpId&, const Operation& op,
                             uint64_t floor, BytesView) const {
  PTWOP_TRY(const auto winner, find_winner(state, op.key));
  if (!winner) return Cover{};
  return winner->rank().stamp < floor ? Cover{} : Cover{{winner->at.id}, true};
}

// The index is sorted by rank only within each list, so the lists are merged here.
Result<std::vector<Rank>> LwwType::operations(const StateReader& state, std::string_view key,
                                              const std::optional<Rank>& before,
                                              size_t most) const {
  PTWOP_TRY(const auto winner, find_winner(state, key));
  std::set<Rank, std::greater<>> latest;
  const auto is_full_at = [&](const Rank& rank) {
    return latest.size() >= most && rank < *latest.rbegin();
  };
  const auto take = [&](const Rank& rank) {
    if (is_tombstone(rank) || (before && rank >= *before)) return;
    latest.insert(rank);
    if (latest.size() > most) latest.erase(std::prev(latest.end()));
  };
  if (winner) take(winner->rank());
  PTWOP_CHECK(scan_backwards(state, key, [&](const Rank& rank) -> SkipBelow {
    if (before && rank.stamp > before->stamp) return before->stamp + 1;
    if (is_full_at(rank)) return 0;
    take(rank);
    return std::nullopt;
  }));
  return std::vector<Rank>(latest.begin(), latest.end());
}

}  // namespace ptwop::types
