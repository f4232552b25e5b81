#include "kubo/peers.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <chrono>
#include <utility>

#include "base/log.h"
#include "kubo/dial_pace.h"
#include "net/unix_stream.h"

namespace ptwop::kubo {
namespace {

constexpr uint64_t kTickMs = 500;
constexpr size_t kUnprovenMax = 64;  ///< Incoming links whose handshake has not ended.
constexpr size_t kCallingMax = 8;
// Of two who know of each other the one with the smaller key calls at once, the other only if that
// leads to nothing.
constexpr uint64_t kLetThemMs = 1'000;
constexpr uint64_t kConnectMs = 3'000;
constexpr uint64_t kSurplusIdleMs = 20'000;
constexpr size_t kOutBytesMax = 1 << 20;

}  // namespace

// --- one connection ------------------------------------------------------------------------------

class Peers::Link final : public net::UnixStream {
 public:
  Link(Peers& owner, uint64_t number, int fd, lane::SecureSession s, std::shared_ptr<Attempt> a)
      : UnixStream(owner.loop_, fd),
        peers(&owner),
        id(number),
        session(std::move(s)),
        attempt(std::move(a)) {}

  void on_input() override {
    if (!peers) return;
    const bool before = session.established();
    const auto fed = session.feed(input(), steady_ms());
    consume(input().size());
    if (!fed) return end(fed.error().message);
    if (!before && session.established()) peers->on_established(*this);
    if (!peers || closed()) return;
    for (Bytes& message : session.take_received())
      peers->hooks_.on_message(session.peer(), id, std::move(message));
    peers->pump(*this);
  }
  void on_end() override { close(); }
  void on_room() override {
    if (peers) peers->pump(*this);
  }
  void on_closed() override {
    if (peers) peers->on_gone(*this);
  }
  void end(const std::string& kind) {
    if (peers) peers->hooks_.on_refused(kind);
    close();
  }

  Peers* peers;  ///< Null once they are gone.
  uint64_t id;
  lane::SecureSession session;
  std::shared_ptr<Attempt> attempt;  ///< None: we were called.
  bool counted = false;              ///< It is the one link to its peer.
};

Peers::Peers(boost::asio::io_context& loop, Api& api, Routing& routing, uint64_t seek_ms,
             size_t links_max, Hooks hooks)
    : loop_(loop),
      api_(api),
      routing_(routing),
      seek_ms_(seek_ms),
      links_max_(links_max),
      hooks_(std::move(hooks)),
      clock_(loop, kTickMs, kTickMs) {}

Peers::~Peers() {
  alive_.reset();
  for (auto& [id, link] : std::exchange(links_, {})) {
    link->peers = nullptr;
    link->close();
  }
}

void Peers::open(access::Identity me, Entropy& entropy, bool connects) {
  connects_ = connects;
  me_ = std::move(me);
  entropy_ = &entropy;
  const lane::Knock knock = lane::knock_of(me_->key());
  names_[protocol_of(knock)] = {knock, true, false};
}

Result<void> Peers::set_ready(bool ready, const std::string& own_id) {
  if (!me_) return {};
  if (own_id_ != own_id)
    for (auto& [protocol, name] : names_) name.claimed = false;
  own_id_ = own_id;
  const bool news = ready != std::exchange(ready_, ready);
  if (!ready) {
    if (news)
      for (const auto& [id, link] : std::unordered_map(links_)) link->close();
    return {};
  }
  if (!listener_) {
    listener_.emplace(loop_, [this](int fd) { accept(fd); });
    if (const auto listening = listener_->listen(); !listening) {
      listener_.reset();
      ready_ = false;
      return fail(listening.error().code,
                  "Kubo supports p2p streams, but this daemon " + listening.error().message +
                      ". All traffic uses pubsub, which is slower. Allow the daemon to listen (in "
                      "a systemd unit: SocketBindAllow=ipv4:tcp).");
    }
  }
  if (news) {
    for (auto& [key, pace] : paces_) pace.next_ms = pace.pause_ms = 0;
    seek_paces_.clear();
    seek_at_ms_ = 0;
  }
  check_names();
  if (!std::exchange(ticking_, true)) tick();
  return {};
}

void Peers::ask(std::string path, Api::Done done, size_t bytes_max) {
  api_.start({.path = std::move(path), .body_bytes_max = bytes_max, .optional = true},
             guarded(std::move(done)));
}

void Peers::ask_listeners(std::function<void(const Result<std::vector<Listener>>&)> done) {
  ask("p2p/ls", [done = std::move(done)](const Result<Bytes>& body) {
    done(body ? parse_listeners(*body) : body.error());
  });
}

void Peers::ask_swarm(std::function<void(const std::vector<SwarmPeer>&)> done) {
  auto on_body = [done = std::move(done)](const Result<Bytes>& body) {
    const auto swarm = body ? parse_swarm_peers(*body) : body.error();
    done(swarm ? *swarm : std::vector<SwarmPeer>{});
  };
  ask("swarm/peers?identify=true", std::move(on_body), 4 << 20);
}

// While there is nothing to do, no timer runs.
void Peers::tick() {
  const uint64_t now = steady_ms();
  std::vector<std::shared_ptr<Link>> all;
  for (const auto& [id, link] : links_) all.push_back(link);
  for (const auto& link : all) {
    if (const auto alive = link->session.tick(now); !alive)
      link->end(alive.error().message);
    else if (is_surplus(*link, now))
      link->close();
    else
      pump(*link);
    if (link->session.is_receiving_slowly(now)) hooks_.on_progress(link->session.peer());
  }
  if (ready_) {
    call_wanted(now);
    find_addresses(now);
    if (!sought_.empty() && now >= seek_at_ms_) seek(now);
  }
  ticking_ = !links_.empty() || (ready_ && (!wanted_.empty() || !sought_.empty()));
  if (ticking_) clock_.after(kTickMs, [this] { tick(); });
}

// --- calls ---------------------------------------------------------------------------------------

void Peers::accept(int fd) {
  size_t unproven = 0;
  std::shared_ptr<Link> oldest;
  for (const auto& [id, link] : links_)
    if (!link->session.established() && !link->attempt) {
      ++unproven;
      if (!oldest || link->id < oldest->id) oldest = link;
    }
  if (unproven >= kUnprovenMax) oldest->end("crowded");
  if (links_.size() >= links_max_) {
    hooks_.on_refused("crowded");
    return net::close_fd(fd);
  }
  const auto answers = [this](const std::function<bool(const lane::Knock&)>& fits) {
    for (const auto& [protocol, name] : names_)
      if (fits(name.knock)) return &name.knock;
    return static_cast<const lane::Knock*>(nullptr);
  };
  add_link(fd, lane::SecureSession::accept(*me_, answers, *entropy_, steady_ms()), nullptr);
}

void Peers::want(std::vector<engine::PeerAddress> peers) {
  if (!me_) return;
  wanted_ = std::move(peers);
  std::map<PublicKey, Pace> kept;
  for (const engine::PeerAddress& peer : wanted_) {
    const auto known = paces_.find(peer.identity);
    kept[peer.identity] =
        known == paces_.end() ? Pace{.next_ms = earliest_call_ms(peer.identity)} : known->second;
  }
  paces_ = std::move(kept);
  addresses_ = {};
  if (ready_ && !wanted_.empty() && !std::exchange(ticking_, true)) tick();
}

void Peers::call_soon(const std::string& id) {
  for (const engine::PeerAddress& peer : wanted_) {
    if (peer.peer != id) continue;
    Pace& pace = paces_[peer.identity];
    pace.pause_ms = 0;
    pace.next_ms = earliest_call_ms(peer.identity);
  }
}

void Peers::call_wanted(uint64_t now) {
  for (const engine::PeerAddress& peer : wanted_) {
    if (!may_call()) return;
    Pace& pace = paces_[peer.identity];
    if (pace.busy || now < pace.next_ms || open_.contains(peer.identity) || !is_peer_id(peer.peer))
      continue;
    pace.busy = true;
    auto attempt = std::make_shared<Attempt>(
        Attempt{lane::knock_of(peer.identity), peer.identity, peer.peer, peer.address});
    attempt->done = [this, key = peer.identity](bool ok) {
      const auto tried = paces_.find(key);
      const size_t absent = wanted_.size() - std::min(wanted_.size(), open_.size());
      if (tried == paces_.end()) return;
      rest(tried->second, ok, kPaceMsMin,
           stream_pause_ms_max(absent, connects_ && !tried->second.is_present));
    };
    call(std::move(attempt));
  }
}

// Only the dialler closes a stream. If the other side needs it, that side dials and keeps it.
bool Peers::is_surplus(const Link& link, uint64_t now) const {
  return link.counted && link.attempt && link.attempt->expected &&
         now >= link.session.last_message_ms() + kSurplusIdleMs &&
         !std::ranges::count(wanted_, link.session.peer(), &engine::PeerAddress::identity);
}

bool Peers::may_call() const {
  return ready_ && calling_ < kCallingMax && links_.size() < links_max_;
}

void Peers::rest(Pace& pace, bool ok, uint64_t ms_min, uint64_t ms_max) {
  pace.busy = false;
  pace.pause_ms = ok ? 0 : std::clamp(2 * pace.pause_ms, ms_min, ms_max);
  pace.next_ms = steady_ms() + jitter(std::max(pace.pause_ms, ms_min));
}

uint64_t Peers::jitter(uint64_t ms) {
  return ms / 2 + read_be64(entropy_->bytes(8)) % (ms / 2 + 1);
}

uint64_t Peers::earliest_call_ms(const PublicKey& peer) {
  return me_->key() > peer ? steady_ms() + kLetThemMs + jitter(kLetThemMs) : 0;
}

void Peers::call(std::shared_ptr<Attempt> attempt) {
  ++calling_;
  ask_listeners([this, attempt](const Result<std::vector<Listener>>& there) {
    if (!there || !ready_) return finish(*attempt, false);
    const std::string protocol = protocol_of(attempt->knock);
    const bool beside = attempt->id == own_id_;
    const std::string at = "/p2p/" + attempt->id;
    for (const Listener& l : *there) {
      if (l.protocol != protocol || (beside ? l.listen : l.target) != at) continue;
      const uint16_t port = loopback_port(beside ? l.target : l.listen);
      if (port == 0 || port == listener_->port()) continue;
      return connect(attempt, port);
    }
    if (beside) return finish(*attempt, false);
    if (!connects_ || !is_address_of(attempt->address, attempt->id)) return forward(attempt);
    ask("swarm/connect?timeout=5s&arg=" + attempt->address,
        [this, attempt](const Result<Bytes>& body) {
          if (const auto pace = paces_.find(attempt->expected.value_or(PublicKey{}));
              pace != paces_.end())
            pace->second.is_present = body.ok();
          forward(attempt);
        });
  });
}

void Peers::forward(std::shared_ptr<Attempt> attempt) {
  const uint16_t port = net::free_loopback_port();
  if (port == 0 || !ready_) return finish(*attempt, false);
  ask("p2p/forward?arg=" + protocol_of(attempt->knock) + "&arg=" + loopback_address(port) +
          "&arg=/p2p/" + attempt->id,
      [this, attempt, port](const Result<Bytes>& body) {
        if (!body) return finish(*attempt, false);
        attempt->forward = loopback_address(port);
        connect(attempt, port);
      });
}

void Peers::connect(std::shared_ptr<Attempt> attempt, uint16_t port) {
  reach(port, [this, attempt](Result<int> fd) {
    if (!attempt->forward.empty()) unreachable_ports_ = fd ? 0 : unreachable_ports_ + 1;
    if (!fd) return finish(*attempt, false);
    add_link(
        *fd,
        lane::SecureSession::dial(*me_, attempt->knock, attempt->expected, *entropy_, steady_ms()),
        attempt);
  });
}

void Peers::reach(uint16_t port, std::function<void(Result<int>)> done) {
  net::connect_loopback(loop_, port, kConnectMs, guarded(std::move(done)));
}

// The port is of no use any more; a stream that came of it stays.
void Peers::finish(Attempt& attempt, bool ok) {
  if (!attempt.done) return;
  --calling_;
  if (!attempt.forward.empty())
    ask("p2p/close?protocol=" + protocol_of(attempt.knock) + "&listen-address=" + attempt.forward,
        [](const Result<Bytes>&) {});
  std::exchange(attempt.done, nullptr)(ok);
}

// --- links ---------------------------------------------------------------------------------------

void Peers::add_link(int fd, lane::SecureSession session, std::shared_ptr<Attempt> attempt) {
  const uint64_t id = ++last_link_;
  auto link = std::make_shared<Link>(*this, id, fd, std::move(session), std::move(attempt));
  links_[id] = link;
  link->start();
  pump(*link);
  if (!std::exchange(ticking_, true)) clock_.after(kTickMs, [this] { tick(); });
}

// Both may have called: of two links the one that the smaller key made stays, and of its two the
// newer.
void Peers::on_established(Link& link) {
  const PublicKey peer = link.session.peer();
  if (link.attempt) finish(*link.attempt, true);
  const PublicKey& smaller = std::min(me_->key(), peer);
  const auto called_by_smaller = [&](const Link& l) {
    return (l.session.dialled() ? me_->key() : l.session.peer()) == smaller;
  };
  if (const auto known = open_.find(peer); known != open_.end()) {
    const auto other = links_.at(known->second);
    if (called_by_smaller(*other) && !called_by_smaller(link)) return link.close();
    other->close();
  }
  open_[peer] = link.id;
  link.counted = true;
  hooks_.on_count(open_.size());
  hooks_.on_peer(peer, true, link.session.binding(), link.session.round_trip_ms());
  if (link.attempt && link.attempt->id != own_id_) tell_addresses({{link.attempt->id, peer}});
}

void Peers::on_gone(Link& link) {
  const auto kept = links_.extract(link.id);
  link.peers = nullptr;
  if (link.attempt) finish(*link.attempt, false);
  if (!link.counted) return;
  const PublicKey peer = link.session.peer();
  for (const uint64_t ticket : link.session.take_unsent()) tell_sent(peer, ticket, false);
  open_.erase(peer);
  if (const auto pace = paces_.find(peer); pace != paces_.end())
    pace->second.next_ms = std::max(pace->second.next_ms, earliest_call_ms(peer));
  hooks_.on_count(open_.size());
  hooks_.on_peer(peer, false, {}, 0);
  for (const engine::PeerAddress& known : wanted_)
    if (known.identity == peer) return hooks_.on_broken(std::string(known.peer));
}

void Peers::pump(Link& link) {
  if (link.closed()) return;
  if (link.unsent() < kOutBytesMax) link.session.write(link.out(), kOutBytesMax);
  const auto sent = link.session.take_sent();
  link.flush();
  for (const uint64_t ticket : sent) tell_sent(link.session.peer(), ticket, true);
}

void Peers::tell_sent(const PublicKey& peer, uint64_t ticket, bool sent) {
  if (ticket) hooks_.on_sent(peer, ticket, sent);
}

void Peers::send(const PublicKey& to, uint64_t ticket, Bytes message, bool urgent) {
  if (const auto found = open_.find(to); found != open_.end()) {
    const auto link = links_.at(found->second);
    if (link->session.send(ticket, std::move(message), urgent)) return pump(*link);
  }
  boost::asio::post(loop_, guarded([this, to, ticket] { tell_sent(to, ticket, false); }));
}

void Peers::consumed(uint64_t id, size_t message_bytes) {
  const auto found = links_.find(id);
  if (found == links_.end()) return;
  const auto link = found->second;
  link->session.consumed(message_bytes);
  pump(*link);
}

void Peers::drop(const PublicKey& peer) {
  if (const auto found = open_.find(peer); found != open_.end())
    std::shared_ptr(links_.at(found->second))->close();
}

// Kubo may learn of them only a while after it is connected.
void Peers::find_addresses(uint64_t now) {
  std::map<std::string, PublicKey> unknown;
  for (const engine::PeerAddress& peer : wanted_)
    if (peer.address.empty() && peer.peer != own_id_ && open_.contains(peer.identity))
      unknown[peer.peer] = peer.identity;
  if (unknown.empty() || now < addresses_.next_ms) return;
  rest(addresses_, false, kPaceMsMin, kPaceMsMax);
  tell_addresses(std::move(unknown));
}

// Of those that are here, and that may be somewhere else when they are wanted again.
void Peers::tell_addresses(std::map<std::string, PublicKey> peers) {
  ask_swarm([this, peers = std::move(peers)](const std::vector<SwarmPeer>& swarm) {
    for (const SwarmPeer& one : swarm)
      if (const auto peer = peers.find(one.peer); peer != peers.end() && !one.address.empty())
        hooks_.on_address(peer->second, one.peer, one.address);
  });
}

}  // namespace ptwop::kubo
