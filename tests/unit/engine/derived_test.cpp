// Which stored responses of a `tables` channel a purge must erase.
#include "engine/common/derived.h"

#include <doctest/doctest.h>

using ptwop::engine::content_of;
using ptwop::engine::ResponseContent;

// The texts have the form that is stored since format 6.
TEST_CASE("a stored response has rows if any of its statements returned one") {
  for (
      const char* text : {
          R"({"results":[{"changed":1,"last_id":null,"columns":["a"],"rows":[["x"]],"more":false}],)",
          R"({"results":[{"changed":1},{"rows":[]},{"rows":[[null]]}],"session":{"changes":1},)",
          R"({"results":[{"columns":["a","a"],"rows":[[9e999,{"/":{"bytes":"AP8"}}]]}],)",
          R"({"results":[{"rows": [ [1] ]}],)",
      }) {
    CAPTURE(text);
    CHECK(content_of({text, 1}) == ResponseContent::rows);
  }
}

TEST_CASE("counts, commits, failures and erased responses have no rows") {
  CHECK(content_of({}) == ResponseContent::no_rows);
  for (const char* text : {
           "",
           "failed",
           "{",
           R"({"results":[],)",
           R"({"results":[{"changed":2,"last_id":7}],"session":{"changes":2},)",
           R"({"results":[{"changed":0,"columns":["\"rows\":[["],"rows":[],"more":false}],)",
       }) {
    CAPTURE(text);
    CHECK(content_of({text, 1}) == ResponseContent::no_rows);
  }
}

TEST_CASE("a stored response that cannot be decoded may have rows") {
  CHECK(content_of({R"({"results":[{"rows":[["x)", 1}) == ResponseContent::unreadable);
}
