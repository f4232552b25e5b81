// The decisions of a migration, as pure functions. Other files find the facts, and act on the
// verdicts. README.md gives the reasons for each rule.
#pragma once
#include "sql/tables/versions/cell_versions.h"

namespace ptwop::tables {

/// How a stored write relates to the running migration.
enum class Standing : uint8_t {
  unknown,  ///< Its writer has published no version.
  ahead,    ///< Its writer had run a step that this device had not.
  stale,    ///< It lacks an earlier conversion.
  done,     ///< Another device has run these steps on it, and left it unchanged.
  due,
};

/// What becomes of a value that a migration has left different from its document's.
enum class Verdict : uint8_t { fill, change, keep_stored, refuse };

struct GapFacts {
  bool writer_has_run_step;  ///< The step that fills the column.
  bool is_row_late;          ///< No run of that step is known to have read the row's inputs.
  bool has_other_cause;      ///< Another row that it reads is late, or the step is amended.
  bool has_newer_input;      ///< A version that has the step has changed one of the row's inputs.
};
/// Whether a step fills a gap: a NULL that was inserted, or a column that the row lacks.
inline bool fills_gap(const GapFacts& facts) {
  if (facts.writer_has_run_step) return false;
  return facts.is_row_late || (facts.has_other_cause && !facts.has_newer_input);
}

struct ValueFacts {
  Standing standing;
  Verdict unversioned;  ///< The verdict of a migration that records no version.
  bool was_shown;       ///< The migration has computed its value from the stored one.
  bool is_revived;      ///< The migration has added the column again...
  bool resets;          ///< ...after an upgrade had dropped it.
  bool is_weak;         ///< The stored value is a seed's or a backfill.
  bool replaces_seed;   ///< The migration has inserted the row again, and meant to replace it.
  /// The writer's version lies within this migration, before a step that converts the column.
  bool precedes_conversion;
};
/// Judges a value that is no gap, or is a default which the migration has read.
inline Verdict judge_by_version(const ValueFacts& facts) {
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

struct ResultFacts {
  Lateness lateness;      ///< Of the inputs in the row.
  bool has_newer_input;   ///< In the row. It explains another result.
  bool reads_other_rows;  ///< A late write then lists the table.
};
/// Judges a result that differs from that of an earlier run, which stands.
inline bool lists_differing_result(const ResultFacts& facts) {
  if (facts.lateness == Lateness::certain) return true;
  return facts.lateness == Lateness::received && !facts.has_newer_input && !facts.reads_other_rows;
}

struct DeletionFacts {
  bool has_unconverted_value = false;
  /// Whether any write of the row has this standing.
  bool is_ahead = false, is_stale = false, is_unknown = false;
  bool is_late = false;  ///< One of them has not been read by a run of these steps.
};
enum class Deletion : uint8_t { remove, spare, refuse };
inline Deletion judge_deletion(const DeletionFacts& facts) {
  if (facts.has_unconverted_value || facts.is_ahead || facts.is_stale || !facts.is_late)
    return Deletion::spare;
  return facts.is_unknown ? Deletion::refuse : Deletion::remove;
}

enum class Violation : uint8_t { other, key, unique, check };
/// Of a statement that has failed. Merged rows can make it fail where one database would not.
struct FailureFacts {
  Violation violation;
  bool can_replace;      ///< It is a plain INSERT into a table from before the migration.
  bool meets_converted;  ///< It writes or copies a table that another device has converted.
  bool adds_unique;      ///< It indexes or copies a whole table that several devices have written.
};
enum class Retry : uint8_t {
  none,
  replacing,  ///< With OR REPLACE, because another device's run may have sent its rows.
  unchecked,  ///< Without CHECK, because it may have converted a value a second time.
  without_duplicates,
};
inline Retry choose_retry(const FailureFacts& facts) {
  if (facts.violation == Violation::other) return Retry::none;
  if (facts.violation == Violation::check)
    return facts.meets_converted ? Retry::unchecked : Retry::none;
  if (facts.can_replace) return Retry::replacing;
  return facts.violation == Violation::unique && facts.adds_unique ? Retry::without_duplicates
                                                                   : Retry::none;
}

}  // namespace ptwop::tables
