// A replica that was joined with carry=false. It stores the control lists and its own data lists,
// and leaves the topic while a carrier serves it over a stream. Once it can read the channel, it
// becomes an ordinary replica for good. See README.md.
//
// On other replicas, all calls except `begin` do nothing.
#pragma once
#include "engine/channel/invitations.h"
#include "engine/rescue/delivery.h"
#include "engine/sensor/kept_lists.h"

namespace ptwop::engine {

class Sensor : ChannelPart {
 public:
  Sensor(ChannelCore& core, Writer& writer, const Invitations& invitations,
         const CutOffNodes& cut_off, const Delivery& delivery)
      : ChannelPart(core),
        writer_(writer),
        invitations_(invitations),
        delivery_(delivery),
        kept_(core, cut_off) {}

  /// Call once the lists and the membership are loaded.
  Result<void> load();
  /// Call when joining with carry=false.
  void begin();
  /// Returns true if the replica has just become an ordinary one.
  bool end_if_readable();

  void on_clock(const list::PublicKey& sender);
  void on_extended(const list::ListId& id);
  void on_members_changed();
  /// See Channel::pursue.
  void pursue(std::string_view peer, const list::At& at);
  /// Call in each job of the channel. A change of Kubo's state or of a stream must start a job.
  void advance();
  uint64_t due_ms() const;  ///< Monotonic time.

  bool spares_topic() const { return spares_topic_; }
  const KeptLists& kept() const { return kept_; }

 private:
  using Hubs = std::vector<list::PublicKey>;
  /// A client's wait for a confirmation.
  struct Pursuit {
    list::ListId list;
    bool needs_topic = false;
    uint64_t until_ms = 0;
  };

  /// The carriers that have a stream to this sensor.
  Hubs find_hubs() const;
  void watch_responses();
  HubLink next_link() const;
  void set_link(HubLink link);
  void plan_delivery();
  bool needs_topic() const;
  void set_spares_topic(bool spares);

  Writer& writer_;
  const Invitations& invitations_;
  const Delivery& delivery_;
  KeptLists kept_;
  Hubs hubs_;
  bool spares_topic_ = false;
  std::optional<Pursuit> pursuit_;
  uint64_t awaited_until_ms_ = 0;
  uint64_t asked_ms_ = 0;                  ///< The last request that `watch_responses` has seen.
  std::optional<uint64_t> unanswered_ms_;  ///< The first request since a hub was last heard.
  /// While cut-off nodes wait for an admin: the span in which it listens for one, and the pause
  /// that follows.
  struct Window {
    uint64_t from_ms = 0, until_ms = 0, pause_ms = 0;
  };
  std::optional<Window> window_;
};

}  // namespace ptwop::engine
