#include "ctl/times.h"

#include <doctest/doctest.h>

#include <cstdlib>
#include <ctime>
#include <string>

using namespace ptwop::ctl;

namespace {

constexpr int64_t kNowMs = 1'797'768'000'000;  // 2026-12-20 12:00 UTC

/// 0: none.
int64_t moment(const std::string& text) {
  const auto ms = moment_from("to", text, kNowMs);
  return ms ? *ms : 0;
}

/// The clock on the wall of another place.
struct In {
  explicit In(const char* zone) {
    ::setenv("TZ", zone, 1);
    ::tzset();
  }
  ~In() {
    ::unsetenv("TZ");
    ::tzset();
  }
};

}  // namespace

TEST_CASE("so long ago, a number, or by the clock on the wall") {
  const In berlin("CET-1CEST,M3.5.0,M10.5.0/3");
  CHECK(moment("10m") == kNowMs - 600'000);
  CHECK(moment("2h") == kNowMs - 7'200'000);
  CHECK(moment("30d") == kNowMs - 2'592'000'000);
  CHECK(moment("0s") == kNowMs);
  CHECK(moment("1797768000000") == kNowMs);
  CHECK(moment("2026-12-20 13:00") == kNowMs);
  CHECK(moment("2026-12-20T13:00:00") == kNowMs);
  CHECK(moment("2026-12-20 13:00:30") == kNowMs + 30'000);
  CHECK(moment("2026-12-20") == kNowMs - 13LL * 3'600'000);
  CHECK(moment("2026-07-01 14:00") == 1'782'907'200'000);  // in summer
}

TEST_CASE("what is no time") {
  const In utc("UTC");
  for (const char* wrong :
       {"", "yesterday", "m", "-10m", "1.5h", "10 m", "2026-12-19 25:00", "2026-02-30",
        "2026-12-19 14:00 ", "2026-12-19 14:00Z", "19.12.2026", "99999999999999999999", "99999d"}) {
    CAPTURE(wrong);
    CHECK(moment(wrong) == 0);
  }
  CHECK(moment_from("to", "soon", kNowMs).error().message.starts_with("to takes a time ago"));
}
