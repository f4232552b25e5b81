// Makes each path that a query names, such as "/port", a column of its `doc` and `log` channels,
// whether or not this replica has an index for it. `SELECT *` includes the indexed paths of a table
// and those that the query names for it.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sql/query/channel_table.h"
#include "sql/sqlite/handle.h"

namespace ptwop::query {

class PathColumns {
 public:
  explicit PathColumns(QueryContext& context) : context_(context) {}

  /// Records a channel with paths that the connection has as the table `name`.
  Result<void> note_table(const std::string& name, const engine::ChannelRef& channel);
  /// The authorizer calls this for every column that a statement reads.
  void note_read(const std::string& table, const std::string& column) {
    if (const auto found = tables_.find(table); found != tables_.end())
      found->second.read.insert(column);
  }

  /// Whether the query has both paths and tables for them.
  bool needed() const { return !tables_.empty() && !context_.text.paths.empty(); }
  /// Declares the tables again with the paths as columns, and prepares the query. No statement of
  /// the connection may be open.
  Result<sql::Statement> prepare(sqlite3* connection, std::string_view sql);
  /// Finds the paths that `statement`, with its arguments bound, compares with a number.
  void watch_comparisons(sqlite3_stmt* statement);
  /// Returns those of them at which there has only been text, each once.
  std::vector<std::string> take_text_paths(sqlite3* connection);
  /// Returns advice for SQLite's error `message` if it names a column that may mean a path.
  std::string hint(std::string_view message) const;

 private:
  struct DocTable {
    engine::ChannelRef channel;
    std::vector<std::string> indexed;
    std::set<std::string> read;
    bool is_log() const { return channel->has(types::Feature::sequence); }
  };
  bool is_indexed(const std::string& path) const;
  Result<bool> has_values(sqlite3* connection, const std::string& path);
  Result<std::vector<std::string>> named_paths(sqlite3* connection);
  /// A path is left out of `*` unless `all_visible`, or the last statement read it in that table.
  void declare(sqlite3* connection, const std::vector<std::string>& paths, bool all_visible);

  QueryContext& context_;
  std::map<std::string, DocTable> tables_;
};

}  // namespace ptwop::query
