// One channel's side of the conversation: what goes out on its topic and in which order, what is
// asked, and who may speak. Fresh own nodes go first; while a message is on its way the next ones
// gather and leave together.
#pragma once
#include <deque>
#include <functional>
#include <set>
#include <unordered_set>
#include <variant>
#include <vector>

#include "engine/talk/aliases.h"
#include "engine/talk/direct_queue.h"
#include "engine/talk/published_pieces.h"
#include "engine/talk/transports.h"
#include "engine/turn/world.h"
#include "sync/message.h"
#include "sync/replicator.h"

namespace ptwop::engine {

class Talk {
 public:
  /// `holdings` and `membership` belong to the caller and outlive this.
  Talk(World& world, Transports& reach, const ipld::Cid& channel, const sync::Holdings& holdings,
       const std::optional<access::Membership>& membership, uint64_t jitter_seed)
      : world_(world),
        reach_(reach),
        channel_(channel),
        membership_(membership),
        aliases_(world.me, channel_, membership),
        replicator_(holdings, jitter_seed) {}

  Aliases& aliases() { return aliases_; }
  sync::Replicator& replicator() { return replicator_; }
  const sync::Replicator& replicator() const { return replicator_; }

  /// Decodes, bounds, verifies, and says who it is from where an alias is all that is named.
  /// Nothing: refused and counted, or our own echo.
  /// `stream`: whose stream it came over; null: it came on the topic.
  std::optional<sync::Message> receive(
      std::string_view from, const list::PublicKey* stream, BytesView bytes,
      const std::function<bool(const list::PublicKey&)>& is_member);

  /// The release of the last non-member that has sent a message, if that was recently refused.
  std::optional<sync::Release> refused_newcomer() const;

  void announce(Bytes block);  ///< A fresh own node of at most kInlineNodeBytesMax.
  void announce(const sync::LargeNode& large);  ///< A node that is in Kubo already.
  /// The wall-clock time of the member's last Raft message, of any group of this channel.
  std::optional<uint64_t> raft_heard_ms(const list::PublicKey& member) const {
    const auto heard = raft_heard_ms_.find(member);
    return heard == raft_heard_ms_.end() ? std::nullopt : std::optional(heard->second);
  }
  void note_raft_heard(const list::PublicKey& member) { raft_heard_ms_[member] = world_.wall_ms(); }

  /// Somebody can hear us: on the topic, or over streams.
  bool heard() const { return (topic() && listens()) || streams(); }
  /// Or we them, at least: Kubo's pubsub may take nothing from us, and bring what others say.
  bool online() const { return heard() || (world_.kubo.connected && !world_.kubo.pubsub); }

  /// Schedules a clock if the topic does not carry one to `peer`.
  void on_stream_opened(const list::PublicKey& peer);
  /// Makes a member send a signed message on its stream, which shows its release. Returns false if
  /// this channel cannot be used for that.
  bool ask_release(const list::PublicKey& peer);

  /// Queues an answer to a want of `asker`: `blocks` in list order. `complete`: all that was wanted
  /// and is here.
  void answer(const list::PublicKey& asker, std::vector<Bytes> blocks,
              std::vector<sync::LargeNode> large, bool complete, Bytes manifest);

  void want(sync::Want want) {
    if (wants_.size() < kWantsMax) wants_.push_back(std::move(want));
  }

  /// To this member alone: over its stream as it is, else on the topic. It may be lost.
  void direct(DirectQueue::Message message);

  /// Like `direct`, but as a signed message on a stream too. A stream without room drops it.
  void send_signed(const list::PublicKey& to, Bytes bytes);

  /// Publishes a note for a second daemon with our identity (turn/twin_detector.h).
  void tell_twin(Bytes note);

  /// Says that we are here, unless we said something in this time.
  void say_alive(uint64_t within_ms) { alive_due_ = world_.now_ms() - told_all_ms_ >= within_ms; }

  /// To whoever hears it.
  void redeem(std::vector<sync::Redeem> claims) { claims_ = std::move(claims); }

  /// See sync::ClockMessage.
  void set_partial(bool is_partial) {
    is_partial_ = is_partial;
    was_partial_ |= is_partial;
  }
  /// Sends what may be sent now.
  void flush(bool has_manifest, const sync::Replicator::RootOf& root_of);
  /// Time passed: queues clocks and wants that are due.
  void tick(bool has_manifest, bool is_admin, const sync::Replicator::Fetch& fetch,
            const sync::Replicator::Reaches& reaches);
  void on_published(bool ok);
  void on_connected();
  void on_opened() { replicator_.on_opened(world_.now_ms()); }

  /// True if this block is to be asked for; false while it is being fetched or too many are.
  bool fetch(const ipld::Cid& cid, bool for_member);
  /// Something in a message was refused, after it had cost us a signature check or more. `account`
  /// is who pays: a member's own (account_of), or the Kubo peer that a stranger's message came
  /// from.
  void charge(std::string_view account, uint64_t refusals);
  static std::string account_of(const list::PublicKey& member) {
    return "member " + Bytes(member.view());
  }
  bool is_fetching(const ipld::Cid& cid) const { return fetching_.contains(cid); }
  /// It came, or will not. False: it was not asked for.
  bool fetched(const ipld::Cid& cid) { return fetching_.erase(cid) > 0; }

  size_t answers() const { return answers_.size(); }
  size_t fetching() const { return fetching_.size(); }
  size_t accounts() const { return budgets_.size(); }
  size_t queued() const {
    return fresh_.size() + answers_.size() + wants_.size() + directs_.size();
  }

 private:
  static constexpr size_t kWantsMax = 64;
  struct Budget {
    double tokens = 0;
    uint64_t at_ms = 0;
  };
  struct Answer {
    list::PublicKey to;
    sync::Nodes nodes;
  };
  struct Newcomer {
    sync::Release release;
    uint64_t at_ms = 0;
  };
  using Body = decltype(sync::Message::body);
  bool within_budget(std::string_view account, size_t bytes, double share);
  bool topic() const { return world_.kubo.connected && world_.kubo.pubsub; }
  bool holds_files() const;
  bool is_piece(BytesView block) const;
  bool listens() const { return reach_.topics.listens(channel_); }
  bool streams() const { return reach_.lane.has_listeners(channel_); }
  /// `alias`: under which we say it; null: under our own key.
  Bytes sealed(Body body, const access::Alias* alias = nullptr);
  /// The other replicas, if streams can stand in for the topic at the moment. Otherwise empty.
  std::vector<list::PublicKey> all_by_stream();
  void tell_all(Body body, bool needs_topic);
  void tell(const list::PublicKey& peer, Body body, bool urgent);
  void say(Bytes message);
  /// True for a sensor that gets clocks of its own, and nothing that is meant for all.
  bool serves_apart(const list::PublicKey& peer) const;
  /// True if this replica is a sensor that a carrier serves, and `peer` is another sensor.
  bool is_fellow_sensor(const list::PublicKey& peer) const;
  void flush_clock(bool has_manifest, const sync::Replicator::RootOf& root_of);
  void flush_sensor_clocks(bool has_manifest);
  void flush_wants();
  void flush_answers();
  void publish(Answer answer);
  void flush_directs();
  bool may_say() const;
  Bytes take_first();
  sync::Nodes take_fresh();
  /// Returns a clock without entries.
  sync::ClockMessage new_clock(bool has_manifest, bool asks) const;

  World& world_;
  Transports& reach_;
  ipld::Cid channel_;
  const std::optional<access::Membership>& membership_;
  Aliases aliases_;
  sync::Replicator replicator_;
  bool is_partial_ = false, was_partial_ = false;
  std::optional<Newcomer> last_newcomer_;
  std::map<list::PublicKey, uint64_t> raft_heard_ms_;
  std::deque<Bytes> fresh_;
  size_t fresh_bytes_ = 0;
  std::vector<sync::LargeNode> fresh_large_;
  std::deque<Answer> answers_;
  size_t answer_bytes_ = 0;
  PublishedPieces published_pieces_;
  std::deque<sync::Want> wants_;
  std::map<list::PublicKey, bool> sensor_clocks_;  ///< Each with whether it asks.
  DirectQueue directs_;
  std::vector<sync::Redeem> claims_;
  bool clock_due_ = false, ask_due_ = false, alive_due_ = false;
  bool has_new_stream_ = false;  ///< A stream has opened since the last clock.
  uint64_t told_all_ms_ = 0, topic_due_ms_ = 0;
  uint64_t published_clock_due_ms_ = 0;  ///< For a sensor that spares the topic.
  unsigned in_flight_ = 0;
  std::unordered_set<ipld::Cid> fetching_;
  std::map<std::string, Budget, std::less<>> budgets_;
};

}  // namespace ptwop::engine
