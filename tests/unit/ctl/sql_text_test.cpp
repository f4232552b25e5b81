#include "ctl/sql/text.h"

#include <doctest/doctest.h>

#include "ctl/sql/characters.h"
#include "ctl/sql/rows.h"

using namespace ptwop;
using namespace ptwop::ctl;

namespace {

using Strings = std::vector<std::string>;

/// "line text" of each piece, read by so many bytes; at the end "open" where a quote is.
Strings pieces(std::string_view input, size_t bytes) {
  SqlText text;
  Strings out;
  const auto take = [&] {
    while (const auto piece = text.next())
      out.push_back(std::to_string(piece->line) + (piece->command ? "!" : " ") + piece->text);
  };
  for (size_t at = 0; at < input.size(); at += bytes) {
    text.add(input.substr(at, bytes));
    take();
  }
  text.finish();
  take();
  if (text.never_closed()) out.emplace_back("open");
  return out;
}

/// The same however it comes.
Strings pieces(std::string_view input) {
  const Strings whole = pieces(input, input.size() + 1);
  for (const size_t bytes : {1, 2, 3, 7}) CHECK(pieces(input, bytes) == whole);
  return whole;
}

}  // namespace

TEST_CASE("statements end at their semicolon") {
  CHECK(pieces("select 1; select 2;\n select 3") ==
        Strings{"1 select 1", "1 select 2", "2 select 3"});
  CHECK(pieces(";;\n ; \n") == Strings{});
  CHECK(pieces("select ';', \";\", `;`, [;] -- ;\n, 'it''s;' /* ; */;x") ==
        Strings{"1 select ';', \";\", `;`, [;] -- ;\n, 'it''s;' /* ; */", "2 x"});
  CHECK(pieces("-- a\n/* b\n */ select 1;") == Strings{"3 select 1"});
  CHECK(pieces("select 1 - -1 / 2;") == Strings{"1 select 1 - -1 / 2"});
  CHECK(pieces("\n\nselect 'a;\nb") == Strings{"open"});
}

TEST_CASE("a trigger ends with its END") {
  const std::string trigger =
      "create temp trigger t after insert on a begin\n update a set b = case c when 1 then 2 "
      "end;\n "
      "select 1; end";
  CHECK(pieces(trigger + ";select 2;") == Strings{"1 " + trigger, "3 select 2"});
  CHECK(pieces("explain " + trigger + ";x") == Strings{"1 explain " + trigger, "3 x"});
  CHECK(pieces("create table trigger_(a); end;") == Strings{"1 create table trigger_(a)", "1 end"});
}

TEST_CASE("a line with a dot is a command") {
  CHECK(pieces(".mode csv\nselect 1;\n.import 'a;b' t\n# no\n.quit") ==
        Strings{"1!.mode csv", "2 select 1", "3!.import 'a;b' t", "5!.quit"});
  CHECK(pieces("select\n.5;") == Strings{"1 select\n.5"});
}

TEST_CASE("CR and CRLF end lines; inside quotes CRLF is data only in a script with LF line ends") {
  CHECK(pieces("-- a\rselect 1; -- b\r.mode csv\r# c\rselect -- d\r2;\r") ==
        Strings{"2 select 1", "3!.mode csv", "5 select -- d\n2"});
  CHECK(pieces("-- a\r\n\r\nselect /*\r\n*/ 'x\r\ny\rz',\r\n\"q\r\n\";\r\n.quit\r\n") ==
        Strings{"3 select /*\n*/ 'x\ny\rz',\n\"q\n\"", "9!.quit"});
  CHECK(pieces("begin;\nselect 'x\r\ny';") == Strings{"1 begin", "2 select 'x\r\ny'"});
}

TEST_CASE("a byte-order mark between statements and a semicolon after a command are dropped") {
  CHECK(pieces("a;\n\ufeffbegin;\ufeff-- b;\n\ufeff.read c;\n.read d\\;") ==
        Strings{"1 a", "2 begin", "3!.read c", "4!.read d\\;"});
}

TEST_CASE("characters that SQLite would misread") {
  const auto found = [](std::string sql) {
    const auto bad = find_bad_character({5, std::move(sql)});
    return bad ? std::to_string(bad->line) + ' ' + bad->message : "";
  };
  CHECK(
      found("create table t(\nid\u00a0int)").starts_with("6 \"id\u00a0int\" contains a no-break"));
  CHECK(found("select \u2018a\u2019").find("typographic quote (U+2018)") != std::string::npos);
  CHECK(found("select 1 \u2014note").find("typographic dash") != std::string::npos);
  CHECK(found("select\n'\n\xe9'").starts_with("7 The line is not valid UTF-8"));
  CHECK(found(std::string("select 1\0x", 10)).starts_with("5 The line contains a NUL"));
  CHECK(found("select '\u2018\u00a0', \"\u00a0\", owner\u2019s, größe -- \u201c\u00a0").empty());
  CHECK(for_script("create table t(a\u00a0b, c -- d\re\r\n)") ==
        "create table t(\"a\u00a0b\", c -- d e\r\n)");
}

TEST_CASE("what a statement does") {
  CHECK(sql_kind("SELECT 1") == SqlKind::query);
  CHECK(sql_kind("/* x */ values (1)") == SqlKind::query);
  CHECK(sql_kind("with a(x) as (select 1) select * from a") == SqlKind::query);
  CHECK(sql_kind("with a as (select 1) insert into t select * from a") == SqlKind::write);
  CHECK(sql_kind("insert into t select 1") == SqlKind::write);
  CHECK(sql_kind("pragma table_info(t)") == SqlKind::query);
  CHECK(sql_kind("pragma user_version") == SqlKind::query);
  CHECK(sql_kind("pragma user_version = 3") == SqlKind::write);
  CHECK(sql_kind("PRAGMA foreign_keys=OFF") == SqlKind::flag);
  CHECK(sql_kind("pragma main.'Recursive_Triggers'(1)") == SqlKind::flag);
  CHECK(sql_pragma_name("pragma main.'Recursive_Triggers'(1)") == "recursive_triggers");
  CHECK(sql_kind("pragma recursive_triggers") == SqlKind::query);
  CHECK(sql_kind("pragma incremental_vacuum") == SqlKind::write);
  CHECK(sql_kind("begin immediate") == SqlKind::begin);
  CHECK(sql_kind("end transaction") == SqlKind::commit);
  CHECK(sql_kind("rollback transaction name to a") == SqlKind::rollback_to);
  CHECK(sql_kind("rollback") == SqlKind::rollback);
  CHECK(sql_kind("rollback transaction to a") == SqlKind::rollback_to);
  CHECK(sql_kind("INSERT INTO sqlite_schema(type) VALUES('table')") == SqlKind::edits_schema);
  CHECK(sql_kind("INSERT INTO sqlite_sequence VALUES('t', 1)") == SqlKind::write);
  CHECK(sql_kind("CREATE TABLE IF NOT EXISTS sqlite_sequence(name,seq)") == SqlKind::edits_schema);
}

TEST_CASE("names and what completes them") {
  CHECK(sql_name("people") == "people");
  CHECK(sql_name("größe") == "größe");
  CHECK(sql_name("order") == "\"order\"");
  CHECK(sql_name("a \"b\"") == "\"a \"\"b\"\"\"");
  CHECK(sql_name("2x") == "\"2x\"");
  const Strings names = {"people", "People 2", "id"}, commands = {".tables", ".schema"};
  CHECK(sql_candidates("select * from peo", names, commands) == Strings{"people"});
  CHECK(sql_candidates("select \"Peo", names, commands) == Strings{"\"People 2\"", "\"people\""});
  CHECK(sql_candidates("SEL", names, commands) == Strings{"SELECT"});
  CHECK(sql_candidates("sel", names, commands) == Strings{"select"});
  CHECK(sql_candidates(".t", names, commands) == Strings{".tables"});
  CHECK(sql_candidates(".schema i", names, commands) == Strings{"id"});
  CHECK(sql_last_word("select t.na") == 9);
}

TEST_CASE("rows as they are shown") {
  const auto answer = json::parse(
      R"({"columns":["a","long"],"rows":[[1,"x\u001b[2J"],[null,{"/":{"bytes":"AP8"}}]],"more":false})");
  REQUIRE(answer);
  CsvWriter writer(true);
  const auto shown = [&](SqlMode mode, bool terminal = true) {
    return sql_rows(*answer, mode, true, terminal, writer);
  };
  CHECK(shown(SqlMode::column) == "a  long\n-  ----------\n1  x\\u001b[2J\n   x'00ff'\n");
  CHECK(shown(SqlMode::list) == "a|long\n1|x\\u001b[2J\n|x'00ff'\n");
  CHECK(shown(SqlMode::list, false) == "a|long\n1|x\x1b[2J\n|x'00ff'\n");
  CHECK(shown(SqlMode::line) == "   a = 1\nlong = x\\u001b[2J\n\n   a = \nlong = x'00ff'\n");
  CHECK(
      shown(SqlMode::json) ==
      "[{\"a\":1,\"long\":\"x\\u001b[2J\"},\n{\"a\":null,\"long\":{\"/\":{\"bytes\":\"AP8\"}}}]\n");
  CHECK(sql_rows(*answer, SqlMode::table, false, true, writer) ==
        "+---+------------+\n| 1 | x\\u001b[2J |\n|   | x'00ff'    |\n+---+------------+\n");
  CHECK(shown(SqlMode::csv).find('\x1b') == std::string::npos);
  const auto bytes =
      json::parse(R"({"columns":["b"],"rows":[[{"/":{"bytes":"AP8"}}]],"more":false})");
  REQUIRE(bytes);
  CHECK(sql_rows(*bytes, SqlMode::raw, true, false, writer) == std::string("\0\xff", 2));
  CHECK(in_columns({"a", "bb", "c"}, 7) == "a   c\nbb\n");
}
