// FTS5 tables with `schema=own`.
//
// An index holds what its INSERT triggers would write for each row that is shown. So it depends on
// the rows alone, and derivation can maintain it. Without such a trigger, an index with external
// content holds all rows, and an index with its own content holds none.
//
// One INSERT of expressions on the new row is evaluated in place, and an expression that fails
// counts as NULL. All other triggers are replayed (trigger_replay.h), which is slower.
#pragma once
#include <map>

#include "sql/tables/schema/trigger_replay.h"

namespace ptwop::tables {

struct FullText {
  SchemaObject object;
  bool has_content = false;  ///< It stores the text itself.
  std::string source = {};   ///< The name of the table that it indexes, or empty.
  std::vector<std::string> columns = {};
  /// An expression for each column, and one that selects the rows. They call the row `new`.
  std::vector<std::string> values = {};
  std::string condition = "1";
  /// If set, it replaces `values` and `condition`.
  std::optional<ReplayScript> replay = {};
  /// Of all the source's columns, by their names in lower case. Set if there is a trigger.
  std::map<std::string, std::string> collations = {};
  /// Why its trigger is ignored, or empty. Schemas written up to format 6 may have any trigger.
  std::string problem = {};
  /// See MigrationHistory::lost_triggers. It is set only in a Schema.
  bool has_lost_trigger = false;

  bool has_trigger() const { return !collations.empty(); }
  /// Whether it holds all rows of its external content, as they are.
  bool is_mirror() const;
  bool uses_like() const;
  /// Returns why searches may differ from SQLite's, for the list of conflicts, or an empty string.
  std::string warning() const;
  /// Returns the shadow table that has a row for each indexed one.
  std::string row_table() const { return object.name + (has_content ? "_content" : "_docsize"); }
};

/// Describes the virtual tables among `objects`, and notes each in its source. Fails for one that
/// cannot be derived.
Result<std::vector<FullText>> describe_full_texts(const std::vector<SchemaObject>& objects,
                                                  NamedTables& tables);
/// Fails if derivation would ignore the index's trigger.
Result<void> check_trigger(const FullText& index);
/// Whether the statement gives the index a command, such as 'delete', or changes a setting.
bool is_full_text_command(const Insert& insert, const FullText& index);

/// Registers the function that the next two use.
Result<void> add_full_text_function(sqlite3* connection);
/// Indexes all rows, in a new index.
Result<void> fill_full_text(sqlite3* connection, const FullText& index);
/// Creates temporary triggers that keep the index in step with its source.
Result<void> maintain_full_text(sqlite3* connection, const FullText& index);

/// Returns statements that reproduce the settings of an FTS5 table, such as its rank function.
Result<std::vector<std::string>> read_full_text_settings(sqlite3* connection,
                                                         const std::string& name);
Result<void> reset_rank(sqlite3* connection, const FullText& index);

/// Fails if an index with its own content holds text that derivation would not put there. It looks
/// at `rowids`, or at all rows if that is null. Unless `may_lack_rows`, a missing row fails too.
Result<void> check_texts(sqlite3* connection, const FullText& index,
                         const std::set<int64_t>* rowids, bool may_lack_rows);
/// Fails if an index with external content lacks one of `rowids`, and derivation would add it.
Result<void> check_indexed(sqlite3* connection, const FullText& index,
                           const std::set<int64_t>& rowids);

}  // namespace ptwop::tables
