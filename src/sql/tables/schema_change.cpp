#include "sql/tables/schema_change.h"

#include <fmt/format.h>

#include "sql/tables/derivation.h"
#include "sql/tables/row.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

Result<std::map<std::string, SchemaObject>> objects_by_name(sqlite3* connection) {
  PTWOP_TRY(auto objects, read_objects(connection));
  std::map<std::string, SchemaObject> out;
  for (SchemaObject& object : objects) {
    // A trigger can have the name of a table.
    if (object.type == "trigger") return describe_object(object.sql).error();
    out.emplace(lower(object.name), std::move(object));
  }
  return out;
}

Error cannot_merge() {
  return fail(Code::invalid_params,
              "A tables channel cannot drop or rename a table or a column, because an offline "
              "device may still write to it. Add a new one, copy the data, and clear the old one.");
}

/// Whether `now` is the table `before`, perhaps with more columns.
bool extends(const SchemaObject& now, std::string_view before) {
  const auto old = split_table(before), text = split_table(now.sql);
  return old && text && old->columns.size() <= text->columns.size() &&
         std::equal(old->columns.begin(), old->columns.end(), text->columns.begin());
}

/// `old` is the table's definition before the transaction, or null.
Result<void> check_change(const SchemaObject* old, const Definition& table) {
  if (table.is_displaced())
    return fail(Code::invalid_params,
                "This name belongs to a table that lost a conflict, and cannot be defined or "
                "altered. Copy its rows to another table.");
  if (!old || old->sql.find(kRelaxedName) == std::string::npos) return {};
  return fail(Code::invalid_params,
              fmt::format("Merged rows of {} have NULL in a NOT NULL column. Correct them before "
                          "you alter the table: ptwop_conflicts lists them.",
                          table.name()));
}

}  // namespace

Result<void> SchemaChange::remember(sqlite3* connection) {
  if (original_) return {};
  PTWOP_TRY(original_, objects_by_name(connection));
  return {};
}

Result<void> SchemaChange::update(sqlite3* connection) {
  if (!original_) return {};
  PTWOP_TRY(const auto objects, objects_by_name(connection));
  const auto stays = [&](const std::string& name, const std::string& sql) {
    const auto now = objects.find(lower(name));
    return now != objects.end() && (now->second.sql == sql || extends(now->second, sql));
  };
  for (const auto& [prefix, table] : changed_)
    if (!stays(table->name(), table->sql)) return cannot_merge();
  std::vector<Bytes> ops;
  for (const auto& [name, old] : *original_) {
    if (stays(name, old.sql)) continue;
    if (old.type == "table") return cannot_merge();
    ops.push_back(types::doc_over_op(object_id(name)));
  }
  decltype(changed_) changed;
  size_t bytes = base_->bytes, tokens = 0;
  for (const auto& [name, object] : objects) {
    const auto found = original_->find(name);
    const SchemaObject* const old = found == original_->end() ? nullptr : &found->second;
    tokens += count_tokens(object.sql);
    if (old && *old == object) continue;
    bytes += object.sql.size();
    if (object.type != "table") {
      PTWOP_TRY(const SchemaObject checked, describe_object(object.sql));
      PTWOP_CHECK(check_index(connection, object.name));
      ops.push_back(types::doc_put_op(object_id(name), schema_document(checked.sql), {}));
      continue;
    }
    if (!described_.contains(object.sql)) {
      PTWOP_TRY(Definition table, describe_table(object.sql));
      described_.emplace(object.sql, std::move(table));
    }
    const Definition& table = described_.at(object.sql);
    PTWOP_CHECK(check_change(old, table));
    changed[table.prefix] = &table;
    ops.push_back(types::doc_put_op(definition_id(table.sql), schema_document(table.sql), {}));
  }
  if (bytes > std::max(kSchemaBytesMax, base_->bytes) || tokens > kSchemaTokensMax)
    return schema_too_large();
  changed_ = std::move(changed);
  ops_ = std::move(ops);
  index();
  return {};
}

void SchemaChange::index() {
  by_name_.clear();
  for (const auto& [prefix, table] : base_->tables) by_name_[lower(table.name())] = &table;
  for (const auto& [prefix, table] : changed_) by_name_[lower(table->name())] = table;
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
