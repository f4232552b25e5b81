// Anti-entropy for one channel as a state machine: what peers say they hold comes in, clocks and
// wants to send go out. It knows nothing of what nodes hold, of stores or sockets; time and chance
// are given to it.
//
// Pubsub loses messages, so no message is trusted to arrive. Replicas exchange clocks: on join,
// soon after a change (at most one a second), when a peer lacks something, and at random intervals
// when all is quiet. Whoever sees a position beyond its own asks one replica that has it; when no
// answer comes it asks another, less and less often.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/jitter.h"
#include "sync/message.h"
#include "sync/request_pace.h"

namespace ptwop::sync {

/// Which messages of one boot of a peer were seen.
struct Window {
  uint64_t boot = 0;
  uint64_t count_max = 0;   ///< The highest counter…
  uint64_t count_seen = 0;  ///< …and which of the 64 up to it were seen, newest in bit 0.
  bool admit(uint64_t count);
};

struct Peer {
  bool member = false;
  uint64_t boot = 0;           ///< Of its last message.
  uint64_t boot_heard_ms = 0;  ///< When the first message of that boot arrived.
  /// The two latest boots: a copied folder makes two daemons of one identity, and both must be
  /// heard.
  Window windows[2];
  uint64_t last_seen_ms = 0;  ///< mono
  uint64_t last_seen_wall_ms = 0;
  uint64_t sending_until_ms = 0;  ///< A message of its stream counts as arriving until then.
  RequestPace pace;               ///< Used only with Replicator::set_paced.
  uint64_t clock_boot = 0, clock_count = 0;  ///< Of its latest clock.
  int64_t wall_lead_ms = 0;  ///< The peer's wall clock minus ours, when its last clock came.
  bool has_manifest = false;
  bool is_partial = false;  ///< See ClockMessage.
  /// When its stream showed that it does not have the channel. Its messages from before may still
  /// arrive, so `clock` proves nothing while this is set.
  std::optional<uint64_t> left_ms;
  uint64_t last_count = 0;  ///< The highest counter of `boot`, on the topic or a stream.
  std::map<list::ListId, ClockEntry> clock;
  /// One bit for each part of the digest whose lists it has all named since our last `ask`.
  uint64_t reported_parts = 0;
  bool reported_as_member = false;
  /// True once everything that it holds is held or wanted here.
  bool has_reported() const { return reported_parts == UINT64_MAX; }
  /// After an `ask`, the status relies on its previous report until then.
  uint64_t report_valid_until_ms = 0;
  void forget_holdings() {
    clock.clear();
    same_parts = {};
    reported_parts = report_valid_until_ms = 0;
  }
  bool is_sensor = false;  ///< It was joined with carry=false, so it never reports.
  /// True if its clocks have shown that it stores all lists, and it has not left.
  bool is_carrier() const { return clock_boot && !is_sensor && !left_ms; }
  uint64_t served_ms = 0;      ///< When such a sensor last got a clock of its own.
  uint64_t told_version = 0;   ///< What we held when its clock was last answered with ours…
  uint64_t told_ms = 0;        ///< …and when that was.
  Digest same_parts{};         ///< The parts of its last digest that equalled ours, or 0.
  uint64_t stuck_ms = 0;       ///< Since when it takes nothing of what it lacks; 0: it does…
  uint64_t deaf_until_ms = 0;  ///< …and so long it does not seem to hear our topic.
};

/// How a clock has reached this replica.
struct ClockOrigin {
  bool by_stream = false, from_admin = false;
  bool from_listener = false;  ///< Its sender hears this replica only over a stream.
};

/// Reasons why this replica must be heard even if others have sent the same clock.
struct Duties {
  bool is_admin = false;  ///< Writers compact only while they know that an admin is online.
  bool relays = false;    ///< Some peers hear it only over a stream.
};

class Replicator {
 public:
  /// Selects the lists that a figure leaves out.
  using Skip = std::function<bool(const list::ListId&)>;

  /// `holdings` belongs to the caller and outlives this.
  Replicator(const Holdings& holdings, uint64_t jitter_seed)
      : holdings_(holdings), jitter_(jitter_seed) {}
  /// Without this, each clock reads all holdings. The caller keeps `summary` up to date.
  void use_summary(const HoldingsSummary& summary) { summary_ = &summary; }

  /// A verified message: false if it was seen before or belongs to an earlier boot (a replay).
  /// `live`: it came over a stream, where nothing comes twice, but late beside what the topic
  /// brings.
  bool admit(const Message& message, bool member, uint64_t now_ms, uint64_t wall_ms,
             bool live = false);

  void on_clock(const Message& message, bool member, uint64_t now_ms, uint64_t wall_ms,
                ClockOrigin origin = {});
  /// `nodes` from a peer: it holds what it sends. `last`: its answer to our want ends here.
  void on_nodes(const list::PublicKey& sender, const std::map<list::ListId, list::At>& held_there,
                bool last, uint64_t now_ms);
  /// A peer's stream has shown that it does not have the channel, or that it has it.
  void on_left(const list::PublicKey& peer, uint64_t now_ms);
  void on_present(const list::PublicKey& peer, uint64_t now_ms);
  /// True if a peer was first heard, or has come back after leaving, since the last call.
  bool take_has_new_peer() { return std::exchange(has_new_peer_, false); }
  /// Treats the peer as if it had never been heard.
  void forget_peer(list::PublicKey key);
  /// A member has published a request to another peer. The response may serve this replica too.
  void on_overheard(const Want& request, uint64_t now_ms);
  /// `sender` has named a node that is too large for a message. Call before `on_nodes`.
  void on_named(const list::PublicKey& sender, const list::ListId& list, uint64_t number);
  /// A message from `sender` is arriving slowly. It may be a response, or delay one.
  void on_progress(const list::PublicKey& sender, uint64_t now_ms);
  /// Something that we hold names this position: it exists somewhere.
  void on_claim(const list::At& at, uint64_t now_ms);
  /// Another branch of this list exists at this number: its node there is the proof of a fork.
  void on_branch(const list::At& at, uint64_t now_ms);
  /// The block of the root that we name of a list; empty if it cannot be made.
  using RootOf = std::function<Bytes(const list::ListId& list)>;
  /// What to say of our lists, in a clock.
  void fill(ClockMessage& clock, uint64_t now_ms, const RootOf& root_of);
  /// The same for one sensor: it names the control lists, and the lists that the sensor has named.
  void fill_for_sensor(ClockMessage& clock, const list::PublicKey& sensor, uint64_t now_ms);
  /// Members who lack for long what was said on the topic, and take none of it. (Their Kubo may
  /// ignore what ours says.)
  std::vector<list::PublicKey> deaf(uint64_t now_ms) const;
  /// Whether anybody hears what we ask on the topic. If not, all that is missing is fetched by
  /// roots or asked for by streams.
  void set_asks(bool asks) { asks_ = asks; }
  /// Limits the size of requests by each peer's RequestPace.
  void set_paced(bool is_paced) { is_paced_ = is_paced; }
  /// How many channels this daemon has: with many of them, each speaks less often when it is quiet.
  void set_channels(uint64_t count) { channels_ = count; }
  void set_duties(Duties duties) { duties_ = duties; }
  /// With false, this replica asks only for the first node of an unknown list, to learn its kind.
  void set_carries(bool carries) {
    carries_ = carries;
    if (carries) ignored_.clear();
  }
  bool carries() const { return carries_; }
  /// Sets the data lists that a sensor names in its clocks. It still serves the others.
  void set_offered(std::set<list::ListId> lists) { offered_ = std::move(lists); }
  const std::set<list::ListId>& offered() const { return offered_; }
  /// With false, a sensor expects responses only from the peers that have a stream to it.
  void set_hears_topic(bool hears);
  /// When this replica last asked its peers for their clocks.
  uint64_t asked_ms() const { return asked_ms_; }
  /// Never asks for this list again, unless `set_carries(true)` is called.
  void ignore(const list::ListId& list);
  /// This list grew here, or is known to be forked.
  void on_held(const list::ListId& list, bool by_us, uint64_t now_ms);
  /// Subscribed (again): whatever was said meanwhile was missed.
  void on_connected(uint64_t now_ms);
  /// The same, of this channel alone: others learn only now that we listen, so our clock waits
  /// until they know.
  void on_opened(uint64_t now_ms);

  /// A message of ours did not get out: the next clock says what it carried.
  void on_lost(uint64_t now_ms);
  /// Call for an own node that is not announced, so that peers learn of it by the clock.
  void send_clock_soon(uint64_t now_ms);

  /// Somebody here waits for what others hold: they are asked for their clocks.
  void ask(uint64_t now_ms);

  struct SensorClock {
    list::PublicKey to;
    bool ask = false;
  };
  struct Output {
    bool send_clock = false;
    bool ask = false;
    std::vector<Want> wants;
    std::vector<SensorClock> sensor_clocks;  ///< Only for those that depend on their stream.
  };
  /// Fetches a list by a root that a peer named; false: it cannot be done so, or that peer is no
  /// member.
  using Fetch = std::function<bool(const list::ListId& list, const list::PublicKey& peer,
                                   const ipld::Cid& root, uint64_t number)>;
  /// Whether a peer has a stream to us by which it can be asked for however much of this list.
  using Reaches = std::function<bool(const list::ListId& list, const list::PublicKey& peer)>;
  /// What to send now. `need_manifest`: this replica has none yet. What is far behind is asked for
  /// by a stream, else fetched by its root, and asked for on the topic only where neither is
  /// possible.
  Output tick(uint64_t now_ms, bool need_manifest, const Fetch& fetch, const Reaches& reaches);
  uint64_t next_tick_ms() const;

  /// Nodes known from clocks and claims, not here.
  uint64_t missing(const Skip& skip = nullptr) const;
  /// Whether any node is missing. It stops at the first list, because each lookup reads the store.
  bool lacks_any(const Skip& skip = nullptr) const;
  /// The longest time for which a list with missing nodes has not grown.
  uint64_t stalled_ms(uint64_t now_ms, const Skip& skip = nullptr) const;
  /// Lists that are asked for.
  size_t wanted() const { return wanted_.size(); }
  const std::map<list::PublicKey, Peer>& peers() const { return peers_; }
  /// Null if the peer has not been heard.
  const Peer* find_peer(const list::PublicKey& key) const {
    const auto found = peers_.find(key);
    return found == peers_.end() ? nullptr : &found->second;
  }
  /// True if the list is wanted, and its requests have not failed many times in a row.
  bool is_fetching(const list::ListId& list) const;
  /// A peer says that it has this. (Of a fork that it knows nothing of it may have the other
  /// branch.)
  bool peer_has(const list::PublicKey& peer, const list::At& at) const;

 private:
  static constexpr size_t kSmallGroup = 8;
  static constexpr uint64_t kTellAgainMs = 5'000;
  static constexpr uint64_t kClockGapMs = 200;  ///< Between two clocks, unless one is asked for.

  static constexpr size_t kStrangerClockMax = 256;
  static constexpr uint64_t kWantDelayMs = 40;  ///< What a clock names may still be on its way.
  static constexpr uint64_t kChannelsFree =
      16;  ///< So many say their clocks as often as they like.

  struct Wanted {
    uint64_t to = 0;          ///< Highest number known to exist.
    uint64_t beyond_cut = 0;  ///< Highest number claimed since the list is known to be forked.
    /// Forks that we have no proof of, and branches to compare. Some may be lies: none may keep
    /// another from being asked for.
    std::set<uint64_t> cuts;
    uint64_t since_ms = 0;     ///< When it was first wanted, or last grew.
    uint64_t deferred_ms = 0;  ///< When it was first wanted, or another member last requested it.
    uint64_t ask_at_ms = 0;
    unsigned tries = 0;
    unsigned unanswered = 0;  ///< Requests and holders' clocks since it was last named or sent.
    list::PublicKey asked;
    uint64_t asked_ms = 0;
    uint64_t held_when_asked = 0;
    uint64_t asked_to = 0;  ///< The highest number that was asked for.
    uint64_t named_to = 0;  ///< The last large node in the response, until that is held.
    uint64_t root_to = 0;   ///< The last number under the root that is being fetched.
    /// The peer whose open request must end before this list is requested.
    std::optional<list::PublicKey> queued_for;
    bool asked_any = false;
    bool response_ended = false;
    bool answered = false;  ///< Once that is held, the rest is asked for at once.
    bool claimed = false;  ///< Named by something that we hold: also those who do not say that they
                           ///< have it are asked.
    bool by_member = false;  ///< A member, or something that we hold, says that it exists.
  };
  void want(const list::ListId& list, uint64_t to, uint64_t cut, bool by_member, uint64_t now_ms,
            uint64_t delay_ms);
  void forget(std::map<list::ListId, Wanted>::iterator it);
  /// Returns the list's entry if its last request asked `peer` for this node, and otherwise null.
  Wanted* find_request(const list::PublicKey& peer, const list::ListId& list, uint64_t number);
  /// How many more nodes `peer` may be asked for, beside `ask`, the request that is being built.
  uint64_t room_in_request(const Peer& peer, const Want* ask, uint64_t now_ms) const;
  void end_paced_request(const list::PublicKey& key, uint64_t now_ms);
  void note_left_out(Wanted& wanted, uint64_t now_ms);
  void on_named_held(Wanted& answered, uint64_t now_ms);
  bool satisfied(const list::ListId& list, const Wanted& wanted) const;
  /// Up to which number it is of use here.
  uint64_t useful_to(const list::ListId& list, const Wanted& wanted) const;
  uint64_t missing_from(const list::ListId& list, const Wanted& wanted, const Skip& skip) const;
  uint64_t far_from(const list::ListId& list) const;
  bool names_root(const Peer& peer, const list::ListId& list, uint64_t least) const;
  bool fetch_by_root(const list::ListId& list, Wanted& wanted, uint64_t now_ms, const Fetch& fetch,
                     const Reaches& reaches) const;
  uint64_t backoff(const Wanted& wanted);
  /// Whether a request may be published now. If so, it counts as published.
  bool take_broadcast(const Wanted& wanted, uint64_t now_ms);
  bool is_arriving(const list::ListId& list, const Wanted& wanted, uint64_t now_ms) const;
  const list::PublicKey* choose(const list::ListId& list, const Wanted& wanted, uint64_t now_ms,
                                const Reaches& reaches);
  void clock_within(uint64_t now_ms, uint64_t delay_ms, bool apart = true);
  Digest digest() const { return summary_ ? summary_->digest() : digest_of(holdings_); }
  bool room_for_peer(bool member);
  static ClockEntry entry_of(const Holdings::value_type& item) {
    const auto& [list, held] = item;
    return {{list, held.position}, held.cut, held.root_number, held.root};
  }
  std::vector<list::ListId> control_lists() const {
    return summary_ ? summary_->controls() : HoldingsSummary(holdings_).controls();
  }
  /// The lists that a clock names if it names all: on a sensor, not those that it merely keeps.
  std::vector<list::ListId> announced_lists() const;
  /// True if some peer has said that it holds the list.
  bool is_offered(const list::ListId& list) const;
  /// Postpones a sensor's clock, once a carrier has shown that it has the same.
  void rest();

  // These are in received_clocks.cpp.
  struct Received;
  static void note_sender(Received& in, const Message& message, uint64_t wall_ms);
  void note_entry(Received& in, const ClockEntry& theirs);
  /// Returns false if the position is not remembered. `mine` is null for an unknown list.
  bool note_position(Received& in, const ClockEntry& theirs, const Held* mine);
  void note_unnamed(Received& in);
  bool compare(const Digest& theirs, bool member, Peer& peer, std::set<size_t>& differing);
  /// Forgets the peer's positions that are beyond ours, unless the clock names or may hide them.
  void forget_withdrawn(const Received& in) const;
  /// Forgets the positions that the clock leaves in doubt, because the peer may have lost data.
  void forget_lost(const Received& in);
  void note_report(const Received& in);
  /// See Peer::reported_parts.
  uint64_t parts_reported_by(const ClockMessage& clock) const;
  void respond(Received& in, ClockOrigin origin);
  static void note_stuck(const Received& in);
  void tell_lacking(Received& in);
  void respond_to_request(Received& in);
  void respond_to_lack(Received& in);

  // These are in sensors.cpp.
  /// On a sensor: forgets that `peer` holds lists that are unknown here, except the `named` ones.
  void forget_unknown_lists(Peer& peer, const std::set<list::ListId>& named);
  void on_sensor_clock(const list::PublicKey& key, bool is_awaited, bool lacks_something,
                       uint64_t now_ms);
  void notify_sensors(const list::ListId& list, uint64_t now_ms);
  void schedule_sensor(const list::PublicKey& key, uint64_t now_ms, bool is_awaited);
  std::vector<SensorClock> take_sensor_clocks(uint64_t now_ms, bool asks);

  uint64_t held(const list::ListId& list) const { return number_held(holdings_, list); }
  /// A replica that is alone keeps the short interval between its clocks. That costs nothing, and
  /// finds a peer that the operator connects by hand.
  bool backs_off() const { return !peers_.empty(); }
  /// True if a peer's clock that equals ours makes it unnecessary to send ours.
  bool is_covered(ClockOrigin origin);
  /// Widens the delay of a response in a large group, so that the first suppresses the others.
  uint64_t spread_ms() const;
  /// True if the group is large, and others have recently written or lacked nodes.
  bool is_crowded(uint64_t now_ms) const;
  /// Schedules a clock that a peer needs, but has not asked for.
  void reply_with_clock(uint64_t now_ms, uint64_t low_ms, uint64_t high_ms);
  /// Schedules a clock in a window that opens after `delay_ms`, unless one is scheduled that way.
  void clock_in_window(uint64_t now_ms, uint64_t delay_ms);
  bool is_last_write_confirmed() const;
  uint64_t quiet_ms();
  void give_up(std::map<list::ListId, Wanted>::iterator it, uint64_t now_ms);

  const Holdings& holdings_;
  const HoldingsSummary* summary_ = nullptr;
  Jitter jitter_;
  std::map<list::PublicKey, Peer> peers_;
  bool has_new_peer_ = false;
  std::map<list::ListId, Wanted> wanted_;
  size_t wanted_by_strangers_ = 0;
  std::map<list::PublicKey, uint64_t> sensors_due_;  ///< When each gets its next clock.
  struct GivenUp {
    uint64_t until_ms = 0, wanted_since_ms = 0;
    bool by_member = false;
  };
  std::map<list::ListId, GivenUp> given_up_;  ///< Lists that nobody could supply.
  uint64_t version_ = 1;                      ///< Rises when what we hold changes.
  std::set<list::ListId> changed_;            ///< Since the last clock.
  std::set<size_t> tell_;                     ///< Parts whose entries the next clock has.
  std::set<list::ListId> tell_lists_;         ///< Single lists whose entries it has.
  uint64_t channels_ = 1;
  /// A clock is also due when a non-member may be asked again, because its own may be far off.
  uint64_t reminder_ms_ = UINT64_MAX;
  uint64_t clock_at_ms_ = 0;
  uint64_t clock_sent_ms_ = 0;
  uint64_t answered_ms_ = 0;  ///< When a clock was last asked for that did not wait for its turn.
  uint64_t broadcasts_until_ms_ = 0;  ///< The published requests have used up the rate until then.
  Duties duties_;
  unsigned suppressed_ = 0;
  unsigned confirmations_due_ =
      0;                           ///< Equal clocks to hear after a change, before ours is omitted.
  unsigned quiet_ = 0;             ///< Clocks since something changed here.
  bool change_scheduled_ = false;  ///< A clock is scheduled by `clock_in_window`.
  uint64_t busy_ms_ = 0;  ///< When another writer's node or an outdated clock last arrived.
  std::optional<list::ListId> written_;  ///< The list of our last write.
  bool carries_ = true;
  std::set<list::ListId> ignored_, offered_;
  bool hears_topic_ = true;
  uint64_t asked_ms_ = 0;
  bool asks_ = true;
  bool is_paced_ = false;
  bool ask_ = false;
  bool newcomer_ = false;  ///< Who asked for our clock has nothing.
  uint64_t manifest_at_ms_ = 0;
};

}  // namespace ptwop::sync
