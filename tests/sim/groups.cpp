// Groups of raft::Core under loss, delay, cuts, kills, changes of members and snapshots, each from
// one seed.
//
//   group_sim --from S --count N          the seeds S, S+1, …
//   group_sim --seed S --trace            one of them, and what happened in it
//   group_sim --mutants FILE              which deliberate bugs are caught
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "base/mutant.h"
#include "mutant_list.h"
#include "raft/core.h"
#include "random.h"

using namespace ptwop;
using namespace ptwop::raft;
using sim::mix;

namespace {

constexpr uint64_t kStepMs = 10, kTickMs = 100;
constexpr uint64_t kFaultsMs = 60'000, kCalmMs = 15'000;

Id id_of(size_t number) {
  Id id;
  id.raw[0] = static_cast<uint8_t>(number + 1);
  return id;
}
size_t number_of(const Id& id) { return id.raw[0] - 1u; }

/// What a replica's disk holds.
struct Disk {
  PersistentState persistent;
  Members members;
  Point base;
  std::vector<Entry> log;             ///< After `base`.
  uint64_t applied = 0, time_ms = 0;  ///< Of the last entry that was applied.
};

struct Replica {
  std::optional<Core> core;  ///< None: it is down.
  Disk now, synced;
  uint64_t tick_at_ms = 0, up_at_ms = 0;
};

struct Letter {
  Message message;
  uint64_t at_ms = 0;
  std::optional<Disk> state;  ///< Of a snapshot.
};

class Group {
 public:
  Group(uint64_t seed, bool trace) : random_(mix(seed, 1)), trace_(trace) {
    const size_t count = 3 + 2 * random_.below(3);
    Members members;
    for (size_t i = 0; i < count; ++i) members.voters.push_back(id_of(i));
    replicas_.resize(count + 2);  // the others may join
    for (size_t i = 0; i < replicas_.size(); ++i) {
      if (i < count) replicas_[i].now.members = replicas_[i].synced.members = members;
      start(i);
    }
    loss_ = random_.pick<uint64_t>({0, 0, 5, 20, 35});
    delay_ms_ = random_.pick<uint64_t>({5, 5, 20, 100, 400});
    late_ = random_.pick<uint64_t>({0, 50, 5, 2});
    stops_ = random_.pick<uint64_t>({0, 400, 40, 12});
    falls_ = random_.below(2) == 0;
    moves_ = random_.pick<uint64_t>({8, 8, 40});
  }

  /// Why it failed; empty: it did not.
  std::string run() {
    for (; now_ms_ < kFaultsMs && failure_.empty(); now_ms_ += kStepMs) {
      disturb();
      step();
    }
    heal();
    // Reads are answered though nobody writes, and then somebody does.
    const uint64_t answered = answered_;
    calm([this] { read(random_.below(replicas_.size())); });
    if (failure_.empty() && answered_ == answered) fail("no read is answered any more");
    const uint64_t before = committed_.size();
    calm([this] { propose(); });
    if (failure_.empty() && committed_.size() == before) fail("nothing is committed any more");
    for (size_t i = 0; i < replicas_.size(); ++i)
      if (failure_.empty() && replicas_[i].core->votes(id_of(i)) &&
          replicas_[i].now.applied + 20 < committed_.size())
        fail(fmt::format("{} stays behind: {} of {}", i, replicas_[i].now.applied,
                         committed_.size()));
    if (trace_)
      for (size_t i = 0; i < replicas_.size(); ++i) describe(i);
    return failure_;
  }
  uint64_t committed() const { return committed_.size(); }

 private:
  void fail(std::string why) {
    if (failure_.empty()) failure_ = fmt::format("at {:.2f} s: {}", now_ms_ / 1e3, why);
  }
  void say(const std::string& what) const {
    if (trace_) fmt::print("{:8.2f} {}\n", static_cast<double>(now_ms_) / 1e3, what);
  }

  void describe(size_t i) const {
    const Core& core = *replicas_[i].core;
    const auto numbers = [](const std::vector<Id>& ids) {
      std::string out;
      for (const Id& id : ids) out += std::to_string(number_of(id));
      return out;
    };
    say(fmt::format(
        "{}: role {}, term {}, log {} to {} of term {}, applied {}, voters {}, joining {}", i,
        static_cast<int>(core.role()), core.persistent().term, core.log().base().index,
        core.log().last_index(), core.log().last().term, replicas_[i].now.applied,
        numbers(core.members().voters), numbers(core.members().learners)));
  }

  void start(size_t i) {
    Replica& r = replicas_[i];
    r.now = r.synced;
    r.core.emplace(Config{id_of(i), r.now.persistent, r.now.members, r.now.applied,
                          Log(r.now.base, r.now.time_ms, r.now.log), random_.next()});
    r.tick_at_ms = now_ms_ + random_.below(kTickMs);
  }
  void stop(size_t i) {
    say(fmt::format("{} is killed", i));
    replicas_[i].core.reset();
    replicas_[i].up_at_ms = now_ms_ + random_.below(random_.below(2) ? 5'000 : 500);
  }

  void calm(const std::function<void()>& use) {
    for (const uint64_t until = now_ms_ + kCalmMs; now_ms_ < until && failure_.empty();
         now_ms_ += kStepMs) {
      if (now_ms_ % 500 == 0) use();
      step();
    }
  }

  void step() {
    for (size_t i = 0; i < replicas_.size(); ++i) {
      Replica& r = replicas_[i];
      if (!r.core && now_ms_ >= r.up_at_ms) {
        say(fmt::format("{} starts", i));
        start(i);
      }
      if (r.core && now_ms_ >= r.tick_at_ms) {
        r.tick_at_ms += kTickMs + random_.below(5) * (i % 2);  // clocks differ
        r.core->tick();
        if (!r.core->has_leader())
          for (size_t other = 0; other < replicas_.size(); ++other)
            if (other != i) post({r.core->follow(id_of(other)), 0, {}});
        drive(i);
      }
    }
    while (!post_.empty() && post_.begin()->first <= now_ms_) {
      Letter letter = std::move(post_.begin()->second);
      post_.erase(post_.begin());
      deliver(std::move(letter));
    }
  }

  void deliver(Letter letter) {
    const size_t to = number_of(letter.message.to);
    Replica& r = replicas_[to];
    if (!r.core || cut_.contains({number_of(letter.message.from), to})) return;
    const auto sent = decode(encode(letter.message));
    if (!sent) return fail("a message cannot be read: " + sent.error().message);
    Message message = *sent;
    message.from = letter.message.from;
    message.to = letter.message.to;
    r.core->receive(message);
    if (letter.state && letter.state->applied > r.core->committed()) {
      say(fmt::format("{} takes the state at {}", to, letter.state->applied));
      const Disk& state = *letter.state;
      r.core->restore(state.base, state.time_ms, state.members);
      r.now.members = state.members;
      r.now.base = state.base;
      r.now.applied = state.applied;
      r.now.time_ms = state.time_ms;
      r.now.log = r.core->log().from(state.base.index + 1, SIZE_MAX);
    }
    drive(to, letter.state.has_value());
  }

  /// What a daemon does in its turn.
  void drive(size_t i, bool restored = false) {
    Replica& r = replicas_[i];
    if (r.core->role() == Core::Role::follower && random_.below(200) == 0) r.core->on_leader_lost();
    Output out = r.core->take(random_.below(2) == 0);
    check_leader(i);
    r.now.persistent = r.core->persistent();
    const Log& log = r.core->log();
    if (out.changed_from) {
      r.now.log.resize(
          std::min<size_t>(r.now.log.size(), *out.changed_from - r.now.base.index - 1));
      for (uint64_t at = *out.changed_from; at <= log.last_index(); ++at)
        r.now.log.push_back(log.at(at));
    }
    for (const Entry& entry : out.committed) apply(i, entry);
    r.now.members = r.core->members();
    const bool vote_kept = !PTWOP_MUTANT(vote_unsynced) || out.changed_from;
    const bool log_kept =
        !PTWOP_MUTANT(log_unsynced) && !(restored && PTWOP_MUTANT(snapshot_unsynced));
    if ((out.must_persist && vote_kept) || (out.changed_from && log_kept)) r.synced = r.now;
    for (const ReadIndex& read : out.reads) on_read(i, read);
    const bool begins = log.last().index > 0 && r.core->role() == Core::Role::leader &&
                        out.changed_from && log.term(*out.changed_from - 1) != log.last().term;
    // After the sync, before it speaks.
    if ((stops_ && random_.below(stops_) == 0) || (falls_ && begins && random_.below(2) == 0))
      return stop(i);
    for (Message& message : out.messages) {
      Letter letter{std::move(message), 0, {}};
      if (letter.message.kind == Message::Kind::snapshot) {
        letter.state = r.now;
        letter.state->base = {log.term(r.now.applied).value_or(0), r.now.applied};
      }
      post(std::move(letter));
    }
    if (falls_ && restored && random_.below(2) == 0) return stop(i);  // after it spoke
    if (log.last_index() - log.base().index > 60 && random_.below(4) == 0) {
      const uint64_t until = r.now.applied - std::min<uint64_t>(r.now.applied, 10);
      if (until > log.base().index) {
        r.core->forget(until);
        r.now.log.erase(r.now.log.begin(),
                        r.now.log.begin() + static_cast<ptrdiff_t>(until - r.now.base.index));
        r.now.base = log.base();
        r.synced = r.now;
      }
    }
  }

  void post(Letter letter) {
    if (random_.below(100) < loss_) return;
    letter.at_ms = now_ms_ + 1 + random_.below(delay_ms_);
    if (late_ && random_.below(late_) == 0) letter.at_ms += random_.below(5'000);
    const uint64_t at = letter.at_ms;
    post_.emplace(at, std::move(letter));
  }

  void apply(size_t i, const Entry& entry) {
    Replica& r = replicas_[i];
    if (entry.at.index != r.now.applied + 1)
      fail(fmt::format("{} applies {} after {}", i, entry.at.index, r.now.applied));
    r.now.applied = entry.at.index;
    r.now.time_ms = entry.time_ms;
    const auto what = std::tuple(entry.at.term, entry.data, entry.time_ms);
    if (entry.at.index > committed_.size()) {
      if (!committed_.empty() && entry.time_ms < std::get<2>(committed_.back()))
        fail("the group's clock goes back");
      committed_.push_back(what);
      say(fmt::format("{} commits {} of term {}{}", i, entry.at.index, entry.at.term,
                      entry.kind == Entry::Kind::members ? ": members" : ""));
    } else if (committed_[entry.at.index - 1] != what) {
      fail(fmt::format("{} applies another entry at {}", i, entry.at.index));
    }
  }

  void check_leader(size_t i) {
    const Core& core = *replicas_[i].core;
    if (core.role() != Core::Role::leader) return;
    const auto [it, fresh] = leaders_.emplace(core.persistent().term, i);
    if (fresh) say(fmt::format("{} leads term {}", i, core.persistent().term));
    if (it->second != i) fail(fmt::format("{} and {} lead term {}", it->second, i, it->first));
  }

  void on_read(size_t i, const ReadIndex& read) {
    const auto asked = reads_.find({i, read.number});
    if (asked == reads_.end()) return;
    ++answered_;
    if (read.index < asked->second)
      fail(
          fmt::format("{} reads at {}, and {} was committed before", i, read.index, asked->second));
    reads_.erase(asked);
  }

  std::optional<size_t> leader() {
    std::vector<size_t> leaders;
    for (size_t i = 0; i < replicas_.size(); ++i)
      if (replicas_[i].core && replicas_[i].core->role() == Core::Role::leader)
        leaders.push_back(i);
    if (leaders.empty()) return std::nullopt;
    return leaders[random_.below(leaders.size())];
  }

  void propose() {
    const auto i = leader();
    if (!i) return;
    const std::string data = fmt::format("{}", ++proposals_);
    if (replicas_[*i].core->propose(data, now_ms_)) drive(*i);
  }

  void read(size_t i) {
    if (!replicas_[i].core) return;
    reads_[{i, ++proposals_}] = committed_.size();
    replicas_[i].core->read(proposals_);
    drive(i);
  }

  void disturb() {
    const uint64_t chance = random_.below(1000);
    const size_t i = random_.below(replicas_.size()), other = random_.below(replicas_.size());
    if (chance < 100) return propose();
    if (chance < 150) return read(i);
    if (chance < 153 && replicas_[i].core) return stop(i);
    if (chance < 156) {
      say(fmt::format("{} does not reach {}", i, other));
      cut_.insert({i, other});
      if (random_.below(2)) cut_.insert({other, i});
    }
    if (chance == 156) split(uint64_t{1} << i);
    if (chance == 157) split(random_.next());
    if (chance == 158 || chance == 159) cut_.clear();
    const auto leads = leader();
    if (!leads) return;
    Core& core = *replicas_[*leads].core;
    if (chance == 160) core.transfer_leadership(id_of(i));
    if (chance > 160 && chance < 160 + moves_)
      for (size_t changes = 1 + random_.below(3); changes > 0; --changes)
        change(core, random_.below(replicas_.size()));
    if (chance > 160 && chance < 160 + moves_ && random_.below(3) == 0) split(random_.next());
    if (chance >= 160 && chance < 160 + moves_) drive(*leads);
  }

  void change(Core& core, size_t i) {
    Members next = core.members();
    if (!core.votes(id_of(i)))
      next.learners = {id_of(i)};
    else if (next.voters.size() > 1)
      std::erase(next.voters, id_of(i));
    if (core.change(next, now_ms_)) say(fmt::format("{} comes or goes", i));
  }

  /// Those with a one in `side` do not hear the others, nor are heard.
  void split(uint64_t side) {
    say(fmt::format("split by {:b}", side));
    for (size_t i = 0; i < replicas_.size(); ++i)
      for (size_t j = 0; j < replicas_.size(); ++j)
        if ((side >> i & 1) != (side >> j & 1)) cut_.insert({i, j});
  }

  void heal() {
    say("all is well");
    cut_.clear();
    loss_ = stops_ = late_ = 0;
    delay_ms_ = 20;
    falls_ = false;
    for (Replica& r : replicas_) r.up_at_ms = 0;
  }

  sim::Random random_;
  const bool trace_;
  std::vector<Replica> replicas_;
  std::multimap<uint64_t, Letter> post_;
  std::set<std::pair<size_t, size_t>> cut_;  ///< From, to.
  uint64_t now_ms_ = 0, loss_ = 0, delay_ms_ = 0;
  uint64_t late_ = 0, stops_ = 0;  ///< One in so many; 0: none.
  uint64_t moves_ = 0;             ///< How often members come and go.
  bool falls_ = false;             ///< Leaders do, when they begin.
  uint64_t proposals_ = 0, answered_ = 0;
  std::vector<std::tuple<uint64_t, Bytes, uint64_t>> committed_;
  std::map<uint64_t, size_t> leaders_;                     ///< By term.
  std::map<std::pair<size_t, uint64_t>, uint64_t> reads_;  ///< What was committed when they began.
  std::string failure_;
};

/// The first seed that fails.
std::optional<std::string> first_failure(uint64_t from, uint64_t count) {
  for (uint64_t seed = from; seed < from + count; ++seed)
    if (const std::string failure = Group(seed, false).run(); !failure.empty())
      return fmt::format("seed {} {}", seed, failure);
  return std::nullopt;
}

}  // namespace

int main(int argc, char** argv) {
  uint64_t from = 1, count = 1;
  std::optional<uint64_t> seed;
  std::string mutant, mutants;
  bool trace = false;
  CLI::App app("Simulates groups that agree on one order");
  app.add_option("--seed", seed, "this one");
  app.add_option("--from", from, "the first seed");
  app.add_option("--count", count, "how many");
  app.add_option("--mutant", mutant, "with this bug");
  app.add_option("--mutants", mutants, "with each bug of this list");
  app.add_flag("--trace", trace, "print all that happens");
  CLI11_PARSE(app, argc, argv);
  if (!mutants.empty())
    return sim::run_mutants(sim::mutant_names(mutants), count,
                            [&] { return first_failure(from, count); });
  active_mutant = mutant;
  if (seed) from = *seed;
  size_t failed = 0;
  uint64_t committed = 0;
  for (uint64_t s = from; s < from + count; ++s) {
    Group group(s, trace);
    const std::string failure = group.run();
    committed += group.committed();
    if (failure.empty()) continue;
    ++failed;
    fmt::print("seed {} FAILED {}\nreplay: build/tests/sim/group_sim --seed {} --trace\n", s,
               failure, s);
  }
  fmt::print("{} entries committed\n[suite] {} passed, {} failed, 0 skipped\n", committed,
             count - failed, failed);
  return failed != 0;
}
