// Finds lists most of which nobody can see any more, where the channel keeps its history for some
// time only (access::KeepOp), and compacts them: what is still needed of them is written again
// (access/again.h), then every replica may drop the rest (compaction.h). An admin's daemon does it,
// the most senior one's first. Where whole nodes would be too much, their writers' daemons write
// excerpts of them before that (access/excerpt.h). One list at a time, a bounded part of it in each
// turn.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "engine/compaction/compaction.h"
#include "engine/compaction/liveness_scan.h"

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
        ahead_(core, pace_, Prefetcher::Order::newest_first) {}

  void advance();
  /// The channel may keep its history for another time now.
  void look_again() { pace_.wake(); }
  /// When it goes on (mono).
  uint64_t due_ms() const;
  /// How many lists wait here to be compacted, or to go.
  size_t waiting() const;
  /// Lists that are over, and why they take room here all the same; the largest ones first. Not
  /// those that are mostly needed, or will go soon.
  std::vector<RetainedList> staying() const;

 private:
  enum class Step : uint8_t { weigh, write_excerpts, write_copies };
  struct Job {
    list::ListId id;
    ListRecord list;
    uint64_t since_ms = 0;
    std::unique_ptr<LivenessScan> weighing;
    Step step = Step::weigh;
    uint64_t asked_ms = 0;                  ///< When others were asked what they hold (mono).
    Applier::Opened opened;                 ///< The next node that is written again.
    std::map<list::ListId, uint64_t> copy;  ///< Up to where that was done.
  };
  bool is_admin() const { return membership_->is_admin(world_.me.key()); }
  /// Whether this daemon has anything to do with it.
  bool takes_part() const;
  /// Whether we know what others did before this start, as far as anybody says.
  bool catch_up();
  uint64_t kept_ms() const;
  std::optional<Job> choose();
  /// It is time to weigh that list here.
  bool can_be_compacted(const list::ListId& id, const ListRecord& list) const;
  /// Nothing in it is younger than that, and it is not gone.
  bool is_old(const ListRecord& list, uint64_t age_ms) const;
  bool has_ended(const list::ListId& id, const ListRecord& list) const;
  /// Why it cannot be compacted here, as channel.info says it; empty: it can.
  std::string_view obstacle(const list::ListId& id, const ListRecord& list) const;
  /// An admin's daemon is there, or was since this list could go.
  bool heard_admin(const ListRecord& list) const;
  size_t bytes_of(const list::ListId& id) const;
  bool unchanged(const Job& job) const;
  /// That list has nodes of ours, or writes some again.
  bool has_ours(const list::ListId& id, const ListRecord& list) const;
  bool may_write_excerpts(const Job& job) const;
  void weigh(Job& job);
  void write_again(Job& job);
  access::Repeated make_excerpt(const list::Node& part, const std::vector<uint32_t>& indices) const;
  /// What nobody who counts wrote again of lists that are gone.
  void adopt();
  void say_so(Job& job);
  /// The list is not looked at for so long, and the job ends.
  void put_off(uint64_t ms);
  /// The same for twice as long as the last time.
  void try_again();

  Stamps& stamps_;
  Applier& applier_;
  Writer& writer_;
  const Compaction& compaction_;
  Throttle pace_;
  Prefetcher ahead_;
  std::optional<Job> job_;
  /// From then on (mono) we have caught up.
  uint64_t level_ms_ = UINT64_MAX;
  uint64_t adopts_ms_ = 0;                     ///< Not before (mono); 0: nothing waits for that.
  std::map<list::ListId, uint64_t> later_ms_;  ///< Lists that are not looked at before that (mono).
  std::map<list::ListId, uint64_t> tries_;
};

}  // namespace ptwop::engine
