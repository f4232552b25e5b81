// The traffic of a large group that repairs lost messages over a topic of limited capacity.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <deque>

#include "common.h"
#include "sync/replicator.h"

using namespace ptwop;

namespace {

// Members are spread over a few Kubos, and have no streams. Like a real Kubo, each of these drops
// messages while its queue is full.
class Crowd {
 public:
  static constexpr size_t kKubos = 5, kWriters = 10, kQueueMax = 32;

  Crowd(size_t size, uint64_t delivery_ms, uint64_t seed) : delivery_ms_(delivery_ms) {
    for (size_t i = 0; i < size; ++i) members_.emplace_back(i, seed * size + i);
    for (Member& member : members_)
      for (Member& other : members_)
        if (&member != &other) member.replicator.admit(from(other, sync::Nodes{}), true, 0, 0);
    for (Member& member : members_)
      member.replicator.tick(0, false, test::no_root, test::no_stream);
  }

  // Each writer appends a node. Of the first `lost` nodes, only the writer's Kubo gets the message.
  void write(size_t lost) {
    for (size_t i = 0; i < kWriters; ++i) {
      Member& writer = members_[i];
      const auto list = test::filled<list::ListId>(static_cast<uint8_t>(24 * i));
      const list::At node{list, {sync::number_held(writer.holdings, list) + 1, 1}};
      writer.holdings[list].position = node.position;
      writer.replicator.on_held(list, true, now_ms_);
      const Packet packet{from(writer, sync::Nodes{}), {{list, node}}};
      i < lost ? kubos_[i % kKubos].push_back(packet) : publish(packet);
      run(delivery_ms_);
    }
  }
  // The last member starts again, and says so.
  void restart_one() {
    ++members_.back().boot;
    publish({from(members_.back(), sync::Nodes{}), {}});
  }
  // Every member learns of a node that none of them has.
  void claim_absent_node() {
    for (Member& member : members_)
      member.replicator.on_claim({test::filled<list::ListId>(255), {1, 1}}, now_ms_);
  }
  void run(uint64_t ms) {
    for (const uint64_t end_ms = now_ms_ + ms; now_ms_ < end_ms; now_ms_ += delivery_ms_) {
      for (size_t kubo = 0; kubo < kKubos; ++kubo) deliver_next(kubo);
      for (Member& member : members_)
        if (member.replicator.next_tick_ms() <= now_ms_) tick(member);
    }
  }
  bool has_converged() const {
    return std::ranges::all_of(members_, [this](const Member& member) {
      return sync::digest_of(member.holdings) == sync::digest_of(members_[0].holdings);
    });
  }

  size_t clocks = 0, requests = 0;

 private:
  struct Member {
    Member(size_t index, uint64_t seed)
        : key(test::key(static_cast<uint8_t>(index + 1))), replicator(holdings, seed) {
      replicator.set_duties({.is_admin = index == 0});
    }
    list::PublicKey key;
    sync::Holdings holdings;
    sync::Replicator replicator;
    uint64_t boot = 1, count = 0;
  };
  struct Packet {
    sync::Message message;
    std::map<list::ListId, list::At> nodes;  // The last node of each list in a `Nodes` message.
  };

  static sync::Message from(Member& sender, decltype(sync::Message::body) body) {
    return {.sender = sender.key,
            .boot = sender.boot,
            .count = ++sender.count,
            .body = std::move(body)};
  }
  void publish(const Packet& packet) {
    for (auto& queue : kubos_)
      if (queue.size() < kQueueMax) queue.push_back(packet);
  }
  void deliver_next(size_t kubo) {
    if (kubos_[kubo].empty()) return;
    const Packet packet = std::move(kubos_[kubo].front());
    kubos_[kubo].pop_front();
    for (size_t i = kubo; i < members_.size(); i += kKubos)
      if (members_[i].key != packet.message.sender) receive(members_[i], packet);
  }
  void receive(Member& member, const Packet& packet) {
    const sync::Message& message = packet.message;
    if (!member.replicator.admit(message, true, now_ms_, now_ms_)) return;
    if (const auto* nodes = std::get_if<sync::Nodes>(&message.body)) {
      member.replicator.on_nodes(message.sender, packet.nodes, nodes->last, now_ms_);
      for (const auto& [list, node] : packet.nodes) {
        if (node.position.number <= sync::number_held(member.holdings, list)) continue;
        member.holdings[list].position = node.position;
        member.replicator.on_held(list, false, now_ms_);
      }
    } else if (const auto* want = std::get_if<sync::Want>(&message.body)) {
      want->to == member.key ? respond(member, *want)
                             : member.replicator.on_overheard(*want, now_ms_);
    } else {
      member.replicator.on_clock(message, true, now_ms_, now_ms_,
                                 {.from_admin = message.sender == members_[0].key});
    }
  }
  void respond(Member& member, const sync::Want& want) {
    Packet response{from(member, sync::Nodes{.last = true}), {}};
    for (const sync::Range& range : want.ranges)
      if (sync::number_held(member.holdings, range.list) >= range.from)
        response.nodes[range.list] = {range.list, member.holdings.at(range.list).position};
    if (!response.nodes.empty()) publish(response);
  }
  void tick(Member& member) {
    const auto due = member.replicator.tick(now_ms_, false, test::no_root, test::no_stream);
    for (const sync::Want& want : due.wants) publish({from(member, want), {}});
    requests += due.wants.size();
    if (!due.send_clock) return;
    sync::ClockMessage clock{.wall_ms = now_ms_, .ask = due.ask};
    member.replicator.fill(clock, now_ms_, [](const list::ListId&) { return Bytes(); });
    publish({from(member, clock), {}});
    ++clocks;
  }

  uint64_t delivery_ms_;
  std::deque<Member> members_;
  std::array<std::deque<Packet>, kKubos> kubos_;
  uint64_t now_ms_ = 0;
};

// A hundred members that hold the same nodes, and have become quiet.
Crowd settled_crowd(uint64_t delivery_ms, uint64_t seed) {
  Crowd crowd(100, delivery_ms, seed);
  crowd.write(0);
  crowd.run(120'000);
  REQUIRE(crowd.has_converged());
  crowd.clocks = crowd.requests = 0;
  return crowd;
}

}  // namespace

TEST_CASE("crowd: a few requests repair the messages that most members have missed") {
  // 40 messages a second is what `live hundred_daemons` gets on two slow cores.
  for (const uint64_t delivery_ms : {25, 125})
    for (uint64_t seed = 0; seed < 3; ++seed) {
      CAPTURE(delivery_ms);
      CAPTURE(seed);
      Crowd crowd = settled_crowd(delivery_ms, seed);
      crowd.write(3);
      crowd.run(10'000);
      CHECK(crowd.has_converged());
      CHECK(crowd.requests <= 40);
      CHECK(crowd.clocks <= 50);
    }
}

TEST_CASE("crowd: a group whose repairs overload the topic converges, and becomes quiet") {
  Crowd crowd = settled_crowd(250, 1);
  crowd.write(Crowd::kWriters);
  crowd.run(300'000);
  CHECK(crowd.has_converged());
  crowd.clocks = crowd.requests = 0;
  crowd.run(100'000);
  CHECK(crowd.requests == 0);
  CHECK(crowd.clocks <= 10);
}

TEST_CASE("crowd: writes cause few clocks, also during losses and restarts") {
  constexpr size_t kRounds = 30;
  Crowd crowd = settled_crowd(25, 1);
  for (size_t round = 0; round < kRounds; ++round) {
    crowd.write(1);
    crowd.restart_one();
    crowd.run(750);
  }
  CHECK(crowd.clocks <= kRounds * Crowd::kWriters / 2);
}

TEST_CASE("crowd: members that wait for an absent node do not all ask for clocks") {
  Crowd crowd = settled_crowd(25, 1);
  crowd.write(0);
  crowd.claim_absent_node();
  crowd.run(120'000);
  CHECK(crowd.clocks <= 1'000);
}
