// Keeps the lists (flagged_rows.h) of the rows that break a constraint. A step tests the rows that
// it has written, and those whose parent it has removed.
#pragma once
#include "sql/tables/documents/flagged_rows.h"
#include "sql/tables/schema/constraints.h"

namespace ptwop::tables {

/// Lives for one step of derivation.
class BrokenRows {
 public:
  /// All must outlive this object.
  BrokenRows(const Schema& schema, Notes& notes, sqlite3* connection)
      : schema_(schema), find_(schema.finder()), notes_(notes), connection_(connection) {}

  /// Call when a table is created, and starts empty.
  void note_created(const Definition& table);
  /// Call before a row is written or removed.
  Result<void> note_row(const Definition& table, const std::string& id, const Cells& key,
                        bool is_removal);
  /// Call at the end of a step after which more follow.
  void postpone();
  /// Call at the end of the last step. `text_of` returns a table's text in the database.
  Result<void> finish(const std::function<TableText(const Definition&)>& text_of);

 private:
  /// A reference to a table that the step has changed.
  struct Incoming {
    Reference reference;
    bool is_to_key;
    sql::Statement read_values = nullptr;
    std::vector<Cells> gone = {};  ///< Values that a parent row had.
  };
  struct Changes {
    std::set<std::string> ids;
    std::vector<Incoming> incoming;
  };
  Changes& changes_of(const Definition& table);
  FlaggedList list_of(const Definition& table) { return {notes_, table.prefix, Flag::broken}; }
  Bytes rule_of(const Definition& table) const;
  /// Adds the rows that referred to the values in `gone`. Returns false if that needs a scan.
  Result<bool> find_orphans(const Incoming& incoming, std::set<std::string>& ids);

  const Schema& schema_;
  const FindTable find_;
  Notes& notes_;
  sqlite3* const connection_;
  std::map<const Definition*, Changes> changes_;
};

/// Whether a local transaction has left the lists as they are. `has_touched` tells whether it has
/// touched a row whose id begins with its argument.
Result<bool> keeps_flagged_rows(const View& view, const Schema& schema, sqlite3* connection,
                                const std::function<bool(std::string_view prefix)>& has_touched);

}  // namespace ptwop::tables
