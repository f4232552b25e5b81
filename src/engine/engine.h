// The use cases: create, join, write, wait, and what comes in from other replicas. Deterministic:
// all time, chance and I/O come through the ports.
//
// One thread drives it in turns: any number of calls below, then `turn()`, which builds the nodes
// of what was written, commits everything in one synced batch, and only then answers (`Done`),
// publishes and asks for blocks. Whoever waits for events therefore sees nothing that could still
// be lost. Calls for a CRDT channel wait in its inbox, and may take several turns
// (services/scheduler.h).
#pragma once
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "access/identity.h"
#include "access/machine_invitation.h"
#include "base/limits.h"
#include "base/loss.h"
#include "engine/common/channel_results.h"
#include "engine/common/consensus_results.h"
#include "engine/common/databases.h"
#include "engine/common/derived.h"
#include "engine/common/directory.h"
#include "engine/common/done.h"
#include "engine/common/forwarding.h"
#include "engine/common/origin.h"
#include "engine/common/ports.h"
#include "engine/common/stats.h"

namespace ptwop::engine {

struct Rebuild;

class Engine {
 public:
  /// `topics_max`: of more channels than that, some are listened to at a time (topics.h).
  Engine(Ports ports, access::Identity identity, size_t topics_max = limits::kTopicsDefault);
  ~Engine();

  /// Loads the store. Call it once, before anything else. Unless the store is `unchanged`, this
  /// daemon continues none of its lists. Returns false if a full disk has kept that from being
  /// stored. The next start must then pass the same origin.
  Result<bool> open(Origin origin = Origin::unchanged);
  /// Call instead of `open` for the rows that were salvaged from a damaged store. Makes them
  /// consistent and durable, and returns one line for each affected channel. The engine must not be
  /// used afterwards. On an error the store is unusable.
  Result<std::vector<std::string>> rebuild(const Rebuild& input);
  /// Stops waiting for the data that a repair could not bring back. Returns the affected channels.
  /// Without `force`, it fails while a member is away that may have the data.
  void accept_losses(bool force, Done<std::vector<std::string>> done);

  const access::Identity& identity() const;
  Directory& directory();  ///< Safe from any thread.

  // --- use cases; errors in the order of manual/protocol.md
  // ---------------------------------------------------------
  void create(std::string name, std::string type, bool is_public, Done<ChannelRef> done,
              const Retention& kept = {}, const UpgradeSettings& upgrades = {});
  /// `address`: /ptwop/…, or a ticket (access/ticket.h), which may have a name for an empty `name`
  /// and may be for a channel that is here already.
  void join(std::string address, std::string name, Done<ChannelRef> done, JoinOptions options = {});
  /// Lets an idle Raft channel find out whether it is still caught up (Group::confirm_commit).
  /// Calls `then` once `info` is up to date, which for any other channel is at once.
  void confirm_sync_state(const std::string& channel, std::function<void()> then);
  /// Gives what was `only_here` (ChannelInfo), and is nowhere now.
  void leave(const std::string& channel, Done<uint64_t> done);
  /// The channel of this manifest, which came in a file: the one that is here, else joined under
  /// `name`. Errors: invalid_params (no manifest; or it is not here and `name` is no name), exists.
  void import_channel(Bytes manifest, std::string name, Done<ChannelRef> done);
  /// Blocks of a channel that came in a file: the same checks as for those from the network.
  void import_blocks(const ipld::Cid& channel, std::vector<Bytes> blocks, Done<Imported> done);
  /// Puts back nodes that the store lost or spoiled (verify.h finds them): the last one of a list
  /// first, each as the one after it names it. Gives how many took their places, durably.
  void mend(const ipld::Cid& channel, std::vector<Bytes> blocks, Done<uint64_t> done);
  /// The roots below which lost nodes of a list may be found: our own and those that peers named.
  void known_roots(const ipld::Cid& channel, const list::ListId& list,
                   Done<std::vector<ipld::Cid>> done);
  /// For lists of which Kubo has lost blocks: all of theirs are put once more, and the channel is
  /// pinned again. Answers when that is begun; stored_roots() says how far it is.
  void put_again(const ipld::Cid& channel, std::set<list::ListId> lists, Done<bool> done);
  /// `adopt`: what they wrote under roles that do not count any more counts again, as far as such
  /// lists are known here.
  void grant(const std::string& channel, const std::string& id, const std::string& role, bool adopt,
             Done<std::string> done);
  /// Ends all roles of `id`: what it wrote and is not here counts no more. Or a ticket. Errors:
  /// not_found (nobody, and no ticket, of that id), not_admin (also for who may not revoke that
  /// one).
  ///
  /// It also cancels the tickets by which the member could return (Membership::tickets_open_to).
  /// `on_cancelled` gets the ID of each, before `done` is called.
  void revoke(const std::string& channel, const std::string& id, Done<std::string> done,
              std::function<void(std::string)> on_cancelled = nullptr);
  /// Tries for a few seconds to get the nodes of `writer` from the remaining members of a channel,
  /// or of all channels if the name is empty. The outcome is a warning, or "" if it has caught up.
  /// It is returned if there is nothing to wait for, and otherwise passed to `done`.
  std::optional<std::string> catch_up(const std::string& channel, const list::PublicKey& writer,
                                      const std::function<void(std::string)>& done);
  /// Re-appends, lists or discards some of a writer's cut-off nodes. Call it again with the result
  /// until its cursor is empty. Errors: not_admin, no_read_key.
  void adopt(const std::string& channel, const AdoptRequest& request, Adopted state,
             Done<Adopted> done);
  /// A ticket for `role`, good for `ttl_ms`, for as many as hear of it or for `once`.
  void invite(const std::string& channel, const std::string& role, uint64_t ttl_ms, bool once,
              Done<Invited> done);
  /// Checks that this daemon may invite to all of `roles`, and returns an invitation. It writes
  /// nothing: each ticket becomes valid with `open_ticket`.
  Result<access::MachineInvitation> draft_invitation(const std::vector<ChannelRole>& roles,
                                                     uint64_t ttl_ms);
  /// Makes the ticket valid. Its holder gets `name`, unless that is empty or the channel is public.
  void open_ticket(const std::string& channel, const access::Ticket& ticket,
                   const std::string& name, Done<std::string> done);
  /// Gives a member a name that all readers of the channel see. An empty name removes it.
  /// Errors: not_admin, no_read_key.
  void name_member(const std::string& channel, const list::PublicKey& id, const std::string& name,
                   Done<std::string> done);
  /// The addresses of this daemon's Kubo, best first. Empty if they are unknown, and with
  /// --no-connect.
  std::vector<std::string> own_addresses() const;
  /// Of a list of another writer that is forked the branch that is here counts, up to number
  /// `upto`.
  void settle(const std::string& channel, const std::string& list, uint64_t upto,
              Done<Settled> done);
  /// Changes the settings that are given. At least one must be.
  void keep(const std::string& channel, const Retention& kept, Done<RetentionResult> done,
            std::optional<bool> require_upgrade = {});
  /// Erases all superseded values on every replica, whatever the retention. Responds when this
  /// replica has erased what it can, or after `timeout_ms`. The result says what is left.
  /// Errors: those of `check_purge`. Nothing is written then.
  void purge(const std::string& channel, uint64_t timeout_ms, Done<PurgeResult> done);
  /// Returns the channel if it can be purged now. Errors: not_admin, wrong_type, no_read_key, and
  /// overloaded during a clock jump.
  Result<ChannelRef> check_purge(const std::string& channel);
  /// A new key for what is written from now on.
  void rekey(const std::string& channel, Done<std::string> done);
  /// Our roles in all channels go over to `next`, a new key of the same owner, in this turn or not
  /// at all. Then this store is to be opened as `next`; until then it may be done again.
  void hand_over(const access::PublicKey& next, Done<bool> done);
  void members(const std::string& channel, Done<Members> done);
  void info(const std::string& channel, Done<ChannelInfo> done, ShownLists shown = ShownLists::all);
  /// `ops`: strict DAG-CBOR each, made by the functions in types/; all of them go into one node.
  /// `request`: exactly-once id, or empty. `admit` stands in the place of the type's own admission
  /// of a write of one operation. `owner`: it holds the place of the first one
  /// (types::EphemeralRules) as long as this connection is there. `value`: is answered as such.
  /// A write without operations records only its `request`, unless `admit` refuses it.
  /// A used `request` is refused unless `fingerprint` matches (RequestRecord).
  void write(const std::string& channel, const types::CrdtType& type, std::vector<Bytes> ops,
             std::string request, Done<Written> done, const Admit& admit = nullptr,
             ClosedFlag owner = nullptr, std::optional<int64_t> value = {},
             uint64_t fingerprint = 0);
  /// The same in a channel of one order: answered once it is decided there and applied here.
  /// `op`, or what is wrong with it, which is said where nothing else is. `type`: whose it is;
  /// null: all that have one order know it. A partition that nobody has written to gets its own
  /// order then. Errors: no_majority (nothing was written), outcome_unknown.
  void propose(const GroupRef& of, const types::Type* type, Result<Bytes> op, uint64_t timeout_ms,
               Done<ProposalResult> done);
  /// The lock `name`, for which to wait so long while somebody else has it. The wait ends
  /// without the lock once `left` returns true.
  void lock(const std::string& channel, std::string name, std::string request, uint64_t ttl_ms,
            uint64_t wait_ms, uint64_t timeout_ms, Done<ProposalResult> done,
            std::function<bool()> left = nullptr);
  /// Requests the group's write lease. Call on_lease_released() after setting `wanted.released`.
  void request_lease(const GroupRef& of, LeaseRequest wanted);
  void on_lease_released(const GroupRef& of);
  /// Answered once all is applied here that anybody was told of before this call: a token of that.
  void read_barrier(const GroupRef& of, uint64_t timeout_ms, Done<std::string> done);
  /// What is applied here; of a partition that was not held, once it is here.
  void applied(const GroupRef& of, Done<std::string> done);
  /// It is held here, and need not be fetched first.
  bool has_group(const GroupRef& of);
  /// Asks a daemon that holds this partition. Nothing: nobody who does can be asked, or there is
  /// none.
  void forward(const std::string& channel, ForwardRequest question,
               Done<std::optional<ForwardResponse>> done);
  /// To one of Ports::called. Nothing: another daemon is to be asked.
  void answer(const IncomingRequest& call, const std::optional<Bytes>& answer);
  /// Who decides there.
  void set_voter(const GroupRef& of, const std::string& id, VoterChange how, uint64_t timeout_ms,
                 Done<std::string> done);
  /// Removes this daemon from the voters of all the channel's groups, before it leaves the channel.
  /// Calls `done` with a text that says what is at risk where that failed, or else with "". If this
  /// daemon does not vote, calls it at once, so that leaving stays in order with other requests.
  void stop_voting(const std::string& channel, uint64_t timeout_ms, Done<std::string> done);
  void group_status(const GroupRef& of, Done<GroupStatus> done);
  /// Like `group_status`, but probes the voters first, which can take two seconds.
  void check_group(const GroupRef& of, Done<ChannelHealth> done);
  /// Checks the daemon and all its Raft groups, which can take two seconds.
  void health(Done<Health> done);
  /// Asks silent peers to respond. Returns nothing if the channel was left. Unlike `info`, it also
  /// works while commits fail.
  std::optional<ChannelFacts> inspect(const std::string& channel,
                                      ShownLists shown = ShownLists::all);
  /// Those with an order of their own, by name.
  void partitions(const std::string& channel, const std::string& after, size_t limit,
                  Done<std::vector<PartitionStatus>> done);
  /// From now on there is this partition, and does not move by itself where `voters` are to decide
  /// there. Answers when it is here, with them, or who would do best.
  void begin_partition(const GroupRef& of, const std::vector<std::string>& voters,
                       uint64_t timeout_ms, Done<std::vector<std::string>> done);
  /// One ends, with all that is in it.
  void end_partition(const GroupRef& of, uint64_t timeout_ms, Done<std::string> done);
  /// Whoever else decided there is gone for good: a new group from what is here. Answers a token.
  void force_new_group(const GroupRef& of, Done<std::string> done);
  /// Lets the channel's groups vote again that stopped because the data folder is a copy, here and
  /// on their other voters. Responds once they have a leader, or with false if there are none.
  /// Errors: would_lose_data if a member has later writes than the only voter; no_majority.
  void confirm_move(const std::string& channel, uint64_t timeout_ms, Done<bool> done);
  /// What was written in a group that was replaced, and is not in the one that did.
  void discarded_writes(const std::string& channel, const std::string& after, size_t limit,
                        Done<DiscardedWrites> done);
  /// Deletes those writes, and the databases that were kept with them.
  void dismiss_discarded(const std::string& channel, Done<bool> done);
  /// Records the outcome of an integrity check.
  void note_integrity(const ChannelRef& channel, const Integrity& checked, Done<bool> done);

  // What a command would destroy (best_copy.cpp). These may ask the other members for a few
  // seconds. If there is nothing to ask, they call `done` at once.
  using LossDone = Done<std::optional<Loss>>;
  /// Call before `force_new_group`. If the member `from` has a better copy, fetches that first.
  /// Errors: those of `force_new_group`, and not_reached if `from` has not supplied its copy.
  void check_forcing(const GroupRef& of, const std::optional<list::PublicKey>& from, LossDone done);
  /// Call before `set_voter` adds this daemon, which resumes its restored groups.
  void check_resuming(const std::string& channel, LossDone done);
  /// Call between `stop_voting` and `leave`. In a channel that was ever shared, every node that no
  /// other replica has confirmed is a loss.
  void check_leaving(const std::string& channel, LossDone done);
  std::optional<Loss> check_rotating();
  /// The names of the channels in which a key rotation leaves this daemon without its role until an
  /// admin moves it.
  std::vector<std::string> rotation_needs_admin() const;

  /// This daemon is about to stop: where it leads, another one is to.
  void resign();
  /// A connection that held something has.
  void on_ended();
  /// Creates or drops an index of a `doc` channel. The work is done in the background. Responds
  /// once the index is complete or dropped, after `request.wait_ms`, or when `left` returns true.
  void index(const std::string& channel, const IndexRequest& request, Done<IndexStatus> done,
             std::function<bool()> left = nullptr);
  /// Calls `on_news` for each `tables` channel: now, and whenever its derived database falls
  /// behind.
  void watch_journals(std::function<void(const ChannelRef&)> on_news);
  /// Stores pages of that database. Responds with false if the update's base is outdated.
  void update_derived(const ChannelRef& channel, PageUpdate update, Done<bool> done);
  /// Commits a transaction on a `tables` channel, and responds with a position token. Errors: those
  /// of `write`. Unlike that, it does not look the idempotency key up.
  void commit_rows(const ChannelRef& channel, RowCommit commit, Done<std::string> done);
  /// `peer`: "", or reached only when that peer (a did:key, or "any") has said that it holds the
  /// tokens too. The wait ends early once `left` returns true.
  void wait(const std::string& channel, std::vector<std::string> tokens, uint64_t timeout_ms,
            std::string peer, Done<bool> done, std::function<bool()> left = nullptr);
  /// Waits until this replica has what its reachable members hold, which ends its first sync.
  void sync(const std::string& channel, uint64_t timeout_ms, Done<bool> done,
            std::function<bool()> left = nullptr, std::optional<list::PublicKey> inviter = {});
  /// During the first sync, returns the admin whose grant or invitation is among the tokens.
  std::optional<list::PublicKey> inviter_to_await(const std::string& channel,
                                                  const std::vector<list::At>& tokens);
  void clock(const std::string& channel, Done<std::vector<std::string>> done);
  /// The channel as it is durably, once it is another one than `since`, or at `until_ms` (mono).
  /// Who waits is told of places whose names start with `prefix` only. `left`: nobody awaits the
  /// answer any more. Errors: no_channel, overloaded (so many wait already).
  void follow(const std::string& channel, WatchStart since, std::string prefix, uint64_t until_ms,
              Done<WatchView> done, std::function<bool()> left = nullptr);
  /// The accepted nodes of a channel, decrypted, as `store` has them (StateStore::as_now): for one
  /// thread at a time. Null: no such channel.
  std::unique_ptr<types::NodeSource> source(const ChannelRef& channel,
                                            std::shared_ptr<const StoreReader> store) const;
  EngineStats stats() const;

  // --- what comes in
  // -------------------------------------------------------------------------------------------------
  /// `on_accepted` is called before the commit that follows the message, unless it is refused.
  void on_message(const ipld::Cid& channel, std::string_view from, BytesView message,
                  const std::function<void()>& on_accepted = nullptr);
  void on_published(const ipld::Cid& channel, bool ok);
  void on_stored(uint64_t ticket, bool ok);
  void on_block(const ipld::Cid& cid, const Result<Bytes>& block);
  void on_local_block(const ipld::Cid& cid, const Result<Bytes>& block);
  /// A block, or a message from `peer`, is arriving over a slow link. Retries wait meanwhile.
  void on_blocks_progress();
  void on_peer_progress(const list::PublicKey& peer);
  /// Reports our Kubo's peer ID and addresses, whenever they change.
  void on_contact(Contact own);
  /// Our Kubo has opened a connection to a member of the channel at this address.
  void on_dialled(const ipld::Cid& cid, const std::string& address);
  void on_pinned(const ipld::Cid& cid, bool ok);
  void on_removed(const std::vector<ipld::Cid>& gone);
  void on_kubo(KuboState state);
  /// Kubo takes p2p streams, and is called so; or takes none.
  void on_streams(bool on, const std::string& peer_id);
  /// A stream to this peer's daemon is open (`binding`: 32 bytes that only the two ends know), or
  /// is so no more: what was sent and not told of by on_sent may or may not have arrived.
  void on_peer(const list::PublicKey& peer, bool up, BytesView binding, uint64_t round_trip_ms = 0);
  void on_peer_address(const list::PublicKey& peer, const std::string& id,
                       const std::string& address);
  void on_peer_message(const list::PublicKey& peer, BytesView message,
                       const std::function<void()>& on_accepted = nullptr);
  /// Calls `then` once the inboxes have room, which is usually at once. A stream's flow control
  /// must wait for it after each message.
  void when_ready_for_messages(std::function<void()> then);
  void on_sent(const list::PublicKey& peer, uint64_t ticket, bool ok);
  void tick();  ///< Time-outs and anti-entropy; every 50 to 250 ms.

  /// Ends the turn: see above. Returns the mono time at which it wants the next tick at the latest.
  uint64_t turn();
  /// True if requests wait for further turns, without waiting for anything else.
  bool has_queued_requests() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace ptwop::engine
