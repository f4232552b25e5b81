// Finds what the INSERT triggers of an FTS5 table write for a row, by running them in a database
// in memory that has only this row. The result thus depends on the row alone, also after the row
// has left its table, and has SQLite's own affinities and collations.
#pragma once
#include "sql/tables/schema/generated_keys.h"
#include "sql/tables/text/cell.h"

namespace ptwop::tables {

/// A statement of an INSERT trigger that adds rows to an FTS5 table.
struct IndexInsert {
  std::string trigger;               ///< Its name.
  std::string condition;             ///< The trigger's WHEN, or 1.
  std::vector<std::string> targets;  ///< In lower case. One that is no column stands for the rowid.
  std::string query;                 ///< Its VALUES or SELECT.
  bool is_before = false, ignores = false;
  bool follows_other_insert = false;  ///< The trigger inserts into another table first.
};

/// Returns the error "The trigger NAME must `text`", without a full stop.
Error trigger_must(const IndexInsert& insert, std::string_view text);

/// Sets up a TriggerReplay.
struct ReplayScript {
  std::vector<std::string> schema;
  std::vector<std::string> inputs;  ///< The columns that the triggers may read. The rowid is first.
  std::string insert, entries;      ///< Add the row, and return what the triggers have written.
};

/// The parts of an FTS5 table that a replay needs.
struct ReplayTarget {
  bool has_content = false;  ///< It then holds one entry for a row at most.
  std::vector<std::string> columns;
  /// For each column, its value unless one of the inserts names it. It calls the row `new`.
  std::vector<std::string> fallbacks;
};

/// `inserts` are in the order in which they run. Fails with trigger_must() unless they
/// depend on the inserted row alone, and use its rowid.
Result<ReplayScript> plan_replay(const Definition& table, const ReplayTarget& target,
                                 std::span<const IndexInsert> inserts);
/// Returns the insert's values as columns of `new` if it only copies the inserted row, or none.
std::vector<std::string> copied_values(const Definition& table, const IndexInsert& insert);
/// Returns the collations of all columns and of the rowid, by their names in lower case.
std::map<std::string, std::string> collations_of(const Definition& table);

/// Not thread-safe.
class TriggerReplay {
 public:
  /// The replay gets the limit on a value's length from `connection`.
  static Result<TriggerReplay> open(const ReplayScript& script, sqlite3* connection);
  /// Takes the values of ReplayScript::inputs. Returns the columns of each entry that the triggers
  /// add to the index. There is none if they fail on this row.
  Result<std::vector<Cells>> entries_for(const Cells& row);

 private:
  sql::Handle database_;
  sql::Statement begin_, insert_, entries_, rollback_;
};

}  // namespace ptwop::tables
