#include "retention_plan.h"

#include <algorithm>

#include "access/control.h"

namespace ptwop::sim {
namespace {

using access::Role;

constexpr uint64_t kHourMs = 3'600'000, kWrongYearMs = 365 * 24 * kHourMs;
constexpr uint64_t kFirstEventMs = 2'000;  ///< Members have joined by then.

class RetentionPlanner {
 public:
  explicit RetentionPlanner(Plan& plan) : plan_(plan), random_(mix(plan.seed, 0x72657461696e)) {}

  void add_events(const std::vector<std::vector<size_t>>& admins) {
    if (random_.percent(60)) plan_.trust_clock_after_ms = 24 * kHourMs;
    for (uint8_t c = 0; c < plan_.channels.size(); ++c) {
      ChannelPlan& channel = plan_.channels[c];
      channel_ = c;
      // A purge needs no retention.
      if (random_.percent(channel.forgets ? 60 : 30)) purges(admins[c]);
      if (!channel.forgets) continue;
      if (random_.percent(60)) channel.tombstone_ms = random_.percent(50) ? 0 : 15'000;
      if (random_.percent(50)) roll_back(channel.creator);
      if (random_.percent(25)) wrong_year(random_.percent(70) ? random_.pick(admins[c]) : anyone());
      if (random_.percent(20)) restarts(random_.percent(50) ? channel.creator : anyone());
    }
    for (uint64_t left = random_.percent(60) ? random_.between(1, 3) : 0; left > 0; --left)
      pass_time(any_time());
    plan_.ends_with_purge = random_.percent(50);
    for (channel_ = 0; channel_ < plan_.channels.size(); ++channel_)
      if (const ChannelPlan& channel = plan_.channels[channel_];
          channel.forgets && random_.percent(30))
        revoke_from_behind(channel.creator);
    channel_ = static_cast<uint8_t>(random_.below(plan_.channels.size()));
    if (plan_.replicas < kReplicasMax && random_.percent(25))
      rotate(random_.percent(50) ? plan_.channels[channel_].creator : anyone(), admins[channel_]);
  }

 private:
  size_t anyone() { return random_.below(plan_.replicas); }
  uint64_t any_time() { return random_.between(kFirstEventMs, plan_.length_ms); }
  Action& add(uint64_t at_ms, Act act, size_t who, int64_t a = 0, uint64_t b = 0) {
    return plan_.actions.emplace_back(
        Action{at_ms, act, static_cast<uint8_t>(who), channel_, a, b, random_.next()});
  }
  void writes(size_t who, uint64_t from_ms, uint64_t length_ms) {
    for (uint64_t left = random_.between(2, 10); left > 0; --left)
      add(from_ms + random_.below(length_ms), Act::write, who, 2);
  }
  void isolate(uint64_t at_ms, uint64_t length_ms, int64_t replicas) {
    add(at_ms, Act::partition, kReplicasMax, replicas, length_ms).salt |= 1;
  }

  void purges(const std::vector<size_t>& admins) {
    for (uint64_t left = random_.between(1, 3); left > 0; --left) {
      const size_t admin = random_.pick(admins);
      add(any_time(), Act::purge, admin);
    }
  }

  // At least one period, so that a sweep is due.
  void pass_time(uint64_t at_ms) {
    add(at_ms, Act::time_passes, kReplicasMax,
        static_cast<int64_t>(random_.between(13 * kHourMs, 40 * kHourMs)));
  }

  // The admin returns to an old image and compacts its new branch, while the only replica with the
  // other branch is away.
  void roll_back(size_t admin) {
    const size_t holder = (admin + 1 + random_.below(plan_.replicas - 1)) % plan_.replicas;
    const uint64_t copied_ms = random_.between(kFirstEventMs, plan_.length_ms / 2),
                   branch_ms = random_.between(1'500, 6'000), restored_ms = copied_ms + branch_ms,
                   away_ms = random_.between(10'000, plan_.length_ms / 2);
    // A holder with the role `send` cannot read a private channel.
    const auto role = random_.pick<Role>({Role::write, Role::read, Role::send});
    std::erase_if(plan_.actions, [&](const Action& a) {
      return a.act == Act::grant && a.who == holder && a.channel == channel_;
    });
    add(1, Act::admit, holder, static_cast<int64_t>(admin), static_cast<uint64_t>(role));
    add(1, Act::join, holder);
    writes(admin, copied_ms - 1'000, 900);
    add(copied_ms, Act::copy, admin);
    isolate(copied_ms, branch_ms, int64_t{1} << admin | int64_t{1} << holder);
    writes(admin, copied_ms + 1, branch_ms - 1'000);
    isolate(restored_ms, away_ms, int64_t{1} << holder);
    add(restored_ms, Act::restore, admin, 0, 100).salt |= 1;  // the engine is not told
    writes(admin, restored_ms + 200, 3'000);
    if (random_.percent(30)) writes(holder, restored_ms, away_ms);
    if (random_.percent(80))
      add(restored_ms + 3'500, Act::purge, admin);
    else
      pass_time(restored_ms + 3'500);
  }

  // A second admin overwrites values and purges while the creator is away. The creator revokes it
  // before catching up, in one case of three after a restore from a backup.
  void revoke_from_behind(size_t creator) {
    const size_t deputy = (creator + 1 + random_.below(plan_.replicas - 1)) % plan_.replicas;
    const uint64_t left_ms = random_.between(kFirstEventMs, plan_.length_ms / 2),
                   away_ms = random_.between(6'000, 20'000);
    add(1, Act::admit, deputy, static_cast<int64_t>(creator), static_cast<uint64_t>(Role::admin));
    add(1, Act::join, deputy);
    if (random_.percent(33)) {
      add(left_ms, Act::copy, creator);
      add(left_ms + away_ms - 500, Act::restore, creator, 0, 100).salt &= ~uint64_t{3};
      isolate(left_ms + away_ms - 500, 1'000, int64_t{1} << creator);
    } else {
      isolate(left_ms, away_ms + 500, int64_t{1} << creator);
    }
    writes(anyone(), left_ms, 1'500);
    writes(deputy, left_ms + 1'000, 2'000);
    add(left_ms + 3'500, Act::purge, deputy);
    add(left_ms + away_ms, Act::revoke, deputy, static_cast<int64_t>(creator));
  }

  // In one case of two, the member first returns to a backup from before a purge.
  void rotate(size_t who, const std::vector<size_t>& admins) {
    const uint64_t copied_ms = random_.between(kFirstEventMs, plan_.length_ms / 2),
                   rotated_ms = copied_ms + random_.between(6'000, 20'000);
    writes(anyone(), copied_ms - 1'000, 2'000);
    writes(who, copied_ms + 1'000, 2'000);
    if (random_.percent(70)) add(copied_ms + 3'500, Act::purge, random_.pick(admins));
    if (random_.percent(50)) {
      add(copied_ms, Act::copy, who);
      add(rotated_ms - 200, Act::restore, who, 0, 100).salt &= ~uint64_t{3};
      isolate(rotated_ms - 200, 500, int64_t{1} << who);
    }
    add(rotated_ms, Act::rotate, who);
    for (Action& action : plan_.actions)
      if (action.act == Act::partition) action.a |= (action.a >> who & 1) << plan_.replicas;
    for (ChannelPlan& channel : plan_.channels) channel.members.push_back(channel.members[who]);
    plan_.turn_ms.push_back(plan_.turn_ms[who]);
    plan_.topics.push_back(plan_.topics[who]);
    plan_.has_successor = true;
    ++plan_.replicas;
  }

  void wrong_year(size_t who) {
    const auto years_ms = static_cast<int64_t>(random_.between(kWrongYearMs, 10 * kWrongYearMs));
    const int64_t jump_ms = random_.percent(70) ? years_ms : -years_ms;
    const uint64_t at_ms = any_time(), length_ms = random_.between(1'000, 25'000);
    if (random_.percent(40)) add(at_ms - 1, Act::stop, who, 0, 100);
    add(at_ms, Act::wrong_year, who, jump_ms);
    if (random_.percent(40)) writes(who, at_ms, length_ms);
    if (random_.percent(30)) add(at_ms + random_.below(length_ms), Act::purge, who);
    add(at_ms + length_ms, Act::wrong_year, who, 0);
  }

  void restarts(size_t who) {
    for (uint64_t at_ms = any_time() / 2; at_ms < plan_.length_ms;
         at_ms += random_.between(500, 6'000))
      add(at_ms, Act::stop, who, 0, random_.between(10, 300));
  }

  Plan& plan_;
  Random random_;
  uint8_t channel_ = 0;  ///< The channel of the actions that are added.
};

}  // namespace

void add_retention_events(Plan& plan, const std::vector<std::vector<size_t>>& admins) {
  if (std::ranges::any_of(plan.channels, &ChannelPlan::forgets))
    RetentionPlanner(plan).add_events(admins);
}

}  // namespace ptwop::sim
