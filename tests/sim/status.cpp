// Compares what channel.info claims with the replicas' disks, after each quiet period in which all
// replicas are connected. Between those, members write, leave, join again, lose their role, rotate
// their key, and come back from a backup, on either side of a network partition.
#include <fmt/format.h>

#include "engine/common/sync_state.h"
#include "network_digest.h"
#include "replicas.h"
#include "seeds_main.h"
#include "types/kv.h"
#include "types/raft.h"

namespace ptwop::sim {
namespace {

constexpr int kStatusRounds = 6;
constexpr uint64_t kStatusQuietMs = 90'000;

class StatusWorld {
 public:
  StatusWorld(uint64_t seed, bool tracing)
      : tracing_(tracing),
        random_(mix(seed, 3)),
        is_raft_(random_.percent(25)),
        net_(random_.between(2, 4), seed, {.loss = 0.02, .delay_ms_max = 30}, true),
        devices_(net_.size()) {}

  void run(SeedResult& out) {
    address_ = net_[0].create("c", is_raft_ ? "raft" : "kv")->address;
    for (size_t i = 1; i < net_.size(); ++i) {
      Device& device = devices_[i];
      device.role = random_.pick<const char*>({"write", "write", "read", "send"});
      if (!is_raft_ && random_.percent(20)) device.role = "relay";
      device.carries = device.role != "send" || random_.percent(50);
      back_up(i);
      join(i);
      grant(i);
    }
    for (int round = 0; round < kStatusRounds; ++round) {
      for (size_t i = 0; i < net_.size(); ++i) net_[i].set_side(0);
      net_.run_ms(kStatusQuietMs);
      for (size_t i = 0; i < net_.size(); ++i) check(i);
      for (uint64_t left = random_.between(2, 8); left > 0; --left) step();
    }
    out.acknowledged = claims_;
    out.digest = digest_of(net_);
  }

 private:
  struct Device {
    std::string role = "admin";
    bool carries = true;
    std::unique_ptr<test::MemoryStore> backup;  ///< Null after a rotation, which outdates it.
  };

  void trace(size_t i, std::string_view what) {
    if (tracing_) fmt::print("{:>10} {} {}\n", net_.now_ms, i, what);
  }
  engine::ChannelRef channel(size_t i) { return net_[i]->directory().find("c"); }

  void join(size_t i) {
    trace(i, fmt::format("joins as {}{}", devices_[i].role, devices_[i].carries ? "" : " sensor"));
    net_[i].join(address_, "c", {.carry = devices_[i].carries});
  }
  void grant(size_t i) {
    trace(i, "is granted its role");
    net_[0]->grant("c", net_[i].did(), devices_[i].role, false, [](const auto&) {});
  }
  void back_up(size_t i) {
    trace(i, "makes a backup");
    devices_[i].backup = std::make_unique<test::MemoryStore>();
    devices_[i].backup->copy_from(net_[i].store());
  }
  void write(size_t i) {
    trace(i, "writes");
    const std::string key = std::to_string(random_.next());
    if (!is_raft_)
      return void(net_[i].write("c", types::kv_type(), {types::kv_put_op(key, "\x01", {})}));
    types::RaftTxn txn;
    txn.then = {{types::RaftStep::Kind::put, key, "\x01", 0}};
    net_[i]->propose("c", nullptr, types::raft_txn_op("", txn), 1'000, [](const auto&) {});
  }

  void step() {
    const size_t i = random_.below(net_.size());
    const uint64_t dice = random_.below(100);
    if (!channel(i)) {
      if (dice < 40) join(i);
    } else if (dice < 35) {
      write(i);
    } else if (dice < 45) {
      trace(i, "changes sides");
      net_[i].set_side(random_.percent(50));
    } else if (dice < 58) {
      trace(i, "leaves");
      net_[i]->leave("c", [](const auto&) {});
    } else if (dice < 65) {
      trace(i, "restarts");
      net_[i].restart();
    } else if (dice < 73) {
      back_up(i);
    } else if (dice < 82 && devices_[i].backup) {
      trace(i, "is restored");
      net_[i].restart_from(*devices_[i].backup, true);
    } else if (i > 0 && dice < 90) {
      trace(i, "is revoked");
      net_[0]->revoke("c", net_[i].did(), [](const auto&) {});
    } else if (i > 0 && dice < 95) {
      grant(i);
    } else if (i > 0) {
      trace(i, "rotates its key");
      former_ids_.push_back(net_[i].did());
      net_[i].rotate();
      devices_[i].backup.reset();
    }
    for (const size_t one : {size_t{0}, i}) net_[one]->turn();
    net_.run_ms(random_.pick<uint64_t>({5, 500, 10'000}));
  }

  bool is_member(size_t i, const std::string& id) {
    const auto facts = net_[i]->inspect("c");
    return std::ranges::count(facts->members, id, &engine::Member::id) > 0;
  }
  /// Returns the other replicas that have the channel, and a role according to replica `i`.
  std::vector<size_t> others_of(size_t i) {
    std::vector<size_t> others;
    for (size_t other = 0; other < net_.size(); ++other)
      if (other != i && channel(other) && is_member(i, net_[other].did())) others.push_back(other);
    return others;
  }
  /// Until its role has moved, a rotated key is a member that is off, and whose disk is unknown.
  bool has_absent_member(size_t i) {
    return std::ranges::any_of(former_ids_, [&](const auto& id) { return is_member(i, id); });
  }

  std::optional<Bytes> node_on(size_t i, const list::ListId& list, uint64_t number) {
    return *net_[i].store().get(engine::Table::nodes,
                                engine::node_key(channel(i)->number, list, number));
  }
  static list::ListId id_of(const engine::ListInfo& list) {
    return list::ListId::from(*from_hex(list.list));
  }

  void expect(bool holds, size_t i, const std::string& claim) {
    ++claims_;
    if (!holds) throw std::runtime_error(fmt::format("replica {} claims {}", i, claim));
  }

  void check(size_t i) {
    if (!channel(i)) return;
    bool is_confirmed = false;
    net_[i]->confirm_sync_state("c", [&is_confirmed] { is_confirmed = true; });
    net_[i]->turn();
    if (!net_.run_until(kStatusQuietMs, [&] { return is_confirmed; }))
      throw std::runtime_error("channel.info gets no response");
    const engine::ChannelInfo info = net_[i].info("c");
    const bool is_caught_up = engine::sync_state(info) == engine::SyncState::caught_up;
    trace(i, fmt::format("is {}, with {} only here", name_of(sync_state(info)), info.only_here));
    if (!has_absent_member(i)) is_raft_ ? check_log_copies(i, info) : check_list_copies(i, info);
    if (!is_caught_up || !(is_raft_ ? info.channel->readable.load() : info.carries)) return;
    for (const size_t other : others_of(i))
      expect(is_raft_ ? entries_on(i) >= entries_on(other) : has_lists_of(i, other), i,
             fmt::format("to be caught up, and lacks something of {}", other));
  }

  void check_list_copies(size_t i, const engine::ChannelInfo& info) {
    const std::vector<size_t> others = others_of(i);
    for (const engine::ListInfo& list : info.lists)
      for (uint64_t number = 1; !list.control && number + list.only_here <= list.count; ++number) {
        const auto holds_it = [&](size_t other) {
          return node_on(other, id_of(list), number) == node_on(i, id_of(list), number);
        };
        expect(std::ranges::any_of(others, holds_it), i,
               fmt::format("a copy of node {} of list {:.8}", number, list.list));
      }
  }

  bool has_lists_of(size_t i, size_t other) {
    return std::ranges::all_of(net_[other].info("c").lists, [&](const engine::ListInfo& list) {
      return !list.cut.empty() ||
             node_on(i, id_of(list), list.count) == node_on(other, id_of(list), list.count);
    });
  }

  /// These runs are too short for the compaction of a Raft log.
  uint64_t entries_on(size_t i) {
    const list::ListId log = engine::raft_log_id(channel(i)->cid);
    uint64_t entries = 0;
    while (node_on(i, log, entries + 1)) ++entries;
    return entries;
  }

  /// Voters send nothing to a replica without a role, so it cannot learn that they have lost data.
  void check_log_copies(size_t i, const engine::ChannelInfo& info) {
    if (!is_member(i, net_[i].did())) return;
    uint64_t longest = 0;
    for (const size_t other : others_of(i)) longest = std::max(longest, entries_on(other));
    expect(entries_on(i) <= longest + info.only_here, i,
           fmt::format("that {} of {} entries are only here, and others have {}", info.only_here,
                       entries_on(i), longest));
  }

  const bool tracing_;
  Random random_;
  const bool is_raft_;
  test::Network net_;
  std::vector<Device> devices_;
  std::vector<std::string> former_ids_;
  std::string address_;
  uint64_t claims_ = 0;
};

}  // namespace
}  // namespace ptwop::sim

int main(int argc, char** argv) {
  using namespace ptwop::sim;
  const auto summary = [](const SeedResult& sum) {
    return fmt::format("{} claims checked", sum.acknowledged);
  };
  return seeds_main(
      argc, argv,
      {"Checks the sync status against the disks", 100, run_world<StatusWorld>, summary});
}
