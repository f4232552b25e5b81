// Partitions move to those who have the least, in virtual time.
#include <doctest/doctest.h>

#include <algorithm>

#include "partition_fixture.h"

using namespace ptwop;
using test::Places;

namespace {

constexpr uint64_t kPartitionBytes = 100 << 20;

/// A channel with four who vote, of whom the fourth has no partition yet.
struct Uneven : Places {
  explicit Uneven(uint64_t seed) : Places(4, 3, seed, true) {
    pages = kPartitionBytes / types::kSqlPageBytes;
    for (const std::string& name : partitions) CHECK(write(0, name, "", "a") == 1);
    set_voter(3, true);
    run_ms(2'000);  // until it is promoted
    CHECK(loads() == std::vector<size_t>{6, 6, 6, 0});
  }
  void set_voter(size_t who, bool votes) {
    bool done = false;
    at(0)->set_voter("c", at(who).did(),
                     votes ? engine::VoterChange::add : engine::VoterChange::remove, 30'000,
                     [&](const auto& r) { done = r.ok(); });
    at(0)->turn();
    REQUIRE(run_until(30'000, [&] { return done; }));
  }
  void place(const std::string& partition, const std::vector<std::string>& voters) {
    bool done = false;
    at(1)->begin_partition({"c", partition}, voters, 30'000, [&](const auto& r) { done = r.ok(); });
    at(1)->turn();
    REQUIRE(run_until(30'000, [&] { return done; }));
  }
  /// How many partitions each has.
  std::vector<size_t> loads() {
    std::vector<size_t> out(size());
    for (const std::string& partition : partitions)
      for (size_t i = 0; i < size(); ++i) out[i] += votes(0, partition, i);
    return out;
  }
  bool is_level() {
    const auto now = loads();
    return std::ranges::max(now) - std::ranges::min(now) <= 1;
  }
  /// How many are about to vote somewhere.
  size_t learners() {
    size_t out = 0;
    for (const std::string& partition : partitions)
      for (const auto now = status(0, partition); const auto& voter : now.group->voters)
        out += voter.state == "catching up";
    return out;
  }
  const std::vector<std::string> partitions{"athens", "berne", "cairo", "delhi", "kyoto", "lima"};
};

}  // namespace

TEST_CASE("partitions move to those who have the least, and then stay") {
  Uneven net(21);
  const auto kept = net.voters(0, "athens");
  net.place("athens", kept);
  net.run_ms(test::kHourMs / 2);
  const auto settled = net.loads();
  CHECK(net.is_level());
  for (const std::string& partition : net.partitions) {
    CHECK(net.voters(0, partition).size() == 3);
    CHECK(net.write(3, partition, "a", "b") == 1);
  }
  CHECK(std::ranges::is_permutation(net.voters(0, "athens"), kept));

  net.run_ms(test::kHourMs / 2);
  CHECK(net.loads() == settled);
}

TEST_CASE("one that falls away while a partition moves there holds up nothing") {
  Uneven net(22);
  net.at(3).unheard_by = {0, 1, 2};
  net.run_ms(test::kHourMs / 4);
  CHECK(net.learners() == 1);
  net.at(3).set_online(false);
  net.run_ms(test::kHourMs / 12);
  CHECK(net.learners() == 0);
  CHECK(net.loads() == std::vector<size_t>{6, 6, 6, 0});

  net.at(3).unheard_by.clear();
  net.at(3).set_online(true);
  net.run_ms(test::kHourMs / 2);
  CHECK(net.is_level());
}

TEST_CASE("who votes in the channel no more gets nothing") {
  Uneven net(23);
  net.set_voter(3, false);
  net.run_ms(test::kHourMs);
  CHECK(net.loads() == std::vector<size_t>{6, 6, 6, 0});
}
