// What comes in about a channel: others' messages, blocks from Kubo and from files; and what others
// are given.
#pragma once
#include <unordered_set>

#include "engine/channel/fork_recovery.h"
#include "engine/channel/invitations.h"

namespace ptwop::engine {

class Arrivals : ChannelPart {
 public:
  /// `direct`: takes what a member said to us alone.
  using OnDirect = std::function<void(const list::PublicKey& from, BytesView bytes)>;
  Arrivals(ChannelCore& core, Roles& roles, Writer& writer, ForkRecovery& repeater,
           Invitations& invitations, OnDirect direct)
      : ChannelPart(core),
        roles_(roles),
        writer_(writer),
        repeater_(repeater),
        invitations_(invitations),
        direct_(std::move(direct)) {}

  /// `peer`: over whose stream it came; null: `from` is the Kubo peer that said it on the topic.
  void on_message(std::string_view from, const list::PublicKey* peer, BytesView bytes);
  void on_block(const ipld::Cid& cid, const Result<Bytes>& block);
  /// Kubo has these large nodes.
  void on_stored(const std::vector<sync::LargeNode>& large);
  /// From a file. `apply`: makes state of what is held so far.
  Imported import_blocks(std::vector<Bytes> blocks, const std::function<void()>& apply);

 private:
  void take_message(std::string_view from, sync::Message message, bool by_stream);
  std::map<list::ListId, list::At> take_nodes(std::vector<Bytes> blocks);
  void serve(const sync::Want& want, const list::PublicKey& asker);
  bool keeps(const list::At& at) const;

  Roles& roles_;
  Writer& writer_;
  ForkRecovery& repeater_;
  Invitations& invitations_;
  const OnDirect direct_;
  std::unordered_set<ipld::Cid> in_kubo_;  ///< Large nodes that were put since the start (a cache).
};

}  // namespace ptwop::engine
