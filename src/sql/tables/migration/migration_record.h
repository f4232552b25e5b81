// What each statement of a migration has read and written. The record follows savepoints, so a
// statement that has failed or was rolled back leaves no trace. The commit plans from it.
#pragma once
#include "sql/sqlite/rights.h"
#include "sql/sqlite/savepoints.h"
#include "sql/tables/migration/migration_statements.h"
#include "sql/tables/versions/version_entry.h"
#include "sql/tables/writes/own_schema_change.h"

namespace ptwop::tables {

/// The updates of one column, or the insertions into or deletions from one table.
struct Target {
  enum class Action : uint8_t { update, insert, remove } action;
  std::string prefix, member = {};
  auto operator<=>(const Target&) const = default;
};

inline Target updates_of(const Definition& table, const Column& column) {
  return {Target::Action::update, table.prefix, column.member};
}

/// An empty member stands for a table's rows.
using ColumnIds = std::set<ColumnId>;

struct RecordedStatement {
  ColumnIds read;  ///< Without keys, which only identify their rows.
  std::set<Target> written;
  /// The columns that it sets, each true unless it only fills gaps or picks its rows by their key.
  /// An empty member stands for the key.
  std::map<ColumnId, bool> assigned;
  /// The tables whose rows may get other values without an UPDATE, by a copy or by REPLACE.
  std::set<std::string> rewritten;
  ColumnIds lacked;               ///< After a change of the schema: the old columns that are gone.
  std::string copied, dropped;    ///< Prefixes.
  bool is_query = false;          ///< It returns old rows to the app.
  bool follows_query = false;     ///< The app may have computed it from the step's queries.
  bool reads_other_rows = false;  ///< Than the one that it writes.
  bool skips_existing = false;    ///< It may insert only the rows that its table lacks.
  bool is_plain_copy = false;     ///< See CopyStatement::is_plain.
  bool is_default = false;  ///< Rows that the step has not read show its value too, by default.

  /// A column to which a copy gives other values than its source has. If the copy turns out to be
  /// a rebuild, the step gets a statement that updates the column.
  struct Computed {
    std::string source, copy;  ///< Prefixes.
    std::string column;
    ColumnIds read;
    Bytes constant;
    bool operator==(const Computed&) const = default;
  };
  std::vector<Computed> computed;
  bool operator==(const RecordedStatement&) const = default;
};

/// The statements up to a write of the version.
struct RecordedStep {
  std::shared_ptr<const Version> before;
  std::vector<RecordedStatement> statements = {};  ///< Equal ones stand once.
  /// These are set at its end. `added` is empty for the statements after the last such write.
  Steps added = {};
  ColumnIds gained = {}, lost = {};

  /// Turns the columns at its start into those at its end.
  void apply_to(ColumnIds& columns) const;
};

enum class RowEvent : uint8_t {
  seeded,     ///< Inserted into a table that the device had before.
  yielding,   ///< A seed that has replaced a row only because its INSERT would have failed.
  displaced,  ///< By a seed, which gives way to it.
  deleted,    ///< An old row.
  removed,    ///< Any row that has a rowid as its key.
};

class MigrationRecord {
 public:
  /// `schema` must outlive this object.
  MigrationRecord(const OwnSchemaChange& schema, Version version);
  MigrationRecord(const MigrationRecord&) = delete;
  MigrationRecord& operator=(const MigrationRecord&) = delete;

  struct Executed {
    std::string_view sql;
    const sql::Effects& effects;
    const CopyStatement* copy = nullptr;
    bool is_rebuild = false;  ///< The copy brings a table's rows back from a temporary one.
    bool ignores = false;     ///< See Insert.
    bool has_arguments = false;
  };
  /// Call before the statement's copy changes any name.
  RecordedStatement describe(const Executed& statement) const;
  void add(RecordedStatement statement);
  void add(RowEvent event, const std::string& id);
  /// Takes an integer in a statement's text or arguments.
  void add_integer(int64_t integer) { insert(integers_, integer); }
  /// Takes an inserted row. It is recorded only if an earlier step has inserted into its table too.
  void add_insertion(const std::string& id);
  /// Takes the number of a table's rows that a new UNIQUE constraint has hidden.
  void add_duplicates(const std::string& prefix, int64_t rows);
  /// `reached` is the version after the step.
  void end_step(const Steps& added, Version reached);

  size_t size() const { return undo_.size(); }
  /// Forgets what was added since size() had this value.
  void truncate(size_t size);
  /// See sql::Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    truncate(savepoints_.apply(action, name, size()));
  }

  /// The last one is open.
  const std::vector<RecordedStep>& steps() const { return steps_; }
  const ColumnIds& first_columns() const { return first_columns_; }
  /// Whether `test` holds for any statement.
  bool any_statement(const std::function<bool(const RecordedStatement&)>& test) const;
  bool has(RowEvent event, const std::string& id) const { return rows_.contains({event, id}); }
  /// Returns the ids of the table's rows that have had the event.
  std::vector<std::string_view> rows_in(RowEvent event, const std::string& prefix) const;
  bool has_integer(int64_t integer) const { return integers_.contains(integer); }
  /// Returns the index of the last step for which add_insertion() has recorded the row.
  std::optional<size_t> step_of_insertion(const std::string& id) const;
  /// Counts the table's old rows that stay, although they have left its pages.
  int64_t count_set_aside(const std::string& prefix) const;

 private:
  template <class Set>
  void insert(Set& set, Set::value_type value) {
    if (const auto [at, is_new] = set.insert(std::move(value)); is_new)
      undo_.emplace_back([&set, at = at] { set.erase(at); });
  }
  ColumnIds columns_in(const sql::Effects::Columns& read) const;
  void describe_copy(const Executed& statement, RecordedStatement& out) const;
  void describe_writes(const Executed& statement, RecordedStatement& out) const;
  void add_rebuilt_columns();

  const OwnSchemaChange& schema_;
  ColumnIds first_columns_;
  std::vector<RecordedStep> steps_;
  std::set<std::pair<RowEvent, std::string>> rows_;
  std::set<int64_t> integers_;
  std::set<std::string> queried_;  ///< By the open step. A rollback does not make the app forget.
  std::set<std::string> filled_;   ///< The tables into which the steps that have ended insert.
  std::set<std::pair<std::string, size_t>> insertions_;
  std::map<std::string, int64_t> duplicates_;
  std::vector<std::function<void()>> undo_;  ///< One for each addition.
  sql::Savepoints savepoints_;
};

}  // namespace ptwop::tables
