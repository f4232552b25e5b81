// Keeps our Kubo connected to a few members of each channel: dials their addresses, searches the
// DHT while none is connected, and adds the connected ones to Kubo's peerings. Kubo does not trim
// the connection to a peered node, and asks it for blocks.
//
// Our peerings carry a marker among their addresses. Kubo's own list therefore tells which are
// ours, also after either side has restarted.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/common/ports.h"
#include "kubo/connection_limits.h"
#include "kubo/dial_failure.h"
#include "kubo/retry.h"
#include "kubo/routing.h"

namespace ptwop::kubo {

class Swarm {
 public:
  struct Hooks {
    /// The channel had no connection to a member, and now has one to `peer`.
    std::function<void(const ipld::Cid& channel, const std::string& peer)> on_reached;
    /// The number of channels whose members are connected only through relays.
    std::function<void(size_t channels)> on_relayed;
    /// Our Kubo has opened a connection to a member at this address.
    std::function<void(const ipld::Cid& channel, const std::string& address)> on_dialled;
    std::function<void(engine::Connectivity found)> on_looked;
  };
  Swarm(boost::asio::io_context& loop, Api& api, Routing& routing, Hooks hooks)
      : api_(api), routing_(routing), hooks_(std::move(hooks)), timer_(loop, 0, 0) {}

  /// Sets the identity that the marker is derived from, because daemons may share a Kubo.
  void open(const list::PublicKey& me);
  /// Call at every probe. `own` is empty while Kubo is unavailable.
  void set_kubo(const engine::Contact& own);
  /// See engine::Connections.
  void keep(const ipld::Cid& channel, std::vector<engine::Contact> contacts, bool search);
  /// Call when a connection may have changed.
  void look_soon();

 private:
  struct Group {
    std::vector<engine::Contact> contacts;
    std::vector<engine::Contact> providers;  ///< From the DHT. They need not be members.
    bool search = false;
    uint64_t search_at_ms = 0, search_pause_ms = 0;
    std::set<std::string> reached;  ///< Connected contacts and providers, at the last look.
    uint64_t greet_at_ms = 0;       ///< When to repeat `on_reached`; 0 if not.
  };
  struct Dial {
    uint64_t first_ms = 0, last_ms = 0;  ///< Of the attempts since the peer was last connected.
    bool busy = false;
    uint64_t all_transports_ms = 0;  ///< The last attempt that used all addresses.
    std::optional<engine::DialFailure> failure;
  };
  struct Connected {
    std::set<std::string> direct, relayed;
    std::map<std::string, std::string> outbound;  ///< The address, by peer.
  };
  using Chosen = std::map<std::string, engine::Contact>;

  void ask(std::string path, uint64_t timeout_ms, Api::Done done = nullptr);
  void read_limits();
  void look_within(uint64_t ms);
  void look();
  Chosen maintain(const Connected& connected);
  engine::Connectivity connectivity(const Connected& connected) const;
  void greet(const ipld::Cid& channel, Group& group, const Connected& connected);
  void dial(const engine::Contact& contact, bool is_urgent);
  void search(const ipld::Cid& channel, Group& group);
  void set_peerings(const Chosen& chosen, const std::vector<Peering>& peerings);

  Api& api_;
  Routing& routing_;
  Hooks hooks_;
  Retry timer_;
  engine::Contact own_;
  ConnectionLimits limits_;
  std::string marker_;
  std::map<ipld::Cid, Group> groups_;
  std::map<std::string, Dial> dials_;
  size_t dialling_ = 0, searching_ = 0;
  uint64_t look_at_ms_ = UINT64_MAX;
  bool looking_ = false, limits_due_ = false;
};

}  // namespace ptwop::kubo
