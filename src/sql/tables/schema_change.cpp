#include "sql/tables/schema_change.h"

#include "sql/tables/row.h"

namespace ptwop::tables {

void SchemaChange::use(Changed changed) {
  changed_ = std::move(changed);
  by_name_.clear();
  for (const auto& [prefix, table] : base_->tables)
    if (!changed_.contains(prefix)) by_name_[lower(table.name())] = &table;
  for (const auto& [prefix, table] : changed_)
    if (table) by_name_[lower(table->name())] = table;
}

const Definition* SchemaChange::named(const std::string& lower_case_name) const {
  const auto found = by_name_.find(lower_case_name);
  return found == by_name_.end() ? nullptr : found->second;
}

const Definition* SchemaChange::table_of(std::string_view id) const {
  const auto found = changed_.find(prefix_of(id));
  return found == changed_.end() ? base_->table_of(id) : found->second;
}

}  // namespace ptwop::tables
