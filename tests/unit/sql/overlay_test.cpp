#include "sql/sqlite/overlay.h"

#include <doctest/doctest.h>

#include <random>

#include "stored.h"

using namespace ptwop;

TEST_CASE("changes are what differs, near ranges as one") {
  const Bytes before(sql::kPageBytes, 'a');
  const auto ranges = [&](const Bytes& now) {
    std::vector<sql::Range> out;
    sql::append_ranges(out, 7, before, now);
    return out;
  };
  CHECK(ranges(before).empty());
  Bytes now = before;
  now[0] = now[5] = now[100] = now[sql::kPageBytes - 1] = 'b';
  const auto found = ranges(now);
  REQUIRE(found.size() == 3);
  CHECK(found[0].offset == 0);
  CHECK(found[0].bytes == "baaaab");
  CHECK(found[1].offset == 100);
  CHECK(found[2].offset == sql::kPageBytes - 1);
  CHECK(ranges(Bytes(sql::kPageBytes, 'c')).size() == 1);
}

TEST_CASE("whoever applies the changes has the same pages") {
  std::mt19937 random(5);
  test::StoredPages stored;
  for (int round = 0; round < 300; ++round) {
    sql::Overlay overlay;
    overlay.begin(std::make_shared<test::StoredPages>(stored));
    for (unsigned step = random() % 12; step > 0; --step) {
      if (random() % 5 == 0) {
        overlay.truncate(random() % (overlay.count() + 1));
        continue;
      }
      const uint32_t number = random() % (overlay.count() + 2) + 1;
      Bytes page = *overlay.page(number);
      for (unsigned i = random() % 60; i > 0; --i)
        page[random() % page.size()] = static_cast<char>(random() % 3);
      REQUIRE(overlay.write(number, page).ok());
    }
    test::StoredPages expected;
    for (uint32_t i = 1; i <= overlay.count(); ++i) expected.pages.push_back(*overlay.page(i));
    stored.apply(*overlay.take_changes());
    REQUIRE(stored.pages == expected.pages);
  }
}

TEST_CASE("a database does not grow by what nobody wrote") {
  sql::Overlay overlay;
  overlay.begin(std::make_shared<test::StoredPages>());
  REQUIRE(overlay.write(67'305'602, Bytes(sql::kPageBytes, 'x')).ok());
  const auto changes = overlay.take_changes();
  REQUIRE(!changes);
  CHECK(changes.error().code == Code::corrupt);
}
