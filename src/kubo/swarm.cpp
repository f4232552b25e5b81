#include "kubo/swarm.h"

#include <algorithm>

#include "base/multiaddr.h"
#include "kubo/dial_pace.h"

namespace ptwop::kubo {
namespace {

/// Connections to maintain per channel, and peerings in all.
constexpr size_t kConnectionsPerChannel = 4, kPeeringsMax = 32;
/// Beyond kPeeringsMax, only channels without a connection dial, up to this many members.
constexpr size_t kMemberConnectionsMax = 128;
constexpr size_t kDialsAtOnce = 8, kSearchesAtOnce = 2;
constexpr uint64_t kLookSoonMs = 50, kLookAgainMs = 15'000, kSwarmCallMs = 10'000;
constexpr uint64_t kDialMs = 15'000;
constexpr uint64_t kAllTransportsMs = 3'600'000;
constexpr uint64_t kSearchMsMin = 5'000, kSearchMsMax = 1'800'000;
/// Pubsub takes up to a second to use a new connection, so the first message may be lost.
constexpr uint64_t kGreetAgainMs = 1'200;

/// Returns the contact's addresses as arguments of a call.
std::string address_arguments(const engine::Contact& contact) {
  std::string arguments;
  for (const std::string& address : contact.addresses) arguments += "&arg=" + address;
  return arguments;
}

/// True for a UDP address whose host also listens on TCP.
bool has_tcp_instead(const engine::Contact& contact, const std::string& address) {
  const size_t udp = address.find("/udp/");
  return udp != std::string::npos &&
         std::ranges::any_of(contact.addresses, [&](const std::string& other) {
           return other.starts_with(address.substr(0, udp) + "/tcp/");
         });
}

}  // namespace

// libp2p never dials an unspecified IP address.
void Swarm::open(const list::PublicKey& me) {
  const uint32_t port = 1 + read_be32(ipld::sha256(me.view())) % 65'535;
  marker_ = "/ip4/0.0.0.0/tcp/" + std::to_string(port);
}

void Swarm::set_kubo(const engine::Contact& own) {
  limits_due_ |= own.peer != own_.peer;
  if (std::exchange(own_, own) == own) return;
  // After a restart or on another network, earlier failures mean nothing.
  std::erase_if(dials_, [](const auto& item) { return !item.second.busy; });
  for (auto& [channel, group] : groups_) group.search_at_ms = group.search_pause_ms = 0;
  look_soon();
}

void Swarm::keep(const ipld::Cid& channel, std::vector<engine::Contact> contacts, bool search) {
  if (contacts.empty() && !search) {
    if (groups_.erase(channel)) look_soon();
    return;
  }
  Group& group = groups_[channel];
  if (group.contacts == contacts && group.search == search) return;
  for (const engine::Contact& contact : contacts)
    if (const auto failed = dials_.find(contact.peer); failed != dials_.end() &&
                                                       !failed->second.busy &&
                                                       !std::ranges::count(group.contacts, contact))
      dials_.erase(failed);
  group.contacts = std::move(contacts);
  group.search = search;
  look_soon();
}

void Swarm::ask(std::string path, uint64_t timeout_ms, Api::Done done) {
  api_.start({.path = std::move(path),
              .timeout_ms = timeout_ms,
              .body_bytes_max = 4 << 20,
              .error_bytes_max = 8 << 10,
              .optional = true},
             std::move(done));
}

// Kubo applies its configuration at its start, so a later edit does not count yet. The same call
// can change the configuration, so a restricted secret should not allow it.
void Swarm::read_limits() {
  api_.start({.path = "config?arg=Swarm", .optional = true, .advised = false},
             [this](const Result<Bytes>& body) {
               limits_ = body ? ConnectionLimits::parse(*body) : ConnectionLimits();
               look_soon();
             });
}

void Swarm::look_soon() { look_within(kLookSoonMs); }

void Swarm::look_within(uint64_t ms) {
  const uint64_t at_ms = steady_ms() + ms;
  if (marker_.empty() || at_ms >= look_at_ms_) return;
  look_at_ms_ = at_ms;
  timer_.after(ms, [this] { look(); });
}

void Swarm::look() {
  look_at_ms_ = UINT64_MAX;
  if (own_.peer.empty()) return;
  if (std::exchange(looking_, true)) return look_soon();
  if (!groups_.empty()) look_within(kLookAgainMs);
  if (!groups_.empty() && std::exchange(limits_due_, false)) read_limits();
  ask("swarm/peers?direction=true", kSwarmCallMs, [this](const Result<Bytes>& body) {
    const auto peers = body ? parse_swarm_peers(*body) : body.error();
    looking_ = peers && !own_.peer.empty();
    if (!looking_) return;
    Connected connected;
    for (const SwarmPeer& peer : *peers) {
      (peer.is_relayed ? connected.relayed : connected.direct).insert(peer.peer);
      if (peer.is_outbound && !peer.is_relayed) connected.outbound[peer.peer] = peer.address;
    }
    engine::Connectivity found = connectivity(connected);
    found.high_water = limits_.high_water();
    found.full_networks = limits_.full_networks(*peers);
    hooks_.on_looked(std::move(found));
    const auto on_peerings = [this, chosen = maintain(connected)](const Result<Bytes>& list) {
      looking_ = false;
      const auto peerings = list ? parse_peerings(*list) : list.error();
      if (peerings) set_peerings(chosen, *peerings);
    };
    ask("swarm/peering/ls", kSwarmCallMs, on_peerings);
  });
}

/// Dials and searches where that is due. Returns the contacts to peer with.
Swarm::Chosen Swarm::maintain(const Connected& connected) {
  Chosen chosen;
  std::set<std::string> members, wanted;
  std::map<ipld::Cid, size_t> counts;
  for (const auto& [channel, group] : groups_)
    for (const engine::Contact& contact : group.contacts) {
      if (!connected.direct.contains(contact.peer)) continue;
      members.insert(contact.peer);
      if (++counts[channel] <= kConnectionsPerChannel && chosen.size() < kPeeringsMax)
        chosen.emplace(contact.peer, contact);
    }
  size_t relayed = 0;
  for (auto& [channel, group] : groups_) {
    greet(channel, group, connected);
    const size_t count = counts[channel];
    const bool may_dial = members.size() < (count == 0 ? kMemberConnectionsMax : kPeeringsMax);
    bool is_relayed = false;
    // The first contacts are always tried. They include the hubs, which link separate networks.
    size_t rank = 0;
    for (const auto* contacts : {&group.contacts, &group.providers})
      for (const engine::Contact& contact : *contacts) {
        const bool is_needed =
            count == 0 || (contacts == &group.contacts &&
                           (rank++ < kConnectionsPerChannel || count < kConnectionsPerChannel));
        is_relayed |= connected.relayed.contains(contact.peer);
        if (!is_needed || contact.peer == own_.peer || connected.direct.contains(contact.peer))
          continue;
        wanted.insert(contact.peer);
        if (may_dial) dial(contact, count == 0 && contacts == &group.contacts);
      }
    relayed += count == 0 && is_relayed;
    if (group.search) routing_.provide(channel, false);
    if (count > 0) group.search_pause_ms = 0;
    if (group.search && count == 0) search(channel, group);
  }
  std::erase_if(
      dials_, [&](const auto& item) { return !item.second.busy && !wanted.contains(item.first); });
  hooks_.on_relayed(relayed);
  return chosen;
}

engine::Connectivity Swarm::connectivity(const Connected& connected) const {
  engine::Connectivity out;
  for (const auto& [channel, group] : groups_)
    for (const engine::Contact& contact : group.contacts) {
      const auto dial = dials_.find(contact.peer);
      const auto failure = dial == dials_.end() ? std::nullopt : dial->second.failure;
      if (connected.direct.contains(contact.peer))
        out.connected.insert(channel);
      else if (failure && failure->other_peer != own_.peer &&
               !connected.direct.contains(failure->other_peer))
        out.failures[channel].push_back(*failure);
    }
  return out;
}

void Swarm::greet(const ipld::Cid& channel, Group& group, const Connected& connected) {
  std::set<std::string> reached;
  for (const auto* contacts : {&group.contacts, &group.providers})
    for (const engine::Contact& contact : *contacts)
      if (connected.direct.contains(contact.peer)) reached.insert(contact.peer);
  const uint64_t now = steady_ms();
  const bool again = group.greet_at_ms != 0 && now >= group.greet_at_ms;
  if (again) group.greet_at_ms = 0;
  for (const std::string& peer : reached) {
    const bool is_new = !group.reached.contains(peer);
    if (is_new) group.greet_at_ms = now + kGreetAgainMs;
    if (is_new && connected.outbound.contains(peer))
      hooks_.on_dialled(channel, connected.outbound.at(peer));
    if (is_new || again) hooks_.on_reached(channel, peer);
  }
  group.reached = std::move(reached);
  if (group.greet_at_ms) look_within(group.greet_at_ms - now);
}

void Swarm::dial(const engine::Contact& contact, bool is_urgent) {
  const uint64_t now = steady_ms();
  const auto known = dials_.find(contact.peer);
  if (known != dials_.end()) {
    const Dial& last = known->second;
    if (last.busy) return;
    const uint64_t due_ms = last.last_ms + redial_pause_ms(last.last_ms - last.first_ms, is_urgent);
    if (now < due_ms) return look_within(due_ms - now);
  }
  if (dialling_ >= kDialsAtOnce) return;
  ++dialling_;
  Dial& attempt = dials_.try_emplace(contact.peer, Dial{now}).first->second;
  attempt.busy = true;
  // An unanswered QUIC dial sends many full packets, and a TCP dial only a few small ones.
  engine::Contact target = contact;
  if (now < attempt.first_ms + kRedialUrgentMsMax ||
      now >= attempt.all_transports_ms + kAllTransportsMs)
    attempt.all_transports_ms = now;
  else
    std::erase_if(target.addresses, std::bind_front(has_tcp_instead, contact));
  // Without an address, Kubo looks the peer up.
  const std::string addresses =
      target.addresses.empty() ? "&arg=/p2p/" + target.peer : address_arguments(target);
  const auto done = [this, target](const Result<Bytes>& body) {
    --dialling_;
    Dial& tried = dials_.at(target.peer);
    if (body || target.addresses.empty())
      tried.failure.reset();
    else if (auto failure = read_dial_failure(body.error().message, target.addresses))
      tried.failure = std::move(failure);
    tried.busy = false;
    tried.last_ms = steady_ms();
    look_soon();
  };
  ask("swarm/connect?timeout=" + std::to_string(kDialMs) + "ms" + addresses, 2 * kDialMs, done);
}

void Swarm::search(const ipld::Cid& channel, Group& group) {
  const uint64_t now = steady_ms();
  if (now < group.search_at_ms) return look_within(group.search_at_ms - now);
  if (searching_ >= kSearchesAtOnce) return;
  ++searching_;
  group.search_pause_ms = std::clamp(2 * group.search_pause_ms, kSearchMsMin, kSearchMsMax);
  group.search_at_ms = now + group.search_pause_ms;
  routing_.find(channel, [this, channel](const std::vector<std::string>& peers) {
    --searching_;
    const auto found = groups_.find(channel);
    if (found == groups_.end()) return;
    std::vector<engine::Contact>& providers = found->second.providers;
    providers.clear();
    for (const std::string& peer : peers)
      if (peer != own_.peer && providers.size() < 2 * kConnectionsPerChannel)
        providers.push_back({peer, {}});
    if (!providers.empty()) look_soon();
  });
}

void Swarm::set_peerings(const Chosen& chosen, const std::vector<Peering>& peerings) {
  for (const Peering& peering : peerings)
    if (std::ranges::count(peering.addresses, marker_) && !chosen.contains(peering.peer))
      ask("swarm/peering/rm?arg=" + peering.peer, kSwarmCallMs);
  for (const auto& [peer, contact] : chosen)
    if (!std::ranges::count(peerings, peer, &Peering::peer))
      ask("swarm/peering/add?arg=" + marker_ + "/p2p/" + peer + address_arguments(contact),
          kSwarmCallMs);
}

}  // namespace ptwop::kubo
