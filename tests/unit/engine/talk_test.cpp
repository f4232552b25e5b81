// What goes out on a channel's topic.
#include "engine/talk/direct_queue.h"
#include "erasure_fixture.h"

using namespace ptwop;
using namespace test::forgetful;
using engine::DirectQueue;

TEST_CASE("talk: a waiting heartbeat is replaced in its place, and overtakes no entries") {
  const auto a = list::PublicKey::from(Bytes(32, 'a')), b = list::PublicKey::from(Bytes(32, 'b'));
  DirectQueue queue;
  for (int tick = 0; tick < 100; ++tick)
    for (const auto& to : {a, b}) queue.push({to, std::to_string(tick), "r", true});
  for (int resent = 0; resent < 3; ++resent) queue.push({b, "entries", "r"});
  for (const auto& to : {b, a}) queue.push({to, "last", "r", true});
  std::vector<Bytes> sent;
  while (queue.size() > 0) sent.push_back(queue.pop().bytes);
  CHECK(sent == std::vector<Bytes>{"last", "99", "entries", "last"});
}

TEST_CASE("talk: the queue for single members is bounded") {
  DirectQueue small, large;
  for (size_t n = 0; n < 2 * DirectQueue::kMessagesMax; ++n) small.push({{}, std::to_string(n)});
  CHECK(small.size() == DirectQueue::kMessagesMax);
  for (char n = 0; n < 9; ++n) large.push({{}, Bytes(DirectQueue::kBytesMax / 4, n)});
  CHECK(large.size() == 4);
}

TEST_CASE("talk: writes skip the topic only while streams reach every member") {
  Erasing net(3, 2, "kv", false, std::nullopt, true);
  const auto published_for_writes = [&] {
    net.run_ms(kOneMinuteMs);
    net.published.clear();
    for (int n = 0; n < 60; ++n) {
      REQUIRE(net[0].write("c", net.type(), {put_op(n, std::to_string(net.now_ms))}).ok());
      net.run_ms(1'000);
      CHECK(net.values(1) == net.values(0));
    }
    return net.published.size();
  };
  CHECK(published_for_writes() < 10);
  REQUIRE(net[0].grant("c", net[2].did(), "read").ok());
  CHECK(published_for_writes() >= 60);
}
