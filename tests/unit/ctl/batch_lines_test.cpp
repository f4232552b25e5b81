#include "ctl/batch_lines.h"

#include <doctest/doctest.h>

#include <vector>

#include "base/limits.h"

using namespace ptwop;
using namespace ptwop::ctl;

namespace {

using Texts = std::vector<std::string>;

/// "number text" of each request, read in pieces of that size.
Texts requests(std::string_view input, size_t piece) {
  BatchLines lines;
  Texts out;
  const auto take = [&] {
    while (lines.ready()) {
      const BatchText text = lines.take();
      const char* state = text.state == BatchText::State::whole      ? " "
                          : text.state == BatchText::State::too_long ? " too long"
                                                                     : " never closed";
      out.push_back(std::to_string(text.number) + state +
                    (text.state == BatchText::State::whole ? text.text : ""));
    }
  };
  for (size_t at = 0; at < input.size(); at += piece) {
    REQUIRE(lines.add(input.substr(at, piece)));
    take();
  }
  REQUIRE(lines.finish());
  take();
  CHECK(lines.at_end());
  return out;
}

}  // namespace

TEST_CASE("a quoted text goes over several lines") {
  for (const size_t piece : {1, 2, 7, 1000}) {
    CAPTURE(piece);
    CHECK(requests("a 'x\ny' z\r\nb \"1\r\n#2\n\"\nc", piece) ==
          Texts{"1 a 'x\ny' z", "3 b \"1\n#2\n\"", "6 c"});
    CHECK(requests("put value='{\n}'\nb", piece) == Texts{"1 put value='{\n}'", "3 b"});
    CHECK(requests("a \"\\\"\n\\\\\"\nb", piece) == Texts{"1 a \"\\\"\n\\\\\"", "3 b"});
    CHECK(requests("", piece).empty());
    CHECK(requests("\n\n", piece) == Texts{"1 ", "2 "});
  }
}

TEST_CASE("what is no quote ends with its line") {
  for (const char* line :
       {"# don't", "{\"method\": \"m", "say it's", "say \\'x", "C:\\", "a 'b' c'd"}) {
    CAPTURE(line);
    CHECK(requests(std::string(line) + "\nb", 3) == Texts{"1 " + std::string(line), "2 b"});
  }
}

TEST_CASE("nothing within a quote that is never closed, or that is too long, is a request") {
  CHECK(requests("a\nb 'x\nkv del notes kept\n", 5) == Texts{"1 a", "2 never closed"});
  const std::string line = std::string(1000, 'x') + "\n";
  std::string much = "a 'x\n";
  size_t lines = 1;
  for (; much.size() < limits::kRequestBytesMax + 100'000; ++lines) much += line;
  CHECK(requests(much + "' b\nc", 64 << 10) ==
        Texts{"1 too long", std::to_string(lines + 2) + " c"});
}

TEST_CASE("a CR ends a line, except inside a quoted text") {
  for (const size_t piece : {1, 2, 1000})
    CHECK(requests("# note\ra 'x\ry'\rb\r", piece) == Texts{"1 # note", "2 a 'x\ry'", "3 b"});
}
