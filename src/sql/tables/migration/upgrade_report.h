// Builds the Report that an upgrade publishes (version_entry.h).
#pragma once
#include "sql/tables/migration/data_flow.h"

namespace ptwop::tables {

/// `conversions` are those that the migration has found itself, with an empty member for its
/// deletions. Report::results stays empty.
Result<Report> make_report(const View& view, VersionChange& version, const DataFlow& flows,
                           const ConversionMap& conversions);

}  // namespace ptwop::tables
