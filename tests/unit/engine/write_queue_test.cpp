#include "engine/consensus/write_queue.h"

#include <doctest/doctest.h>

namespace ptwop::engine {
namespace {

WriteQueue::Ticket queue_ticket(char daemon, uint64_t number = 1) {
  return {list::PublicKey::from(Bytes(list::PublicKey::kSize, daemon)), number};
}

TEST_CASE("the write lease is granted in the order of the first requests") {
  WriteQueue queue;
  for (const char daemon : {'c', 'a', 'b', 'a', 'c'}) queue.request(queue_ticket(daemon), 100);
  uint64_t index = 7;
  for (const char daemon : {'c', 'a', 'b'}) {
    const WriteQueue::Reply reply = queue.advance(0, ++index).at(0);
    CHECK(reply.to == queue_ticket(daemon));
    CHECK(reply.holder == reply.to);
    CHECK(reply.index == index);
    CHECK(reply.generation == 0);
    CHECK(reply.others_wait == (daemon != 'b'));
    queue.release(reply.to);
  }
  CHECK(queue.empty());
}

TEST_CASE("a write lease lasts while it is renewed, and its expiry starts a new generation") {
  WriteQueue queue;
  queue.request(queue_ticket('a'), 100);
  queue.request(queue_ticket('b'), 900);
  CHECK(queue.advance(0, 1).at(1).holder == queue_ticket('a'));
  queue.request(queue_ticket('a'), 900);
  CHECK(queue.advance(150, 2).at(0).index == 1);
  queue.shorten(queue_ticket('a').daemon, 200);
  CHECK(queue.advance(199, 3).empty());
  const WriteQueue::Reply reply = queue.advance(200, 3).at(0);
  CHECK(reply.holder == queue_ticket('b'));
  CHECK(reply.generation == 1);
}

TEST_CASE("one daemon cannot fill the write queue") {
  WriteQueue queue;
  for (uint64_t number = 0; number < 100; ++number) queue.request(queue_ticket('a', number), 100);
  CHECK(queue.advance(0, 1).size() == 4);
}

}  // namespace
}  // namespace ptwop::engine
