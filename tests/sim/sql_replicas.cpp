#include "sql_replicas.h"

#include <fmt/format.h>

#include <algorithm>

namespace ptwop::sim {
namespace {

constexpr size_t kVoters = 3;
constexpr uint64_t kStepMs = 5, kMoveMs = 20'000, kReadMs = 10'000;

Error not_joined() { return fail(Code::overloaded, "the replica is still joining"); }

}  // namespace

SqlReplicas::SqlReplicas(uint64_t seed, bool trace)
    : random_(mix(seed, 1)),
      operator_(mix(seed, 6)),
      trace_(trace),
      staged_above_bytes_(seed % 4 == 1 || seed % 16 == 8 ? 16 << 10 : SIZE_MAX),
      net_(kCount, mix(seed, 2), {}, true),
      mishaps_(seed % 2 == 1) {
  seed_sodium(mix(seed, 3));
  for (size_t i = 0; i < kCount; ++i) {
    its_.push_back(std::make_unique<Its>(mix(seed, 10 + i)));
    net_[i].restart_on(its_[i]->disk);
    open(i);
  }
}

void SqlReplicas::set_up() {
  const auto channel = net_[0].create("c", "sql");
  for (size_t i = 1; i < kCount; ++i) {
    net_[i].join(channel->address, "c");
    (void)net_[0].grant("c", net_[i].did(), "write");
    net_.run_ms(500);
  }
  for (size_t i = 1; i < kVoters; ++i) {
    bool votes = false;
    net_.later(0, 1, [&, id = net_[i].did()](engine::Engine& e) {
      e.set_voter("c", id, engine::VoterChange::add, kMoveMs,
                  [&](const auto& r) { votes = r.ok(); });
    });
    if (!until([&] { return votes; })) fail("nobody else votes");
    net_.run_ms(8'000);  // it has caught up then
  }
  address_ = channel->address;
  backup_ = its_[kVictim]->disk.copy();
  net_.faults = {.loss = random_.pick<double>({0, 0, 0.02, 0.1}),
                 .duplicate = 0.02,
                 .delay_ms_max = random_.pick<uint64_t>({5, 20, 100})};
}

void SqlReplicas::fail(const std::string& why) {
  if (failure.empty())
    failure = fmt::format("at {:.3f} s: {}", static_cast<double>(now_ms()) / 1e3, why);
}

void SqlReplicas::say(const std::string& what) const {
  if (trace_) fmt::print("{:9.3f} {}\n", static_cast<double>(now_ms()) / 1e3, what);
}

// --- what happens to them ------------------------------------------------------------------------

void SqlReplicas::open(size_t i) {
  const auto later = [this, i](uint64_t ms, std::function<void()> job) {
    net_.later(i, ms, [job = std::move(job)](engine::Engine&) { job(); });
  };
  its_[i]->databases = std::make_unique<sqldb::Databases>(
      sqldb::SqlPorts{.clock = net_[i].clock(),
                      .entropy = net_[i].entropy(),
                      .store = its_[i]->disk,
                      .submit = [this, i](auto job) { net_.later(i, 1, std::move(job)); },
                      .run = [later](std::function<void()> job) { later(1, std::move(job)); },
                      .after = later,
                      .staged_above_bytes = staged_above_bytes_});
}

void SqlReplicas::restart(size_t i) {
  say(fmt::format("{} falls", i));
  its_[i]->databases.reset();
  its_[i]->disk.full = false;
  its_[i]->disk.restart(random_.below(2) == 0);
  const Mishap mishap = i == kVictim ? std::exchange(next_, Mishap::none) : Mishap::none;
  if (mishap != Mishap::none) its_[i]->disk.crash_after(0);
  if (mishap == Mishap::wipe) its_[i]->disk.replace({});
  if (mishap == Mishap::restore || mishap == Mishap::old_image) its_[i]->disk.replace(backup_);
  net_[i].restart(mishap == Mishap::restore);
  if (mishap == Mishap::rejoin) {
    net_[i]->leave("c", [](const auto&) {});
    net_[i]->turn();
  }
  if (mishap == Mishap::rejoin || mishap == Mishap::wipe) net_[i].join(address_, "c");
  open(i);
  cut(i, random_.below(3'000));
}

void SqlReplicas::cut(size_t i, uint64_t ms) {
  say(fmt::format("{} is alone for {} ms", i, ms));
  net_[i].set_online(false);
  its_[i]->back_at_ms = now_ms() + ms;
}

void SqlReplicas::divide(bool apart) {
  std::string sides;
  for (size_t i = 0; i < kCount; ++i) {
    const int side = apart && random_.below(2) ? 1 : 0;
    net_[i].set_side(side);
    sides += std::to_string(side);
  }
  say("who reaches whom: " + sides);
}

void SqlReplicas::strike(Mishap what) {
  constexpr std::array kNames = {"", "leaves and joins again", "is wiped",
                                 "is restored from its backup", "starts from an old image"};
  say(fmt::format("{} {}", kVictim, kNames[static_cast<size_t>(what)]));
  next_ = what;
  its_[kVictim]->disk.kill();
}

void SqlReplicas::mishap() {
  const uint64_t chance = operator_.below(8);
  if (chance < 2) {
    if (!its_[kVictim]->disk.dead()) backup_ = its_[kVictim]->disk.copy();
  } else if (chance < 4) {
    strike(chance == 2 ? Mishap::wipe : Mishap::restore);
  } else if (chance == 4) {
    net_.later(kVictim, 1, [this](engine::Engine& e) {
      e.stop_voting("c", kReadMs, [this](const auto&) { strike(Mishap::rejoin); });
    });
  } else {
    const auto how = chance == 5 ? engine::VoterChange::remove : engine::VoterChange::add;
    say(fmt::format("{} is to be {}", kVictim, chance == 5 ? "removed" : "added"));
    net_.later(0, 1, [how, id = net_[kVictim].did()](engine::Engine& e) {
      e.set_voter("c", id, how, kMoveMs, [](const auto&) {});
    });
  }
}

bool SqlReplicas::roll_back() {
  if (!mishaps_) return false;
  strike(Mishap::old_image);
  step();
  return true;
}

void SqlReplicas::disturb() {
  if (mishaps_ && operator_.below(1'000) == 0) mishap();
  const size_t i = random_.below(kCount);
  const uint64_t chance = random_.below(4'000);
  if (chance < 4) {
    its_[i]->disk.crash_after(1 + random_.below(10));
  } else if (chance < 6) {
    cut(i, random_.below(10'000));
  } else if (chance < 8) {
    say(fmt::format("{} is to end", kEnds));
    net_.later(i, 1, [](engine::Engine& e) {
      e.end_partition({"c", kEnds}, kMoveMs, [](const auto&) {});
    });
  } else if (chance < 10) {
    divide(true);
    whole_at_ms_ = now_ms() + random_.below(10'000);
  } else if (chance < 12) {
    say(fmt::format("{} has a full disk", i));
    its_[i]->disk.full = true;
    its_[i]->room_at_ms = now_ms() + random_.below(3'000);
  } else if (chance < 20) {
    net_.later(i, 1, [](engine::Engine& e) { e.resign(); });
  } else if (chance < 30) {
    const size_t other = random_.below(kCount);
    // The victim needs two other voters to recover.
    const bool votes = random_.below(2) == 0 || mishaps_;
    say(fmt::format("{} is to {} in {}", other, votes ? "vote" : "vote no more", kMoves));
    net_.later(i, 1, [votes, id = net_[other].did()](engine::Engine& e) {
      e.set_voter({"c", kMoves}, id, votes ? engine::VoterChange::add : engine::VoterChange::remove,
                  kMoveMs, [](const auto&) {});
    });
  }
}

void SqlReplicas::heal() {
  say("the faults end");
  net_.faults = {};
  whole_at_ms_ = now_ms();
  for (const auto& its : its_) {
    its->disk.crash_after(0);
    its->back_at_ms = its->room_at_ms = now_ms();
  }
}

void SqlReplicas::step() {
  net_.run_ms(kStepMs);
  if (now_ms() >= whole_at_ms_) {
    whole_at_ms_ = UINT64_MAX;
    divide(false);
  }
  std::list<Asked> ready;
  for (size_t i = 0; i < kCount; ++i) {
    Its& its = *its_[i];
    const bool fell = its.disk.dead();
    if (fell) restart(i);
    if (now_ms() >= its.room_at_ms) its.disk.full = false;
    if (!net_[i].online() && now_ms() >= its.back_at_ms) net_[i].set_online(true);
    for (auto asked = asked_.begin(); asked != asked_.end();) {
      const auto one = asked++;
      if (one->at != i || !(fell || *one->answer)) continue;
      if (fell) *one->answer = ptwop::fail(Code::shutting_down, "it fell");
      ready.splice(ready.end(), asked_, one);
    }
  }
  for (const Asked& asked : ready) asked.then(**asked.answer);
}

// --- their clients -------------------------------------------------------------------------------

/// False from a join until the channel's manifest has arrived.
bool SqlReplicas::is_usable(size_t at) const {
  const auto view = net_[at]->directory().find("c");
  return view && view->type.load();
}

SqlReplicas::Then SqlReplicas::expect(size_t at, Then then) {
  auto answer = std::make_shared<std::optional<Result<std::string>>>();
  asked_.push_back({at, answer, std::move(then)});
  return [answer, &disk = its_[at]->disk](const Result<std::string>& its) {
    if (!disk.dead()) answer->emplace(its);
  };
}

void SqlReplicas::ask(size_t at, uint64_t in_ms, sqldb::SqlTask task, Then then) {
  if (!is_usable(at)) return expect(at, std::move(then))(not_joined());
  task.channel = net_[at]->directory().find("c");
  task.until_ms = now_ms() + random_.pick<uint64_t>({2'000, 10'000, 30'000});
  task.abandoned = [] { return false; };
  task.done = expect(at, std::move(then));
  net_.later(at, 1 + in_ms, [this, at, task](engine::Engine&) { its_[at]->databases->run(task); });
}

void SqlReplicas::catch_up(size_t at, const std::string& database, Then then) {
  if (!is_usable(at)) return expect(at, std::move(then))(not_joined());
  const auto of = sqldb::group_of(net_[at]->directory().find("c"), database);
  net_.later(at, 1, [of, done = expect(at, std::move(then))](engine::Engine& e) {
    e.read_barrier(of, kReadMs, done);
  });
}

// --- what they hold ------------------------------------------------------------------------------

uint32_t SqlReplicas::channel(size_t at) const { return net_[at]->directory().find("c")->number; }

std::string SqlReplicas::pages(size_t at, const std::string& database) const {
  std::string out;
  const auto all = sqldb::stored_pages(its_[at]->disk.as_now(), channel(at), database);
  for (uint32_t page = 1; all && page <= (*all)->count(); ++page) out += *(*all)->page(page);
  return out;
}

std::string SqlReplicas::rows(size_t at, const std::string& database) const {
  std::string out;
  const Disk& disk = its_[at]->disk;
  const Bytes prefix =
      engine::channel_prefix(sqldb::state_number_of(disk, channel(at), database).value());
  for (const engine::Table table : {engine::Table::state, engine::Table::index})
    (void)disk.scan(table, prefix, engine::after_prefix(prefix), false,
                    [&](BytesView key, BytesView value) {
                      out.append(key.substr(prefix.size())).append(value);
                      return true;
                    });
  return out;
}

}  // namespace ptwop::sim
