// Groups of raft::Core under loss, delay, cuts, kills, changes of members, snapshots and lost
// disks, each from one seed.
//
//   group_sim --from S --count N          the seeds S, S+1, …; seed_options.h has the defaults
//   group_sim --seed S --trace            one of them, and what happened in it
//   group_sim --mutants FILE              which deliberate bugs are caught
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "base/mutant.h"
#include "mutant_list.h"
#include "raft/core.h"
#include "random.h"
#include "seed_options.h"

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
  bool lost_log = false;
};

Point last_of(const Disk& disk) { return disk.log.empty() ? disk.base : disk.log.back().at; }

struct Replica {
  std::optional<Core> core;  ///< None: it is down.
  Disk now, synced, backup;
  /// Set from a rollback to an old image until the log is repaired: the state that it replaced.
  std::optional<Disk> before_rollback;
  uint64_t tick_at_ms = 0, up_at_ms = 0;
};

struct Letter {
  Message message;
  uint64_t at_ms = 0;
  std::optional<Disk> state;  ///< Of a snapshot.
};

class Group {
 public:
  Group(uint64_t seed, bool trace) : random_(mix(seed, 1)), operator_(mix(seed, 2)), trace_(trace) {
    const size_t count = 3 + 2 * random_.below(3);
    Members& members = wiped_.members;
    for (size_t i = 0; i < count; ++i) members.voters.push_back(id_of(i));
    voters_ = members.voters;
    replicas_.resize(count + 2);  // the others may join
    for (size_t i = 0; i < replicas_.size(); ++i) {
      if (i < count) replicas_[i].now.members = replicas_[i].synced.members = members;
      replicas_[i].backup = replicas_[i].synced;
      start(i);
    }
    mishaps_ = operator_.pick<uint64_t>({0, 0, 1'000, 200});
    images_ = operator_.below(3) == 0;
    loss_ = random_.pick<uint64_t>({0, 0, 5, 20, 35});
    delay_ms_ = random_.pick<uint64_t>({5, 5, 20, 100, 400});
    late_ = random_.pick<uint64_t>({0, 50, 5, 2});
    stops_ = random_.pick<uint64_t>({0, 400, 40, 12});
    falls_ = random_.below(2) == 0;
    moves_ = random_.pick<uint64_t>({8, 8, 40});
  }

  /// Why it failed; empty: it did not.
  std::string run() {
    for (; now_ms_ < kFaultsMs && failure_.empty() && !excused_; now_ms_ += kStepMs) {
      disturb();
      if (mishaps_ && operator_.below(mishaps_) == 0) mishap();
      if (mishaps_ && operator_.below(100) == 0) tempt_deposed_leader();
      step();
    }
    heal();
    // Reads are answered though nobody writes, and then somebody does.
    const uint64_t answered = answered_;
    calm([this] { read(random_.below(replicas_.size())); });
    if (!has_quorum_without_losses()) excuse("only raft.restore can help");
    if (failure_.empty() && answered_ == answered) fail("no read is answered any more");
    roll_back_a_follower();
    const uint64_t before = committed_.size();
    calm([this] { propose(); });
    if (failure_.empty() && committed_.size() == before) fail("nothing is committed any more");
    // A run that ended early may have left replicas stopped.
    const bool ended_early = !failure_.empty() || excused_;
    for (size_t i = 0; i < replicas_.size() && !ended_early; ++i)
      if (replicas_[i].core->votes(id_of(i)) && replicas_[i].now.applied + 20 < committed_.size())
        fail(fmt::format("{} stays behind: {} of {}", i, replicas_[i].now.applied,
                         committed_.size()));
    for (size_t i = 0; i < replicas_.size() && !ended_early; ++i)
      if (replicas_[i].core->votes(id_of(i)) && replicas_[i].core->lost_log())
        fail(fmt::format("{} never recovers", i));
    if (trace_)
      for (size_t i = 0; i < replicas_.size(); ++i) describe(i);
    return failure_;
  }
  uint64_t committed() const { return committed_.size(); }
  /// Covers every delivered message and its time.
  uint64_t digest() const { return digest_; }
  /// True if the run ended early, at a loss that the manual names.
  bool excused() const { return excused_; }

 private:
  void fail(std::string why) {
    if (failure_.empty() && !excused_)
      failure_ = fmt::format("at {:.2f} s: {}", now_ms_ / 1e3, why);
  }
  void excuse(const std::string& why) {
    if (!std::exchange(excused_, true)) say("the checks end: " + why);
  }
  void say(const std::string& what) const {
    if (trace_) fmt::print("{:8.2f} {}\n", static_cast<double>(now_ms_) / 1e3, what);
  }

  void describe(size_t i) const {
    if (!replicas_[i].core) return say(fmt::format("{}: stopped", i));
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
                          Log(r.now.base, r.now.time_ms, r.now.log), random_.next(),
                          r.now.lost_log});
    r.tick_at_ms = now_ms_ + random_.below(kTickMs);
  }
  void stop(size_t i) {
    say(fmt::format("{} is killed", i));
    replicas_[i].core.reset();
    replicas_[i].up_at_ms = now_ms_ + random_.below(random_.below(2) ? 5'000 : 500);
  }

  void calm(const std::function<void()>& use) {
    for (const uint64_t until = now_ms_ + kCalmMs; now_ms_ < until && failure_.empty() && !excused_;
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
    const Bytes encoded = encode(letter.message);
    digest_ = sim::mix_bytes(digest_ + now_ms_, encoded);
    const auto sent = decode(encoded);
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
    check_rollback(i, out);
    check_leader(i);
    if (r.core->diverged()) fail(fmt::format("{} has diverged from the leader", i));
    r.now.persistent = r.core->persistent();
    r.now.lost_log = r.core->lost_log();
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
    const bool log_kept = !PTWOP_MUTANT(log_unsynced);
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
      if (entry.kind == Entry::Kind::members) check_voters(entry.members.voters);
      say(fmt::format("{} commits {} of term {}{}", i, entry.at.index, entry.at.term,
                      entry.kind == Entry::Kind::members ? ": members" : ""));
    } else if (committed_[entry.at.index - 1] != what) {
      fail(fmt::format("{} applies another entry at {}", i, entry.at.index));
    }
  }

  /// Quorums before and after a change overlap only if it adds or removes a single voter.
  void check_voters(const std::vector<Id>& next) {
    std::vector<Id> changed;
    std::ranges::set_symmetric_difference(voters_, next, std::back_inserter(changed));
    if (changed.size() > 1) fail("several voters change at once");
    voters_ = next;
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

  /// An operator takes a backup, or replaces a replica's disk. Two replicas seldom lose their state
  /// at the same time, because three voters cannot recover from that.
  void mishap() {
    const size_t i = operator_.below(replicas_.size());
    Replica& r = replicas_[i];
    const uint64_t what = operator_.below(images_ ? 4 : 3);
    if (what == 0) {
      r.backup = r.synced;
      return;
    }
    if (any_impaired() && (what == 3 || r.before_rollback || operator_.below(20) != 0)) return;
    if (what == 3) return roll_back(i);
    restore(i, what == 1 ? wiped_ : r.backup);
  }

  void restore(size_t i, const Disk& from) {
    say(fmt::format("{} is {}", i, &from == &wiped_ ? "wiped" : "restored from its backup"));
    replicas_[i].synced = from;
    replicas_[i].synced.lost_log = true;
    stop(i);
  }

  /// Freezes the leader's clock and cuts it off. Once the others have elected another leader, wipes
  /// one of them and connects it to the first leader.
  void tempt_deposed_leader() {
    const auto one = leader(), other = leader();
    if (!one || any_impaired()) return;
    const auto term = [this](size_t i) { return replicas_[i].core->persistent().term; };
    const size_t old = term(*one) < term(*other) ? *one : *other;
    const size_t i = operator_.below(replicas_.size());
    if (one != other && i != old) {
      restore(i, wiped_);
      cut_.clear();
      split(uint64_t{1} << old | uint64_t{1} << i);
      replicas_[i].up_at_ms = now_ms_;
      replicas_[old].tick_at_ms = now_ms_;
    } else if (operator_.below(8) == 0) {
      split(uint64_t{1} << old);
      replicas_[old].tick_at_ms = now_ms_ + 8'000;
    }
  }

  bool any_impaired() const {
    return std::ranges::any_of(replicas_, [this](const Replica& r) {
      return r.before_rollback || (r.synced.lost_log && is_voter_somewhere(r));
    });
  }

  /// Replaces the replica's disk with an old image, and does not tell it.
  void roll_back(size_t i) {
    say(fmt::format("{} is rolled back to an old image", i));
    Replica& r = replicas_[i];
    r.before_rollback = std::exchange(r.synced, r.backup);
    stop(i);
  }

  /// The leader stays, so it must notice the shorter log by itself.
  void roll_back_a_follower() {
    const auto leads = leader();
    if (!images_ || !leads || replicas_[*leads].core->members().voters.size() < 3) return;
    for (const Id& id : replicas_[*leads].core->members().voters)
      if (number_of(id) != *leads) return roll_back(number_of(id));
  }

  /// The undetectable case: an old image votes, or follows a deposed leader, before it is repaired.
  void check_rollback(size_t i, const Output& out) {
    Replica& r = replicas_[i];
    if (!r.before_rollback) return;
    const PersistentState& now = r.core->persistent();
    const uint64_t term = r.before_rollback->persistent.term;
    const bool acknowledges = std::ranges::any_of(
        out.messages, [](const Message& m) { return m.kind == Message::Kind::append_response; });
    const bool grants = std::ranges::any_of(out.messages, [](const Message& m) {
      return m.kind == Message::Kind::vote && !m.refused && !m.pre_vote;
    });
    if (grants || (now.voted && now != r.now.persistent) || (acknowledges && now.term < term))
      excuse(fmt::format("{} acts on an old image", i));
    if (last_of(r.synced) >= std::max(last_of(*r.before_rollback), Point{term, 0}))
      r.before_rollback.reset();
  }

  bool is_voter_somewhere(const Replica& replica) const {
    const Id id = id_of(static_cast<size_t>(&replica - replicas_.data()));
    return std::ranges::any_of(replicas_, [&](const Replica& r) {
      return std::ranges::binary_search(r.now.members.voters, id);
    });
  }

  /// False if, in some replica's view, the voters that have kept their state are no majority.
  bool has_quorum_without_losses() const {
    return std::ranges::all_of(replicas_,
                               [this](const Replica& r) {
                                 const std::vector<Id>& voters = r.now.members.voters;
                                 const auto lost =
                                     std::ranges::count_if(voters, [this](const Id& id) {
                                       const Replica& voter = replicas_[number_of(id)];
                                       return voter.now.lost_log || voter.before_rollback;
                                     });
                                 return lost == 0 || lost * 2 < std::ssize(voters);
                               }) &&
           std::ranges::any_of(replicas_, [](const Replica& r) { return !r.now.lost_log; });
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
    for (Replica& r : replicas_)
      r.up_at_ms = 0, r.tick_at_ms = std::min(r.tick_at_ms, now_ms_ + kTickMs);
  }

  sim::Random random_, operator_;
  const bool trace_;
  std::vector<Replica> replicas_;
  std::multimap<uint64_t, Letter> post_;
  std::set<std::pair<size_t, size_t>> cut_;  ///< From, to.
  uint64_t now_ms_ = 0, loss_ = 0, delay_ms_ = 0;
  uint64_t late_ = 0, stops_ = 0;  ///< One in so many; 0: none.
  uint64_t moves_ = 0;             ///< How often members come and go.
  bool falls_ = false;             ///< Leaders do, when they begin.
  uint64_t mishaps_ = 0;           ///< One step in so many has an operator's mishap; 0: none.
  bool images_ = false;            ///< The mishaps include old images.
  bool excused_ = false;
  std::vector<Id> voters_;  ///< As last committed.
  Disk wiped_;              ///< An empty disk. The first voters are known from elsewhere.
  uint64_t proposals_ = 0, answered_ = 0, digest_ = 0;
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
  sim::SeedOptions seeds(1'000);
  std::optional<uint64_t> seed;
  std::string mutant, mutants;
  bool trace = false;
  CLI::App app("Simulates groups that agree on one order");
  app.add_option("--seed", seed, "this one");
  seeds.add_to(app);
  app.add_option("--mutant", mutant, "with this bug");
  app.add_option("--mutants", mutants, "with each bug of this list");
  app.add_flag("--trace", trace, "print all that happens");
  CLI11_PARSE(app, argc, argv);
  if (!mutants.empty())
    return sim::run_mutants(sim::mutant_names(mutants), seeds.count,
                            [&] { return first_failure(seeds.first_for_mutants(), seeds.count); });
  active_mutant = mutant;
  const uint64_t from = seed.value_or(seeds.first()), count = seed ? 1 : seeds.count;
  size_t failed = 0, excused = 0;
  uint64_t committed = 0;
  for (uint64_t s = from; s < from + count; ++s) {
    Group group(s, trace);
    const std::string failure = group.run();
    committed += group.committed();
    excused += group.excused();
    seeds.report_digest(s, group.digest());
    if (failure.empty()) continue;
    ++failed;
    fmt::print("seed {} FAILED {}\nreplay: {} --seed {} --trace\n", s, failure, argv[0], s);
  }
  fmt::print("{} entries committed; {} runs ended early at a loss that the manual names\n",
             committed, excused);
  if (count >= 100 && excused > count / 4) {
    fmt::print("FAILED: too many runs ended early\n");
    ++failed;
  }
  fmt::print("[suite] {} passed, {} failed, 0 skipped\n", count - failed, failed);
  return failed != 0;
}
