#include "rpc/feed_cursor.h"

#include <doctest/doctest.h>

using namespace ptwop;

namespace {

list::ListId numbered_list(size_t number) {
  return list::ListId::from(ipld::sha256(std::to_string(number)));
}

/// A cursor in the middle of a page, and the channel after 200 more writers have joined.
struct ManyLists {
  ManyLists() {
    for (size_t number = 0; number < 1'000; ++number) {
      at.clock[numbered_list(number)].number = 1 + 13 * number;
      at.ahead[numbered_list(number)].number = 1 + 13 * number + number % 3;
    }
    for (size_t number = 0; number < 1'200; ++number)
      now.clock[numbered_list(number)].number = 20'000;
    bytes = rpc::encode_feed_cursor(at, ipld::Cid::of("channel"));
  }
  engine::FeedCursor at{.replica = 7, .tag_sum = 9};
  engine::WatchView now{.dropped = std::make_shared<engine::DroppedLists>()};
  Bytes bytes;
};

}  // namespace

TEST_CASE_FIXTURE(ManyLists, "a feed cursor with 1,000 lists survives new and erased ones") {
  CHECK(base64url(bytes).size() <= 7'800);
  now.clock.erase(numbered_list(7));
  now.dropped = std::make_shared<engine::DroppedLists>(engine::DroppedLists{{numbered_list(7), 1}});
  const auto decoded = rpc::decode_feed_cursor(bytes, now);
  REQUIRE(decoded.has_value());
  CHECK(decoded->clock == at.clock);
  CHECK(decoded->ahead == at.ahead);
  CHECK((decoded->replica == 7 && decoded->tag_sum == 9));
  const auto shorter = rpc::decode_feed_cursor(bytes.substr(0, bytes.size() - 18), now);
  REQUIRE(shorter.has_value());
  CHECK((shorter->clock == at.clock && shorter->replica == 0));
}

TEST_CASE_FIXTURE(ManyLists, "a feed cursor is not guessed if it is cut or its lists are unclear") {
  for (size_t size = 16; size < bytes.size() - 18; size += 97)
    CHECK_FALSE(rpc::decode_feed_cursor(bytes.substr(0, size), now).has_value());
  list::ListId similar = numbered_list(7);
  ++similar.raw.back();
  now.clock.erase(numbered_list(7));
  CHECK_FALSE(rpc::decode_feed_cursor(bytes, now).has_value());
  now.clock[similar].number = 1;
  CHECK_FALSE(rpc::decode_feed_cursor(bytes, now).has_value());
}

TEST_CASE_FIXTURE(ManyLists, "a feed cursor survives new lists whose IDs begin like its own") {
  for (const size_t number : {7, 8, 9, 10}) {
    list::ListId similar = numbered_list(number);
    similar.raw[5] = similar.raw[6] = number % 2 ? 0 : 0xff;
    now.clock[similar].number = 1;
  }
  const auto decoded = rpc::decode_feed_cursor(bytes, now);
  REQUIRE(decoded.has_value());
  CHECK((decoded->clock == at.clock && decoded->ahead == at.ahead));
}
