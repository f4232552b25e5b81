// Lists that were compacted: an admin's daemon wrote again what anybody can still see something of
// (compactor.h), and said so. The nodes themselves go from this replica, a few in each turn, and
// who never had them need not fetch them. What is shown stays the same throughout.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "engine/channel/writer.h"
#include "engine/compaction/divergent_branch.h"
#include "engine/compaction/prefetcher.h"
#include "types/memory_rows.h"

namespace ptwop::engine {

class Compaction : ChannelPart {
 public:
  Compaction(ChannelCore& core, Stamps& stamps, Applier& applier, Writer& writer,
             ForkRecovery& repeater, Throttle::Backlog waiting)
      : ChannelPart(core),
        stamps_(stamps),
        applier_(applier),
        writer_(writer),
        other_branch_(core, applier, writer, repeater),
        pace_(core, std::move(waiting)),
        ahead_(core, pace_, Prefetcher::Order::oldest_first) {}

  /// What admins say may have changed.
  void look();
  /// This list has new nodes.
  void note_grown(const list::ListId& id) {
    if (core_.gone->contains(id)) gone_at_ms_ = 0;
  }
  void advance();
  /// When it goes on (mono).
  uint64_t due_ms() const;
  /// Whether this list, of which an admin said that it was compacted, can go from here now.
  /// Nothing: nobody said so, or it is gone.
  std::optional<bool> can_go(const list::ListId& id) const;
  /// True if a compaction is stamped in the future. Other replicas have not seen it or its copies,
  /// so a compaction that relied on this replica's state would make them lose data.
  bool any_in_future() const;
  /// How many lists are to go.
  size_t waiting() const { return open_.size(); }
  /// The channel can be read as it was at any time since then.
  uint64_t since_ms() const { return since_ms_; }

 private:
  /// Lists that are to go, and up to where all is here that takes their place.
  using Covered = std::map<list::ListId, uint64_t>;
  Covered find_covered() const;
  /// The time that decides whether a compaction may be carried out.
  uint64_t erase_time_ms() const;
  void wait();
  void reclaim();
  /// Who said that it was compacted is no admin any more, nor was by then: others have it whole.
  bool is_unsaid(const list::ListId& id, const ListRecord& list) const;
  /// It begins anew, and is fetched from these; until then its copies count. False: it goes on in
  /// the next turn.
  bool take_back(const list::ListId& id);
  void add_rows(const std::vector<std::pair<Bytes, Bytes>>& rows, bool back);
  /// Which lists nobody has to hear of any more.
  void note_gone();
  /// All that was written again is here, and what took the place of the rest.
  bool ready(const access::CompactOp& op, const Covered& covered) const;
  /// No node after this one can go from here.
  uint64_t last_to_go(const access::CompactOp& op, const ListRecord& list) const;
  bool counts(const list::At& at) const;
  /// Its copies count. `deep`: so do theirs, where they went in their turn.
  bool has_copies(const access::CompactOp& op, bool deep) const;
  bool is_copy(const list::At& at) const;
  /// That stands there, or where it is by now; or it never will count.
  bool is_here(const list::At& at, const Covered& covered) const;
  /// Whoever follows the channel is told if they may have missed something of that list.
  void begin(const access::Membership::Compacted& compacted);
  /// True: nothing is left to be done.
  bool step(const access::CompactOp& op);
  /// The same where rows are sums: all of a list goes at once, and its sum takes its place.
  bool take_sums(const access::CompactOp& op);
  /// That list was compacted up to this node.
  bool was_said(const list::ListId& id, uint64_t number) const;
  bool sums_ready(const access::CompactOp& op, const list::ListId& id) const;

  Stamps& stamps_;
  Applier& applier_;
  Writer& writer_;
  DivergentBranch other_branch_;
  Throttle pace_;
  Prefetcher ahead_;
  /// Of the list whose sums are taken: what is counted of it here, up to that node.
  struct Counted {
    list::ListId list;
    uint64_t number = 0;
    types::MemoryRows rows;
  } counted_;
  /// Those that are not carried out, the oldest first.
  std::vector<access::Membership::Compacted> open_;
  std::map<list::ListId, uint64_t> unsaid_;  ///< Since when (mono).
  uint64_t clock_ms_ = 0;  ///< One of them waits until then for the clock on the wall.
  bool has_news_ = true;   ///< Something may have come since they were looked at.
  uint64_t since_ms_ = 0;
  uint64_t latest_ms_ = 0;             ///< The timestamp of the latest compaction.
  uint64_t dropped_bytes_ = 0;         ///< Since the store was last asked to give their rows back.
  uint64_t reclaims_ms_ = UINT64_MAX;  ///< Then (mono) that is looked at.
  uint64_t gone_at_ms_ = 0;            ///< The next list is gone then (wall).
};

}  // namespace ptwop::engine
