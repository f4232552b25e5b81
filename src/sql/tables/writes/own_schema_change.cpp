#include "sql/tables/writes/own_schema_change.h"

#include <fmt/format.h>

#include "sql/tables/schema/constraints.h"
#include "sql/tables/schema/own_schema.h"
#include "sql/tables/schema/triggers.h"

namespace ptwop::tables {
namespace {

Error needs_migration(std::string_view what) {
  return fail(Code::invalid_params,
              "With schema=own, only a migration may {}. Pass migration=true to sql.begin or "
              "sql.exec, or in SQLAlchemy's URL, or use ptwopctl sql --migration.",
              what);
}

/// The parts of an ALTER TABLE statement, in lower case.
struct Alteration {
  std::string table, verb;  ///< Empty for other statements.
  std::string column, to;   ///< Of a RENAME. `column` is empty if it renames the table.
};

Alteration parse_alteration(std::string_view sql) {
  if (!sql::take_verb(sql).is({"alter"})) return {};
  std::vector<std::string> words;
  for (const sql::Token& term : terms_of(sql))
    if (!term.is({";"})) words.push_back(lower(name_of(term)));
  const size_t name = words.size() > 2 && words[2] == "." ? 3 : 1;
  if (words.size() < name + 3) return {};
  return {words[name], words[name + 1], words.size() > name + 4 ? words.end()[-3] : "",
          words.back()};
}

}  // namespace

// SQLite would check the copies of the triggers too, and rename in them.
Result<void> OwnSchemaChange::prepare(sqlite3* connection, std::string_view sql,
                                      const std::string& dropped) {
  const std::string verb = parse_alteration(sql).verb;
  if (!is_migration_ && (!dropped.empty() || verb == "rename" || verb == "drop"))
    return needs_migration("rename or drop tables and columns");
  if (!is_migration_ && !as_insert(sql).empty())
    return needs_migration("create a table from a query");
  return use_triggers(connection, {});
}

Result<void> OwnSchemaChange::update(sqlite3* connection, std::string_view sql,
                                     const std::string& dropped) {
  return edit(connection, [&, change = parse_alteration(sql)](NameTracker& names) {
    if (!dropped.empty()) names.drop_table(lower(dropped));
    if (change.verb != "rename") return;
    change.column.empty() ? names.rename_table(change.table, change.to)
                          : names.rename_column(change.table, change.column, change.to);
  });
}

/// Also restores the NOT NULL constraints that derivation has relaxed.
Result<void> OwnSchemaChange::check_objects(std::vector<SchemaObject>& objects) const {
  for (SchemaObject& object : objects) {
    PTWOP_CHECK(check_name(object.name));
    const Definition* const old = named(lower(object.name));
    if (!old || object.type != "table" || object.sql.find(kRelaxedName) == std::string::npos)
      continue;
    if (split_table(object.sql).value_or(TableText()).columns.size() != old->text.columns.size())
      return needs_migration("alter a table whose merged rows break NOT NULL");
    object.sql = old->sql;
  }
  return {};
}

Result<void> OwnSchemaChange::edit(sqlite3* connection,
                                   const std::function<void(NameTracker&)>& change) {
  NameTracker names = names_ ? *names_ : NameTracker(base().own->names);
  change(names);
  PTWOP_TRY(auto objects, read_objects(connection));
  PTWOP_CHECK(check_objects(objects));
  PTWOP_TRY(NamedTables tables, describe_own_tables(objects, journals(), names, tried_));
  PTWOP_TRY(auto indexes, describe_full_texts(objects, tables));
  PTWOP_CHECK(use_triggers(connection, copy_triggers(objects, tables, is_migration_)));
  names_ = std::make_shared<NameTracker>(std::move(names));
  objects_ = std::move(objects);
  tables_ = std::move(tables);
  full_texts_ = std::move(indexes);
  full_text_writes_.note_schema(full_texts_, base().own->full_texts);
  Changed changed;
  for (const auto& [prefix, table] : base().tables) changed[prefix] = nullptr;
  for (const auto& [name, table] : tables_) changed[table.prefix] = &table;
  use(std::move(changed));
  return {};
}

Result<void> OwnSchemaChange::on_savepoint(sqlite3* connection, std::string_view action,
                                           const std::string& name) {
  savepoints_.apply(action, name, 0);
  saved_names_.resize(savepoints_.depth(), names_);
  if (action != "ROLLBACK" || names_ == saved_names_.back()) return {};
  names_ = saved_names_.back();
  return edit(connection);
}

bool OwnSchemaChange::has_object(const std::string& name) const {
  const auto has_name = [&name](const SchemaObject& object) {
    const std::string its = lower(object.name);
    return name == its || (object.is_virtual() && name.starts_with(its + '_'));
  };
  return named(name) || name == "ptwop_conflicts" ||
         std::ranges::any_of(names_ ? objects_ : base().objects, has_name);
}

Result<bool> OwnSchemaChange::note_write(std::string_view sql, const sql::Effects& effects,
                                         bool changes_rows, bool is_like_exact) {
  const bool writes_version = sets_header(sql) || journals().contains_any(effects.written);
  has_written_version_ |= writes_version;
  if (!is_migration_) {
    // Such a transaction is the step of a migration tool that runs without migration=true.
    if (has_written_version_ && changes_rows)
      return needs_migration(
          "both change rows and write user_version or the journal of a migration tool");
    PTWOP_CHECK(check_ordinary_write(effects));
  }
  // Effects::written omits SQLite's own tables.
  has_written_sequence_ = effects.writes_data && effects.written.empty() &&
                          lower(std::string(sql)).find("sqlite_sequence") != std::string::npos;
  PTWOP_TRY(const bool changes_setting,
            full_text_writes_.note_statement(full_texts(), sql, effects, is_like_exact));
  return has_written_sequence_ || changes_setting || (writes_version && !is_migration_);
}

Result<void> OwnSchemaChange::read_settings(sqlite3* connection) {
  PTWOP_CHECK(edit(connection));
  if (!has_written_sequence_) return {};
  std::vector<std::tuple<std::string, std::string, Bytes>> starts;
  for (const auto& [name, table] : tables_) {
    if (!table.is_autoincrement) continue;
    const auto add = [&, &lower_name = name,
                      &key = table.columns[table.key[0]]](sqlite3_stmt* row) {
      starts.emplace_back(lower_name, lower(key.name), cells_of(row).front());
      return false;
    };
    // Any other value is that of a generated key, or has no effect.
    PTWOP_CHECK(
        execute(connection,
                fmt::format("SELECT CAST(seq AS INTEGER) AS start FROM sqlite_sequence WHERE "
                            "name = ? AND start > (SELECT ifnull(max({}), 0) FROM {})",
                            kHiddenKey, sql::quote_name(table.name())),
                add, table.name()));
  }
  return edit(connection, [&starts](NameTracker& names) {
    for (const auto& [table, column, start] : starts) names.set_constant(table, column, start);
  });
}

Result<void> OwnSchemaChange::check_ordinary_write(const sql::Effects& effects) const {
  for (const std::string& table : effects.written)
    if (!has_object(lower(table)))
      return fail(Code::corrupt,
                  "The table {} is missing from this device's schema, so its rows would not "
                  "replicate. Nothing was written. Restart ptwopd, and run ptwopctl doctor.",
                  table);
  if (!names_) return {};
  // The transaction cannot see the values that other devices have given to such a column.
  for (const auto& [name, column] : effects.assigned) {
    const Definition* const now = named(lower(name));
    const Definition* const old = now ? base().table_of(now->prefix) : nullptr;
    if (old && now->column_named(column) && !old->column_named(column))
      return needs_migration("add a column and fill it in one transaction");
  }
  return {};
}

Result<void> OwnSchemaChange::finish(sqlite3* connection, OpBatch& batch) {
  PTWOP_TRY(history_.lost_triggers, full_text_writes_.check(connection, full_texts(),
                                                            base().own->full_texts, is_migration_));
  if (!names_) return {};
  PTWOP_TRY(Bytes record,
            encode_own_schema(connection, objects_, full_texts_, names_->names(), history_));
  if (record != base().own->record) batch.commit.own_schema = std::move(record);
  return {};
}

}  // namespace ptwop::tables
