#include "ctl/progress.h"

#include <doctest/doctest.h>

using namespace ptwop;

TEST_CASE("progress is a bar of what is here and what is missing") {
  const auto line = [](const char* info, size_t columns = 80) {
    return ctl::nodes_line(*json::parse(info), columns);
  };
  CHECK(line(R"({"name":"notes","nodes":50,"missing":150})") ==
        "notes: [#####---------------]  25 %, 50 of 200 batches");
  CHECK(line(R"({"name":"notes","nodes":0,"missing":1})", 10) ==
        "notes: [-]   0 %, 0 of 1 batches");
  CHECK(line(R"({"name":"notes","nodes":7,"missing":0})") ==
        "notes: 7 batches received; waiting for more");
  CHECK(line(R"({"name":"\u001b[2J","nodes":-1,"missing":-9223372036854775808})").find('\x1b') ==
        std::string::npos);
}

TEST_CASE("an index build is a bar of its documents, once they are counted") {
  const auto line = [](const char* info) { return ctl::index_line(*json::parse(info), 80); };
  CHECK(line(R"({"paths":[],"building":{"paths":["/age"],"done":50,"total":200}})") ==
        "/age: [#####---------------]  25 %, 50 of 200 documents");
  CHECK(line(R"({"paths":[],"building":{"paths":["/age"],"done":0,"total":0}})") ==
        "/age: counting documents");
  CHECK(line(R"({"paths":["/age"]})").empty());
}

TEST_CASE("work is a bar of its bytes, where it is known how many there are") {
  const auto line = [](const char* info) { return ctl::work_line(*json::parse(info), 80); };
  CHECK(line(R"({"work":{"method":"system.backup","done_bytes":3145728,"bytes":7340032}})") ==
        "system.backup: [########------------]  42 %, 3 of 7 MiB");
  CHECK(line(R"({"work":{"method":"system.backup","done_bytes":9,"bytes":8}})") ==
        "system.backup: [####################] 100 %, 0 of 0 MiB");
  CHECK(line(R"({"work":{"method":"channel.export","done_bytes":3145728,"bytes":0}})") ==
        "channel.export: 3 MiB");
  CHECK(line(R"({"work":null})").empty());
  CHECK(line("{}").empty());
}
