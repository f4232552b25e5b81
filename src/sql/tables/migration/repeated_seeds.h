// A device that repeats a step also finds the rows that have had it: those that another device's
// run has seen, and those of later versions. This class recognizes the seeds that stem from such
// rows. Another device has written them already, or no device should.
//
// It knows only which tables a migration names. So a seed is kept unless, in each of those, either
// all rows have had the step, or the ones that the seed refers to.
#pragma once
#include "sql/tables/schema/constraints.h"
#include "sql/tables/versions/version_change.h"
#include "sql/tables/writes/own_schema_change.h"

namespace ptwop::tables {

class RepeatedSeeds {
 public:
  /// All must outlive this object.
  RepeatedSeeds(const View& view, const OwnSchemaChange& schema, VersionChange& version);

  /// Call after CREATE, ALTER and DROP, and after each other statement that has succeeded.
  void note_definition(std::string_view sql) { note_sources(sql, false); }
  void note_statement(std::string_view sql, const sql::Effects& effects);
  /// Call after a write to the journal has added steps.
  void end_step();
  /// Call after the last statement. Returns the prefixes of the tables that seeds may stem from.
  std::set<std::string> finish();

  Result<bool> is_repeated(const Definition& table, const Cells& seed);

 private:
  /// By prefix. A table is true if a statement has read it, and false if one may have.
  using Sources = std::map<std::string, bool>;
  /// What the migration had done when it last inserted into a table.
  struct Target {
    Steps steps;
    Sources sources;
    /// Set by find_open_sources(): those in which some rows lack the steps.
    std::optional<std::set<std::string>> open = {};
    bool has_read_old_row = false;  ///< It has read a row that has had the steps.
  };
  void note_sources(std::string_view sql, bool is_read);
  Result<bool> has_had(const RowWrites& row, const Steps& steps);
  Result<void> find_open_sources(Target& target);

  const engine::StateView state_;
  const OwnSchemaChange& schema_;
  VersionChange& version_;
  Sources sources_;
  std::set<std::string> inserted_;         ///< The tables' names, since the last step.
  std::map<std::string, Target> targets_;  ///< By prefix.
};

}  // namespace ptwop::tables
