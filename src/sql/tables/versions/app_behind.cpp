#include "sql/tables/versions/app_behind.h"

#include "sql/tables/versions/version_log.h"

namespace ptwop::tables {

Result<ChangedTables> ChangedTables::find(const View& view) {
  if (!view.channel()->has(types::Feature::own_schema)) return ChangedTables();
  PTWOP_TRY(const auto schema, view.schema());
  return find(view, *schema);
}

Result<ChangedTables> ChangedTables::find(const View& view, const Schema& schema) {
  ChangedTables out;
  if (!schema.own) return out;
  out.channel_ = view.channel();
  PTWOP_TRY(const auto log, versions_of(view));
  for (const auto& [prefix, member] : log->missed_changes(schema.own->steps))
    for (const auto& [its_prefix, table] : schema.tables)
      if (prefix.empty() ||
          (prefix == its_prefix && (member.empty() || table.column_stored_as(member))))
        out.names_.insert(lower(table.name()));
  for (const FullText& index : schema.own->full_texts)
    if (out.names_.contains(lower(index.source))) out.names_.insert(lower(index.object.name));
  return out;
}

Result<void> ChangedTables::check(const std::string& table) const {
  if (!names_.contains(lower(table))) return {};
  if (const auto roster = channel_->roster(); roster && !roster->requires_upgrade) return {};
  return fail(
      Code::app_behind,
      "This device's app is behind (app_behind): a migration on another device has changed values "
      "in the table {}, and this app would misread them. The statement was not run. Upgrade "
      "the app on this device, and run its migrations. To read the table anyway, pass "
      "stale=true.",
      table);
}

Result<void> ChangedTables::check(sql::Connection& connection, std::string_view sql,
                                  const sql::Bounds& bounds) const {
  if (names_.empty()) return {};
  if (std::string_view rest = sql; sql::take_verb(rest).is({"explain", "pragma"})) return {};
  auto effects = connection.effects_of(sql, bounds);
  if (!effects) return connection.in_transaction() ? Result<void>() : effects.error();
  for (const std::string& table : effects->written) PTWOP_CHECK(check(table));
  // The check of a foreign key reads the other table, but shows the app none of its values.
  if (!effects->written.empty() && connection.foreign_keys()) {
    const sql::FlagOff unchecked(connection, "foreign_keys");
    PTWOP_TRY(effects, connection.effects_of(sql, bounds));
  }
  for (const auto& [table, column] : effects->read) PTWOP_CHECK(check(table));
  return {};
}

}  // namespace ptwop::tables
