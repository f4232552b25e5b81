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

TEST_CASE("status claims no more than the daemon has reported") {
  Overview overview;
  const auto shows = [&](std::string_view text) {
    return status_text(overview, 0, 200).find(text) != std::string::npos;
  };
  const auto add = [&](const char* channel) { overview.channels.push_back(*json::parse(channel)); };
  add(R"({"name":"a","type":"kv","sync":"local","only_here":0})");
  CHECK(shows("Sync      no channel has another member\nOnly here nothing\n"));
  add(R"({"name":"b","type":"kv","sync":"caught_up","only_here":0})");
  CHECK(shows("Sync      caught up"));

  SUBCASE("a backlog and an only copy") {
    add(R"({"name":"c","type":"kv","sync":"behind","unapplied":509,"only_here":2})");
    CHECK(shows("Sync      behind in c "));
    CHECK(shows("509 not applied yet"));
    CHECK(shows("Only here 2 batches that no other replica has confirmed, in c\n"));
  }
  SUBCASE("a channel without details") {
    add(R"({"name":"c","type":"kv"})");
    CHECK(shows("Sync      unknown in c "));
    CHECK(shows("Only here unknown\n"));
  }
  SUBCASE("channels that were not read") {
    overview.channels_left = 5;
    CHECK(shows("Sync      5 channels not checked"));
    CHECK(shows("Only here unknown\n"));
  }
  SUBCASE("a daemon that is starting") {
    overview = {.is_listed = false};
    CHECK(shows("Sync      unknown"));
    CHECK_FALSE(shows("No channels yet"));
    CHECK_FALSE(shows("0 not received yet"));
  }
}
