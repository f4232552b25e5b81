// What a channel sends when little happens, and how that grows with the number of members.
#include "erasure_fixture.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

struct QuietGroup : Erasing {
  explicit QuietGroup(size_t members, const char* type = "kv", bool streams = false)
      : Erasing(members, members, type, false, std::nullopt, streams) {}

  /// The number of messages that all members together send while `happen` runs.
  uint64_t messages(const std::function<void()>& happen) {
    const auto total = [this] {
      uint64_t sum = published.size();
      for (size_t i = 0; i < size(); ++i) sum += (*this)[i]->stats().stream_messages_sent;
      return sum;
    };
    const uint64_t before = total();
    happen();
    return total() - before;
  }
  uint64_t messages_in_a_quiet_hour() {
    run_ms(test::kHourMs / 2);
    return messages([this] { run_ms(test::kHourMs); });
  }
};

}  // namespace

TEST_CASE("quiet: a group sends a few messages an hour, whatever its size") {
  for (const size_t members : {2, 16}) {
    CAPTURE(members);
    QuietGroup net(members);
    net.apply(1, {put_op(1, "a")});
    CHECK(net.messages_in_a_quiet_hour() <= 12);
  }
}

TEST_CASE("quiet: a Raft group sends no heartbeats, also while a member is away") {
  QuietGroup net(3, "raft", true);
  CHECK(net.messages_in_a_quiet_hour() <= 12);
  net[2].set_online(false);
  CHECK(net.messages_in_a_quiet_hour() <= 12);
}

TEST_CASE("quiet: a lost announcement is repaired soon, and the writer learns that it arrived") {
  QuietGroup net(6);
  net.run_ms(test::kHourMs);
  net[1].unheard_by = {0, 2, 3, 4, 5};
  net.apply(1, {put_op(1, "a")});
  net[1].unheard_by = {};
  net.run_ms(10'000);
  for (size_t i = 0; i < net.size(); ++i) CHECK(shows(net[i], 1));
  CHECK(net[1].info("c").only_here == 0);
}

TEST_CASE("quiet: the messages per write do not grow with the group") {
  const auto cost = [](size_t members) {
    QuietGroup net(members);
    net.run_ms(kOneMinuteMs);
    return net.messages([&] {
      for (int write = 0; write < 32; ++write, net.run_ms(4'000))
        net.apply(write % members, {put_op(write, "a")});
    });
  };
  CHECK(cost(16) <= cost(4) * 5 / 4);
}

TEST_CASE("quiet: writers keep hearing an admin, and a health check hears a quiet peer") {
  QuietGroup net(8);
  const auto silent_ms = [&](size_t i, const std::string& of) {
    uint64_t heard_ms = 0;
    for (const auto& peer : net[i].info("c").peers)
      if (of.empty() || peer.id == of) heard_ms = std::max(heard_ms, peer.last_seen_ms);
    return net.wall_ms() - heard_ms;
  };
  for (int round = 0; round < 8; ++round) {
    net.run_ms(test::kHourMs / 3);
    CHECK(silent_ms(1, net[0].did()) < test::kHourMs * 2 / 3);
    CHECK(net[0]->inspect("c")->silence.value_or(engine::Silence()).asked_for_ms == 0);
    net.run_ms(4'000);
    CHECK(silent_ms(0, "") < 10 * kOneMinuteMs);
  }
  net[0].set_online(false);
  net.run_ms(test::kHourMs / 3);
  CHECK(net[0]->inspect("c")->silence.value().asked_for_ms == 0);
  net.run_ms(4'000);
  CHECK(net[0]->inspect("c")->silence.value().asked_for_ms >= 4'000);
}

TEST_CASE("quiet: a newcomer is not told of erased lists one by one") {
  Erasing net(2, 1, "kv", true, std::nullopt);
  for (int round = 0; round < 20; ++round) {
    for (const char* value : {"old", "new"}) net.apply(0, {put_op(1, value)});
    REQUIRE(net.purge(0)->done);
  }
  net.run_ms(kOneMinuteMs);
  net.published.clear();
  net[1].join(net.channel->address, "c");
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(1) == net.erased(0); }));
  CHECK(net.values(1) == net.values(0));
  REQUIRE(net.erased(0) >= 20);
  for (const auto& [channel, bytes] : net.published) {
    Bytes covered;
    const auto message = sync::decode(bytes, covered);
    const auto* clock = std::get_if<sync::ClockMessage>(&message->body);
    if (clock && message->sender == net[0]->identity().key()) CHECK(clock->entries.size() < 10);
  }
}
