// Fetches blocks over streams, for the cases in which bitswap does not deliver: Kubo asks few of
// its peers for a block, and none that it reaches only through a relay.
//
// Messages, each on a channel's tag (lane.h):
//   'G' CID, and optionally the key of a member that has the block. The recipient responds from its
//       own Kubo, or else passes the request on to that member.
//   'B' the block.
//   'M' CID: the block is unavailable. The requester then tries bitswap.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "engine/talk/lane.h"

namespace ptwop::engine {

class BlockExchange {
 public:
  BlockExchange(World& world, Lane& lane) : world_(world), lane_(lane) {}

  using IsMember = std::function<bool(const list::PublicKey&)>;
  /// Like BlockStore::get, for a block that the member `holder` has.
  void get(const ipld::Cid& channel, const ipld::Cid& cid, const list::PublicKey& holder,
           const IsMember& is_member);

  static bool is_for(BytesView message) {
    return !message.empty() && BytesView("GBM").find(message[0]) != BytesView::npos;
  }
  /// A request is served only if `may_fetch` is set.
  void on_message(const list::PublicKey& from, const ipld::Cid& channel, BytesView message,
                  bool may_fetch);
  /// The outcome of LocalBlocks::read.
  void on_local_block(const ipld::Cid& cid, const Result<Bytes>& block);
  /// Call when the stream to `peer` opens or closes.
  void on_peer(const list::PublicKey& peer);
  /// Call while a message from `peer` is arriving slowly.
  void on_progress(const list::PublicKey& peer);
  void tick();
  uint64_t due_ms() const;
  /// Returns the blocks that have arrived for `get`.
  std::vector<Block> take_arrived() { return std::exchange(arrived_, {}); }

 private:
  enum class Step : uint8_t { reading, queued, requested };
  struct Job {
    ipld::Cid channel;
    std::optional<list::PublicKey> source;  ///< The peer to ask if the local Kubo lacks the block.
    std::optional<list::PublicKey> holder;  ///< The member that `source` may ask in turn.
    Step step = Step::reading;
    uint64_t order = 0;
    bool is_wanted_here = false;
    std::map<list::PublicKey, ipld::Cid> requesters;  ///< With the channel that each asked on.
  };
  using Jobs = std::map<ipld::Cid, Job>;
  Job& start(const ipld::Cid& cid, Job job);
  void on_request(const list::PublicKey& from, const ipld::Cid& channel, BytesView request,
                  bool may_fetch);
  void send_requests(const list::PublicKey& source);
  /// Ends the job. `block` is null if it is unavailable.
  void finish(Jobs::iterator job, const Bytes* block);
  void give_up_on(const list::PublicKey& source);

  World& world_;
  Lane& lane_;
  Jobs jobs_;
  uint64_t started_ = 0;
  /// For each source with open requests: when to give up unless it responds (monotonic).
  std::map<list::PublicKey, uint64_t> deadlines_ms_;
  std::vector<Block> arrived_;
};

}  // namespace ptwop::engine
