#include "sql/tables/migration/rules.h"

namespace ptwop::tables {

bool fills_gap(const GapFacts& facts) {
  if (facts.writer_has_run_step) return false;
  return facts.is_row_late || (facts.has_other_cause && !facts.has_newer_input);
}

Verdict judge_by_version(const ValueFacts& facts) {
  if (facts.standing == Standing::stale || facts.standing == Standing::done)
    return Verdict::keep_stored;
  if (facts.unversioned == Verdict::fill) return Verdict::fill;
  if (facts.standing == Standing::unknown) {
    const bool would_overwrite = facts.unversioned == Verdict::refuse && !facts.is_revived;
    return would_overwrite ? Verdict::refuse : Verdict::keep_stored;
  }
  // A seed or backfill that this migration has computed afresh replaces that of an earlier step.
  const bool is_recomputed = facts.is_weak && !facts.was_shown;
  if (facts.standing == Standing::ahead)
    return is_recomputed && facts.precedes_conversion ? Verdict::change : Verdict::keep_stored;
  const bool changes = facts.was_shown || facts.resets || (is_recomputed && facts.replaces_seed);
  return changes ? Verdict::change : Verdict::keep_stored;
}

ResultDoubt judge_differing_result(const ResultFacts& facts) {
  if (facts.near == Lateness::certain) return ResultDoubt::certain;
  if (facts.has_newer_input || std::max(facts.near, facts.far) < Lateness::received)
    return ResultDoubt::none;
  return ResultDoubt::unless_random;
}

Deletion judge_deletion(const DeletionFacts& facts) {
  if (facts.has_unconverted_value || facts.is_ahead || facts.is_stale) return Deletion::spare;
  if (!facts.is_late) return Deletion::spare_as_before;
  return facts.is_unknown ? Deletion::refuse : Deletion::remove;
}

SeedVerdict judge_seed(const SeedFacts& facts) {
  using Parent = SeedFacts::Parent;
  if (facts.is_referred_to) return {.inserts = true, .lists = facts.has_unrepeated};
  // A default row is inserted unless the device may have received it with other values.
  if (!facts.has_inputs) return {.inserts = !facts.has_unrepeated, .lists = false};
  if (facts.lateness == Lateness::none) return {.inserts = false, .lists = false};

  const bool is_late = facts.lateness == Lateness::certain;
  if (facts.parent == Parent::newer) return {.inserts = false, .lists = is_late};
  if (!facts.has_unrepeated)
    return {.inserts = true, .lists = facts.parent != Parent::late && facts.has_newer_inputs};
  // If the run repeats some seeds, their values are not random, so this one is new.
  const bool is_new = facts.parent != Parent::late && facts.repeats_some && facts.counts_differ;
  return {.inserts = is_new, .lists = is_late || facts.counts_differ};
}

Retry choose_retry(const FailureFacts& facts) {
  if (facts.violation == Violation::other) return Retry::none;
  if (facts.violation == Violation::check)
    return facts.meets_converted ? Retry::unchecked : Retry::none;
  if (facts.can_replace) return Retry::replacing;
  return facts.violation == Violation::unique && facts.adds_unique ? Retry::without_duplicates
                                                                   : Retry::none;
}

}  // namespace ptwop::tables
