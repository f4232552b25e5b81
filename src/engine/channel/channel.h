// The interface to a channel, CRDT or Raft, that the engine uses. The calls come in this order:
// `submit` and `on_message`, `apply`, the commit, `show`, the disk sync, `publish`. In a CRDT
// channel, those before the commit form a job, which may take several turns. Engine thread only.
#pragma once
#include <functional>

#include "engine/channel/contacts.h"
#include "engine/channel/core.h"
#include "engine/channel/history.h"
#include "engine/channel/last_writes.h"
#include "engine/channel/write.h"
#include "engine/common/origin.h"

namespace ptwop::engine {

class HeadQueries;
class Recovery;

class Channel {
 public:
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;
  virtual ~Channel() = default;

  /// Initializes a channel that this daemon has just created.
  virtual void begin(access::Manifest manifest) { core_.membership.emplace(std::move(manifest)); }
  /// Loads the channel from the store.
  virtual Result<void> load() = 0;
  /// Adds a new channel's records to the turn's transaction.
  virtual void save() = 0;
  /// Ends this daemon's lists and starts new ones. Used after a restore from a backup, when the old
  /// lists may have later nodes elsewhere.
  virtual void begin_anew(Origin origin) = 0;
  virtual Recovery& recovery() = 0;
  /// True if further turns change the state even if nothing arrives.
  virtual bool has_local_work() const = 0;

  // Steps of a turn.
  /// Handles a message. `peer` is the daemon whose stream carried it. If `peer` is null, the
  /// message came from the pubsub topic and `from` is the Kubo peer that published it.
  virtual void on_message(std::string_view from, const list::PublicKey* peer, BytesView bytes) = 0;
  virtual void on_block(const ipld::Cid& cid, const Result<Bytes>& block) = 0;
  /// Called when Kubo has stored these large nodes.
  virtual void on_stored(const std::vector<sync::LargeNode>& large) = 0;
  virtual void tick() = 0;
  /// Monotonic time at which `tick` should next be called.
  virtual uint64_t due_ms() const = 0;
  /// Call before the commit. Applies local writes and received nodes to the state, as far as
  /// possible.
  virtual void apply() = 0;
  /// Call after the commit. Updates the view that readers see.
  virtual void show() = 0;
  /// Call once the commit is durable. Sends the queued messages to peers.
  virtual void publish() = 0;
  /// Call after the turn's replies and messages are sent. Does deferred work, which becomes part of
  /// the next turn. Returns true if the next turn must call `apply`.
  virtual bool apply_deferred() { return false; }

  // Membership.
  virtual void take_manifest(BytesView block) = 0;
  /// Appends `ops` to this daemon's control list as one node, and returns its position. Admins
  /// only.
  virtual list::At govern(const std::vector<Bytes>& ops) = 0;
  virtual HeadQueries& head_queries() = 0;
  /// Builds the operations that revoke all roles of `id`. Its writes that are held here stay valid.
  virtual Result<std::vector<Bytes>> revocation_of(const list::PublicKey& id) = 0;
  /// Returns the writer's lists that are partly or wholly invalid because it lacks a role, and
  /// that a new grant can adopt.
  virtual std::vector<list::ListId> limited_of(const list::PublicKey& writer,
                                               bool as_admin) const = 0;
  virtual void set_ticket(std::optional<access::Ticket> ticket) = 0;
  /// See Invitations::unredeemed_ticket.
  virtual const access::Ticket* unredeemed_ticket() const = 0;
  /// Transfers this daemon's role to its new key `next`. The store must be opened with that key
  /// from then on.
  virtual Result<void> hand_over(const list::PublicKey& next) = 0;
  /// Resolves a fork in another writer's list in favour of the local branch, up to node `upto`.
  virtual Result<Settled> settle(const list::ListId& id, uint64_t upto) = 0;
  /// See Adoption::adopt.
  virtual Result<void> adopt_writes(const AdoptRequest& request, Adopted& state) = 0;
  /// Fills `cut_off`, `lost` and `rotations`.
  virtual void add_losses(ChannelInfo& to) const = 0;
  /// True for a list of which a revocation has left nothing, although other nodes refer to it.
  virtual bool will_never_arrive(const list::ListId& id) const = 0;

  /// The numbers that prefix this channel's rows in the store.
  virtual std::vector<uint32_t> numbers() const { return {core_.number}; }

  virtual Imported import_blocks(std::vector<Bytes> blocks) = 0;
  /// Returns a reader of the accepted nodes in `store`, decrypted.
  virtual std::unique_ptr<types::NodeSource> make_source(
      std::shared_ptr<const StoreReader> store) const = 0;
  virtual std::unique_ptr<History> make_history() const = 0;
  /// Adds this channel's queue sizes and peer counts to `stats`.
  virtual void add_to(EngineStats& stats) const;

  // Common to all channel types.
  const ChannelRef& view() const { return core_.view; }
  /// Reuses the existing view when a channel is reloaded, because readers on other threads hold it.
  void adopt(ChannelRef view) { core_.view = std::move(view); }
  const ipld::Cid& cid() const { return core_.record.cid; }
  const ChannelRecord& record() const { return core_.record; }
  const access::Membership* membership() const {
    return core_.membership ? &*core_.membership : nullptr;
  }
  Lists& lists() { return core_.lists; }
  Talk& talk() { return core_.talk; }
  const Lists& lists() const { return core_.lists; }
  const Talk& talk() const { return core_.talk; }
  Bulk& bulk() { return core_.bulk; }
  Contacts& contacts() { return contacts_; }
  bool carries() const { return core_.carries(); }
  /// True while this replica is a sensor that can do without the channel's topic.
  virtual bool spares_topic() const = 0;
  /// Call when joining with carry=false.
  virtual void become_sensor() = 0;
  void set_quarantine(std::optional<Error> why) { core_.quarantine = std::move(why); }
  /// While a job is open, this object is ahead of the store. Nothing that it holds may then be
  /// published or promised, and only the job may change its lists and state.
  bool has_open_job() const { return has_open_job_; }
  void set_job_open(bool is_open) { has_open_job_ = is_open; }
  const std::optional<Error>& quarantine() const { return core_.quarantine; }

  /// Returns whether this replica has reached the position `at`. Fails with `unreachable` (303) if
  /// it never will.
  virtual Result<bool> reached(const list::At& at) const;
  /// True if `peer` (a did:key, or "any") has reported that it holds the position `at`.
  virtual bool peer_has(std::string_view peer, const list::At& at) const;
  /// Called periodically while a client waits for `at`, here and on `peer` unless that is empty.
  /// Does what is needed besides exchanging version vectors.
  virtual void pursue(std::string_view /*peer*/, const list::At& /*at*/) {}
  virtual std::vector<list::At> clock() const;
  /// True if nodes were applied or undone since the version vector `since`.
  virtual bool differs(const list::ClockMap& since) const;
  WatchView follow() const;
  FeedState& feed() const { return core_.feed; }
  /// The shortest time for which compaction leaves a new node in place, if retention is enabled.
  std::optional<uint64_t> retention_ms() const;
  /// The number of data nodes that no other replica has reported holding.
  virtual uint64_t only_here() const;
  /// True if the channel has other members, and all of them have left it.
  bool is_deserted() const;
  /// Remembers across restarts that a member has left the channel, until it is heard in it again.
  void note_left(const list::PublicKey& member);
  bool is_noted_as_left(const list::PublicKey& key) const {
    return core_.left_members.contains(key);
  }
  ChannelInfo info(ShownLists shown) const;
  std::vector<Member> members() const;  ///< Empty without the manifest.
  UnreadyMembers unready() const;       ///< Requires the manifest.
  /// Returns when the member last wrote data, 0 if it never has, or nullopt if this replica cannot
  /// tell. Requires the manifest.
  virtual std::optional<uint64_t> last_write_ms(const list::PublicKey& member);
  void add_space(ChannelInfo& to) const;
  /// With retention enabled, returns the lists that are due for removal but cannot be removed yet.
  virtual std::vector<RetainedList> staying() const { return {}; }

 protected:
  Channel(const Shared& shared, uint32_t number, ChannelRecord record)
      : core_(shared, number, std::move(record)) {}
  /// Fills `only_here` and the facts for common/sync_state.h, except `queued` and `job_open`.
  virtual void add_sync_facts(ChannelInfo& to) const;
  /// True if a sensor remembers that a carrier has confirmed all valid nodes of the list.
  virtual bool is_confirmed_earlier(const list::ListId& id) const = 0;
  /// True if some cut-off node of the list is undecided, and no admin has confirmed a copy.
  virtual bool has_undelivered_nodes(const list::ListId& id) const = 0;
  Result<void> load_left_members();
  /// Undoes `note_left` for the members that have joined again.
  void forget_returned_members();

  ChannelCore core_;
  Contacts contacts_{core_};

 private:
  void add_lists(ChannelInfo& out, ShownLists shown) const;
  void add_peers(ChannelInfo& out) const;
  void add_settings(ChannelInfo& out) const;  ///< Requires the manifest.
  uint64_t only_here_of(const list::ListId& id, const ListRecord& list,
                        const list::ClockMap& of_peers) const;
  /// The highest number of each list that some peer has reported. Without tags.
  list::ClockMap held_by_peers() const;
  void save_left_members();

  bool has_open_job_ = false;
  LastWrites last_writes_{core_};
};

}  // namespace ptwop::engine
