// The SQL shell: runs statements and dot commands. Methods that return int return an exit code, and
// have already reported any error.
#pragma once
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/csv/import_table.h"
#include "ctl/output.h"
#include "ctl/sql/rows.h"
#include "ctl/sql/session.h"
#include "ctl/sql/text.h"
#include "ctl/sql/transaction.h"

namespace ptwop::ctl {

/// Calls begin_migration() from a script. sqlite3 ignores it.
inline constexpr std::string_view kMigrationPragma = "PRAGMA ptwop_migration";

class SqlShell {
 public:
  SqlShell(const Options& options, std::string channel, std::string partition, Output& out);

  /// Reads and runs statements at a prompt until .quit or the end of the input.
  int run_interactive();
  void set_split(bool on) { session_.set_split(on); }
  /// Lets every dump leave out the hidden rows of a `tables` channel, instead of failing.
  void set_omit_hidden(bool on) { omit_hidden_ = on; }
  /// Makes the rest of the script one migration, which commits at its end. No transaction may be
  /// open.
  void begin_migration();
  /// See SqlSession::sync.
  int sync() { return session_.sync(); }
  /// Runs a command-line argument as a script, and stops at the first error.
  int run_all(std::string_view text);
  /// The same for a file, which `source` names in messages.
  int run_file(int fd, const std::string& source);
  /// Implements `ptwopctl dump`: prints the rows of `table` as JSON Lines, or as CSV.
  /// `is_crdt` says that the channel has the type `tables`.
  int export_table(const std::string& table, std::optional<CsvStyle> style, bool is_crdt);

 private:
  /// A row that a dump inserts into sqlite_schema.
  struct DumpedVirtualTable {
    std::string name, sql;
    size_t line = 0;
  };
  /// The transaction that BEGIN or SAVEPOINT opened.
  struct Open {
    Open(SqlSession& session, size_t first_line) : transaction(session), line(first_line) {}
    SqlTransaction transaction;
    size_t line;
    bool by_savepoint = false;
    bool is_nested = false;  ///< In a migration: the script has begun a transaction, at `line`.
    std::vector<std::string> savepoints;  ///< In lower case, outermost first.
    bool rows_pending = false;            ///< A statement that has not run yet may return rows.
    bool writable_schema = false;
    std::vector<DumpedVirtualTable> virtual_tables;  ///< Still to be created.
  };
  struct DumpedTable;
  struct DumpProgress;
  struct DumpPlan;
  struct Source {
    std::string name;
    bool at_prompt = false;
  };

  int run(const SqlPiece& piece);
  int run_pieces(SqlText& text);
  int unreadable(size_t line, const std::string& why);
  int finish(SqlText& text);
  int query(const SqlPiece& piece);
  int write(const SqlPiece& piece);
  int flush_batch();
  int write_all(std::span<const SqlStatement> statements);
  int set_flag(const SqlPiece& piece);
  int vacuum(const SqlPiece& piece);

  // shell_transaction.cpp
  int begin(const SqlPiece& piece);
  int savepoint(SqlKind kind, const SqlPiece& piece);
  /// Turns BEGIN, COMMIT or ROLLBACK within a migration into a savepoint's statements.
  int nest(SqlKind kind, const SqlPiece& piece);
  int add(const SqlPiece& piece);
  /// Runs the statements of the open transaction that have not run yet, and prints their rows.
  int run_pending();
  int commit(const SqlPiece& piece);
  int rollback(const SqlPiece& piece);
  int transaction_failed(const Result<Answer>& answer);
  int abandon();

  // virtual_tables.cpp
  int edit_schema(SqlKind kind, const SqlPiece& piece);
  int restore_virtual_tables();
  int restore_fts5(const DumpedVirtualTable& table);
  int restore_rtree(const DumpedVirtualTable& table);

  // dump.cpp
  int dump(std::span<const std::string> arguments, const SqlPiece& piece);
  /// Fails if `table` has hidden rows. For "", a view or a virtual table, any table counts.
  /// `outcome` is the sentence of the error that says what has been printed.
  int check_no_hidden_rows(const std::string& table, size_t line, std::string_view outcome);
  int plan_dump(std::span<const json::Value> schema, const std::string& only, size_t line,
                const DumpProgress& progress, DumpPlan& plan);
  int dump_tables(std::span<const DumpedTable> tables, const json::Value& channel,
                  DumpProgress& progress);
  int dump_indexed_text(std::span<const DumpedTable> tables, DumpProgress& progress);
  int undo_merge_effects(std::string& sql, const std::string& table, const DumpProgress& progress);
  void print_dumped(const std::string& sql, size_t more, DumpProgress& progress);
  int dump_table(const DumpedTable& table, DumpProgress& progress);
  int dump_rows(const DumpedTable& table, DumpProgress& progress);
  /// Visits the rows of `select`, which is a query without LIMIT, in any number of pages. If it has
  /// `rowid` as its last column, the rows are in that order.
  int each_row(const std::string& select, const std::string& rowid, DumpProgress& progress,
               const std::function<void(const json::Value& row)>& visit);
  int dump_sequences(std::span<const DumpedTable> tables);
  int dump_header_fields();

  int command(const SqlPiece& piece);
  int show_tables(std::span<const std::string> words);
  int show_schema(std::span<const std::string> words);
  int show_partitions();
  int read(const std::string& path, const SqlPiece& piece);
  int import(std::span<const std::string> words, const SqlPiece& piece);

  // Queries of the shell itself. They see the open transaction.
  /// Returns one result with its `rows` and `more` fields. If `whole` is set, a truncated result is
  /// an error.
  OrExit<json::Value> page_of(std::string_view sql, const json::Value* args = nullptr,
                              bool whole = false);
  OrExit<std::vector<json::Value>> rows_of(std::string_view sql, const json::Value* args = nullptr);
  /// The columns that an INSERT fills, and their quoted names.
  OrExit<std::vector<ImportColumn>> describe(const std::string& table);
  OrExit<std::vector<std::string>> columns_of(const std::string& table);

  /// Prints the rows in the `results` of sql.exec. If some were cut off, that is an error, and its
  /// message ends with `outcome`.
  int show_results(const json::Value& answer, size_t line, std::string_view outcome);
  void print_sql(const std::string& sql);
  static std::string rows_changed(const json::Value& result);
  /// Prints the error `what`, with the script's name and `line` if there is one. Returns `code`.
  int report_error(size_t line, std::string_view what, int code = kFailed);
  int failed(const Result<Answer>& answer, std::span<const SqlStatement> statements,
             std::string_view outcome, std::string_view advice = "");
  std::vector<std::string> complete(std::string_view before, size_t& begin);

  SqlSession session_;
  Output& out_;
  SqlMode mode_;
  CsvWriter csv_{out_.terminal()};
  bool headings_ = true;
  bool omit_hidden_ = false;
  std::optional<Open> open_;
  /// Consecutive autocommit writes of a script. They are committed together for speed.
  std::vector<SqlStatement> batch_;
  size_t batch_bytes_ = 0;
  Source source_;
  int depth_ = 0;  ///< The nesting depth of .read.
  /// The shell has a prompt. Stays true during .read, unlike `source_.at_prompt`.
  bool interactive_ = false;
  bool quit_ = false;
};

}  // namespace ptwop::ctl
