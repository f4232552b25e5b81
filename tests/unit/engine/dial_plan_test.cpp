#include "engine/talk/dial_plan.h"

#include <doctest/doctest.h>

#include <algorithm>

using namespace ptwop;
using engine::DialPlan;

namespace {

list::PublicKey numbered_key(size_t number) {
  return list::PublicKey::from(ipld::sha256(std::to_string(number)));
}

struct Dialling {
  const std::set<ipld::Cid> shared{ipld::Cid::of("shared")}, other{ipld::Cid::of("other")};

  /// The members from 0 to `count` - 1, except `me`.
  std::vector<DialPlan::Candidate> members(size_t count, size_t me, bool is_open) const {
    std::vector<DialPlan::Candidate> all;
    for (size_t number = 0; number < count; ++number)
      if (number != me)
        all.push_back({.key = numbered_key(number),
                       .is_member = true,
                       .is_open = is_open,
                       .channels = &shared});
    return all;
  }
};

}  // namespace

TEST_CASE_FIXTURE(Dialling, "dial plan: no member of a hundred gets many streams") {
  std::map<list::PublicKey, std::set<list::PublicKey>> streams;
  for (size_t me = 0; me < 100; ++me)
    for (const auto& peer : DialPlan().choose(numbered_key(me), members(100, me, true), 0)) {
      streams[numbered_key(me)].insert(peer);
      streams[peer].insert(numbered_key(me));
    }
  for (const auto& [key, peers] : streams) {
    CHECK(peers.size() >= DialPlan::kPerChannel);
    CHECK(peers.size() <= 3 * DialPlan::kPerChannel);
  }
}

TEST_CASE_FIXTURE(Dialling, "dial plan: others are tried in place of peers that do not respond") {
  DialPlan plan;
  CHECK(plan.choose(numbered_key(0), members(30, 0, false), 1).size() == DialPlan::kPerChannel);
  CHECK(plan.choose(numbered_key(0), members(30, 0, false), plan.due_ms()).size() ==
        2 * DialPlan::kPerChannel);
  CHECK(plan.choose(numbered_key(0), members(30, 0, true), plan.due_ms()).size() ==
        DialPlan::kPerChannel);
  CHECK(plan.due_ms() == UINT64_MAX);
}

TEST_CASE_FIXTURE(Dialling, "dial plan: a hub is dialled at once among a thousand sensors") {
  auto candidates = members(1000, 0, false);
  const std::set<ipld::Cid> none;
  SUBCASE("that have been heard") {}
  SUBCASE("that are known only from before a restart") {
    for (DialPlan::Candidate& one : candidates) one.channels = &none;
  }
  DialPlan::Candidate& hub = candidates[500];
  hub.is_carrier = true;
  hub.channels = &shared;
  CHECK(std::ranges::count(DialPlan().choose(numbered_key(0), candidates, 0), hub.key) == 1);
}

TEST_CASE_FIXTURE(Dialling, "dial plan: each channel and each required peer gets its stream") {
  auto candidates = members(100, 0, true);
  candidates[10].is_required = true;
  candidates[20].channels = &other;
  const auto chosen = DialPlan().choose(numbered_key(0), candidates, 0);
  CHECK(std::ranges::count(chosen, candidates[10].key) == 1);
  CHECK(std::ranges::count(chosen, candidates[20].key) == 1);
  CHECK(chosen.size() <= DialPlan::kPerChannel + 2);
}
