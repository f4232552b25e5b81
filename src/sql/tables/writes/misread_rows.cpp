#include "sql/tables/writes/misread_rows.h"

#include "sql/tables/schema/constraints.h"

namespace ptwop::tables {

Result<std::set<std::string>> find_misread_rows(const View& view, const Schema& schema,
                                                CellVersions& versions,
                                                const std::vector<std::string>& deleted) {
  std::map<const Definition*, std::vector<Reference>> references;
  for (const auto& [prefix, table] : schema.tables)
    references[&table] = references_of(table, schema.finder());
  std::vector<std::string> found;
  std::map<std::string, std::vector<std::string>> children;
  for (const std::string& id : deleted) {
    const Definition* const table = schema.table_of(id);
    PTWOP_TRY(const auto row, RowWrites::read(view.state(), id));
    if (!table || !row) continue;
    PTWOP_TRY(const bool is_misread, versions.has_later_value(*table, *row));
    if (is_misread) {
      found.push_back(id);
      continue;
    }
    const Cells cells = row_from(*table, key_in_id(id), row->object);
    for (const Reference& reference : references.at(table))
      children[reference.parent_id(cells)].push_back(id);
  }
  for (size_t i = 0; i < found.size(); ++i)
    if (const auto its = children.extract(found[i]))
      found.insert(found.end(), its.mapped().begin(), its.mapped().end());
  return std::set(found.begin(), found.end());
}

}  // namespace ptwop::tables
