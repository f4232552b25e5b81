#include "ctl/csv/writer.h"

#include <doctest/doctest.h>

#include "ctl/values.h"

using namespace ptwop;
using namespace ptwop::ctl;

namespace {

/// `rows` is JSON.
std::string csv_of(const std::string& rows, CsvStyle style, bool terminal = false) {
  const auto result = json::parse(R"({"columns":["a"],"rows":)" + rows + "}");
  REQUIRE(result);
  return CsvWriter(terminal).format(*result, style, false);
}

/// One cell, given as JSON, without byte-order mark and line end.
std::string spreadsheet_cell(const std::string& cell) {
  const std::string line = csv_of("[[" + cell + "]]", CsvStyle::spreadsheet);
  REQUIRE(line.starts_with("\xef\xbb\xbf"));
  return line.substr(3, line.size() - 5);
}

}  // namespace

TEST_CASE("exact CSV quotes cells and changes none") {
  CHECK(csv_of(R"([["a,b","say \"hi\"","x\ny",null,"","007",-1.5,"a;b"]])", CsvStyle::exact) ==
        "\"a,b\",\"say \"\"hi\"\"\",\"x\ny\",,,007,-1.5,a;b\r\n");
  CHECK(csv_of(R"([["\u001b[2J"],[2]])", CsvStyle::exact, true) == "\\u001b[2J\n2\n");
}

TEST_CASE("a row with one empty cell is not an empty line") {
  CHECK(csv_of(R"([[null],[""]])", CsvStyle::exact) == "\"\"\r\n\"\"\r\n");
}

TEST_CASE("text that a spreadsheet would run or convert gets an apostrophe") {
  for (const std::string text : {"=1+1",
                                 "+49 30 1234",
                                 "-1+1",
                                 "- item",
                                 "@SUM(A1)",
                                 "  =A1",
                                 "＝A1",
                                 "'quoted",
                                 "007",
                                 "1.10",
                                 "-0",
                                 "1e5",
                                 ".5",
                                 " 5",
                                 "50%",
                                 "$5",
                                 "5 €",
                                 "(5)",
                                 "1/2",
                                 "2026-12-19",
                                 "2026-12-19T14:00:00Z",
                                 "12:30 PM",
                                 "SEPT2",
                                 "1 May",
                                 "1234567890123456",
                                 "true",
                                 "#N/A",
                                 "#REF!"}) {
    CAPTURE(text);
    CHECK(spreadsheet_cell('"' + text + '"') == "'" + text);
  }
  CHECK(spreadsheet_cell(R"("\t=1")") == "\"'\t=1\"");
  CHECK(spreadsheet_cell(R"("\r=1")") == "\"'\r=1\"");
  CHECK(spreadsheet_cell(R"("a;=1")") == "\"a;=1\"");
}

TEST_CASE("other text, and numbers that survive a spreadsheet, are unchanged") {
  for (const std::string text : {"Zoë", "a=b", "a@b.c", "Chapter 12", "A1", "May", "#tag", "[1]",
                                 "0", "-5", "21.5", "123456789012345"}) {
    CAPTURE(text);
    CHECK(spreadsheet_cell('"' + text + '"') == text);
  }
  for (const std::string number :
       {"-5", "-999999999999999", "1.0", "-1e-07", "0.30000000000000004"})
    CHECK(spreadsheet_cell(number) == number);
}

TEST_CASE("numbers that a spreadsheet cannot hold become text") {
  for (const std::string number : {"1000000000000001", "-9223372036854775808", "9e999", "-9e999"}) {
    CHECK(spreadsheet_cell(number) == "'" + number);
    CHECK(csv_of("[[" + number + "]]", CsvStyle::exact) == number + "\r\n");
  }
}
