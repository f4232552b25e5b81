#include "sql/tables/import/table_import.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sql/tables/schema/triggers.h"

namespace ptwop::tables {

TableImport::TableImport(Definition source, uint64_t rows, const Definition* target)
    : source_(std::move(source)), rows_(rows) {
  std::string columns = source_.column_list();
  bool replaces_duplicates = true;
  if (target) {
    needs_trial_ = target->sql != source_.sql || target->has_unique;
    const auto is_missing = [&](const Column& one) { return !source_.column_named(one.name); };
    if (std::ranges::none_of(target->key,
                             [&](size_t i) { return is_missing(target->columns[i]); })) {
      key_list_ = target->key_list();
      key_condition_ = target->key_condition();
    }
    for (const Column& column : target->columns) {
      if (!is_missing(column) || !column.not_null || column.constant.empty()) continue;
      columns += ", " + sql::quote_name(column.name);
      constants_.push_back(column.constant);
    }
    if (!key_list_.empty() && std::ranges::any_of(target->columns, is_missing)) {
      std::vector<std::string> assignments;
      assignments.reserve(source_.columns.size());
      for (const Column& column : source_.columns)
        assignments.push_back(fmt::format("{0} = excluded.{0}", sql::quote_name(column.name)));
      after_values_ = fmt::format(" ON CONFLICT ({}) DO UPDATE SET {}", key_list_,
                                  fmt::join(assignments, ", "));
      // The file could bring a replaced row back, but not its other columns.
      replaces_duplicates = !target->has_unique;
    }
  }
  before_values_ =
      fmt::format("INSERT OR {} INTO {} ({}) VALUES ", replaces_duplicates ? "REPLACE" : "ABORT",
                  sql::quote_name(name()), columns);
}

std::string TableImport::insert(std::string_view values) const {
  return fmt::format("{}({}){}", before_values_, values, after_values_);
}

Result<void> TableImport::each_row(sqlite3* file,
                                   const std::function<bool(const Cells&)>& visit) const {
  return execute(file, source_.select(source_.column_list()), [&](sqlite3_stmt* row) {
    Cells cells = cells_of(row);
    cells.insert(cells.end(), constants_.begin(), constants_.end());
    return visit(cells);
  });
}

Result<uint64_t> TableImport::count_existing(sqlite3* file, sqlite3* pages) const {
  uint64_t existing = 0;
  if (key_list_.empty()) return existing;
  const std::string table = sql::quote_name(name());
  PTWOP_TRY(const auto find,
            sql::prepare(pages, fmt::format("SELECT 1 FROM {} WHERE {}", table, key_condition_)));
  FirstRow found = std::optional<Cells>();
  PTWOP_CHECK(
      execute(file, fmt::format("SELECT {} FROM {}", key_list_, table), [&](sqlite3_stmt* key) {
        found = first_row(find.get(), cells_of(key));
        existing += found && *found;
        return found.ok();
      }));
  if (!found) return found.error();
  return existing;
}

Result<void> TableImport::try_rows(sqlite3* file, sqlite3* pages) const {
  PTWOP_CHECK(use_triggers(pages, {}));
  PTWOP_TRY(const uint64_t before, count_rows(pages, name()));
  PTWOP_TRY(const uint64_t existing, count_existing(file, pages));
  const std::string places(source_.columns.size() + constants_.size(), '?');
  PTWOP_TRY(const auto write,
            sql::prepare(pages, insert(fmt::format("{}", fmt::join(places, ", ")))));
  Result<void> written;
  PTWOP_CHECK(each_row(
      file, [&](const Cells& row) { return (written = run_with(write.get(), row)).ok(); }));
  if (!written)
    return fail(written.error().code, "A row does not fit the channel's table: {}",
                written.error().message);
  PTWOP_TRY(const uint64_t after, count_rows(pages, name()));
  const uint64_t expected = before + rows_ - existing;
  if (after >= expected) return {};
  return fail(Code::invalid_params,
              "Rows with different keys have the same values under UNIQUE, so {} of them would be "
              "deleted. Change or delete the duplicates, in the file or in the channel.",
              expected - after);
}

}  // namespace ptwop::tables
