// Handles a channel's input: messages from peers, and blocks from Kubo or from files. Also serves
// peers' requests for nodes.
#pragma once
#include <unordered_set>

#include "engine/channel/contacts.h"
#include "engine/channel/fork_recovery.h"
#include "engine/channel/head_queries.h"
#include "engine/channel/invitations.h"

namespace ptwop::engine {

class Arrivals : ChannelPart {
 public:
  /// Callback for a message that a member addressed to this daemon only.
  using OnDirect = std::function<void(const list::PublicKey& from, BytesView bytes)>;
  /// Callback for a clock that the replicator has handled.
  using OnClock = std::function<void(const list::PublicKey& from)>;
  Arrivals(ChannelCore& core, Roles& roles, Writer& writer, ForkRecovery& fork_recovery,
           Invitations& invitations, Contacts& contacts, HeadQueries& head_queries, OnDirect direct,
           OnClock clock)
      : ChannelPart(core),
        roles_(roles),
        writer_(writer),
        fork_recovery_(fork_recovery),
        invitations_(invitations),
        contacts_(contacts),
        head_queries_(head_queries),
        direct_(std::move(direct)),
        clock_(std::move(clock)) {}

  /// Handles a message. `peer` is the daemon whose stream carried it. If `peer` is null, the
  /// message came from the pubsub topic and `from` is the Kubo peer that published it.
  void on_message(std::string_view from, const list::PublicKey* peer, BytesView bytes);
  void on_block(const ipld::Cid& cid, const Result<Bytes>& block);
  /// Announces large nodes to peers, now that Kubo has stored them.
  void on_stored(const std::vector<sync::LargeNode>& large);
  /// Imports blocks read from a file. Calls `apply` to apply the control nodes before the data
  /// nodes.
  /// `on_revoked` receives the data nodes of writers that were revoked.
  Imported import_blocks(std::vector<Bytes> blocks, const std::function<void()>& apply,
                         const std::function<void(list::Node)>& on_revoked);

 private:
  void on_nodes(sync::Nodes& nodes, const list::PublicKey& sender, std::string_view from);
  /// True if a node that a message only names is worth fetching.
  bool is_useful(const sync::LargeNode& large, bool from_member) const;
  void on_clock(sync::Message& message, bool by_stream);
  void note_time(const sync::ClockMessage& clock, const list::PublicKey& sender);
  void note_address(const sync::ClockMessage& clock, const list::PublicKey& sender, bool by_stream);
  void on_want(const sync::Want& want, const list::PublicKey& sender, bool by_stream);
  void on_direct(const sync::Direct& direct, const list::PublicKey& sender);
  std::map<list::ListId, list::At> take_nodes(std::vector<Bytes> blocks);
  void serve(const sync::Want& want, const list::PublicKey& requester);
  bool keeps(const list::At& at) const;

  Roles& roles_;
  Writer& writer_;
  ForkRecovery& fork_recovery_;
  Invitations& invitations_;
  Contacts& contacts_;
  HeadQueries& head_queries_;
  const OnDirect direct_;
  const OnClock clock_;
  /// Cache of the large nodes stored in Kubo since the daemon started.
  std::unordered_set<ipld::Cid> in_kubo_;
};

}  // namespace ptwop::engine
