// Fetches long stretches of lists from Kubo, by a root that a peer named: packs come in parallel
// and are taken in order, so a newcomer is limited by bandwidth alone. A root is a hint: what it
// leads to is checked like any other node, and who cannot get on this way asks for nodes inline.
#pragma once
#include <deque>
#include <map>
#include <vector>

#include "engine/lists/lists.h"
#include "engine/turn/world.h"
#include "list/pack.h"

namespace ptwop::engine {

class Bulk {
 public:
  /// Of all channels.
  struct Totals {
    size_t blocks = 0;         ///< That were asked for, or are not opened yet…
    size_t jobs = 0;           ///< …for so many lists.
    uint64_t progress_ms = 0;  ///< When part of a block last arrived (monotonic).
  };
  Bulk(World& world, Totals& totals, const ipld::Cid& channel, Lists& lists)
      : world_(world), totals_(totals), channel_(channel), lists_(lists) {}
  ~Bulk() { stop(); }
  Bulk(const Bulk&) = delete;
  Bulk& operator=(const Bulk&) = delete;

  /// A root of a list that is missing here, as `peer` named it. True if the list is being fetched
  /// by it, or by another; false as long as nothing comes that way: then it is to be asked for.
  bool fetch(const list::ListId& list, const list::PublicKey& peer, const ipld::Cid& root,
             uint64_t number);
  /// Blocks that came along with the names of roots: they need not be fetched, up to the next tick.
  void offer(std::vector<Bytes> roots);
  void forget_offers() { offered_.clear(); }
  bool wants(const ipld::Cid& cid) const { return asked_.contains(cid); }
  void on_block(const ipld::Cid& cid, const Result<Bytes>& block);
  /// Takes in what is here, a bounded part of it in one turn, and asks for what comes next.
  /// While the applier `is_behind`, a list with unapplied nodes takes in no more.
  void advance(const access::Membership& membership, bool is_behind);
  /// When more of what is here can be taken in (mono).
  uint64_t due_ms() const;
  /// Whether blocks come in at this time.
  bool flows() const;
  bool fetches(const list::ListId& list) const { return jobs_.contains(list); }
  size_t jobs() const { return jobs_.size(); }
  /// Kubo went away, and with it what was on its way.
  void stop() {
    while (!jobs_.empty()) end(jobs_.begin(), false);
  }

 private:
  enum class Kind : uint8_t { root, runs, node, items };
  /// A block on the way to nodes first…last, in the order of the list. Kind runs: a pack or an
  /// index.
  struct Slot {
    Kind kind;
    uint64_t first = 0, last = 0;
    ipld::Cid cid;
    unsigned depth = 0;  ///< Below the root.
    bool asked = false, here = false;
    Bytes block;
    std::vector<Bytes> items;  ///< Kind items.
    unsigned tries = 0;
  };
  struct Job {
    list::PublicKey peer;  ///< Who named the root…
    uint64_t number = 0;   ///< …and up to where it goes.
    std::deque<Slot> slots;
    uint64_t moved_ms = 0;        ///< When something last came (mono).
    uint64_t waits_until_ms = 0;  ///< What is here has to wait for the list's grant.
  };
  struct Failed {
    uint64_t until_ms = 0;  ///< mono
    unsigned times = 0;
  };
  using Jobs = std::map<list::ListId, Job>;
  /// False: the job came to nothing.
  bool step(const list::ListId& list, Job& job, const access::Membership& membership,
            const Share& share);
  bool open_front(const list::ListId& list, Job& job);
  bool take_items(const list::ListId& list, Job& job, const access::Membership& membership);
  void ask(const list::ListId& list, Job& job);
  void drop_slot(Slot& slot);
  void end(Jobs::iterator job, bool failed);
  bool is_penalised(const list::ListId& list, const list::PublicKey& peer) const {
    const auto it = failed_.find({list, peer});
    return it != failed_.end() && world_.now_ms() < it->second.until_ms;
  }
  uint64_t held(const list::ListId& list) const {
    return sync::number_held(lists_.holdings(), list);
  }

  World& world_;
  Totals& totals_;
  ipld::Cid channel_;
  Lists& lists_;
  Jobs jobs_;
  std::map<ipld::Cid, Bytes> offered_;
  std::multimap<ipld::Cid, list::ListId> asked_;  ///< Blocks on their way, and for which list.
  /// Whose root of a list came to nothing: another's is tried first.
  std::map<std::pair<list::ListId, list::PublicKey>, Failed> failed_;
};

}  // namespace ptwop::engine
