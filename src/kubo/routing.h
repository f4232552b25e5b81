// Announces channels to Kubo's content routing (the DHT), and searches it for other replicas.
#pragma once
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/log.h"
#include "ipld/cid.h"
#include "kubo/api.h"
#include "kubo/retry.h"
#include "kubo/wire.h"

namespace ptwop::kubo {

class Routing {
 public:
  /// A failed announcement is retried after `retry_ms` at first.
  Routing(Api& api, uint64_t retry_ms) : api_(api), retry_ms_(retry_ms) {}

  /// Call at every successful probe.
  void set_kubo(const std::string& own_id, std::string_view version) {
    calls_ = routing_calls(version);
    if (std::exchange(own_id_, own_id) != own_id) announcements_.clear();
  }

  /// Announces that our Kubo has the channel's manifest, if that is due. Call it periodically.
  /// `is_needed`: there is no pubsub, so a failure is worth logging.
  /// Kubo refuses while it has no peers, or does not have the block yet.
  void provide(const ipld::Cid& channel, bool is_needed) {
    if (announcements_.size() > kAnnouncementsMax) announcements_.clear();
    Announcement& announcement = announcements_[channel];
    if (in_flight_ >= kProvidesInFlightMax || steady_ms() < announcement.next_ms) return;
    announcement.next_ms = UINT64_MAX;
    ++in_flight_;
    Call call{.path = calls_.provide + "?arg=" + channel.text(),
              .timeout_ms = kProvideLimitMs,
              .body_bytes_max = 1 << 20,
              .optional = true};
    api_.start(std::move(call), [this, channel, is_needed](const Result<Bytes>& body) {
      --in_flight_;
      const Result<void> done = body ? check_provided(*body) : Result<void>(body.error());
      Announcement& tried = announcements_[channel];
      tried.pause_ms = done ? 0 : std::clamp(2 * tried.pause_ms, retry_ms_ / 2, kProvideAgainMsMax);
      tried.next_ms = steady_ms() + (done ? kProvideMs : tried.pause_ms);
      if (done || !is_needed || done.error().code == Code::kubo_offline) return;
      if (const auto times = failures_.due())
        log::info("kubo", "cannot announce a channel yet; retrying",
                  {{"channel", channel.text()}, {"why", done.error().message}, {"times", *times}});
    });
  }

  /// Calls `done` with the IDs of the Kubos that have announced the channel.
  /// A search can run long after it has found everything, so a timeout keeps the results so far.
  void find(const ipld::Cid& channel, std::function<void(const std::vector<std::string>&)> done) {
    auto found = std::make_shared<Bytes>();
    Call call{.path = calls_.find + "?num-providers=16&arg=" + channel.text(),
              .timeout_ms = kFindMs,
              .optional = true};
    call.on_data = [found](BytesView data) {
      if (found->size() + data.size() <= kLineBytesMax) *found += data;
    };
    api_.start(std::move(call), [found, done = std::move(done)](const Result<Bytes>&) {
      done(parse_providers(*found));
    });
  }

 private:
  static constexpr uint64_t kProvideMs = 12ull * 3600 * 1000, kProvideAgainMsMax = 600'000;
  static constexpr uint64_t kProvideLimitMs = 120'000, kFindMs = 15'000;
  static constexpr size_t kProvidesInFlightMax = 16, kAnnouncementsMax = 16'384;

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
