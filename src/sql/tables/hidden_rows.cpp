#include "sql/tables/hidden_rows.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "base/mutant.h"
#include "sql/tables/row.h"
#include "types/document.h"
#include "types/tables.h"

namespace ptwop::tables {

HiddenRows::HiddenRows(const types::StateReader& state, Notes& notes)
    : state_(state), notes_(notes) {
  for (const auto& [key, note] : notes_)
    if (key.starts_with(kHiddenNote)) hidden_by_[note].insert(key.substr(1));
}

Result<HiddenRows::Age> HiddenRows::age_of(const std::string& id) const {
  PTWOP_TRY(const auto row, types::Document::row(state_, id));
  if (row && types::has_put(*row)) return Age{false, row->root.stamp, "", id};
  PTWOP_TRY(const auto object, document_at(state_, id, true));
  return object ? Age{true, 0, types::first_seed(*object), id} : Age{true, 1, "", id};
}

Result<void> HiddenRows::release(const std::string& id) {
  notes_.erase(kHiddenNote + id);
  const auto hidden = hidden_by_.extract(id);
  if (!hidden || PTWOP_MUTANT(duplicate_stays_hidden)) return {};
  for (const std::string& other : hidden.mapped()) {
    if (!notes_.contains(kHiddenNote + other)) continue;
    PTWOP_TRY(Age age, age_of(other));
    retries_.insert(std::move(age));
  }
  return {};
}

Result<void> HiddenRows::place(sqlite3* connection, const Definition& table, const std::string& id,
                               const Cells& row) {
  const auto hide = [&](const std::string& note) -> Result<void> {
    hidden_by_[notes_[kHiddenNote + id] = note].insert(id);
    return {};
  };
  // It returns the key of the new row, or of one that is in its way.
  const std::string insert = fmt::format(
      "INSERT OR ABORT {0} ON CONFLICT DO UPDATE SET {1} = {1} RETURNING {2}", table.into_values(),
      sql::quote_name(table.columns[table.key[0]].name), table.key_list());
  PTWOP_TRY(const Age age, age_of(id));
  for (;;) {
    Cells key;
    const auto inserted = run_with(connection, insert, row, [&](sqlite3_stmt* found) {
      key = cells_of(found);
      return true;
    });
    if (!inserted)
      return is_refusal(connection, inserted.error()) ? hide('\0' + inserted.error().message)
                                                      : inserted;
    PTWOP_TRY(const std::string rival, row_id(table, key));
    if (rival == id) return {};
    PTWOP_TRY(Age its_age, age_of(rival));
    if (its_age < age) return hide(rival);
    PTWOP_CHECK(release(rival));
    PTWOP_CHECK(run_with(connection, table.delete_by_key(), key));
    retries_.insert(std::move(its_age));
  }
}

std::optional<std::string> HiddenRows::take_retry() {
  if (retries_.empty()) return std::nullopt;
  return std::get<3>(std::move(retries_.extract(retries_.begin()).value()));
}

bool is_refusal(sqlite3* connection, const Error& error) {
  return error.code == Code::invalid_params || sqlite3_errcode(connection) == SQLITE_TOOBIG;
}

}  // namespace ptwop::tables
