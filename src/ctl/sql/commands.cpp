#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "base/files.h"
#include "ctl/bulk/table_load.h"
#include "ctl/bulk/table_rows.h"
#include "ctl/command.h"
#include "ctl/completion.h"
#include "ctl/csv/source.h"
#include "ctl/nearest.h"
#include "ctl/render.h"
#include "ctl/sql/shell.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

using Words = std::span<const std::string>;

struct SqlCommand {
  std::string_view name, arguments, summary;
};

constexpr std::array kSqlCommands = {
    SqlCommand{".tables", "[LIKE]", "List tables and views"},
    SqlCommand{".schema", "[TABLE]", "Show the CREATE statements"},
    SqlCommand{".mode", "MODE",
               "Show rows as list, column, table, box, csv, spreadsheet, json or line"},
    SqlCommand{".headers", "on|off", "Show or hide column names"},
    SqlCommand{".import", "[OPTIONS] FILE TABLE",
               "Load CSV or JSON Lines; .import --help lists the options"},
    SqlCommand{".dump", "[TABLE]",
               "Print all or one table as SQL; omit_hidden=true skips hidden rows"},
    SqlCommand{".read", "FILE", "Run the statements in a file"},
    SqlCommand{".partitions", "", "List the channel's partitions"},
    SqlCommand{".stale", "on|off", "Read without a quorum; rows may be out of date"},
    SqlCommand{".split", "on|off",
               "tables: allow large transactions, which replicas may see in parts"},
    SqlCommand{".help", "", "Show this help"},
    SqlCommand{".quit", "", "Exit (or press Ctrl-D)"},
};

constexpr std::string_view kNamesSql =
    "select name from sqlite_schema where type in ('table', 'view') and name not like 'sqlite~_%' "
    "escape '~' union select c.name from sqlite_schema t, pragma_table_info(t.name) c where t.type "
    "in ('table', 'view')";
constexpr int kReadDepthMax = 16;

}  // namespace

int SqlShell::command(const SqlPiece& piece) {
  const auto split = split_words(piece.text);
  if (!split) return report_error(piece.line, split.error().message, kUsage);
  const std::string name = split->front() == ".exit" ? ".quit" : split->front();
  const Words words = Words(*split).subspan(1);
  const auto found = std::ranges::find(kSqlCommands, name, &SqlCommand::name);
  if (found == kSqlCommands.end()) {
    std::vector<std::string_view> names;
    names.reserve(kSqlCommands.size());
    for (const SqlCommand& one : kSqlCommands) names.push_back(one.name);
    const std::string_view near = nearest(name, names);
    return report_error(piece.line,
                        fmt::format("Unknown command {}. {}", clean(name),
                                    near.empty() ? ".help lists the commands."
                                                 : fmt::format("Did you mean {}?", near)),
                        kUsage);
  }
  const auto usage = [&] {
    return report_error(piece.line, fmt::format("Usage: {} {}", found->name, found->arguments),
                        kUsage);
  };
  if (name == ".import") return import(words, piece);
  if (name == ".dump") return dump(words, piece);
  const size_t most = found->arguments.empty() ? 0 : 1;
  if (words.size() > most ||
      (words.empty() && !found->arguments.empty() && !found->arguments.starts_with('[')))
    return usage();
  if (name == ".tables") return show_tables(words);
  if (name == ".schema") return show_schema(words);
  if (name == ".read") return read(words[0], piece);
  if (name == ".partitions") return show_partitions();
  if (found->arguments == "on|off" && words[0] != "on" && words[0] != "off") return usage();
  if (name == ".mode") {
    const auto mode = sql_mode(words[0]);
    if (!mode)
      return report_error(
          piece.line, "The modes are list, column, table, box, csv, spreadsheet, json and line.",
          kUsage);
    mode_ = *mode;
  }
  if (name == ".headers") headings_ = words[0] == "on";
  if (name == ".stale") session_.set_stale(words[0] == "on");
  if (name == ".split") set_split(words[0] == "on");
  if (name == ".quit") quit_ = true;
  if (name == ".help")
    for (const SqlCommand& one : kSqlCommands)
      out_.line(
          fmt::format("{:<32}{}", fmt::format("{} {}", one.name, one.arguments), one.summary));
  return kDone;
}

OrExit<json::Value> SqlShell::page_of(std::string_view sql, const json::Value* args, bool whole) {
  if (const int code = run_pending(); code != kDone) return code;
  if (open_)
    open_->transaction.add({std::string(sql), args ? std::optional(*args) : std::nullopt, 0});
  const auto answer = open_ ? open_->transaction.run() : session_.query_even_if_behind(sql, args);
  if (open_ && source_.at_prompt) open_->transaction.remove_last();
  if (!answer || !answer->ok) return failed(answer, {}, "");
  const json::Value& page = open_ ? member(answer->body, "results").items.back() : answer->body;
  if (!whole || !member_true(page, "more")) return page;
  return report_error(0, "The schema is larger than one response (4 MiB), so it cannot be listed.");
}

OrExit<std::vector<json::Value>> SqlShell::rows_of(std::string_view sql, const json::Value* args) {
  PTWOP_TRY(const json::Value page, page_of(sql, args, true));
  return member(page, "rows").items;
}

OrExit<std::vector<ImportColumn>> SqlShell::describe(const std::string& table) {
  const json::Value name = text_list({table});
  PTWOP_TRY(const json::Value page, page_of(kTableColumnsSql, &name, true));
  return table_columns(page);
}

OrExit<std::vector<std::string>> SqlShell::columns_of(const std::string& table) {
  PTWOP_TRY(const auto columns, describe(table));
  std::vector<std::string> names;
  names.reserve(columns.size());
  for (const ImportColumn& column : columns) names.push_back(sql_quoted_name(column.name));
  return names;
}

int SqlShell::show_tables(Words words) {
  const json::Value like = text_list({words.empty() ? "%" : words[0]});
  PTWOP_TRY(
      const auto rows,
      rows_of("select name from sqlite_schema where type in ('table', 'view') and name not like "
              "'sqlite~_%' escape '~' and name like ? order by 1",
              &like));
  std::vector<std::string> names;
  names.reserve(rows.size());
  for (const json::Value& row : rows) names.push_back(clean(row.items[0].text));
  out_.write(in_columns(names, out_.terminal() ? out_.columns() : 1));
  return kDone;
}

int SqlShell::show_schema(Words words) {
  const json::Value table = text_list({words.empty() ? "" : words[0]});
  PTWOP_TRY(const auto rows,
            rows_of("select sql from sqlite_schema where sql is not null and name not like "
                    "'sqlite~_%' escape '~' and (?1 = '' or lower(tbl_name) = lower(?1)) "
                    "order by rowid",
                    &table));
  for (const json::Value& row : rows) print_sql(sql_terminated(row.items[0].text));
  return kDone;
}

int SqlShell::show_partitions() {
  std::string after;
  do {
    const auto answer = session_.partitions(after);
    if (!answer || !answer->ok) return failed(answer, {}, "");
    if (mode_ == SqlMode::answer)
      out_.line(clean_json(to_json(answer->body)));
    else
      out_.write(render_human(answer->body, out_.columns()));
    after = member_text(answer->body, "next");
  } while (!after.empty() && out_.flush());
  return kDone;
}

int SqlShell::import(Words words, const SqlPiece& piece) {
  if (std::ranges::find(words, "--help") != words.end()) {
    out_.write(import_help());
    return kDone;
  }
  auto options = parse_import_options(words);
  if (!options) return report_error(piece.line, options.error().message, kUsage);
  if (open_)
    return report_error(
        piece.line,
        "A transaction is open, but .import runs its own transactions: COMMIT or ROLLBACK first.",
        kUsage);
  if (const auto copy = spool_if_needed(options->file.source, false); !copy)
    return report_error(piece.line, copy.error().message + " Nothing was written.", kUsage);
  out_.flush();
  const TableLoadResult done = load_table(session_, *options);
  if (done.exit_code != kDone) return report_error(piece.line, done.failure, done.exit_code);
  if (source_.at_prompt || ::isatty(STDERR_FILENO) == 1)
    note(fmt::format("Imported {} into {}.", counted(done.written, "row"), options->file.table));
  return kDone;
}

int SqlShell::read(const std::string& path, const SqlPiece& piece) {
  if (depth_ == kReadDepthMax)
    return report_error(piece.line,
                        ".read is nested too deeply. Check whether a file reads itself.", kUsage);
  const files::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file)
    return report_error(
        piece.line, fmt::format("{} cannot be opened: {}.", path, std::strerror(errno)), kUsage);
  ++depth_;
  const int code = run_file(file.get(), path);
  --depth_;
  return code;
}

std::vector<std::string> SqlShell::complete(std::string_view before, size_t& begin) {
  if (before.starts_with(".read ") || before.starts_with(".import ")) {
    begin = before.rfind(' ') + 1;
    std::vector<std::string> paths = paths_like(before.substr(begin));
    std::erase_if(paths, [&](const std::string& path) {
      return !path.starts_with(before.substr(begin)) || clean(path) != path;
    });
    if (!paths.empty()) return paths;
  }
  begin = sql_last_word(before);
  std::vector<std::string> names, commands;
  for (const SqlCommand& command : kSqlCommands) commands.emplace_back(command.name);
  if (before.empty() || before[begin < before.size() ? begin : 0] != '.')
    if (const auto answer = session_.query_stale(kNamesSql); answer && answer->ok)
      for (const json::Value& row : member(answer->body, "rows").items)
        // Do not offer names that contain control characters.
        if (!row.items.empty() && clean(row.items[0].text) == row.items[0].text)
          names.push_back(row.items[0].text);
  return sql_candidates(before, names, commands);
}

}  // namespace ptwop::ctl
