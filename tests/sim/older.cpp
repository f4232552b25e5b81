// Engines of a released main among today's, in a channel that forgets; in virtual time and from one
// seed. Members come late, stay away for longer than the history, lose power, are put back to an
// old image, revoked or updated. At the end all show the same, but for older ones which say that
// they lack something, or were put back. Once these are updated all show what was written.
//
//   older_sim LIBRARY --from S --count N [--trace]    older_test.py builds the library
//
// Without LIBRARY the current engine also plays the released one, for compilers_test.py.
// seed_options.h has the default seeds.
#include <dlfcn.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sodium.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <optional>
#include <set>
#include <thread>

#include "older_daemon.h"
#include "pool.h"
#include "random.h"
#include "seed_options.h"

namespace older {
namespace {

using ptwop::sim::mix;
using ptwop::sim::Random;
using ptwop::sim::SeedResult;
using StartDaemon = decltype(&start_daemon);

constexpr uint64_t kStepMs = 20, kFaultsMs = 150'000, kAwayMsMax = 60'000, kSettleMs = 300'000;
constexpr uint64_t kWriteEveryMs = 200, kFaultEveryMs = 5'000, kLookMs = 10'000;
constexpr size_t kKeys = 6, kKeyBytes = 400;  ///< Of a count: a short list is not compacted.
constexpr unsigned kSeedSecondsMax = 100;

struct Machine {
  bool is_older = false, revoked = false, restored = false;
  uint64_t away_until_ms = 0;
  std::unique_ptr<Daemon> daemon;
  std::optional<Folder> image;
  size_t image_writes = 0;  ///< So many had been made then.
};

struct Write {
  size_t by;
  std::string key;
  int64_t value;
  bool sure;  ///< Else it may count or not.
};

class Mixed {
 public:
  Mixed(uint64_t seed, StartDaemon start_older, bool trace)
      : seed_(seed), random_(seed), start_older_(start_older), trace_(trace) {}

  SeedResult run() {
    set_up();
    while (around_.now_ms < kFaultsMs) {
      if (random_.below(kWriteEveryMs / kStepMs) == 0) write(random_.below(machines_.size()));
      if (random_.below(kFaultEveryMs / kStepMs) == 0) disturb(random_.below(machines_.size()));
      step();
    }
    loss_percent_ = 0;
    for (Machine& machine : machines_) {
      machine.away_until_ms = 0;
      machine.daemon->crash_after(0);
    }
    settle();
    result_.compacted = machines_[0].daemon->status().gone;
    for (size_t i = 0; i < machines_.size(); ++i) update(i);
    settle();
    check_writes(machines_[0].daemon->shown());
    return result_;
  }

 private:
  void say(size_t who, std::string_view what) const {
    if (trace_) fmt::print(stderr, "{:7} {} {}\n", around_.now_ms, name(who), what);
  }
  std::string name(size_t who) const {
    return fmt::format("{}{}", who, machines_[who].is_older ? " (older)" : "");
  }
  void fail(const std::string& what) {
    if (!std::exchange(result_.failed, true))
      result_.text =
          fmt::format("seed {} FAILED {} at {} s: {}\n", seed_, type_, around_.now_ms / 1000, what);
  }

  void start(size_t who, const Folder& folder, bool from_backup = false) {
    Machine& machine = machines_[who];
    machine.daemon.reset();
    (machine.is_older ? start_older_ : start_daemon)(
        {around_, folder, mix(seed_, who), random_.next(), from_backup}, machine.daemon);
    if (!machine.daemon) std::abort();  // the pool names the seed
  }

  // The first one is the admin.
  void set_up() {
    ptwop::sim::seed_sodium(seed_);
    type_ = random_.pick<std::string>({"kv", "kv", "count", "log"});
    loss_percent_ = random_.pick<uint64_t>({0, 0, 10});
    has_images_ = random_.percent(50);
    machines_.resize(random_.between(3, 5));
    start(0, {});
    Daemon& admin = *machines_[0].daemon;
    const std::string address = admin.create(type_, random_.below(20'000));
    for (size_t i = 1; i < machines_.size(); ++i) {
      Machine& machine = machines_[i];
      machine.is_older = i == 1 || random_.percent(30);
      if (random_.percent(25)) machine.away_until_ms = random_.below(kFaultsMs);
      say(i, fmt::format("comes at {}", machine.away_until_ms));
      start(i, {});
      admin.grant(machine.daemon->id(), "write");
      machine.daemon->join(address);
    }
  }

  bool is_there(size_t who) const { return around_.now_ms >= machines_[who].away_until_ms; }

  void step() {
    around_.now_ms += kStepMs;
    for (size_t from = 0; from < machines_.size(); ++from) {
      Daemon& daemon = *machines_[from].daemon;
      for (const std::string& message : daemon.step()) {
        result_.digest = ptwop::sim::mix_bytes(result_.digest, message);
        for (size_t to = 0; to < machines_.size(); ++to)
          if (to != from && is_there(from) && is_there(to) && !random_.percent(loss_percent_))
            machines_[to].daemon->hear(std::to_string(from), message);
      }
      if (daemon.crashed()) start(from, daemon.folder());
    }
  }

  void write(size_t who) {
    Daemon& daemon = *machines_[who].daemon;
    Write write{who, std::to_string(random_.below(kKeys)), std::ssize(writes_) + 1, false};
    if (type_ == "count") {
      for (Random padding(0); write.key.size() < kKeyBytes;)
        write.key += static_cast<char>(padding.between('0', 'z'));
    } else if (type_ == "kv") {
      // Keys go out of use, so that some values and deletions stay the last ones.
      write.key = std::to_string(random_.below(kKeys) + around_.now_ms / 10'000);
      if (random_.percent(25)) write.value = 0;
    } else if (const Shown shown = daemon.shown(); shown.size() > kKeys) {
      write.key = std::next(shown.begin(), static_cast<int>(random_.below(kKeys)))->first;
      write.value = 0;
    } else {
      write.key = std::to_string(write.value);
    }
    const bool acknowledged = daemon.write(write.key, write.value);
    if (!acknowledged && !daemon.crashed()) return;
    say(who, fmt::format("writes {:.4} = {}", write.key, write.value));
    result_.acknowledged += acknowledged;
    write.sure = acknowledged && !machines_[who].revoked;
    writes_.push_back(std::move(write));
  }

  void may_be_lost(size_t who, size_t from) {
    for (size_t i = from; i < writes_.size(); ++i) writes_[i].sure &= writes_[i].by != who;
  }

  void update(size_t who) {
    if (!std::exchange(machines_[who].is_older, false)) return;
    say(who, "is updated");
    start(who, machines_[who].daemon->folder());
  }

  void disturb(size_t who) {
    Machine& machine = machines_[who];
    if (machine.daemon->crashed()) return;
    const uint64_t what = random_.below(100);
    if (what < 50) {
      say(who, "begins a new list");
      start(who, machine.daemon->folder(), true);
    } else if (what < 65) {
      say(who, "loses power");
      machine.daemon->crash_after(random_.between(1, 20));
    } else if (what < 75) {
      machine.away_until_ms = around_.now_ms + random_.below(kAwayMsMax);
      say(who, fmt::format("is away until {}", machine.away_until_ms));
    } else if (what < 77) {
      update(who);
    } else if (what < 80 && who > 1 && !machine.restored && !machines_[0].restored) {
      // After a restore it would take back what compaction has built on (list/README.md).
      say(who, "is revoked");
      machines_[0].daemon->revoke(machine.daemon->id());
      machine.revoked = true;
      may_be_lost(who, 0);
    } else if (machine.image && !machine.revoked) {
      say(who, "is put back to its image");
      start(who, *std::exchange(machine.image, {}));
      machine.restored = true;
      may_be_lost(who, machine.image_writes);
    } else if (has_images_) {
      say(who, "is copied to an image");
      machine.image = machine.daemon->folder();
      machine.image_writes = writes_.size();
    }
  }

  /// Clocks are right, and no two writes are made at once: the later one counts.
  void check_writes(Shown shown) {
    std::map<std::string, std::set<int64_t>> possible;
    std::map<std::string, std::pair<int64_t, int64_t>> totals;  // at least, at most
    for (const Write& write : writes_) {
      auto& values = possible.try_emplace(write.key, std::set<int64_t>{0}).first->second;
      if (write.sure) values.clear();
      values.insert(write.value);
      if (write.sure) totals[write.key].first += write.value;
      totals[write.key].second += write.value;
    }
    for (const auto& [key, values] : possible) {
      const int64_t value = shown[key];
      const auto [least, most] = totals[key];
      if (type_ == "count" && (value < least || value > most))
        fail(fmt::format("{:.4} is {}, not from {} to {}", key, value, least, most));
      if (type_ != "count" && !values.contains(value))
        fail(fmt::format("{} is {}, not one of {}", key, value, values));
    }
  }

  void settle() {
    // An older one gives up on what nobody has, and after a while asks again.
    std::set<size_t> lacking;
    for (uint64_t ms = 0; ms < kSettleMs; ms += kStepMs, step())
      for (size_t i = 0; ms > kSettleMs / 2 && ms % kLookMs == 0 && i < machines_.size(); ++i)
        if (machines_[i].is_older && machines_[i].daemon->status().lacks) lacking.insert(i);
    const Shown first = machines_[0].daemon->shown();
    for (size_t i = 1; i < machines_.size(); ++i) {
      const Machine& machine = machines_[i];
      // What an older one wrote into a list that is gone reaches others once it is updated.
      if (machine.revoked || lacking.contains(i) || (machine.is_older && machine.restored))
        continue;
      Shown ours = machine.daemon->shown(), admins = first;
      for (const auto& [key, value] : first) ours.try_emplace(key, 0);
      for (const auto& [key, value] : ours)
        if (value != admins[key])
          fail(fmt::format("{:.4} is {} at {}, and {} at 0", key, value, name(i), admins[key]));
    }
  }

  const uint64_t seed_;
  Random random_;
  const StartDaemon start_older_;
  const bool trace_;
  std::string type_;
  uint64_t loss_percent_ = 0;
  bool has_images_ = false;
  Around around_;
  std::vector<Machine> machines_;
  std::vector<Write> writes_;
  SeedResult result_{.seed = seed_};
};

}  // namespace
}  // namespace older

int main(int argc, char** argv) {
  using namespace older;
  std::string library;
  ptwop::sim::SeedOptions seeds(300);
  bool trace = false;
  CLI::App app("Simulates daemons of a released main among today's");
  app.add_option("library", library, "older_daemon.cpp with the released engine");
  seeds.add_to(app);
  app.add_flag("--trace", trace, "print all that happens");
  CLI11_PARSE(app, argc, argv);
  StartDaemon start_older = start_daemon;
  if (!library.empty()) {
    void* const loaded = dlopen(library.c_str(), RTLD_NOW);
    start_older = reinterpret_cast<StartDaemon>(loaded ? dlsym(loaded, "start_daemon") : nullptr);
  }
  if (!start_older) fmt::print(stderr, "{}\n", dlerror());
  if (!start_older || sodium_init() < 0) return 1;
  if (!trace && !std::freopen("/dev/null", "w", stderr)) return 1;  // the engines' logs

  uint64_t failed = 0, acknowledged = 0, forgetful = 0;
  uint64_t from = seeds.first();
  const uint64_t last = from + seeds.count;
  ptwop::sim::Pool(std::max(1u, std::thread::hardware_concurrency()), kSeedSecondsMax)
      .run([&](uint64_t& seed) { return (seed = from++) < last; },
           [&](uint64_t seed) { return Mixed(seed, start_older, trace).run(); },
           [&](const SeedResult& result) {
             failed += result.failed;
             acknowledged += result.acknowledged;
             forgetful += result.compacted > 0;
             seeds.report_digest(result.seed, result.digest);
             if (result.failed)
               fmt::print("{}replay: {} {} --from {} --count 1 --trace\n", result.text, argv[0],
                          library, result.seed);
             std::fflush(stdout);
           });
  fmt::print("{} writes; lists were compacted in {} seeds of {}; {} failed\n", acknowledged,
             forgetful, seeds.count, failed);
  return failed || !forgetful;
}
