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

bool lists_differing_result(const ResultFacts& facts) {
  if (facts.lateness == Lateness::certain) return true;
  return facts.lateness == Lateness::received && !facts.has_newer_input && !facts.reads_other_rows;
}

Deletion judge_deletion(const DeletionFacts& facts) {
  if (facts.has_unconverted_value || facts.is_ahead || facts.is_stale || !facts.is_late)
    return Deletion::spare;
  return facts.is_unknown ? Deletion::refuse : Deletion::remove;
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
