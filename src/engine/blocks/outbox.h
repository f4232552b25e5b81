// Lists on their way into Kubo, as packs and roots (list/pack.h). What Kubo has of each list is
// kept in the store, so neither a restart nor a Kubo that is down loses any: the rest is made from
// the nodes when Kubo is there.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "engine/blocks/garbage_collector.h"
#include "engine/blocks/pack_items.h"
#include "engine/turn/world.h"
#include "list/pack.h"
#include "sync/message.h"

namespace ptwop::engine {

/// Up to so many new nodes any peer gets by messages as quickly as by a root: that may wait.
inline constexpr uint64_t kFewNodes = 64;

/// The newest root of a list that is in Kubo.
struct Rooted {
  uint32_t channel = 0;
  list::ListId list;
  list::Position position;
  ipld::Cid root;
};

/// What Kubo has of the lists of one channel, or of all, as the store has it. What is damaged there
/// is left out: it is made again.
Result<std::vector<Rooted>> stored_roots(const StateStore& store,
                                         std::optional<uint32_t> channel = {});

/// The block of the newest root of a list that Kubo has.
Result<Bytes> stored_root(const StateStore& store, PackItems& items, uint32_t channel,
                          const ipld::Cid& cid, const list::ListId& list);

class Outbox {
 public:
  Outbox(World& world, GarbageCollector& replaced)
      : world_(world), replaced_(replaced), items_(world.ports.store) {}
  PackItems& items() { return items_; }
  /// Reads what Kubo has of each list. Then `held` says what is here.
  Result<void> open();
  /// The nodes of a list that count go up to `number`, as committed. True: the root that it had
  /// in Kubo counts no more.
  bool held(uint32_t channel, const ipld::Cid& cid, const list::ListId& list, uint64_t number);
  /// Nodes that no root in Kubo covers, but for those…
  uint64_t count() const { return missing_ - put_off(); }
  /// …whose root is put off on purpose: few nodes, of which peers hear by messages.
  uint64_t put_off() const;
  /// How long nodes have been due without Kubo storing any.
  uint64_t stalled_ms() const {
    return waiting_since_ms_ ? world_.now_ms() - *waiting_since_ms_ : 0;
  }

  void on_online() { failures_ = 0; }
  void on_offline();
  /// Kubo fetched this block, so it has it.
  void on_fetched(const ipld::Cid& cid);
  /// Makes the packs and roots that are due, a bounded part of them at a time, and notes them in
  /// the transaction. A list has a root a moment after its first new node, then at most one in five
  /// seconds, and where few nodes come one in ten minutes.
  void prepare();
  void send();  ///< After the commit: hands them to Kubo.
  /// When `prepare` has something to do (mono).
  uint64_t due_ms() const;
  /// Nodes too large for a message: put after the commit, then named to the channel.
  void put_large(uint32_t channel, std::vector<Block> blocks, std::vector<sync::LargeNode> names);
  /// The same for blocks that Kubo is to keep for an hour.
  void put_passing(uint32_t channel, std::vector<Block> blocks, const sync::LargeNode& name);
  struct Stored {
    std::map<uint32_t, std::vector<sync::LargeNode>> large;  ///< To be announced by CID.
    std::vector<Rooted> roots;
  };
  Stored on_stored(uint64_t ticket, bool ok);
  /// Puts what Kubo took into the transaction.
  void save();
  /// This node is gone for good. Its packs go with its list's root.
  void on_dropped(const list::Node& node);
  /// Returns the channel's roots that Kubo has stored.
  std::vector<Rooted> roots(uint32_t channel) const;
  /// The channel was left.
  void forget(uint32_t channel);
  /// Kubo has lost blocks of this channel, or of these lists of it: all of them are made again.
  void start_over(uint32_t channel, const std::set<list::ListId>* lists = nullptr);

 private:
  using Key = std::pair<uint32_t, list::ListId>;
  struct Shelf {
    uint64_t held = 0;
    list::Position rooted;
    ipld::Cid root;
    uint64_t due_ms = 0;  ///< mono; 0: all of it is in Kubo, or on its way
    uint64_t rooted_ms = 0;
    bool put_off = false;  ///< `due_ms` is late on purpose: what is new may wait.
    /// Roots for few nodes are rationed: each moves this on by ten minutes, and while it is far
    /// ahead of now the next one waits (mono).
    uint64_t spent_ms = 0;
    uint64_t sending = 0;  ///< The ticket of what is on its way; 0: nothing that counts.
    uint64_t again = 0;    ///< Kubo lost blocks of it: up to here they are put once more.
    uint64_t missing() const { return held - std::min(held, rooted.number); }
  };
  struct Step {
    Key key;
    list::Position position;
    ipld::Cid root;
    Bytes record;
    bool more = false;               ///< It did not fit into one step.
    std::vector<ipld::Cid> linked;   ///< The root and the blocks below it that are new…
    std::vector<ipld::Cid> outdone;  ///< …and those that they take the place of.
  };
  struct Batch {
    std::vector<Step> steps;
    std::map<uint32_t, std::vector<sync::LargeNode>> large;
  };
  struct Large {
    uint32_t channel;
    std::vector<Block> blocks;
    std::vector<sync::LargeNode> names;
  };
  void set_due(const Key& key, Shelf& shelf, uint64_t at_ms);
  void plan_root(const Key& key, Shelf& shelf);
  Result<Bytes> record_of(const Key& key) const;
  void abandon(const Key& key, const Shelf& shelf);
  void set_rooted(Shelf& shelf, list::Position position, const ipld::Cid& root);
  Result<Step> advance(const Key& key, const Shelf& shelf, std::vector<Block>& out, size_t& bytes);

  World& world_;
  GarbageCollector& replaced_;
  PackItems items_;
  std::map<Key, Shelf> shelves_;
  std::map<uint32_t, ipld::Cid> cids_;
  std::set<std::pair<uint64_t, Key>> due_;
  uint64_t missing_ = 0;
  std::map<uint64_t, Batch> batches_;                ///< By ticket: on their way.
  unsigned in_flight_ = 0;                           ///< Of them, those with steps.
  std::map<uint64_t, std::vector<Block>> prepared_;  ///< By ticket: to be put after the commit.
  std::vector<Large> large_;                         ///< To be put after the commit.
  std::map<Key, Bytes> saved_;   ///< Records for the next transaction; empty: none any more.
  std::set<ipld::Cid> fetched_;  ///< Need not be put once more.
  unsigned failures_ = 0;
  std::optional<uint64_t> waiting_since_ms_;
};

}  // namespace ptwop::engine
