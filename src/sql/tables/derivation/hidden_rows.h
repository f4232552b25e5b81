// With `schema=own`, a table can refuse a merged row: UNIQUE may find a duplicate, and an
// expression may fail. Such a row stays a document, and a note (view.h) says why it is hidden.
//
// Of duplicates, the oldest insert is shown, and seeds rank last. Each hidden duplicate names an
// older row that is shown, and is tried again when that one changes. Only one set of shown rows
// satisfies this, so the order of arrival does not matter.
//
// There can be any number of hidden rows, so writes and derivation read their notes only by key.
#pragma once
#include <set>

#include "sql/tables/documents/view.h"
#include "sql/tables/schema/row.h"

namespace ptwop::tables {

/// Returns the ids of the duplicates that a shown row hides.
Result<std::vector<std::string>> duplicates_of(const View& view, const std::string& id);
/// Whether the pages must be derived again, because their hidden rows have no index yet.
Result<bool> lacks_hidden_index(const View& view);

/// Keeps the notes on hidden rows during one step of derivation.
class HiddenRows {
 public:
  /// `view` must outlive this object. `count` is its hidden_count().
  HiddenRows(const View& view, uint64_t count) : view_(view), count_(count) {}

  /// These two include the changes of this step. An empty note is erased.
  Result<Bytes> note(const Bytes& key) const;
  Result<Notes> notes(const Bytes& prefix, size_t limit = SIZE_MAX) const;
  void set_note(Bytes key, Bytes note) { changes_[std::move(key)] = std::move(note); }
  /// Returns the notes that this step has written or erased.
  const Notes& changes() const { return changes_; }

  /// Call when the table with this prefix is dropped.
  Result<void> release_table(const std::string& prefix);
  /// Call before a row is written or deleted.
  Result<void> release(const std::string& id);
  /// Takes the id and the key of a row that is about to be removed.
  using OnDisplace = std::function<Result<void>(const std::string& id, const Cells& key)>;
  /// Inserts or hides a row that the table has refused. The table must not have a row with its key.
  Result<void> place(sqlite3* connection, const Definition& table, const std::string& id,
                     const Cells& row, const OnDisplace& on_displace);
  /// Returns a row that must be written again, or nullopt if there is none.
  std::optional<std::string> take_retry();

 private:
  /// Whether it is a seed or missing, the stamp of its insert, its first seed, and its id.
  using Age = std::tuple<bool, uint64_t, std::string, std::string>;
  Result<Age> age_of(const std::string& id) const;
  /// Adds or removes the notes of a row. `cause` is its kHiddenNote.
  void set_hidden(const std::string& id, const Bytes& cause, bool is_hidden);

  const View& view_;
  const engine::StateView state_ = view_.state();
  uint64_t count_;
  Notes changes_;
  std::set<Age> retries_;
};

}  // namespace ptwop::tables
