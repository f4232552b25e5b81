// With `schema=own`, a table can refuse a merged row: UNIQUE may find a duplicate, and an
// expression may fail. Such a row stays a document, and a note (view.h) says why it is hidden.
//
// Of duplicates, the oldest insert is shown, and seeds rank last. Each hidden duplicate names an
// older row that is shown, and is tried again when that one changes. Only one set of shown rows
// satisfies this, so the order of arrival does not matter.
#pragma once
#include <sqlite3.h>

#include <set>

#include "base/mutant.h"
#include "sql/tables/documents/view.h"
#include "sql/tables/schema/row.h"
#include "types/document.h"

namespace ptwop::tables {

class HiddenRows {
 public:
  /// Both must outlive this object.
  HiddenRows(const types::StateReader& state, Notes& notes) : state_(state), notes_(notes) {
    for (const auto& [key, note] : notes_)
      if (key.starts_with(kHiddenNote)) hidden_by_[note].insert(key.substr(1));
  }

  /// Call before a row is written or deleted.
  Result<void> release(const std::string& id) {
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

  /// Inserts or hides a row that the table has refused. The table must not have a row with its key.
  /// Calls `on_displace` with the id and the key of another row, before it removes that.
  template <class OnDisplace>
  Result<void> place(sqlite3* connection, const Definition& table, const std::string& id,
                     const Cells& row, OnDisplace on_displace) {
    const auto hide = [&](const std::string& note) -> Result<void> {
      hidden_by_[notes_[kHiddenNote + id] = note].insert(id);
      return {};
    };
    const std::string insert = table.insert_or_find();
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
      PTWOP_CHECK(on_displace(rival, key));
      PTWOP_CHECK(run_with(connection, table.delete_by_key(), key));
      retries_.insert(std::move(its_age));
    }
  }

  /// Returns a row that must be written again, or nullopt if there is none.
  std::optional<std::string> take_retry() {
    if (retries_.empty()) return std::nullopt;
    return std::get<3>(std::move(retries_.extract(retries_.begin()).value()));
  }

 private:
  /// Whether it is a seed or missing, the stamp of its insert, its first seed, and its id.
  using Age = std::tuple<bool, uint64_t, std::string, std::string>;

  Result<Age> age_of(const std::string& id) const {
    PTWOP_TRY(const auto row, types::Document::row(state_, id));
    if (row && types::has_put(*row)) return Age{false, row->root.stamp, "", id};
    PTWOP_TRY(const auto object, document_at(state_, id, true));
    return object ? Age{true, 0, types::first_seed(*object), id} : Age{true, 1, "", id};
  }

  const types::StateReader& state_;
  Notes& notes_;
  std::map<std::string, std::set<std::string>> hidden_by_;  ///< May include outdated entries.
  std::set<Age> retries_;
};

}  // namespace ptwop::tables
