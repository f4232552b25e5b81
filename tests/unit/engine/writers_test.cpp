// Many writers in one channel, each with a list of their own: what a newcomer costs, and what one
// more node does, may grow with what there is to tell and with nothing else.
#include <doctest/doctest.h>

#include <chrono>

#include "access/body.h"
#include "replicas.h"
#include "types/kv.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

constexpr int kNodesEach = 3;
constexpr uint64_t kWallStartMs = 1'700'000'000'000;  // as in replicas.cpp

struct Cost {
  uint64_t virtual_ms = 0, messages = 0, bytes = 0;
  double wall_ms = 0;
};

/// A channel with so many writers. Their nodes come to its creator in a file.
struct Writers {
  explicit Writers(size_t count) : net(3, 7) {
    ref = net[0].create("c", "kv", true);
    std::vector<Bytes> blocks;
    for (size_t i = 0; i < count; ++i) {
      Bytes seed(32, '\0');
      seed[0] = static_cast<char>(i), seed[1] = static_cast<char>(i >> 8), seed[2] = 'w';
      ids.push_back(std::move(*access::Identity::from_seed(seed)));
      const auto at = net[0].grant("c", access::did_from(ids.back().key()), "write");
      grants.push_back(*list::At::from_token(*at));
    }
    last.resize(count);
    for (int n = 0; n < kNodesEach; ++n)
      for (size_t i = 0; i < count; ++i) blocks.push_back(next(i));
    import(std::move(blocks));
    net.run_ms(5'000);
  }
  Bytes next(size_t writer) {
    list::Node n;
    n.channel = ref->cid;
    n.list = {ids[writer].key(), {}, false};
    n.number = last[writer].number + 1;
    if (n.number > 1)
      n.prev = last[writer].cid;
    else
      n.grant = grants[writer];
    n.time = std::max(last[writer].time + 1, ((kWallStartMs + net.now_ms) << 16) + 1);
    n.body = access::frame_ops(
        {types::kv_put_op("k" + std::to_string(writer), Bytes("\x01", 1), {})}, false);
    n.signature = ids[writer].sign("node", list::encode_unsigned(n));
    const Bytes block = list::encode(n);
    n.cid = ipld::Cid::of(block);
    last[writer] = n;
    ++written;
    return block;
  }
  void import(std::vector<Bytes> blocks) {
    net[0]->import_blocks(ref->cid, std::move(blocks),
                          [](Result<engine::Imported> done) { CHECK(done->refused == 0); });
    net[0]->turn();
  }
  bool equal(size_t replica) {
    const auto there = net[replica]->directory().find("c");
    return there && there->nodes == ref->nodes && ref->nodes == written + ids.size();
  }
  template <class Run>
  Cost cost(Run run) {
    const auto start = std::chrono::steady_clock::now();
    const uint64_t from_ms = net.now_ms;
    net.published.clear();
    run();
    Cost out{net.now_ms - from_ms, net.published.size(), 0, 0};
    for (const auto& [channel, message] : net.published) out.bytes += message.size();
    out.wall_ms =
        std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - start).count();
    return out;
  }
  Cost join(size_t replica) {
    return cost([&] {
      net[replica].join("/ptwop/" + ref->cid.text(), "c");
      REQUIRE(net.run_until(60'000, [&] { return equal(replica); }));
    });
  }
  /// One node more of so many writers, one after the other.
  Cost trickle(size_t nodes) {
    return cost([&] {
      for (size_t i = 0; i < nodes; ++i) {
        import({next(i * 37 % ids.size())});
        net.run_ms(100);
      }
      REQUIRE(net.run_until(20'000, [&] { return equal(1); }));
    });
  }

  Network net;
  engine::ChannelRef ref;
  std::vector<access::Identity> ids;
  std::vector<list::At> grants;
  std::vector<list::Node> last;
  size_t written = 0;
};

struct Costs {
  Cost made, newcomer, trickle, quiet;
};

Costs costs_with(size_t count) {
  Costs out;
  std::optional<Writers> w;
  const auto start = std::chrono::steady_clock::now();
  w.emplace(count);
  out.made.wall_ms =
      std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - start).count();
  out.newcomer = w->join(1);
  w->net.run_ms(10'000);
  out.trickle = w->trickle(100);
  w->net.run_ms(10'000);
  out.quiet = w->cost([&] { w->net.run_ms(60'000); });
  using Named = std::pair<std::string, Cost>;
  for (const auto& [what, c] : {Named("made", out.made), Named("newcomer", out.newcomer),
                                Named("100 nodes", out.trickle), Named("a minute", out.quiet)})
    MESSAGE(count, " writers, ", what, ": ", c.virtual_ms, " ms of their time, ", c.messages,
            " messages, ", c.bytes, " bytes; ", c.wall_ms, " ms here");
  return out;
}

}  // namespace

TEST_CASE("a thousand writers: a newcomer gets all, and what goes on costs what it says" *
          doctest::test_suite("slow")) {
  const Costs few = costs_with(100), many = costs_with(1'000);
  CHECK(many.newcomer.virtual_ms <= 20'000);
  CHECK(many.newcomer.messages <= 12 * few.newcomer.messages);
  CHECK(many.newcomer.bytes <= 12 * few.newcomer.bytes);
  // What is told of one node more does not depend on how many lists there are, but for digests.
  // (Chance decides whether two or three nodes go into one round of clock, want and answer.)
  CHECK(many.trickle.messages <= 2 * few.trickle.messages);
  CHECK(many.trickle.bytes <= 3 * few.trickle.bytes);
  CHECK(many.quiet.bytes <= 2 * few.quiet.bytes);
}
