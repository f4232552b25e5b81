// A channel as the turn and the use cases see it, whatever becomes of what is written there. A turn
// goes: writes are submitted and messages come in; `apply`; the commit; `show`; the sync;
// `publish`.
#pragma once
#include <functional>

#include "engine/channel/core.h"
#include "engine/channel/history.h"
#include "engine/channel/write.h"

namespace ptwop::engine {

class Channel {
 public:
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;
  virtual ~Channel() = default;

  /// A new channel of ours.
  virtual void begin(access::Manifest manifest) { core_.membership.emplace(std::move(manifest)); }
  /// Reads what the store holds of it.
  virtual Result<void> load() = 0;
  /// Puts a new channel into the transaction.
  virtual void save() = 0;
  /// What our own lists hold beyond this store is not known: they end here.
  virtual void begin_anew() = 0;

  // The turn.
  /// A local write; the caller checked channel, type and role. Answers through the world's replies.
  virtual void submit(Write write) = 0;
  /// `peer`: over whose stream it came; null: `from` is the Kubo peer that said it on the topic.
  virtual void on_message(std::string_view from, const list::PublicKey* peer, BytesView bytes) = 0;
  virtual void on_block(const ipld::Cid& cid, const Result<Bytes>& block) = 0;
  /// Kubo has these large nodes.
  virtual void on_stored(const std::vector<sync::LargeNode>& large) = 0;
  virtual void tick() = 0;
  /// A connection ended that may have held something here.
  virtual void check_ephemerals() = 0;
  /// When `tick` is wanted next (mono).
  virtual uint64_t due_ms() const = 0;
  /// Towards the turn's end: what was written and what came becomes state, as far as it can.
  virtual void apply() = 0;
  /// After the commit: what readers may see now…
  virtual void show() = 0;
  /// …and, once it is durable, what goes out.
  virtual void publish() = 0;
  /// All of the turn is said: what could wait is done, and belongs to the next one. True: that one
  /// has to go on with it (`apply`).
  virtual bool apply_deferred() { return false; }

  // Who is in it.
  virtual void take_manifest(BytesView block) = 0;
  /// An admin's node.
  virtual list::At govern(const std::vector<Bytes>& ops) = 0;
  /// Ends all roles of `id`: what is here of theirs counts.
  virtual Result<std::vector<Bytes>> revocation_of(const list::PublicKey& id) = 0;
  /// Lists of this writer that do not count, or not all of them, for want of a role.
  virtual std::vector<list::ListId> limited_of(const list::PublicKey& writer,
                                               bool control) const = 0;
  virtual void set_ticket(std::optional<access::Ticket> ticket) = 0;
  /// Our role here goes over to `next`, another key of ours, under which this store is opened from
  /// now on.
  virtual Result<void> hand_over(const list::PublicKey& next) = 0;
  /// Of another's forked list the branch that is here counts, up to a number.
  virtual Result<Settled> settle(const list::ListId& id, uint64_t upto) = 0;

  /// Under which its rows lie.
  virtual std::vector<uint32_t> numbers() const { return {core_.number}; }

  /// See Engine::arrange.
  virtual Result<void> arrange(const std::function<Result<void>(types::State&)>& change) = 0;

  virtual Imported import_blocks(std::vector<Bytes> blocks) = 0;
  /// The accepted nodes, decrypted, as that store has them.
  virtual std::unique_ptr<types::NodeSource> make_source(
      std::shared_ptr<const StoreReader> store) const = 0;
  virtual std::unique_ptr<History> make_history() const = 0;
  /// What waits and what is remembered of others.
  virtual void add_to(EngineStats& stats) const;

  // What every kind has.
  const ChannelRef& view() const { return core_.view; }
  /// Readers on other threads hold the view: a channel that is loaded again keeps it.
  void adopt(ChannelRef view) { core_.view = std::move(view); }
  const ipld::Cid& cid() const { return core_.record.cid; }
  const ChannelRecord& record() const { return core_.record; }
  const access::Membership* membership() const {
    return core_.membership ? &*core_.membership : nullptr;
  }
  Lists& lists() { return core_.lists; }
  Talk& talk() { return core_.talk; }
  Bulk& bulk() { return core_.bulk; }
  void set_aside(std::optional<Error> why) { core_.aside = std::move(why); }
  const std::optional<Error>& aside() const { return core_.aside; }

  /// The token's state: true reached; false not yet; an error: never (303).
  virtual Result<bool> reached(const list::At& at) const;
  /// A peer (a did:key, or "any") has said that it holds this.
  bool peer_has(std::string_view peer, const list::At& at) const;
  virtual std::vector<list::At> clock() const;
  /// Something is applied that was not then, or is not any more.
  virtual bool differs(const list::ClockMap& since) const;
  WatchView follow() const;
  /// From now on the places that change are kept until this is said again.
  void watch_places(bool on);
  const std::set<std::string>& changed_places() const { return core_.changed_places; }
  /// Nodes of data that no other replica has said that it holds.
  virtual uint64_t only_here() const;
  ChannelInfo info() const;
  /// Once the manifest is here.
  UnreadyMembers unready() const;
  void add_space(ChannelInfo& to) const;
  bool has_new_forms() const;
  /// Where a channel forgets: what should be gone, and cannot go yet.
  virtual std::vector<RetainedList> staying() const { return {}; }

 protected:
  Channel(const Shared& shared, uint32_t number, ChannelRecord record)
      : core_(shared, number, std::move(record)) {}
  ChannelCore core_;
};

}  // namespace ptwop::engine
