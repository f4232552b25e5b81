#include "ctl/csv/reader.h"

#include <doctest/doctest.h>

#include "ctl/csv/cells.h"

using namespace ptwop;
using namespace ptwop::ctl;

namespace {

using CsvRows = std::vector<std::string>;

/// "line cell|cell" of each row, or what is wrong.
CsvRows csv(std::string_view input, size_t bytes, CsvFormat format = {}) {
  CsvReader reader(format);
  CsvRows out;
  for (size_t at = 0;;) {
    auto row = reader.next();
    if (!row) return {row.error().message};
    if (*row) {
      out.push_back(std::to_string((*row)->line));
      for (const std::string& cell : (*row)->cells)
        out.back() += (&cell == &(*row)->cells.front() ? " " : "|") + cell;
    } else if (at >= input.size() + bytes) {
      return out;
    } else {
      reader.add(input.substr(std::min(at, input.size()), bytes));
      if (at >= input.size()) reader.finish();
      at += bytes;
    }
  }
}

}  // namespace

TEST_CASE("rows of CSV") {
  for (const size_t bytes : {1, 2, 5, 100}) {
    CHECK(csv("a,b\r\n1,\n\n\"x,\"\"y\"\"\r\nz\",5\" wide", bytes) ==
          CsvRows{"1 a|b", "2 1|", "4 x,\"y\"\r\nz|5\" wide"});
    CHECK(csv("\"\"\n,\n", bytes) == CsvRows{"1 ", "2 |"});
    CHECK(csv("a\n\"b\nc", bytes)[0].starts_with("line 2: a quote"));
    CHECK(csv("a\n\"b\"c\n", bytes)[0].starts_with("line 2: there is text"));
  }
}

TEST_CASE("CSV in other formats") {
  for (const size_t bytes : {1, 2, 5, 100}) {
    CHECK(csv("a,b\r1,\"x\ry\"\r\r\n2,z\r", bytes) == CsvRows{"1 a|b", "2 1|x\ry", "5 2|z"});
    CHECK(csv("a,b;\"c;d\"", bytes, {';'}) == CsvRows{"1 a,b|c;d"});
    CHECK(csv("a , \" b, c \" , d e ", bytes, {',', true}) == CsvRows{"1 a| b, c |d e"});
    CHECK(csv("a , b ", bytes) == CsvRows{"1 a | b "});
    CHECK(csv("\"title\r\n\r\na,b", bytes, {',', false, 3}) == CsvRows{"3 a|b"});
    CHECK(csv("\"a\nb\",\"c\nd", bytes)[0].starts_with("line 2: a quote"));
  }
}

TEST_CASE("a CSV row is refused at the size limit, before the input ends") {
  const std::string largest(1 << 20, 'x');
  CHECK(csv(largest + "\n" + largest, 1 << 16).size() == 2);
  for (const std::string& row : {'"' + largest + 'x', largest + 'x', largest + ','}) {
    CsvReader reader;
    reader.add("\n" + row);
    const auto refused = reader.next();
    REQUIRE_FALSE(refused);
    CHECK(refused.error().message.starts_with("line 2: "));
    CHECK(refused.error().message.find("1 MiB") != std::string::npos);
  }
}

TEST_CASE("numbers as spreadsheets write them") {
  CHECK(plain_number("-1,234,567.50", '.') == "-1234567.50");
  CHECK(plain_number("1.234,5", ',') == "1234.5");
  CHECK(plain_number("1\u00a0234,5", ',') == "1234.5");
  CHECK(plain_number("1'234.5", '.') == "1234.5");
  CHECK(plain_number("\u22121,5E-3", ',') == "-1.5e-3");
  CHECK(plain_number("+.5", '.') == ".5");
  CHECK(plain_number("9007199254740993", '.') == "9007199254740993");
  CHECK(plain_number("1,234", '.') == "1234");
  CHECK(plain_number("1,234", ',') == "1.234");
  for (const char* text : {"", ".", "-", "e5", "1e", "1,5", "0,123", "1234,567", "1,2345",
                           "1,234 567", "1.2.3", "12 kg", "$5", "5%", "0x10"}) {
    CAPTURE(text);
    CHECK_FALSE(plain_number(text, '.'));
  }
}
