#include "sql/tables/migration/upgrade_report.h"

namespace ptwop::tables {
namespace {

/// Bounds the size of a Report. Beyond it, a table's uses name only its rows.
constexpr size_t kReportedColumnUsesMax = 10'000;

UseMap unpublished_uses(const UseMap& uses, const VersionLog& log) {
  UseMap out;
  size_t count = 0;
  for (const auto& [prefix, columns] : uses)
    for (const auto& [member, steps] : columns)
      for (const auto& [step, how] : steps) {
        if ((log.uses_of(prefix, member, step) & how) == how) continue;
        out[prefix][++count <= kReportedColumnUsesMax ? member : ""][step] |= how;
      }
  return out;
}

/// Whether the table has a value that no migration has written.
Result<bool> has_users_values(const View& view, CellVersions& versions, const std::string& prefix) {
  bool is_found = false;
  PTWOP_CHECK(each_row_writes(view.state(), prefix, {}, [&](const RowWrites& row) -> Result<bool> {
    for (const types::Rank& write : row.edits()) {
      PTWOP_TRY(const Provenance origin, versions.origin_of(row.stored, write));
      is_found |= !origin.is_migration;
    }
    return !is_found;
  }));
  return is_found;
}

// A conversion of a whole column counts even if the table is empty: it changes what later values
// mean. Other changes count only if they can reach what users have written.
Result<Steps> data_steps_of(const View& view, CellVersions& versions, const DataFlow& flows,
                            const ConversionMap& conversions) {
  Steps steps;
  std::map<std::string, Steps> by_table;
  for (const auto& [step, tables] : flows.moved_tables())
    for (const std::string& prefix : tables) by_table[prefix].insert(step);
  for (const auto& [prefix, columns] : conversions)
    for (const auto& [member, its_steps] : columns)
      for (const auto& [step, is_whole_column] : its_steps)
        (is_whole_column ? steps : by_table[prefix]).insert(step);
  for (const auto& [prefix, its_steps] : by_table) {
    if (std::ranges::includes(steps, its_steps)) continue;
    PTWOP_TRY(const bool counts, has_users_values(view, versions, prefix));
    if (counts) steps.insert(its_steps.begin(), its_steps.end());
  }
  return steps;
}

}  // namespace

Result<Report> make_report(const View& view, VersionChange& version, const DataFlow& flows,
                           const ConversionMap& conversions) {
  Report report{.uses = unpublished_uses(flows.uses(), version.log())};
  PTWOP_TRY(report.data_steps, data_steps_of(view, version.cells(), flows, conversions));
  report.first_steps = flows.first_steps();
  const Dependencies& logged = version.log().dependencies();
  for (const auto& [table, dependency] : flows.dependencies())
    if (!logged.contains(table) || !std::ranges::includes(logged.at(table).read, dependency.read))
      report.dependencies.emplace(table, dependency);
  const Version from = version.from();
  for (const Run& run : version.log().runs())
    if (run.upgrade.report && !run.upgrade.report->results.empty() && !from.includes(*run.to))
      report.known_runs.insert(run.id);
  return report;
}

}  // namespace ptwop::tables
