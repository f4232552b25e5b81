// Own lists that are forked: an older copy of this folder wrote the other branch, or we did, before
// this folder was restored. What a fork cut off is written again (access/again.h), so that it
// counts after all. Likewise an admin settles another's.
#pragma once
#include <array>
#include <deque>
#include <map>
#include <set>

#include "engine/channel/writer.h"

namespace ptwop::engine {

class ForkRecovery : ChannelPart {
 public:
  ForkRecovery(ChannelCore& core, Stamps& stamps, Applier& applier, Writer& writer)
      : ChannelPart(core), stamps_(stamps), applier_(applier), writer_(writer) {}

  /// This list counts for less than it did.
  void note_cut(const list::ListId& id, const ListState& state);
  /// A node of another branch of an own list.
  void take(list::Node stray);
  bool follows(const list::ListId& id) const { return own_cuts_.contains(id); }
  /// Something is to be written again.
  bool waits() const;
  /// Writes it again, as far as it is here and fits into the turn. Control nodes come first: with
  /// them it may change whether we read and write.
  void repeat(bool control);
  /// Adds to `out` what it takes to write this one again. False: it cannot be yet.
  bool repeat(const list::Node& node, std::vector<access::Repeated>& out);
  /// Asks for other branches that peers hold.
  void seek();
  size_t strays() const { return strays_[false].size() + strays_[true].size(); }

  /// Makes the branch that is here of another's forked list count up to a number, by nodes of our
  /// own list; gives the last one's position. Errors: not_found (no such list, or not forked
  /// there), invalid_params.
  Result<Settled> settle(const list::ListId& id, uint64_t upto);

 private:
  struct OwnCut {
    uint64_t next = 0;        ///< From here on it is not looked at yet what is to be written again.
    uint64_t seek_from = 0;   ///< Of other branches, what comes before is here.
    uint64_t seek_at_ms = 0;  ///< mono
    uint64_t seek_after_ms = 0;
    std::set<list::Position> known;  ///< Ends of branches all of which is here.
    /// Strays that were written again, and the tag of the node before each.
    std::map<list::Position, uint64_t> done;
  };
  bool may_write(bool control) const;
  /// Its branch was, and not the one that is held here.
  bool was_compacted(const list::Node& stray) const;
  Result<bool> repeated_by_us(const list::At& at) const;
  Result<uint64_t> lacking(const list::ListId& list, const ListRecord& record,
                           list::Position end) const;

  Stamps& stamps_;
  Applier& applier_;
  Writer& writer_;
  std::map<list::ListId, OwnCut> own_cuts_;       ///< Our own lists that are forked.
  std::array<std::deque<list::Node>, 2> strays_;  ///< Nodes of their other branches; [control].
};

}  // namespace ptwop::engine
