// An app that is behind can misread converted values, and delete their rows for that reason.
#pragma once
#include "sql/tables/versions/cell_versions.h"

namespace ptwop::tables {

/// Takes the ids of the rows that such an app's transaction has deleted. Returns those that have a
/// value of a later version, and those that refer to one of these by its key, also indirectly.
Result<std::set<std::string>> find_misread_rows(const View& view, const Schema& schema,
                                                CellVersions& versions,
                                                const std::vector<std::string>& deleted);

}  // namespace ptwop::tables
