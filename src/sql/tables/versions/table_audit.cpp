#include "sql/tables/versions/table_audit.h"

#include "ipld/cid.h"

namespace ptwop::tables {
namespace {

/// Whether the run's device had run `earlier` when it began `later`, one of its first steps.
bool has_run_before(const Run& run, Step earlier, Step later) {
  const std::vector<Step>& steps = *run.upgrade.report->first_steps;
  return run.to->has(earlier) &&
         std::find(std::ranges::find(steps, later), steps.end(), earlier) == steps.end();
}

}  // namespace

TableAudit::TableAudit(const View& view, CellVersions& versions, std::string prefix)
    : state_(view.state()), versions_(versions), prefix_(std::move(prefix)) {
  const VersionLog& log = versions.log();
  const auto open = log.listed_tables().open();
  ipld::CborWriter rule;
  for (const auto& [written, dependency] : log.dependencies()) {
    if (!dependency.read.contains(prefix_) || !versions.own().has(written.first) ||
        open.contains(written))
      continue;
    for (const Run* const run : log.first_runs(written.first)) {
      readers_.push_back({written, run});
      rule.unsigned_integer(written.first).bytes(written.second).unsigned_integer(run->id);
      rule.unsigned_integer(log.listed_tables().count_acceptances(written));
    }
  }
  if (readers_.empty()) return;
  rule_ = ipld::sha256(rule.out());
  // The steps that read a listed table may have carried its faults on.
  for (const auto& [listed, write] : open)
    list(write.op, write.writer, [&, &listed = listed](const Reader& reader) {
      return listed.second == prefix_ &&
             has_run_before(*reader.run, listed.first, reader.written.first);
    });
}

void TableAudit::list(const types::OpId& op, const list::PublicKey& writer,
                      const std::function<bool(const Reader&)>& has_lacked) {
  std::set<StepTable> listed;
  for (const Reader& reader : readers_) {
    const LackedWrite write{op, writer, reader.run->id};
    if (has_lacked(reader) && !versions_.log().listed_tables().is_accepted(reader.written, write) &&
        listed.insert(reader.written).second)
      ops_.push_back(ListedTables::listing_op(reader.written, write));
  }
  std::erase_if(readers_, [&listed](const Reader& one) { return listed.contains(one.written); });
}

bool TableAudit::is_older(const Provenance& origin, Step step) {
  return !origin.version || versions_.precedes(origin, step);
}

void TableAudit::note_listed(const Provenance& origin) {
  list(origin.op, origin.writer,
       [&](const Reader& reader) { return is_older(origin, reader.written.first); });
}

// A run treats the writes of a version that its device has skipped as newer ones. What an earlier
// step has written stems from the writes of apps, which count in its place.
Result<void> TableAudit::check(std::string_view id, BytesView stored) {
  PTWOP_TRY(const types::DocRow row, types::doc_row_from(stored));
  PTWOP_TRY(const auto history, versions_.origins_of(id, row));
  const std::string cells = cell_name(id, {});
  for (const Provenance& origin : history)
    list(origin.op, origin.writer, [&](const Reader& reader) {
      const Run& run = *reader.run;
      const auto skipped = run.upgrade.skipped.lower_bound(cells);
      const bool has_read = run.has_received(origin.op) &&
                            (!origin.version || versions_.includes(*run.from, *origin.version)) &&
                            (skipped == run.upgrade.skipped.end() || !skipped->starts_with(cells));
      return !has_read && !origin.is_migration && is_older(origin, reader.written.first);
    });
  return {};
}

Result<void> TableAudit::check(const std::string& id) {
  if (readers_.empty()) return {};
  PTWOP_TRY(const auto stored, state_.get(types::Space::state, id));
  return stored ? check(id, *stored) : Result<void>();
}

Result<void> TableAudit::check_all() {
  const auto visit = [this](BytesView id, BytesView stored) -> Result<bool> {
    PTWOP_CHECK(check(id, stored));
    return !readers_.empty();
  };
  return types::try_scan(state_, types::Space::state, types::keys_with(prefix_), false, visit);
}

}  // namespace ptwop::tables
