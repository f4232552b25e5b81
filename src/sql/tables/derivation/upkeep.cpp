#include "sql/tables/derivation/upkeep.h"

#include "engine/common/roster.h"
#include "sql/sqlite/connection.h"
#include "sql/tables/conflicts/duplicates.h"
#include "sql/tables/conflicts/moved_references.h"
#include "sql/tables/derivation/starting_schema.h"
#include "sql/tables/derivation/unconverted_rows.h"
#include "sql/tables/documents/admission.h"
#include "sql/tables/documents/flagged_rows.h"
#include "sql/tables/versions/version_change.h"

namespace ptwop::tables {
namespace {

constexpr size_t kUpkeepBytes = 4 << 20;

Result<void> merge_duplicates(const std::shared_ptr<const View>& view, const Schema& schema,
                              CellVersions& versions, const Clock& clock, Entropy& entropy,
                              OpBatch& batch) {
  PTWOP_TRY(const Merges merges, find_equal_duplicates(*view, schema, versions));
  PTWOP_TRY(const bool has_work, merges.empty() ? may_follow_redirects(*view, schema) : true);
  if (!has_work) return {};
  sql::Connection connection(clock, false);
  PTWOP_CHECK(connection.begin(view, false));
  return connection.use({.until_ms = UINT64_MAX, .ending = {}}, [&](sqlite3* handle) {
    return add_merge_ops(*view, schema, versions, handle, merges, weak_name(clock, entropy), batch,
                         kUpkeepBytes);
  });
}

// It waits for a migration's last part, because the version that it would publish is the old one.
Result<void> add_upkeep_ops(const std::shared_ptr<const View>& view, const Schema& schema,
                            const Clock& clock, Entropy& entropy, OpBatch& batch) {
  PTWOP_TRY(const auto log, versions_of(*view));
  const auto roster = view->channel()->roster();
  if (!roster || log->is_migrating(roster->me)) return {};
  VersionChange version(*view, schema, log, clock);
  PTWOP_CHECK(version.publish(batch));
  const size_t entries = batch.commit.ops.size();
  PTWOP_TRY(const Notes repairs, view->notes({&kRepairNote, 1}, kFlaggedMax));
  for (const auto& [key, note] : repairs)
    PTWOP_CHECK(add_move_repairs(view->state(), key.substr(1), batch));
  // A move would end the conflict that a repair relies on.
  if (batch.commit.ops.size() == entries)
    PTWOP_CHECK(merge_duplicates(view, schema, version.cells(), clock, entropy, batch));
  PTWOP_CHECK(add_listing_ops(*view, batch));
  // Only a device's first entry is worth a write of its own.
  if (batch.commit.ops.size() == entries && log->has_entry(roster->me)) batch.commit.ops.clear();
  return {};
}

}  // namespace

Result<std::optional<engine::RowCommit>> plan_upkeep(const std::shared_ptr<const View>& view,
                                                     const Clock& clock, Entropy& entropy) {
  PTWOP_TRY(const auto schema, view->schema());
  OpBatch batch(true);
  engine::RowCommit& commit = batch.commit;
  if (schema->own && schema->own->record.empty()) {
    PTWOP_TRY(commit.own_schema, find_starting_schema(*view));
    commit.is_first_schema = true;
  } else if (schema->own && view->channel()->writable) {
    PTWOP_CHECK(add_upkeep_ops(view, *schema, clock, entropy, batch));
    commit.admit = admit_if_nothing_arrived(view);
  }
  if (commit.ops.empty() && commit.own_schema.empty()) return std::optional<engine::RowCommit>();
  return std::optional(std::move(commit));
}

}  // namespace ptwop::tables
