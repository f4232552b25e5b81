#include "ctl/status.h"

#include <doctest/doctest.h>

using namespace ptwop;
using namespace ptwop::ctl;

TEST_CASE("of many channels those that are on their way come first") {
  Overview overview;
  for (int i = 0; i < 30; ++i)
    overview.channels.push_back(
        *json::parse(R"({"name":"c)" + std::to_string(i) + R"(","type":"kv","nodes":1,"missing":)" +
                     (i == 25 ? "7" : "0") + R"(,"readable":true,"writable":true,"peers":[]})"));
  const std::string text = status_text(overview, 0, 80);
  CHECK(text.find("7 not received yet") != std::string::npos);
  CHECK(text.find("\nc25 ") < text.find("\nc0 "));
  CHECK(text.find("\nc0 ") < text.find("\nc1 "));
  CHECK(text.find("\nc29 ") == std::string::npos);
  CHECK(text.find("and 10 more") != std::string::npos);
}

TEST_CASE("a channel says what it takes") {
  Overview overview;
  overview.channels = {*json::parse(
      R"({"name":"c","type":"kv","nodes":1,"missing":0,"readable":true,"writable":true,"peers":[],
          "space":{"state":1048576,"nodes":19922944,"kubo":2048}})")};
  CHECK(status_text(overview, 0, 80).find("never  20 MiB  2 KiB\n") != std::string::npos);
}
