#include "engine/talk/talk.h"

#include <algorithm>

#include "access/identity.h"
#include "base/limits.h"
#include "base/mutant.h"
#include "types/file.h"

namespace ptwop::engine {
namespace {

// Two on the way keep Kubo busy without letting pubsub overflow; the rest gathers into larger
// messages. Full ones gain nothing by waiting for the end of a turn.
constexpr unsigned kInFlightMax = 2, kFullInFlightMax = 12;
constexpr size_t kNodesBytesMax = 512 << 10;
constexpr size_t kAnnouncedFileBytesMax = 8 << 10;
constexpr size_t kFreshBytesMax = 16 << 20;
constexpr size_t kQueuedBytesMax = 8 << 20;
constexpr size_t kFetchingMax = 64;
// What one Kubo peer may cost before anything is verified: bytes, with each message counted as at
// least 4 KiB.
constexpr double kBudgetBytesPerMs = 32 << 10, kBudgetBytesMax = 64 << 20;
constexpr size_t kBudgetFloorBytes = 4 << 10;
constexpr size_t kBudgetsMax = 8192;
// What one member may cost: half of that, so that one of several beside one Kubo leaves room for
// the others. Strangers' identities cost nothing to make, so what they send is on their Kubo peer's
// account alone.
constexpr double kMemberShare = 0.5;
constexpr double kRefusalCost = 64 << 10;
constexpr size_t kAnswersMax = 64;
constexpr size_t kFetchingForStrangersMax = 8;
constexpr size_t kFreshLargeMax = 512;
/// While streams reach everybody, the topic still gets a message this often, for unknown readers.
constexpr uint64_t kTopicEveryMs = 60'000;
/// A sensor that spares the topic still publishes its clock this often, for the admins.
constexpr uint64_t kSensorPublishesMs = 600'000;
constexpr uint64_t kStrangerListensMs = 3'600'000, kReplyDelayMsMax = 2'000;

}  // namespace

bool Talk::within_budget(std::string_view from, size_t bytes, double share) {
  const uint64_t now = world_.now_ms();
  auto it = budgets_.find(from);
  if (it == budgets_.end()) {
    const auto used_ms = [](const auto& item) { return item.second.at_ms; };
    if (budgets_.size() >= kBudgetsMax)
      budgets_.erase(std::ranges::min_element(budgets_, {}, used_ms));
    it = budgets_.emplace(from, Budget{share * kBudgetBytesMax, now}).first;
  }
  Budget& budget = it->second;
  budget.tokens =
      std::min(share * kBudgetBytesMax,
               budget.tokens + static_cast<double>(now - budget.at_ms) * share * kBudgetBytesPerMs);
  budget.at_ms = now;
  const auto cost = static_cast<double>(std::max(bytes, kBudgetFloorBytes));
  if (budget.tokens < cost) return false;
  budget.tokens -= cost;
  return true;
}

std::optional<sync::Message> Talk::receive(
    std::string_view from, const list::PublicKey* stream, BytesView bytes,
    const std::function<bool(const list::PublicKey&)>& is_member) {
  ++world_.stats.messages_received;
  world_.stats.bytes_received += bytes.size();
  if (stream) {
    ++world_.stats.stream_messages_received;
    world_.stats.stream_bytes_received += bytes.size();
  }
  const auto refuse = [&](const char* kind) {
    world_.refuse(kind);
    return std::nullopt;
  };
  // What comes over a stream waits at its sender while we are busy: less needs to be refused here.
  const size_t cost = stream ? bytes.size() / 4 : bytes.size();
  if (!within_budget(from, cost, 1)) return refuse("over_budget");
  Bytes covered;
  auto message = sync::decode(bytes, covered);
  if (!message)
    return refuse(message.error().code == Code::too_large ? "oversized" : "malformed_message");
  const list::PublicKey said = message->sender;
  if (!stream) message->sender = aliases_.whose(said);
  // Kubo gives a node its own messages back; two daemons beside one Kubo share its peer id, so only
  // the sender's identity and boot tell ours from theirs.
  const bool own_key = message->sender == world_.me.key();
  if (const auto* direct = std::get_if<sync::Direct>(&message->body);
      own_key && direct && world_.twins.on_note(direct->bytes, channel_))
    return std::nullopt;
  if (own_key && message->boot == world_.boot) {
    if (message->count > sync::kThisRelease.first_count() + reach_.messages)
      world_.twins.suspect(channel_);
    return std::nullopt;
  }
  if (message->channel != channel_) return refuse("other_channel");
  if (stream && *stream != message->sender) return refuse("forged_message");
  if (!PTWOP_MUTANT(skip_message_signature) &&
      !access::verify(said, "message", covered, message->signature))
    return refuse("forged_message");
  const bool member = is_member(message->sender);
  if (!member && !own_key) last_newcomer_ = {sync::Release::of(message->count), world_.now_ms()};
  if (!reach_.releases.admit_signed(*message, member, stream != nullptr)) {
    // If it was heard before, it has been restored to an earlier release, and may have lost data.
    if (reach_.releases.is_refused(message->sender)) replicator_.forget_peer(message->sender);
    if (own_key) world_.twins.suspect(channel_);
    return std::nullopt;
  }
  if (!replicator_.admit(*message, member, world_.now_ms(), world_.wall_ms(), stream != nullptr))
    return refuse("replayed");
  if (own_key) world_.twins.suspect(channel_);
  if (member && !within_budget(account_of(message->sender), cost, kMemberShare))
    return refuse("over_budget");
  if (stream) return std::move(*message);
  aliases_.on_heard(message->sender, said);
  if (auto* want = std::get_if<sync::Want>(&message->body)) want->to = aliases_.whose(want->to);
  if (auto* direct = std::get_if<sync::Direct>(&message->body))
    direct->to = aliases_.whose(direct->to);
  return std::move(*message);
}

std::optional<sync::Release> Talk::refused_newcomer() const {
  constexpr uint64_t kNewcomerRecentMs = 3'600'000;
  if (!last_newcomer_ || !last_newcomer_->release.is_too_old() ||
      world_.now_ms() >= last_newcomer_->at_ms + kNewcomerRecentMs)
    return std::nullopt;
  return last_newcomer_->release;
}

bool Talk::holds_files() const {
  return membership_ && membership_->manifest().type == types::file_type().name();
}

bool Talk::is_piece(BytesView block) const {
  return block.size() > kAnnouncedFileBytesMax && holds_files();
}

void Talk::announce(Bytes block) {
  if (!topic() && !streams()) return;  // the next clock tells
  // Each peer requests the pieces of a file at the pace of its own link.
  if (is_piece(block)) return replicator_.send_clock_soon(world_.now_ms());
  fresh_bytes_ += block.size();
  fresh_.push_back(std::move(block));
  while (fresh_bytes_ > kFreshBytesMax) take_first();
}

void Talk::announce(const sync::LargeNode& large) {
  if (fresh_large_.size() < kFreshLargeMax) fresh_large_.push_back(large);
}

void Talk::charge(std::string_view account, uint64_t refusals) {
  if (const auto it = budgets_.find(account); it != budgets_.end())
    it->second.tokens -= static_cast<double>(refusals) * kRefusalCost;
}

void Talk::answer(const list::PublicKey& asker, std::vector<Bytes> blocks,
                  std::vector<sync::LargeNode> large, bool complete, Bytes manifest) {
  // In a file channel, the asker sends no other request while it awaits this response.
  if ((answers_.size() >= kAnswersMax && !PTWOP_MUTANT(hoard_answers)) ||
      (blocks.empty() && large.empty() && manifest.empty() && !holds_files()))
    return;
  sync::Nodes part;
  part.manifest = std::move(manifest);
  part.large = std::move(large);
  size_t bytes = 0;
  const auto push = [&](bool last) {
    part.last = last;
    answer_bytes_ += bytes;
    answers_.push_back({asker, std::exchange(part, {})});
    bytes = 0;
  };
  for (Bytes& block : blocks) {
    if (answer_bytes_ + bytes > kQueuedBytesMax) break;  // it will be wanted again
    if (bytes + block.size() > kNodesBytesMax) push(false);
    bytes += block.size();
    part.nodes.push_back(std::move(block));
  }
  push(complete);
}

Bytes Talk::take_first() {
  Bytes block = std::move(fresh_.front());
  fresh_.pop_front();
  fresh_bytes_ -= block.size();
  return block;
}

sync::Nodes Talk::take_fresh() {
  sync::Nodes nodes;
  size_t bytes = 0;
  while (!fresh_.empty() && (bytes == 0 || bytes + fresh_.front().size() <= kNodesBytesMax)) {
    nodes.nodes.push_back(take_first());
    bytes += nodes.nodes.back().size();
  }
  nodes.large = std::exchange(fresh_large_, {});
  return nodes;
}

sync::ClockMessage Talk::new_clock(bool has_manifest, bool asks) const {
  sync::ClockMessage clock;
  // An estimate must not confirm the clock that it came from.
  clock.wall_ms = world_.wall_ms() - world_.ports.clock.estimated_lead_ms();
  clock.has_manifest = has_manifest;
  clock.peer = reach_.lane.own_id();
  clock.ask = asks;
  clock.is_partial = is_partial_;
  return clock;
}

void Talk::flush_clock(bool has_manifest, const sync::Replicator::RootOf& root_of) {
  const uint64_t now = world_.now_ms();
  const bool asks = std::exchange(ask_due_, false);
  const bool has_new_stream = std::exchange(has_new_stream_, false);
  sync::ClockMessage clock = new_clock(has_manifest, asks);
  replicator_.fill(clock, now, root_of);
  if (is_partial_) clock.roots.clear();  // The mark must not exceed their limit.
  if (!reach_.topics.is_spared(channel_)) return tell_all(std::move(clock), asks);
  for (const list::PublicKey& peer : reach_.lane.streams_of(channel_))
    if ((has_new_stream || !is_fellow_sensor(peer)) && reach_.lane.room(peer, channel_))
      tell(peer, clock, true);
  if (!topic() || now < published_clock_due_ms_) return;
  published_clock_due_ms_ = now + kSensorPublishesMs;
  clock.ask = false;  // No response on the topic would arrive.
  say(sealed(std::move(clock), aliases_.own()));
}

bool Talk::serves_apart(const list::PublicKey& key) const {
  const sync::Peer* peer = replicator_.find_peer(key);
  return replicator_.carries() && peer && peer->is_sensor && reach_.lane.is_listener(key, channel_);
}

// An admin writes control nodes, and must know of every member.
bool Talk::is_fellow_sensor(const list::PublicKey& key) const {
  const sync::Peer* peer = replicator_.find_peer(key);
  return reach_.topics.is_spared(channel_) && peer && peer->is_sensor && membership_ &&
         !membership_->is_admin(key) && !membership_->is_admin(world_.me.key());
}

void Talk::on_stream_opened(const list::PublicKey& peer) {
  has_new_stream_ = true;
  if (serves_apart(peer)) return;  // It sends its clock, and then gets one of its own.
  if (reach_.topics.is_spared(channel_) || !reach_.lane.listeners(channel_).empty())
    replicator_.on_connected(world_.now_ms());
}

// Every release responds to a request for the manifest, on the stream that brought it. A sensor
// need not ask, because clocks reach it there.
bool Talk::ask_release(const list::PublicKey& peer) {
  if (!replicator_.carries() || !membership_ || membership_->role(peer) == access::Role::none)
    return false;
  tell(peer, sync::Want{.to = peer, .manifest = true}, true);
  return true;
}

void Talk::flush_sensor_clocks(bool has_manifest) {
  std::erase_if(sensor_clocks_, [&](const auto& item) {
    const auto& [sensor, asks] = item;
    if (!serves_apart(sensor)) return true;
    if (!reach_.lane.room(sensor, channel_)) return false;
    sync::ClockMessage clock = new_clock(has_manifest, asks);
    // A sensor has no first sync. To it, the mark says that this daemon has joined the channel
    // since its last clock, and may lack what it had confirmed.
    clock.is_partial = was_partial_ && replicator_.find_peer(sensor)->served_ms == 0;
    replicator_.fill_for_sensor(clock, sensor, world_.now_ms());
    tell(sensor, std::move(clock), true);
    return true;
  });
}

Bytes Talk::sealed(Body body, const access::Alias* alias) {
  sync::Message message;
  message.channel = channel_;
  message.sender = alias ? alias->key : world_.me.key();
  message.boot = world_.boot;
  message.count = sync::kThisRelease.first_count() + ++reach_.messages;
  message.body = std::move(body);
  const Bytes covered = sync::encode_unsigned(message);
  message.signature = alias ? access::sign_as(*alias, world_.me, "message", covered)
                            : world_.me.sign("message", covered);
  return sync::encode_signed(message);
}

void Talk::say(Bytes bytes) {
  ++world_.stats.messages_sent;
  world_.stats.bytes_sent += bytes.size();
  ++in_flight_;
  world_.ports.gossip.publish(channel_, std::move(bytes));
}

void Talk::tell(const list::PublicKey& peer, Body body, bool urgent) {
  const Bytes bytes = sealed(std::move(body));
  ++world_.stats.messages_sent;
  world_.stats.bytes_sent += bytes.size();
  reach_.lane.send(peer, channel_, bytes, urgent);
}

void Talk::direct(DirectQueue::Message message) {
  if (reach_.releases.is_refused(message.to)) return;
  if (reach_.lane.reaches(message.to, channel_))
    return reach_.lane.send(message.to, channel_, message.bytes, true);
  const bool is_first = directs_.size() == 0;
  directs_.push(std::move(message));
  if (is_first && may_say()) flush_directs();  // A backlog takes turns with the rest in `flush`.
}

// Sends at least one, so that responses to a catch-up cannot starve Raft.
void Talk::flush_directs() {
  for (bool has_room = true; has_room && directs_.size() > 0; has_room = may_say()) {
    DirectQueue::Message next = directs_.pop();
    if (const auto name = topic() ? aliases_.name(next.to) : std::nullopt)
      say(sealed(sync::Direct{*name, std::move(next.bytes)}, aliases_.own()));
  }
}

void Talk::send_signed(const list::PublicKey& to, Bytes bytes) {
  if (!reach_.lane.reaches(to, channel_))
    direct({to, std::move(bytes)});
  else if (reach_.lane.room(to, channel_))
    tell(to, sync::Direct{to, std::move(bytes)}, false);
}

void Talk::tell_twin(Bytes note) {
  if (!topic()) return;
  const access::Alias* alias = aliases_.own();
  say(sealed(sync::Direct{alias ? alias->key : world_.me.key(), std::move(note)}, alias));
}

// Kubo syncs its datastore for every pubsub message, which wears out flash storage.
std::vector<list::PublicKey> Talk::all_by_stream() {
  const uint64_t now = world_.now_ms();
  if (!membership_ || !topic() || now >= topic_due_ms_) return {};
  std::vector<list::PublicKey> reached;
  std::set<uint64_t> boots;
  for (const auto& [key, peer] : replicator_.peers()) {
    if (!reach_.lane.reaches(key, channel_)) continue;
    if (reached.size() == DialPlan::kPerChannel || !reach_.lane.room(key, channel_)) return {};
    reached.push_back(key);
    boots.insert(peer.boot);
  }
  // An alias has the boot number of its daemon. But so has any daemon that started in the same
  // millisecond, and that one needs the replies to its messages.
  for (const auto& [key, peer] : replicator_.peers()) {
    const uint64_t listens_ms = boots.contains(peer.boot) ? kReplyDelayMsMax : kStrangerListensMs;
    if (now < peer.last_seen_ms + listens_ms && !std::ranges::count(reached, key)) return {};
  }
  if (reached.empty()) return {};
  for (const access::Member& member : membership_->members())
    if (member.id != world_.me.key() && !std::ranges::count(reached, member.id)) return {};
  return reached;
}

// On the topic, and over streams to whom the topic does not reach. Who has no room for it learns of
// it by a later clock.
void Talk::tell_all(Body body, bool needs_topic) {
  told_all_ms_ = world_.now_ms();
  Bytes bytes;
  std::vector<list::PublicKey> by_stream = reach_.lane.listeners(channel_);
  const auto everybody = needs_topic ? std::vector<list::PublicKey>() : all_by_stream();
  for (const list::PublicKey& peer :
       everybody.empty() ? replicator_.deaf(world_.now_ms()) : everybody)
    if (reach_.lane.reaches(peer, channel_) && !std::ranges::count(by_stream, peer))
      by_stream.push_back(peer);
  for (const list::PublicKey& peer : by_stream) {
    if (serves_apart(peer) || is_fellow_sensor(peer)) continue;
    if (!reach_.lane.room(peer, channel_) || PTWOP_MUTANT(silent_streams)) continue;
    if (bytes.empty()) bytes = sealed(body);
    reach_.lane.send(peer, channel_, bytes, true);
  }
  if (!topic() || !everybody.empty()) return;
  topic_due_ms_ = world_.now_ms() + kTopicEveryMs;
  const access::Alias* alias = aliases_.own();
  if (alias || bytes.empty()) bytes = sealed(std::move(body), alias);
  say(std::move(bytes));
}

// The topic takes one message after the other; streams have their own queues.
bool Talk::may_say() const { return !topic() || in_flight_ < kInFlightMax; }

// To the one replica that is asked, by its stream where there is one.
void Talk::flush_wants() {
  std::erase_if(wants_, [this](sync::Want& want) {
    const list::PublicKey to = want.to;
    if (reach_.lane.reaches(to, channel_)) {
      tell(to, std::move(want), true);
    } else if (!may_say()) {
      return false;
    } else if (const auto name = topic() ? aliases_.name(to) : std::nullopt) {
      // Nobody else can be asked, so what is not to be named there will be wanted again.
      want.to = *name;
      say(sealed(std::move(want), aliases_.own()));
    }
    return true;
  });
}

void Talk::flush_answers() {
  std::erase_if(answers_, [this](Answer& answer) {
    const bool by_stream = reach_.lane.reaches(answer.to, channel_);
    const bool has_room = by_stream ? reach_.lane.room(answer.to, channel_) : may_say();
    if (!has_room) return false;
    for (const Bytes& node : answer.nodes.nodes) answer_bytes_ -= node.size();
    if (by_stream)
      tell(answer.to, std::move(answer.nodes), false);
    else if (topic())
      publish(std::move(answer));
    return true;
  });
}

void Talk::publish(Answer answer) {
  const uint64_t now = world_.now_ms();
  const sync::Peer* peer = replicator_.find_peer(answer.to);
  const PublishedPieces::Requester requester{answer.to, peer ? peer->boot_heard_ms : now};
  sync::Nodes& nodes = answer.nodes;
  const size_t repeated = std::erase_if(nodes.nodes, [&](const Bytes& node) {
    return is_piece(node) && !published_pieces_.take(node, requester, now);
  });
  // An empty response would end the next request of every member.
  if (repeated > 0 && nodes.nodes.empty() && nodes.large.empty() && nodes.manifest.empty()) return;
  say(sealed(std::move(nodes), aliases_.own()));
}

void Talk::flush(bool has_manifest, const sync::Replicator::RootOf& root_of) {
  if (!topic() && !streams()) {
    fresh_.clear();
    fresh_bytes_ = 0;
    fresh_large_.clear();
    answers_.clear();
    answer_bytes_ = 0;
    wants_.clear();
    claims_.clear();
    sensor_clocks_.clear();
    directs_ = {};
    return;
  }
  const bool had_room = may_say();
  const auto full = [this] {
    return fresh_bytes_ >= kNodesBytesMax && in_flight_ < kFullInFlightMax;
  };
  while ((may_say() || full()) && (!fresh_.empty() || !fresh_large_.empty()))
    tell_all(take_fresh(), false);
  flush_wants();
  if (may_say())
    for (sync::Redeem& claim : std::exchange(claims_, {})) tell_all(std::move(claim), true);
  if (may_say() && std::exchange(clock_due_, false)) flush_clock(has_manifest, root_of);
  flush_sensor_clocks(has_manifest);
  if (may_say() && std::exchange(alive_due_, false)) tell_all(sync::Nodes{}, true);
  flush_answers();
  if (had_room) flush_directs();
}

void Talk::tick(bool has_manifest, bool is_admin, const sync::Replicator::Fetch& fetch,
                const sync::Replicator::Reaches& reaches) {
  if (!online()) return;
  replicator_.set_channels(reach_.channels);
  replicator_.set_asks(topic());
  replicator_.set_paced(holds_files());
  replicator_.set_hears_topic(!reach_.topics.is_spared(channel_));
  replicator_.set_duties(
      {.is_admin = is_admin, .relays = !reach_.lane.listeners(channel_).empty()});
  auto out = replicator_.tick(world_.now_ms(), !has_manifest, fetch, reaches);
  clock_due_ |= out.send_clock;
  ask_due_ |= out.ask;
  for (const auto& [sensor, asks] : out.sensor_clocks) sensor_clocks_[sensor] |= asks;
  for (sync::Want& ask : out.wants) want(std::move(ask));
}

void Talk::on_published(bool ok) {
  if (in_flight_ > 0) --in_flight_;
  if (ok) return;
  topic_due_ms_ = 0;
  replicator_.on_lost(world_.now_ms());
}

void Talk::on_connected() {
  in_flight_ = 0;
  replicator_.on_connected(world_.now_ms());
}

bool Talk::fetch(const ipld::Cid& cid, bool for_member) {
  const size_t max = for_member ? kFetchingMax : kFetchingForStrangersMax;
  return (fetching_.size() < max || PTWOP_MUTANT(fetch_everything)) && fetching_.insert(cid).second;
}

}  // namespace ptwop::engine
