#include "engine/channel/ephemerals.h"

#include <algorithm>

#include "base/mutant.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kCheckMs = 5'000;
/// Heartbeat interval. Peers consider an owner dead after kGoneMs of silence plus up to kSpreadMs.
/// The spread staggers them, because one peer's release is enough.
constexpr uint64_t kHeartbeatMs = 10'000;
constexpr uint64_t kGoneMs = 30'000, kSpreadMs = 20'000;
/// After this much silence from an owner, poll all peers.
constexpr uint64_t kAskMs = 20'000;
/// After a restart, how long this daemon's documents wait for their clients to write them again.
constexpr uint64_t kReclaimMs = 5'000;
/// Maximum bytes of release operations per write.
constexpr size_t kFreedBytesMax = 128 << 10;

}  // namespace

// The first check is immediate at startup, but delayed after the reload that follows a failed
// commit.
Ephemerals::Ephemerals(ChannelCore& core, const Applier& applier, Writer& writer)
    : ChannelPart(core),
      applier_(applier),
      writer_(writer),
      check_at_ms_(world_.stats.turns == 0 ? 0 : world_.now_ms() + kCheckMs) {
  if (world_.stats.turns > 0) reclaim_until_ms_ = 0;
}

void Ephemerals::check_soon() { check_at_ms_ = std::min(check_at_ms_, world_.now_ms() + kCheckMs); }

void Ephemerals::on_grown(const ListRecord& list) {
  Moment& grown = grown_[list.name.writer];
  grown = {world_.now_ms(), std::max(grown.wall_ms, list.time >> 16)};
  check_soon();
}

void Ephemerals::tick() {
  const uint64_t now = world_.now_ms();
  if (now < check_at_ms_) return;
  check_at_ms_ = UINT64_MAX;
  const types::Type* type = core_.view->type;
  rules_ = type ? types::crdt_of(*type).ephemeral_rules() : nullptr;
  if (!rules_) grown_.clear();
  if (!rules_ || !membership_ || !membership_->readable() ||
      !membership_->may_write(world_.me.key()))
    return;
  drop_closed_owners(now);
  listen(now);
  const auto lost = free(now);
  if (!lost) return;
  hold_again(*lost);
  if (owners_.empty() && !any_) return grown_.clear();
  check_at_ms_ = now + kCheckMs;
  if (const uint64_t until = reclaim_until_ms_.value_or(0); now < until)
    check_at_ms_ = std::min(check_at_ms_, until);
  core_.reach.topics.keep(record_.cid, now, now + 2 * kCheckMs);
  if (!owners_.empty()) talk_.say_alive(kHeartbeatMs);
}

void Ephemerals::drop_closed_owners(uint64_t now) {
  if (!reclaim_until_ms_) reclaim_until_ms_ = now + kReclaimMs;
  const bool reclaiming = now < *reclaim_until_ms_;
  if (!reclaiming) reclaimed_.clear();
  for (auto& [place, connections] : owners_) {
    if (reclaiming && !connections.empty()) reclaimed_.insert(place);
    std::erase_if(connections, [](const ClosedFlag& ended) { return ended->load(); });
  }
  std::erase_if(owners_, [](const auto& item) { return item.second.empty(); });
}

/// Releases the documents whose owner is gone. Returns the keys that a local client owns but this
/// daemon does not hold, or nullopt if more remain to be released or the store failed.
std::optional<std::vector<std::string>> Ephemerals::free(uint64_t now) {
  const list::PublicKey& me = world_.me.key();
  std::vector<std::string> lost;
  auto owner = owners_.begin();  // Advances with the scan, which has the same order.
  std::map<list::PublicKey, bool> gone;
  std::vector<Bytes> freed;
  size_t bytes = 0;
  any_ = false;
  const auto visit = [&](const list::PublicKey& holder, std::string_view place) {
    any_ = true;
    bool over = false;
    if (holder == me) {
      for (; owner != owners_.end() && owner->first < place; ++owner) lost.push_back(owner->first);
      const bool owned = owner != owners_.end() && owner->first == place;
      if (owned) ++owner;
      // While a second daemon has our identity, the document may belong to one of its clients.
      const bool awaited = world_.twins.present() ||
                           (now < reclaim_until_ms_.value_or(0) && !reclaimed_.contains(place));
      over = !owned && !awaited && !PTWOP_MUTANT(held_for_ever);
    } else {
      const auto [known, fresh] = gone.try_emplace(holder, false);
      if (fresh) known->second = is_gone(holder, now);
      over = known->second;
    }
    if (over) bytes += freed.emplace_back(rules_->free_op(place, holder)).size();
    return bytes < kFreedBytesMax;
  };
  if (!core_.ok_or_break(rules_->each(applier_.state(), visit))) return std::nullopt;
  if (!freed.empty()) write(std::move(freed));
  if (bytes >= kFreedBytesMax) {
    check_at_ms_ = now + 1;
    return std::nullopt;
  }
  for (const auto& [holder, is] : gone)
    if (is) dead_[holder] = {now, checked_wall_ms_};
  for (; owner != owners_.end(); ++owner) lost.push_back(owner->first);
  return lost;
}

/// Recreates this daemon's documents that peers released because they considered it dead.
void Ephemerals::hold_again(const std::vector<std::string>& lost) {
  for (const std::string& place : lost) {
    // Close the open node, so that the node source includes this turn's writes.
    writer_.close_node();
    auto ops = rules_->hold_again(applier_.state(), *applier_.make_source(nullptr), place,
                                  world_.me.key(), world_.wall_ms());
    if (!ops) return core_.break_turn(ops.error());
    if (ops->empty())
      owners_.erase(place);
    else
      write(std::move(*ops));
  }
}

/// Tracks how long this daemon has been listening without a gap, since only then is a peer's
/// silence meaningful. Suspends are detected with the wall clock, which keeps running during them.
void Ephemerals::listen(uint64_t now) {
  const uint64_t wall = world_.wall_ms();
  const bool slept = wall - std::exchange(checked_wall_ms_, wall) > 3 * kCheckMs;
  const KuboState& kubo = world_.kubo;
  const bool hears =
      kubo.connected && kubo.pubsub && !kubo.alone && core_.reach.topics.hears(record_.cid, now);
  if (!hears)
    listening_since_ms_.reset();
  else if (!listening_since_ms_ || slept)
    listening_since_ms_ = now;
}

bool Ephemerals::is_gone(const list::PublicKey& holder, uint64_t now) {
  if (!listening_since_ms_) return false;
  const auto& peers = talk_.replicator().peers();
  const auto peer = peers.find(holder);
  const uint64_t last_seen_ms = peer == peers.end() ? 0 : peer->second.last_seen_ms;
  uint64_t heard_ms = *listening_since_ms_;
  if (membership_->may_write(holder)) {
    const Moment grown = grown_[holder];
    // A node that is dated before the declaration was only delayed, or its list was compacted.
    if (const auto dead = dead_.find(holder);
        dead != dead_.end() && last_seen_ms <= dead->second.now_ms &&
        grown.now_ms > dead->second.now_ms && grown.wall_ms >= dead->second.wall_ms)
      return false;
    heard_ms = std::max({heard_ms, last_seen_ms, grown.now_ms});
  }
  const uint64_t silent_ms = now - heard_ms;
  if (silent_ms >= kAskMs) talk_.replicator().ask(now);
  const uint64_t spread_ms =
      (read_be64(holder.view()) ^ read_be64(world_.me.key().view())) % kSpreadMs;
  return silent_ms >= kGoneMs + spread_ms;
}

void Ephemerals::write(std::vector<Bytes> ops) {
  // Errors are ignored: the next check retries a rejected write.
  const auto ignore = [](const Result<Written>&) {};
  writer_.write({types::crdt_of(*core_.view->type), std::move(ops), {}, ignore});
}

}  // namespace ptwop::engine
