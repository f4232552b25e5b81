#include "replicas.h"

#include <algorithm>
#include <stdexcept>

namespace ptwop::test {
namespace {

constexpr uint64_t kWallStartMs = 1'700'000'000'000;

template <class T, class Call>
Result<T> in_turn(engine::Engine& engine, Call call) {
  std::optional<Result<T>> answer;
  call([&](Result<T> result) { answer.emplace(std::move(result)); });
  do engine.turn();
  while (!answer && engine.has_queued_requests());
  if (!answer) throw std::runtime_error("no answer in this turn");
  return std::move(*answer);
}

}  // namespace

Replica::Replica(Network& network, size_t index)
    : network_(network), index_(index), seed_(32, '\0') {
  fill(u8(seed_), seed_.size());
  open();
}

Replica::~Replica() = default;

void Replica::open(engine::Origin origin) {
  ++generation_;
  topics_.clear();
  wanted.clear();
  engine::Ports ports{*used_, *this, *this, *this, *this};
  if (network_.with_streams_) ports.streams = this;
  if (network_.with_streams_) ports.local_blocks = this;
  if (!ip_.empty()) ports.connections = this;
  ports.clock_id = std::to_string(index_) + '/' + std::to_string(boots_);
  ports.trust_clock_after_ms = trust_clock_after_ms;
  ports.share.steps = share_steps;
  ports.free_bytes = [this] { return free_bytes; };
  ports.called = [this](const engine::IncomingRequest& call) {
    if (called) called(call);  // else it says nothing
  };
  engine_ = std::make_unique<engine::Engine>(ports, std::move(*access::Identity::from_seed(seed_)),
                                             topics_max_);
  if (const auto opened = engine_->open(origin); !opened)
    throw std::runtime_error(opened.error().message);
  const std::string peer = "kubo" + std::to_string(index_);
  if (!ip_.empty()) engine_->on_contact({peer, {"/ip4/" + ip_ + "/tcp/4001/p2p/" + peer}});
  if (online_) set_online(true);
  engine_->turn();
  due_ms_ = network_.now_ms;
}

void Replica::restart(bool restored) {
  open(restored ? engine::Origin::backup : engine::Origin::unchanged);
}

void Replica::move_to(const std::string& ip) {
  ip_ = ip;
  restart();
}

void Replica::restart_from(const MemoryStore& old, bool restored) {
  engine_.reset();
  store_.copy_from(old);
  restart(restored);
}

void Replica::restart_as(const Replica& other) {
  seed_ = other.seed_;
  restart_from(other.store_);
}

void Replica::rotate() {
  const Bytes next = ipld::sha256(seed_);
  bool handed = false;
  engine_->hand_over(access::Identity::from_seed(next)->key(),
                     [&](Result<bool> r) { handed = r.ok(); });
  engine_->turn();
  if (!handed) throw std::runtime_error("nothing was handed over");
  seed_ = next;
  open();
}

void Replica::set_online(bool online) {
  online_ = online;
  engine_->on_kubo({online, online});
  if (network_.with_streams_) engine_->on_streams(online, "kubo" + std::to_string(index_));
  engine_->turn();
  due_ms_ = network_.now_ms;
}

void Replica::set_side(int side) {
  if (std::exchange(side_, side) != side) report_reconnection();
}

void Replica::report_reconnection() {
  for (size_t i = 0; i < network_.size(); ++i)
    if (online_ && reaches(network_[i]))
      for (const ipld::Cid& topic : network_[i].topics_)
        network_.later(i, 1, [topic](engine::Engine& e) { e.on_published(topic, false); });
}

uint64_t Replica::wall_ms() const {
  if (clock_ticks_after_reads && --clock_ticks_after_reads == 0) ++clock_offset_ms;
  return static_cast<uint64_t>(static_cast<int64_t>(kWallStartMs + network_.now_ms) +
                               clock_offset_ms);
}
uint64_t Replica::mono_ms() const { return network_.now_ms + (gained_ms_ += ms_per_clock_read); }
void Replica::fill(unsigned char* out, size_t size) {
  for (size_t i = 0; i < size; ++i) out[i] = static_cast<unsigned char>(network_.random());
}

void Replica::publish(const ipld::Cid& channel, Bytes message) {
  if (online_) {
    network_.published.emplace_back(channel, message);
    for (size_t i = 0; i < network_.size(); ++i) {
      if (unheard_by.contains(i) || (i != index_ && network_.chance(network_.faults.loss)))
        continue;
      if (network_.routes && !network_.routes->has_path(index_, i)) continue;
      for (int copies = network_.chance(network_.faults.duplicate) ? 2 : 1; copies > 0; --copies)
        network_.later(i, network_.delay(),
                       [this, &peer = network_[i], channel, message](engine::Engine& e) {
                         if (reaches(peer) && peer.topics_.contains(channel))
                           e.on_message(channel, "kubo" + std::to_string(index_), message);
                       });
    }
  }
  network_.later(index_, 1,
                 [channel, ok = online_](engine::Engine& e) { e.on_published(channel, ok); });
}

void Replica::put(uint64_t ticket, std::vector<engine::Block> blocks) {
  const bool ok = online_;
  if (ok)
    for (engine::Block& block : blocks) blocks_[block.cid] = std::move(block.bytes);
  network_.later(index_, network_.delay(),
                 [ticket, ok](engine::Engine& e) { e.on_stored(ticket, ok); });
}

void Replica::get(const ipld::Cid& cid) {
  Result<Bytes> found = fail(Code::timed_out, "nobody has it");
  if (online_ && has_bitswap)
    for (size_t i = 0; i < network_.size(); ++i) {
      const Replica& peer = network_[i];
      if (network_.routes && !network_.routes->is_connected(index_, i)) continue;
      if (const auto it = peer.blocks_.find(cid); reaches(peer) && it != peer.blocks_.end())
        found = it->second;
    }
  if (found) blocks_[cid] = *found;  // a Kubo keeps what it fetches
  network_.later(index_, network_.delay() + (found ? 0 : 2'000),
                 [cid, found](engine::Engine& e) { e.on_block(cid, found); });
}

void Replica::read(const ipld::Cid& cid) {
  Result<Bytes> found = fail(Code::not_found, "it is not here");
  if (const auto it = blocks_.find(cid); online_ && it != blocks_.end()) found = it->second;
  network_.later(index_, 1, [cid, found](engine::Engine& e) { e.on_local_block(cid, found); });
}

void Replica::pin(const ipld::Cid& last, const ipld::Cid& next) {
  if (!online_) return;
  const bool ok = pins_.pin(blocks_, last, next);
  network_.later(index_, network_.delay(),
                 [next, ok](engine::Engine& e) { e.on_pinned(next, ok); });
}

void Replica::remove(std::vector<ipld::Cid> cids) {
  if (!online_) return;
  network_.later(index_, network_.delay(),
                 [gone = pins_.remove(blocks_, cids)](engine::Engine& e) { e.on_removed(gone); });
}

void Replica::send(const list::PublicKey& to, uint64_t ticket, Bytes message, bool) {
  const list::PublicKey& me = engine_->identity().key();
  bool ok = false;
  for (size_t i = 0; i < network_.size(); ++i) {
    const std::pair<size_t, size_t> ends = std::minmax(index_, i);
    const Network::Stream stream = network_.streams_[ends];
    if (!stream.open || network_[i].engine_->identity().key() != to) continue;
    ok = true;
    if (unheard_by.contains(i)) continue;
    uint64_t& at_ms = network_.last_ms_[{index_, i}];
    at_ms = std::max(at_ms, network_.now_ms + network_.delay());
    network_.later(i, at_ms - network_.now_ms,
                   [&network = network_, ends, stream, me, message](engine::Engine& e) {
                     if (network.streams_[ends] == stream) e.on_peer_message(me, message);
                   });
  }
  network_.later(index_, 1, [to, ticket, ok](engine::Engine& e) { e.on_sent(to, ticket, ok); });
}

engine::ChannelRef Replica::create(const std::string& name, const std::string& type,
                                   bool is_public) {
  auto ref = in_turn<engine::ChannelRef>(
      *engine_, [&](auto done) { engine_->create(name, type, is_public, done); });
  if (!ref) throw std::runtime_error(ref.error().message);
  return *ref;
}

engine::ChannelRef Replica::join(const std::string& address, const std::string& name,
                                 const engine::JoinOptions& options) {
  auto ref = in_turn<engine::ChannelRef>(
      *engine_, [&](auto done) { engine_->join(address, name, done, options); });
  if (!ref) throw std::runtime_error(ref.error().message);
  return *ref;
}

Result<std::string> Replica::grant(const std::string& channel, const std::string& id,
                                   const std::string& role) {
  return in_turn<std::string>(*engine_,
                              [&](auto done) { engine_->grant(channel, id, role, false, done); });
}

Result<engine::Written> Replica::write(const std::string& channel, const types::CrdtType& type,
                                       std::vector<Bytes> ops, std::string request) {
  return in_turn<engine::Written>(*engine_, [&](auto done) {
    engine_->write(channel, type, std::move(ops), std::move(request), done);
  });
}

engine::ChannelInfo Replica::info(const std::string& channel) {
  return *in_turn<engine::ChannelInfo>(*engine_, [&](auto done) { engine_->info(channel, done); });
}

Network::Network(size_t replicas, uint64_t seed, Faults f, bool streams)
    : random(seed), faults(f), with_streams_(streams) {
  for (size_t i = 0; i < replicas; ++i) replicas_.push_back(std::make_unique<Replica>(*this, i));
}

void Network::later(size_t replica, uint64_t delay_ms, std::function<void(engine::Engine&)> run) {
  // While the network is being built its replicas have nothing to say to each other.
  const uint64_t generation = replica < replicas_.size() ? replicas_[replica]->generation_ : 1;
  events_.emplace(now_ms + delay_ms, Event{replica, generation, std::move(run)});
}

void Network::look_at_streams() {
  for (size_t a = 0; a < size(); ++a)
    for (size_t b = a + 1; b < size(); ++b) {
      const Replica &one = *replicas_[a], &other = *replicas_[b];
      const bool is_open =
          one.online_ && one.reaches(other) && (!routes || routes->has_stream(a, b));
      const Stream now{is_open, {one.generation_, other.generation_}};
      const Stream before = std::exchange(streams_[{a, b}], now);
      if (now == before) continue;
      const Bytes binding = replicas_[a]->bytes(32);
      for (const auto& [at, peer] : {std::pair(a, b), {b, a}})
        for (const bool up : {false, true})
          if (up ? now.open : before.open)
            later(at, 1,
                  [key = replicas_[peer]->engine_->identity().key(), up,
                   binding](engine::Engine& e) { e.on_peer(key, up, binding, 2); });
    }
}

void Network::run_ms(uint64_t ms) {
  for (const uint64_t end = now_ms + ms; now_ms < end;) {
    if (routes) routes->update();
    if (with_streams_) look_at_streams();
    std::set<size_t> touched;
    while (!events_.empty() && events_.begin()->first <= now_ms) {
      const Event event = std::move(events_.begin()->second);
      events_.erase(events_.begin());
      Replica& replica = *replicas_[event.replica];
      if (event.generation != replica.generation_) continue;
      event.run(*replica.engine_);
      touched.insert(event.replica);
    }
    for (size_t i = 0; i < replicas_.size(); ++i) {
      Replica& replica = *replicas_[i];
      const bool due = now_ms >= replica.due_ms_;
      if (due) replica->tick();
      if (due || touched.contains(i)) replica.due_ms_ = replica->turn();
    }
    // On to the next moment at which something happens.
    uint64_t next = events_.empty() ? end : events_.begin()->first;
    for (const auto& replica : replicas_) next = std::min(next, replica->due_ms_);
    now_ms = std::clamp(next, now_ms + 1, end);
  }
}

void Network::inject(const ipld::Cid& channel, const Bytes& message) {
  for (size_t i = 0; i < replicas_.size(); ++i)
    later(i, 1,
          [channel, message](engine::Engine& e) { e.on_message(channel, "stranger", message); });
}

}  // namespace ptwop::test
