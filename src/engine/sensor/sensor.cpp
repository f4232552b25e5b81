#include "engine/sensor/sensor.h"

#include <algorithm>

namespace ptwop::engine {
namespace {

constexpr uint64_t kStreamWaitMs = 10'000;
/// A stream can stay open for a minute after its hub has lost power.
constexpr uint64_t kHubResponseMs = 10'000;
constexpr uint64_t kPursuitMs = 10'000;  ///< A waiting client renews it sooner.
constexpr uint64_t kListenMs = 60'000, kListenPauseMsMax = 900'000;

}  // namespace

Result<void> Sensor::load() {
  PTWOP_TRY(const auto row, core_.load_row(Meta::own_lists_only));
  talk_.replicator().set_carries(!row);
  if (row) kept_.load(*row);
  if (row && membership_) {
    core_.hub_link = HubLink::offline;
    on_members_changed();
    set_link(next_link());
    spares_topic_ = !needs_topic();
  }
  core_.reach.topics.spare(record_.cid, spares_topic_);
  return {};
}

void Sensor::begin() {
  turn_.txn.put(Table::meta, meta_key(Meta::own_lists_only, core_.number), {});
  talk_.replicator().set_carries(false);
  core_.reach.topics.spare(record_.cid, false);
}

bool Sensor::end_if_readable() {
  if (core_.carries() || !membership_->readable()) return false;
  turn_.txn.erase(Table::meta, meta_key(Meta::own_lists_only, core_.number));
  kept_.clear();
  core_.hub_link = HubLink::searching;
  set_spares_topic(false);
  talk_.replicator().set_carries(true);
  talk_.replicator().ask(world_.now_ms());
  return true;
}

void Sensor::on_clock(const list::PublicKey& sender) {
  if (!core_.carries()) kept_.on_clock(sender);
}

void Sensor::on_extended(const list::ListId& id) {
  if (!core_.carries()) kept_.on_extended(id);
}

// No replica has the first node of a compacted list, which would show that it is a data list.
void Sensor::on_members_changed() {
  if (core_.carries()) return;
  for (const auto& [id, compaction] : membership_->compactions())
    if (!lists_.find(id)) talk_.replicator().ignore(id);
  kept_.look_again();
}

void Sensor::pursue(std::string_view peer, const list::At& at) {
  if (core_.carries() || peer.empty()) return;
  const bool is_hub = peer == "any" || std::ranges::count(hubs_, peer, access::did_from) > 0;
  pursuit_ = {at.list, !is_hub, world_.now_ms() + kPursuitMs};
}

void Sensor::advance() {
  if (core_.carries()) return;
  if (pursuit_ && world_.now_ms() >= pursuit_->until_ms) pursuit_.reset();
  if (Hubs hubs = find_hubs(); hubs != hubs_) {
    hubs_ = std::move(hubs);
    kept_.look_again();
  }
  kept_.set_pursued(pursuit_ ? std::optional(pursuit_->list) : std::nullopt);
  kept_.advance(hubs_);
  watch_responses();
  set_link(next_link());
  plan_delivery();
  set_spares_topic(!needs_topic());
}

uint64_t Sensor::due_ms() const {
  if (!membership_) return UINT64_MAX;
  uint64_t due_ms = kept_.due_ms();
  if (pursuit_) due_ms = std::min(due_ms, pursuit_->until_ms);
  if (core_.hub_link == HubLink::awaited) due_ms = std::min(due_ms, awaited_until_ms_);
  if (core_.hub_link == HubLink::served && unanswered_ms_)
    due_ms = std::min(due_ms, *unanswered_ms_ + kHubResponseMs);
  if (window_) due_ms = std::min(due_ms, spares_topic_ ? window_->from_ms : window_->until_ms);
  return due_ms;
}

Sensor::Hubs Sensor::find_hubs() const {
  Hubs hubs = core_.reach.lane.streams_of(record_.cid);
  std::erase_if(hubs, [this](const auto& key) { return !core_.is_carrier(key); });
  return hubs;
}

// A carrier responds to each request for its clock.
void Sensor::watch_responses() {
  const sync::Replicator& replicator = talk_.replicator();
  if (replicator.asked_ms() != asked_ms_ && !unanswered_ms_) unanswered_ms_ = replicator.asked_ms();
  asked_ms_ = replicator.asked_ms();
  const auto has_responded = [&](const list::PublicKey& hub) {
    return replicator.find_peer(hub)->last_seen_ms >= unanswered_ms_;
  };
  if (hubs_.empty() || std::ranges::any_of(hubs_, has_responded)) unanswered_ms_.reset();
}

HubLink Sensor::next_link() const {
  using enum HubLink;
  const uint64_t now = world_.now_ms();
  // Raft needs the topic, and a replica without a role has to hear its grant.
  if (!core_.is_member(world_.me.key()) || !core_.type() || !core_.type()->is_crdt())
    return searching;
  if (!world_.kubo.connected) return offline;
  if (!hubs_.empty())
    return unanswered_ms_ && now >= *unanswered_ms_ + kHubResponseMs ? searching : served;
  const HubLink last = core_.hub_link;
  const bool has_waited = last == searching || (last == awaited && now >= awaited_until_ms_);
  return has_waited || !core_.reach.lane.may_open_streams() ? searching : awaited;
}

void Sensor::set_link(HubLink link) {
  const HubLink last = std::exchange(core_.hub_link, link);
  if (link == last) return;
  if (link == HubLink::awaited) awaited_until_ms_ = world_.now_ms() + kStreamWaitMs;
  // The hub's last report no longer shows that this sensor is caught up.
  if (last == HubLink::served) talk_.replicator().ask(world_.now_ms());
}

// The admin may be away for weeks, and the topic brings the writes of all other sensors.
void Sensor::plan_delivery() {
  if (!delivery_.is_due()) return window_.reset();
  const uint64_t now = world_.now_ms();
  if (!window_) window_ = {now, now + kListenMs, kListenMs};
  window_->until_ms = std::max(window_->until_ms, delivery_.receipt_ms() + kListenMs);
  if (now < window_->until_ms) return;
  const uint64_t from_ms = now + window_->pause_ms;
  window_ = {from_ms, from_ms + kListenMs, std::min(2 * window_->pause_ms, kListenPauseMsMax)};
}

// A hub forwards no message from a stream. README.md lists what each reason waits for.
bool Sensor::needs_topic() const {
  return core_.hub_link == HubLink::searching || invitations_.asks() ||
         !writer_.ephemeral_owners().empty() || (pursuit_ && pursuit_->needs_topic) ||
         (window_ && world_.now_ms() >= window_->from_ms);
}

void Sensor::set_spares_topic(bool spares) {
  if (std::exchange(spares_topic_, spares) == spares) return;
  core_.reach.topics.spare(record_.cid, spares);
  // Responses take another route from now on, so earlier requests may have lost theirs.
  talk_.replicator().ask(world_.now_ms());
  if (!spares) talk_.on_opened();
}

}  // namespace ptwop::engine
