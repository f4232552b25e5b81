// Rolls voters of a `raft` or `sql` channel back to disk snapshots, which they cannot notice. The
// replicas must end equal, and each must list exactly the writes that it had and that were dropped.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "engine/common/databases.h"
#include "network_digest.h"
#include "replicas.h"
#include "seeds_main.h"
#include "sql/databases/databases.h"
#include "types/raft.h"

namespace ptwop::sim {
namespace {

constexpr uint64_t kRequestMs = 5'000, kSettleMs = 120'000;
/// Six values of this size make a replica compact its log.
constexpr size_t kLargeBytes = 800'000;
constexpr const char* kPartition = "north";

/// Each write stores its number as "write-N;", under a key or in a row of its own.
using Writes = std::set<uint64_t>;

void add_writes(BytesView bytes, Writes& to) {
  constexpr BytesView kPrefix = "write-";
  for (size_t at = bytes.find(kPrefix); at != bytes.npos; at = bytes.find(kPrefix, at + 1))
    to.insert(std::stoull(Bytes(bytes.substr(at + kPrefix.size(), 8))));
}

class RollbackWorld {
 public:
  RollbackWorld(uint64_t seed, bool tracing)
      : tracing_(tracing),
        random_(mix(seed, 3)),
        is_sql_(seed % 2 == 1),
        voters_(random_.percent(60) ? 1 : 3),
        net_(voters_ + 2, seed, {.loss = random_.pick<double>({0, 0.02}), .delay_ms_max = 30},
             is_sql_ || random_.percent(70)),
        devices_(net_.size()) {}

  void run(SeedResult& out) {
    set_up();
    for (uint64_t rounds = random_.between(1, 3); rounds > 0; --rounds) {
      live();
      std::vector<test::MemoryStore> images(voters_);
      for (size_t i = 0; i < voters_; ++i) images[i].copy_from(net_[i].store());
      live();
      const size_t spared = voters_ > 1 ? random_.below(voters_ + 1) : voters_;
      for (size_t i = 0; i < voters_; ++i)
        if (i != spared) roll_back(i, images[i]);
      live();
      out.acknowledged += settle_and_check();
    }
    out.digest = digest_of(net_);
  }

 private:
  struct Device {
    std::string role = "admin";
    Writes seen;  ///< Since its last rollback or check.
    std::unique_ptr<sqldb::Databases> databases;

    bool reads() const { return role != "send"; }
  };

  void trace(size_t i, std::string_view what) const {
    if (tracing_) fmt::print("{:>10} {} {}\n", net_.now_ms, i, what);
  }
  static void expect(bool holds, const std::string& failure) {
    if (!holds) throw std::runtime_error(failure);
  }
  engine::ChannelRef channel(size_t i) { return net_[i]->directory().find("c"); }
  std::vector<std::string> partitions() const {
    return is_sql_ ? std::vector<std::string>{"main", kPartition} : std::vector<std::string>{""};
  }
  engine::GroupRef group(const std::string& partition) const {
    return {"c", partition == "main" ? "" : partition};
  }

  /// Calls `request` on the replica, and returns whether it has succeeded.
  template <class Request>
  bool ask(size_t i, Request request) {
    const auto outcome = std::make_shared<std::optional<bool>>();
    net_.later(i, 1, [=, this](engine::Engine& engine) {
      request(engine, [=, this](const auto& result) {
        if (!result) trace(i, result.error().message);
        *outcome = result.ok();
      });
    });
    net_.run_until(kSettleMs, [&] { return outcome->has_value(); });
    expect(outcome->has_value(), fmt::format("{} does not respond", i));
    return **outcome;
  }

  void open_databases(size_t i) {
    const auto after = [this, i](uint64_t ms, std::function<void()> job) {
      net_.later(i, ms, [job = std::move(job)](engine::Engine&) { job(); });
    };
    devices_[i].databases = std::make_unique<sqldb::Databases>(
        sqldb::SqlPorts{.clock = net_[i].clock(),
                        .entropy = net_[i].entropy(),
                        .store = net_[i].store(),
                        .submit = [this, i](auto job) { net_.later(i, 1, std::move(job)); },
                        .run = [after](std::function<void()> job) { after(1, std::move(job)); },
                        .after = after});
  }

  void set_up() {
    const std::string address = net_[0].create("c", is_sql_ ? "sql" : "raft")->address;
    for (size_t i = 1; i < net_.size(); ++i) {
      devices_[i].role = i >= voters_ ? random_.pick<const char*>({"read", "read", "write"})
                                      : random_.pick<const char*>({"write", "write", "send"});
      net_[i].join(address, "c");
      expect(net_[0].grant("c", net_[i].did(), devices_[i].role).ok(), "a grant fails");
      net_.run_ms(2'000);
    }
    for (size_t i = 0; i < net_.size(); ++i) open_databases(i);
    for (size_t i = 1; i < voters_; ++i) {
      const auto add = [id = net_[i].did()](engine::Engine& engine, const auto& done) {
        engine.set_voter("c", id, engine::VoterChange::add, kSettleMs / 2, done);
      };
      expect(ask(0, add), "a voter cannot be added");
      net_.run_ms(8'000);
    }
    for (const std::string& partition : partitions())
      if (is_sql_)
        expect(run_sql(0, partition, R"j({"sql":"create table t(name unique, value)"})j"),
               "a table cannot be created");
    settle_and_check();
  }

  bool run_sql(size_t i, const std::string& partition, const std::string& statements) {
    return ask(i, [=, this](engine::Engine&, const auto& done) {
      devices_[i].databases->run({.channel = channel(i),
                                  .partition = partition,
                                  .statements = '[' + statements + ']',
                                  .until_ms = net_.now_ms + kRequestMs,
                                  .local = true,
                                  .abandoned = [] { return false; },
                                  .done = done});
    });
  }

  /// Besides its own key or row, a write overwrites one that all share.
  void write(size_t i, size_t padding) {
    const std::string mark = fmt::format("write-{};", ++last_write_);
    Bytes value(padding, ' ');
    for (char& c : value) c = static_cast<char>('A' + random_.below(26));
    const std::string partition =
        partitions()[padding > 0 ? 0 : random_.below(partitions().size())];
    bool is_done = false;
    if (is_sql_) {
      is_done =
          run_sql(i, partition,
                  fmt::format(R"j({{"sql":"replace into t values ('{}', ''), ('shared', '{}')"}})j",
                              mark, value));
    } else {
      const auto put = [](std::string key, const Bytes& text) {
        return types::RaftStep{types::RaftStep::Kind::put, std::move(key),
                               ipld::CborWriter().text(text).take(), 0};
      };
      const Bytes op =
          types::raft_txn_op("", {.then = {put(mark, ""), put("shared", mark + value)}});
      is_done = ask(i, [op](engine::Engine& engine, const auto& done) {
        engine.propose("c", nullptr, op, kRequestMs, done);
      });
    }
    trace(i, fmt::format("{} {} {}", is_done ? "has made" : "has tried", mark, partition));
  }

  void restart(size_t i) {
    trace(i, "restarts");
    devices_[i].databases.reset();
    net_[i].restart();
    open_databases(i);
  }

  void roll_back(size_t i, const test::MemoryStore& image) {
    trace(i, "is rolled back");
    devices_[i].databases.reset();
    net_[i].restart_from(image);
    open_databases(i);
    devices_[i].seen.clear();
  }

  /// Replicas write, restart, go away and return.
  void live() {
    for (uint64_t left = random_.below(10); left > 0; --left) {
      const size_t i = random_.below(net_.size());
      const size_t writer = devices_[i].role == "write" && net_[i].online() ? i : 0;
      const uint64_t chance = random_.below(100);
      if (chance < 45) {
        write(writer, 0);
      } else if (chance < 48) {
        for (int count = 0; count < 6; ++count) write(0, kLargeBytes);
      } else if (chance < 75) {
        restart(random_.percent(60) ? random_.below(voters_) : i);
      } else if (i > 0) {
        trace(i, net_[i].online() ? "goes away" : "returns");
        net_[i].set_online(!net_[i].online());
      }
      look();
      net_.run_ms(random_.pick<uint64_t>({100, 1'000, 5'000}));
      look();
    }
  }

  /// Returns the rows of the state with this storage number.
  Bytes rows(size_t i, uint32_t state) {
    Bytes out;
    const Bytes prefix = engine::channel_prefix(state);
    for (const engine::Table table : {engine::Table::state, engine::Table::index})
      (void)engine::scan_prefix(net_[i].store(), table, prefix, [&](BytesView key, BytesView row) {
        out.append(key.substr(prefix.size())).append(row);
        return true;
      });
    return out;
  }

  Bytes current_rows(size_t i) {
    if (!is_sql_) return rows(i, channel(i)->state);
    Bytes out;
    for (const std::string& partition : partitions())
      if (const uint32_t state =
              *sqldb::state_number_of(net_[i].store(), channel(i)->number, partition))
        out += rows(i, state);
    return out;
  }

  void look() {
    for (size_t i = 0; i < net_.size(); ++i) add_writes(current_rows(i), devices_[i].seen);
  }

  /// Returns the writes in `raft.aside`, or those in the kept databases that `current` lacks.
  Writes listed(size_t i, const Writes& current) {
    Writes out;
    const auto kept = engine::kept_databases(net_[i].store(), channel(i)->number);
    for (const auto& [state, partition] : *kept) {
      Writes inside;
      add_writes(rows(i, state), inside);
      std::erase_if(inside, [&](uint64_t write) { return current.contains(write); });
      expect(!inside.empty() || voters_ > 1, fmt::format("{} keeps {} for nothing", i, partition));
      out.merge(inside);
    }
    net_[i]->discarded_writes("c", "", 10'000, [&](const auto& page) {
      for (const auto& [key, value] : page->entries)
        if (!is_sql_) add_writes(key + value.value_or(""), out);
    });
    net_[i]->turn();
    return out;
  }

  /// Waits for a linearizable read of each partition on the replica.
  void catch_up(size_t i) {
    for (const std::string& partition : partitions()) {
      const auto read = [of = group(partition)](engine::Engine& engine, const auto& done) {
        engine.read_barrier(of, kRequestMs, done);
      };
      for (const uint64_t until_ms = net_.now_ms + kSettleMs; !ask(i, read); net_.run_ms(100))
        expect(net_.now_ms < until_ms, fmt::format("{} cannot read {}", i, partition));
    }
  }

  /// Returns the number of dropped writes that the replicas have listed.
  size_t settle_and_check() {
    trace(0, "meets all others");
    for (size_t i = 0; i < net_.size(); ++i) net_[i].set_online(true);
    // Several voters can follow either history until they have all met.
    for (size_t i = 0; i < net_.size() && voters_ > 1; ++i) {
      if (devices_[i].reads()) catch_up(i);
      net_.run_ms(10'000);
    }
    catch_up(0);
    size_t count = 0;
    for (size_t i = 0; i < net_.size(); ++i)
      if (devices_[i].reads()) count += check(i);
    return count;
  }

  size_t check(size_t i) {
    catch_up(i);
    Writes here, there;
    add_writes(current_rows(i), here);
    add_writes(current_rows(0), there);
    expect(here == there, fmt::format("{} reads {}, but 0 reads {}", i, here, there));
    expect(net_.run_until(kRequestMs, [&] { return current_rows(i) == current_rows(0); }),
           fmt::format("the state of {} differs from that of 0", i));
    const Writes aside = listed(i, here);
    for (const uint64_t write : std::exchange(devices_[i].seen, here))
      expect(here.contains(write) || aside.contains(write),
             fmt::format("{} has lost write {} without listing it", i, write));
    // With several voters, a dropped history can win after all.
    for (const uint64_t write : aside)
      expect(!here.contains(write) || voters_ > 1,
             fmt::format("{} lists write {}, which was not dropped", i, write));
    expect(ask(i, [](engine::Engine& e, const auto& done) { e.dismiss_discarded("c", done); }),
           "the listed writes cannot be dismissed");
    return aside.size();
  }

  const bool tracing_;
  Random random_;
  const bool is_sql_;
  const size_t voters_;  ///< The first replicas.
  test::Network net_;
  std::vector<Device> devices_;
  uint64_t last_write_ = 0;
};

}  // namespace
}  // namespace ptwop::sim

int main(int argc, char** argv) {
  using namespace ptwop::sim;
  const auto summary = [](const SeedResult& sum) {
    return fmt::format("{} dropped writes listed", sum.acknowledged);
  };
  return seeds_main(argc, argv,
                    {"Rolls voters back to disk snapshots", 60, run_world<RollbackWorld>, summary});
}
