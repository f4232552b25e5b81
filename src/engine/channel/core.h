// State shared by the components of one channel: its record, stored nodes, membership and peer
// messaging.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "access/membership.h"
#include "base/limits.h"
#include "engine/blocks/bulk.h"
#include "engine/blocks/outbox.h"
#include "engine/channel/feed_state.h"
#include "engine/common/channel_results.h"
#include "engine/common/records.h"
#include "engine/lists/again.h"
#include "engine/lists/lists.h"
#include "engine/talk/talk.h"
#include "engine/turn/world.h"

namespace ptwop::engine {

/// The client connections that own each ephemeral document, by key. Survives a reload of the
/// channel.
using EphemeralOwners = std::map<std::string, std::vector<ClosedFlag>, std::less<>>;

/// Engine-level objects that a channel needs.
struct Shared {
  World& world;
  Transports& reach;
  Outbox& outbox;
  Bulk::Totals& bulk;
  EphemeralOwners& owners;  ///< Specific to this channel.
};

/// How a sensor reaches the carriers (engine/sensor/README.md). Other replicas are always
/// `searching`.
enum class HubLink : uint8_t {
  offline,    ///< Its Kubo is away.
  awaited,    ///< It expects a stream to a carrier soon.
  served,     ///< It has a stream to a carrier that responds.
  searching,  ///< It listens on the topic, and dials all members.
};

struct ChannelCore {
  ChannelCore(const Shared& shared, uint32_t number, ChannelRecord record);
  ChannelCore(const ChannelCore&) = delete;
  ChannelCore& operator=(const ChannelCore&) = delete;

  World& world;
  Transports& reach;
  Outbox& outbox;
  const uint32_t number;
  ChannelRecord record;
  ChannelRef view;
  /// Set while the channel is quarantined because its stored data is damaged. Reads continue as far
  /// as possible, and all other work stops.
  std::optional<Error> quarantine;
  /// Set if a member wrote an operation that this version does not know and must not skip.
  mutable bool outdated = false;
  /// Unset until the manifest has arrived. Roles keeps it up to date.
  std::optional<access::Membership> membership;
  Lists lists;
  RetentionMarks marks;
  Again again;
  Talk talk;
  Bulk bulk;
  mutable FeedState feed;
  std::set<list::PublicKey> left_members;  ///< As stored. Use `has_left` (departures.cpp).
  HubLink hub_link = HubLink::searching;   ///< Sensor keeps it up to date.

  /// False for a sensor, which stores no data of others.
  bool carries() const { return talk.replicator().carries(); }
  /// True for another member that has shown that it stores all lists, and has not left.
  bool is_carrier(const list::PublicKey& key) const;
  /// True for a peer that has shown that it is a sensor.
  bool is_sensor(const list::PublicKey& key) const;
  /// Reads the channel's one row of this kind, as committed.
  Result<std::optional<Bytes>> load_row(Meta kind) const {
    return world.ports.store.get(Table::meta, meta_key(kind, number));
  }
  void save_record() const {
    world.turn.txn.put(Table::meta, meta_key(Meta::channel, number), encode(record));
  }
  void save_marks() const {
    world.turn.txn.put(Table::meta, meta_key(Meta::retention_marks, number), encode(marks));
  }
  /// Records a store failure, which discards the current turn.
  void break_turn(const Error& error) const;
  void break_if_failed(const Result<void>& result) const {
    if (!result) break_turn(result.error());
  }
  /// The same, and returns true if `result` is no error.
  template <class T>
  bool ok_or_break(const Result<T>& result) const {
    if (!result) break_turn(result.error());
    return result.ok();
  }
  /// The CRDT rules for the channel's data (types::crdt_of). Null if the manifest has not arrived
  /// or names a type that this version does not know.
  const types::CrdtType* type() const;
  /// The default rules while `type` is null.
  types::CompactionRules rules() const {
    return type() ? type()->compaction_rules() : types::CompactionRules();
  }
  /// True if authors sign the channel's writes, as in `owned`.
  bool is_signed() const {
    const types::CrdtType* known = type();
    return known && known->is_signed();
  }
  /// See types::Type::is_derived.
  bool is_derived() const {
    const types::CrdtType* known = type();
    return known && known->is_derived();
  }
  /// True if this daemon's role lets it re-append the data node `node`, or an excerpt of it.
  bool may_reappend(const list::Node& node) const;
  bool is_member(const list::PublicKey& key) const {
    return membership && membership->role(key) != access::Role::none;
  }
  /// True if the daemon has shown that it does not have the channel any more.
  bool has_left(const list::PublicKey& key) const;
  /// True if what the daemon has confirmed counts as a copy. That takes a member that has not left.
  /// In a public channel, a mirror counts too, unless it has lost a role.
  bool keeps_copy(const list::PublicKey& key) const;
  /// True if a revocation or key rotation has cut off this position in a list of `writer`.
  bool is_cut_off(const list::PublicKey& writer, const list::At& at) const;
  /// True if `key` is this daemon, or a daemon that it has an open stream to.
  bool reaches(const list::PublicKey& key) const {
    return key == world.me.key() || reach.lane.reaches(key, record.cid);
  }
  /// Fetches a block that `holder` has, over a stream if possible. Outcome: Channel::on_block.
  void get_block(const ipld::Cid& cid, const list::PublicKey& holder) const {
    reach.blocks.get(record.cid, cid, holder, [this](const auto& key) { return is_member(key); });
  }
  /// Stores large nodes in Kubo after the commit. Outcome: Channel::on_stored.
  void put_large(std::vector<Block> blocks, std::vector<sync::LargeNode> names) const;
  list::ListName own_list(bool control) const {
    return {world.me.key(), control ? record.control : record.data, control};
  }
  /// Returns the node in effect at this log position: the applied original, else a re-appended
  /// copy. A copy that equals `known` is not read again.
  Result<std::optional<list::Node>> counted(const Place& place,
                                            const list::Node* known = nullptr) const;
};

/// The base of a channel's components, with shortcuts into ChannelCore.
template <class Core>
class BasicChannelPart {
 public:
  BasicChannelPart(const BasicChannelPart&) = delete;
  BasicChannelPart& operator=(const BasicChannelPart&) = delete;

 protected:
  explicit BasicChannelPart(Core& core) : core_(core) {}
  ~BasicChannelPart() = default;

  template <class Field>
  using Access = std::conditional_t<std::is_const_v<Core>, const Field, Field>&;

  Core& core_;
  World& world_ = core_.world;
  Turn& turn_ = world_.turn;
  const ChannelRecord& record_ = core_.record;
  const std::optional<access::Membership>& membership_ = core_.membership;
  Access<Lists> lists_ = core_.lists;
  Access<Again> again_ = core_.again;
  Access<Talk> talk_ = core_.talk;
};
/// A component that may change the channel's lists, copies and messaging.
using ChannelPart = BasicChannelPart<ChannelCore>;
/// One that only reads them.
using ChannelReader = BasicChannelPart<const ChannelCore>;

}  // namespace ptwop::engine
