// Announces channels to Kubo's content routing (the DHT), and searches it for other replicas.
#pragma once
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "ipld/cid.h"
#include "kubo/api.h"
#include "kubo/wire.h"

namespace ptwop::kubo {

class Routing {
 public:
  /// A failed announcement is retried after `retry_ms` at first.
  Routing(Api& api, uint64_t retry_ms) : api_(api), retry_ms_(retry_ms) {}

  /// Call at every successful probe.
  void set_kubo(const std::string& own_id, std::string_view version);
  /// Announces that our Kubo has the channel's manifest, if that is due. Call it periodically.
  /// `is_needed`: there is no pubsub, so a failure is worth logging.
  void provide(const ipld::Cid& channel, bool is_needed);
  /// Calls `done` with the IDs of the Kubos that have announced the channel.
  void find(const ipld::Cid& channel, std::function<void(const std::vector<std::string>&)> done);

 private:
  struct Announcement {
    uint64_t next_ms = 0, pause_ms = 0;
  };

  Api& api_;
  const uint64_t retry_ms_;
  std::string own_id_;
  RoutingCalls calls_;
  std::map<ipld::Cid, Announcement> announcements_;
  size_t in_flight_ = 0;
  net::OnceAMinute failures_;
};

}  // namespace ptwop::kubo
