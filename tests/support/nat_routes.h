// Routes between replicas of which only some accept connections. A connection or a stream opens
// only when an engine asks for it, and pubsub is forwarded only by subscribers.
#pragma once
#include <algorithm>

#include "replicas.h"

namespace ptwop::test {

class NatRoutes final : public Routes {
 public:
  /// Gives each replica an address, which is a public one for `hubs`.
  NatRoutes(Network& net, std::set<size_t> hubs) : net_(net), hubs_(std::move(hubs)) {
    net.routes = this;
    for (size_t i = 0; i < net.size(); ++i) net[i].move_to(host_of(i));
  }

  std::string address_of(size_t i) const {
    return "/ip4/" + host_of(i) + "/tcp/4001/p2p/kubo" + std::to_string(i);
  }
  /// The machine goes silent, and its peers take a minute to notice.
  void cut_power(size_t i) {
    dark_until_ms_[i] = net_.now_ms + 60'000;
    for (size_t other = 0; other < net_.size(); ++other) net_[i].unheard_by.insert(other);
  }
  /// Switches a machine off, which closes its connections.
  void switch_off(size_t i) {
    dark_until_ms_.erase(i);
    net_[i].unheard_by.clear();
    net_[i].set_online(false);
    const auto has_it = [i](const Pair& pair) { return pair.first == i || pair.second == i; };
    std::erase_if(connections_, has_it);
    std::erase_if(streams_, has_it);
  }

  void update() override {
    for (const auto& [i, until_ms] : std::map(dark_until_ms_))
      if (net_.now_ms >= until_ms) switch_off(i);
    for (size_t from = 0; from < net_.size(); ++from)
      for (const size_t hub : hubs_)
        if (!is_connected(from, hub) && is_up(from) && is_up(hub) && dials(from, hub))
          connect(from, hub);
    for (const auto& [a, b] : connections_)
      if (is_up(a) && is_up(b) && (wants(a, b) || wants(b, a))) streams_.emplace(a, b);
  }
  bool is_connected(size_t a, size_t b) const override {
    return a == b || connections_.contains(std::minmax(a, b));
  }
  bool has_stream(size_t a, size_t b) const override {
    return streams_.contains(std::minmax(a, b));
  }
  bool has_path(size_t from, size_t to) const override {
    std::vector<size_t> reached{from};
    for (size_t next = 0; next < reached.size(); ++next)
      for (size_t i = 0; i < net_.size(); ++i)
        if (is_connected(reached[next], i) && is_up(i) && !net_[i].topics().empty() &&
            !std::ranges::count(reached, i))
          reached.push_back(i);
    return std::ranges::count(reached, to) > 0;
  }

 private:
  using Pair = std::pair<size_t, size_t>;  ///< The lower number first.

  std::string host_of(size_t i) const {
    return (hubs_.contains(i) ? "203.0.113." : "10.0.0.") + std::to_string(i);
  }
  bool is_up(size_t i) const { return net_[i].online() && !dark_until_ms_.contains(i); }
  bool dials(size_t from, size_t hub) const {
    return std::ranges::any_of(net_[from].contacts, [&](const engine::Contact& contact) {
      return std::ranges::count(contact.addresses, address_of(hub)) > 0;
    });
  }
  bool wants(size_t from, size_t to) const {
    return std::ranges::count(net_[from].wanted, net_[to]->identity().key(),
                              &engine::PeerAddress::identity) > 0;
  }
  /// Reports the connection as the Kubo client does.
  void connect(size_t from, size_t hub) {
    connections_.insert(std::minmax(from, hub));
    const engine::ChannelRef channel = net_[from]->directory().find("c");
    if (!channel) return;
    net_.later(from, 1, [cid = channel->cid, address = address_of(hub)](engine::Engine& engine) {
      engine.on_dialled(cid, address);
      engine.on_published(cid, false);
    });
  }

  Network& net_;
  const std::set<size_t> hubs_;
  std::set<Pair> connections_, streams_;
  std::map<size_t, uint64_t> dark_until_ms_;
};

}  // namespace ptwop::test
