// Finds lists most of which nobody can see any more, where the channel keeps its history for some
// time only (access::KeepOp), and compacts them: what is still needed of them is written again
// (access/again.h), then every replica may drop the rest (compaction.h). An admin's daemon does it,
// the most senior one's first. One list at a time, a bounded part of it in each turn.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "engine/channel/compaction.h"
#include "types/some_rows.h"

namespace ptwop::engine {

class Compactor : ChannelPart {
 public:
  Compactor(ChannelCore& core, Stamps& stamps, Applier& applier, Writer& writer,
            const Compaction& compaction)
      : ChannelPart(core),
        stamps_(stamps),
        applier_(applier),
        writer_(writer),
        compaction_(compaction),
        pace_(core, [this] { return waiting(); }),
        ahead_(core, pace_, Ahead::Order::newest_first) {}

  void advance();
  /// The channel may keep its history for another time now.
  void look_again() { pace_.wake(); }
  /// When it goes on (mono).
  uint64_t due_ms() const;
  /// How many lists wait here to be compacted, or to go.
  size_t waiting() const;
  /// Lists that are over, and why they take room here all the same; the largest ones first. Not
  /// those that are mostly needed, or will go soon.
  std::vector<StayingList> staying() const;

 private:
  struct Job {
    list::ListId id;
    ListRecord list;
    types::Kept kept;
    uint64_t next = 0;  ///< To be looked at, from the last one on: most was replaced in its list.
    std::vector<access::Repeated> parts;  ///< Of that node, and of the last of these…
    std::vector<Bytes> ops;               ///< …the operations that are not weighed yet.
    Applier::Opened opened;
    size_t bytes = 0, alive = 0;  ///< Of all nodes, and of what is still needed.
    /// That is written again: nodes, and which parts of them.
    std::deque<std::pair<uint64_t, std::set<ipld::Cid>>> needed;
    bool writes = false;
    types::SomeRows sums;  ///< Of a type whose rows are sums: what the operations come to.
    std::map<list::ListId, list::At> copy;   ///< Up to where they are written again.
    std::map<list::ListId, uint64_t> after;  ///< Up to there stands what replaced the others.
    std::unique_ptr<types::NodeSource> source;
  };
  /// Whether we know what others did before this start, as far as anybody says.
  bool catch_up();
  uint64_t kept_ms() const;
  std::optional<Job> choose();
  bool can_be_compacted(const list::ListId& id, const ListRecord& list) const;
  /// Nothing in it is younger than that, and it is not gone.
  bool is_old(const ListRecord& list, uint64_t age_ms) const;
  bool has_ended(const list::ListId& id, const ListRecord& list) const;
  /// Why it cannot be compacted here, as channel.info says it; empty: it can.
  std::string_view obstacle(const list::ListId& id, const ListRecord& list) const;
  /// An admin's daemon is there, or was since this list could go.
  bool heard_admin(const ListRecord& list) const;
  bool unchanged(const Job& job) const;
  /// Weighs nodes that are like most, on the other thread.
  Ahead::Weigh make_weigh(const types::Kept& kept) const;
  /// That took the place of what is compacted. False: too many lists would have to be named.
  Result<bool> note_after(Job& job, const types::OpId& by) const;
  void look(Job& job);
  void write_again(Job& job);
  /// What nobody who counts wrote again of lists that are gone.
  void adopt();
  void say_so(const Job& job);
  // Error no_read_key: this list is not ours to judge.
  /// What of a node may be needed: itself, or the nodes that it writes again and nobody else has.
  Result<std::vector<access::Repeated>> parts_of(const list::Node& node,
                                                 const std::vector<Bytes>& ops) const;
  /// Nothing: it has more operations than one turn looks at.
  Result<std::optional<std::vector<Bytes>>> open(Applier::Opened& opened,
                                                 const list::Node& node) const;
  /// False: it is not known what the nodes came to that are gone.
  bool begin_sums(Job& job) const;
  /// These go on with the next node, for `left` operations at most.
  Result<void> add_up(Job& job, Ahead::Read& read, size_t& left) const;
  Result<void> weigh(Job& job, Ahead::Read& read, size_t& left) const;
  /// A node that was weighed on the other thread.
  Result<void> take_weighed(Job& job, const Ahead::Read& read) const;
  /// Nothing: not all of its operations are weighed yet.
  Result<std::optional<bool>> is_needed(Job& job, const list::Node& node, size_t& left) const;

  Stamps& stamps_;
  Applier& applier_;
  Writer& writer_;
  const Compaction& compaction_;
  Pace pace_;
  Ahead ahead_;
  std::optional<Job> job_;
  /// From then on (mono) we have caught up.
  uint64_t level_ms_ = UINT64_MAX;
  uint64_t adopts_ms_ = 0;                     ///< Not before (mono); 0: nothing waits for that.
  std::map<list::ListId, uint64_t> later_ms_;  ///< Lists that are not looked at before that (mono).
  std::map<list::ListId, uint64_t> said_;      ///< How often a list was said to be compacted.
};

}  // namespace ptwop::engine
