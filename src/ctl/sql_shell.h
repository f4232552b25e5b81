// What `ptwopctl sql CHANNEL` does with statements and with commands that begin with a dot.
#pragma once
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/output.h"
#include "ctl/sql_rows.h"
#include "ctl/sql_session.h"
#include "ctl/sql_text.h"

namespace ptwop::ctl {

struct SqlCommand {
  std::string_view name, arguments, summary;
};
std::span<const SqlCommand> sql_commands();

class SqlShell {
 public:
  SqlShell(const Options& options, std::string channel, std::string partition, Output& out);

  /// Asks at the terminal until it is told to end.
  int talk();
  /// All that stands there, up to the first mistake. `source`: its name in messages, "" where it
  /// was typed as an argument. Returns the exit code.
  int run_all(std::string_view text, const std::string& source);
  int run_file(int fd, const std::string& source);

 private:
  /// A transaction that somebody began: its statements wait here for their COMMIT.
  struct Open {
    size_t line = 0;
    std::vector<SqlStatement> statements;
  };
  struct Source {
    std::string name;
    bool talking = false;
  };

  int run(const SqlPiece& piece);
  int run_pieces(SqlText& text);
  int unreadable(size_t line, const std::string& why);
  int finish(SqlText& text);
  int ask(const SqlPiece& piece);
  int write(const SqlPiece& piece);
  int write_waiting();
  int write_all(std::span<const SqlStatement> statements);
  int add(const SqlPiece& piece);
  int begin(const SqlPiece& piece);
  int commit(const SqlPiece& piece);
  int rollback(const SqlPiece& piece);
  int vacuum(const SqlPiece& piece);

  int command(const SqlPiece& piece);
  int show_tables(std::span<const std::string> words);
  int show_schema(std::span<const std::string> words);
  int show_partitions();
  int set_mode(std::span<const std::string> words, const SqlPiece& piece);
  int read(const std::string& path, const SqlPiece& piece);
  int import(std::span<const std::string> words, const SqlPiece& piece);
  int dump(std::span<const std::string> words, const SqlPiece& piece);
  Result<json::Value> rows_of(std::string_view sql, const json::Value* args, int& code);

  void show(const json::Value& answer);
  /// What happened, and where; returns the exit code.
  int mistake(size_t line, std::string_view what, int code = kFailed);
  int refused(const json::Value& error, std::span<const SqlStatement> statements,
              std::string_view kept);
  int failed(const Result<Answer>& answer, std::span<const SqlStatement> statements,
             std::string_view kept);
  std::vector<std::string> complete(std::string_view before, size_t& begin);

  SqlSession session_;
  Output& out_;
  SqlMode mode_;
  CsvWriter csv_{out_.terminal()};
  bool headings_ = true;
  std::optional<Open> open_;
  /// Of a file, each to be written by itself: as many as wait go together, which is faster.
  std::vector<SqlStatement> waiting_;
  size_t waiting_bytes_ = 0;
  bool checks_late_ = false;  ///< Foreign keys: at the end of each transaction.
  Source source_;
  int depth_ = 0;  ///< Of files that read files.
  bool quit_ = false;
};

}  // namespace ptwop::ctl
