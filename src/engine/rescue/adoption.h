// Decides what becomes of each cut-off node, in repeated passes over all of them. An admin
// re-appends the needed ones at once, and the others on request (README.md).
#pragma once
#include "engine/common/cut_off_report.h"
#include "engine/compaction/eraser.h"
#include "engine/compaction/summed_nodes.h"
#include "engine/rescue/cut_off_nodes.h"

namespace ptwop::engine {

class Adoption : WritingPart {
 public:
  Adoption(ChannelCore& core, Stamps& stamps, Applier& applier, Writer& writer,
           const Eraser& eraser, CutOffNodes& nodes)
      : WritingPart(core, stamps, applier, writer), eraser_(eraser), nodes_(nodes) {}

  /// Call when the members have changed, or copies have arrived.
  void look_again();
  Result<void> advance();
  uint64_t due_ms() const;  ///< Monotonic time.

  /// Continues with some nodes. Call it until `state.cursor` is empty.
  Result<void> adopt(const AdoptRequest& request, Adopted& state);
  /// As of the last pass.
  const CutOffReport& report() const { return report_; }

 private:
  /// A node that is still cut off.
  struct Waiting {
    Applier::Part part;  ///< Without operations if it cannot be read here.
    std::vector<uint32_t> needed = {};
    std::vector<SummedList> totals = {};  ///< If there are any, they are written instead of a copy.
  };
  /// Reviews the items from `cursor` on for one share, and adds their hashes to `digest`. Returns
  /// the nodes that stay.
  Result<std::vector<Waiting>> review_some(Bytes& cursor, uint64_t& digest);
  Result<std::optional<Waiting>> review(list::Node node);
  /// Returns the indices of the operations that an admin must re-append.
  Result<std::vector<uint32_t>> needed_in(const Applier::Part& part, bool superseded);
  Result<std::optional<Waiting>> review_sums(list::Node node);
  Result<std::optional<Waiting>> review_summed(list::Node node);
  void review_quotable(const list::Node& node);
  bool can_reappend(const Waiting& waiting) const;
  /// Returns the position of the last node that it wrote.
  std::optional<list::At> reappend(const std::vector<Waiting>& nodes, bool only_needed);
  Adopted::Write describe(const Applier::Part& part, uint32_t index) const;
  void note_kept(const Applier::Part& part, uint32_t index);
  Result<void> end_pass();

  const Eraser& eraser_;
  CutOffNodes& nodes_;
  Claims claims_{core_, applier_};
  SummedNodes summed_{core_};
  Bytes cursor_;
  bool has_undecided_ = false;  ///< This pass has met a node that waits without being reported.
  CutOffReport report_, next_report_;
  uint64_t reviewed_version_ = 0, digest_ = 0;
  uint64_t next_pass_ms_ = 0, interval_ms_ = 0;
  /// Until this time an admin waits for the erased values, which another member may still have.
  std::optional<uint64_t> acts_at_ms_;
};

}  // namespace ptwop::engine
