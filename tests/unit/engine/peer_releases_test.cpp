// Peers of other releases: old ones are refused, and the new fields of later ones are skipped.
#include "alone.h"
#include "ipld/dag_cbor.h"
#include "partition_fixture.h"

namespace ptwop::test {
namespace {

constexpr sync::Release kTooOld{"0.6.0"};

/// A replica of a channel whose creator runs the release that the test chooses.
struct BesideRelease : Alone {
  void join_with_streams(const std::string& type) {
    join(type);
    engine->on_streams(true, "kubo");
    run_ms(1'000);
  }
  Bytes message(sync::Release release, uint64_t boot, MessageBody body = sync::Nodes{}) {
    return signed_message(creator, manifest.cid, boot, ++count, std::move(body), nullptr, release);
  }
  void publish_as(sync::Release release, uint64_t boot, MessageBody body = sync::Nodes{}) {
    engine->on_message(manifest.cid, "peer", message(release, boot, std::move(body)));
    engine->turn();
  }
  Bytes creators_tag() const { return tag(binding, creator.key(), manifest.cid); }
  void open_stream() {
    streamed.clear();
    engine->on_peer(creator.key(), true, binding);
    engine->on_peer_message(creator.key(), hello(true, creators_tag()));
    engine->turn();
  }
  void send_on_stream(const Bytes& content) {
    engine->on_peer_message(creator.key(), "c" + creators_tag() + content);
    engine->turn();
  }
  /// The number of requests for the manifest that went over the stream.
  size_t questions() const {
    return std::ranges::count_if(streamed, [](const Streamed& one) {
      Bytes covered;
      const auto sent = sync::decode(BytesView(one.message).substr(17), covered);
      const auto* want = sent ? std::get_if<sync::Want>(&sent->body) : nullptr;
      return want && want->manifest;
    });
  }
  bool is_named() { return info().older == std::vector{access::did_from(creator.key())}; }

  const Bytes binding = Bytes(32, 'b');
  uint64_t count = 100;
};

}  // namespace

TEST_CASE_FIXTURE(BesideRelease, "releases: an old member is refused, but its nodes are not") {
  join("count");
  const sync::Nodes nodes{{list::encode(node(add()))}};
  REQUIRE(info().peers.size() == 1);
  publish_as(kTooOld, 6, nodes);
  CHECK(refused("old_release") == 1);
  CHECK(is_named());
  CHECK(info().peers.empty());
  CHECK(info().nodes == 0);
  deliver(nodes, /*by_stranger=*/true);
  engine->turn();
  CHECK(info().nodes == 1);
  CHECK(is_named());
}

TEST_CASE_FIXTURE(BesideRelease, "releases: a message from before an upgrade locks nobody out") {
  join("count");
  publish_as(kTooOld, 6);
  publish_as(sync::kOldestPeer, 7);
  CHECK_FALSE(is_named());
  publish_as(kTooOld, 6);
  CHECK(refused("old_release") == 2);
  CHECK_FALSE(is_named());
  CHECK(info().peers.size() == 1);
}

TEST_CASE_FIXTURE(BesideRelease, "releases: a forged message makes nobody too old") {
  join("count");
  const auto forger = access::Identity::from_seed(Bytes(32, 'x'));
  engine->on_message(
      manifest.cid, "peer",
      signed_message(*forger, manifest.cid, 9, 1, sync::Nodes{}, &creator.key(), kTooOld));
  CHECK(refused("forged_message") == 1);
  CHECK_FALSE(is_named());
}

TEST_CASE_FIXTURE(BesideRelease, "releases: a new stream does not readmit an old member") {
  join_with_streams("sql");
  publish_as(kTooOld, 6);
  open_stream();
  CHECK(questions() == 1);
  // Raft for the main group and for a partition, a forwarded request, and a request for a block.
  for (const char* content : {"r", "P", "q", "G"}) send_on_stream(content);
  CHECK(refused("old_release") == 5);
  // Its upgraded folder was restored, so its boot number is lower.
  send_on_stream(message(sync::kOldestPeer, 2));
  CHECK_FALSE(is_named());
  send_on_stream("r");
  CHECK(refused("old_release") == 5);
}

TEST_CASE_FIXTURE(BesideRelease, "releases: a member is asked on its stream until it is known") {
  join_with_streams("raft");
  publish_as(sync::kThisRelease, 5);
  open_stream();
  CHECK(questions() == 0);
  start();
  engine->on_streams(true, "kubo");
  run_ms(1'000);
  open_stream();
  CHECK(questions() == 1);
  send_on_stream(message(kTooOld, 5));
  CHECK(is_named());
}

TEST_CASE("releases: an old voter is not part of a quorum, and gets no entries") {
  for (const bool streams : {false, true}) {
    CAPTURE(streams);
    Places net(3, 3, 1, streams);
    REQUIRE(net.write(0, "p", "", "a") == 1);
    net.run_ms(5'000);
    const ipld::Cid channel = net[0].info("c").channel->cid;
    const auto announce = [&](sync::Release release, uint64_t boot) {
      net.inject(channel, signed_message(net[2]->identity(), channel, boot, 1, sync::Nodes{},
                                         nullptr, release));
      net.run_ms(100);
    };
    announce(kTooOld, UINT64_MAX - 1);
    const auto entries = [&] {
      size_t rows = 0;
      const auto count = [&rows](BytesView, BytesView) { return ++rows > 0; };
      REQUIRE(net[2].store().scan(engine::Table::nodes, {}, {}, false, count));
      return rows;
    };
    const size_t before = entries();
    CHECK(net.write(0, "p", "a", "b") == 1);
    net[1].set_online(false);
    CHECK(net.write(0, "p", "b", "c", 5'000) > 1);
    CHECK(entries() == before);
    announce(sync::kOldestPeer, UINT64_MAX);
    CHECK(net.run_until(60'000, [&] { return entries() > before; }));
  }
}

TEST_CASE_FIXTURE(BesideRelease, "releases: unknown fields of a hello and of topics are skipped") {
  join_with_streams("count");
  engine->on_peer(creator.key(), true, binding);
  ipld::CborWriter greeting, topics;
  greeting.map(5).key("a").null().key("open").bytes(creators_tag()).key("closed").bytes({});
  greeting.key("pubsub").boolean(true).key("release").array(1).text("later");
  topics.map(3).key("open").bytes({}).key("closed").bytes({}).key("reasons").null();
  engine->on_peer_message(creator.key(), "h" + greeting.take());
  engine->on_peer_message(creator.key(), "t" + topics.take());
  CHECK(refused("malformed_message") == 0);
  CHECK(info().peers.at(0).stream);
}

}  // namespace ptwop::test
