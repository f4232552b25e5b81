// Sensors and an office behind NAT, with hubs that lose their data, lose power, and are added and
// revoked. No sensor ever gets a command after it has joined. After each round, a hub must hold all
// readings, and at the end the office must show each of them once.
#include <fmt/format.h>

#include "engine/common/sync_state.h"
#include "ipld/dag_cbor.h"
#include "nat_routes.h"
#include "network_digest.h"
#include "seeds_main.h"
#include "types/log.h"

namespace ptwop::sim {
namespace {

constexpr size_t kOffice = 0, kFirstHub = 1, kFirstSensor = 4;
constexpr int kFleetRounds = 5;
constexpr uint64_t kLearnMs = 10'000, kFailOverMs = 30'000, kFleetQuietMs = 120'000;
constexpr uint64_t kAdoptionMs = 1'800'000;

class FleetWorld {
 public:
  FleetWorld(uint64_t seed, bool tracing)
      : tracing_(tracing),
        random_(mix(seed, 4)),
        net_(kFirstSensor + random_.between(1, 4), seed, {.loss = 0.02, .delay_ms_max = 30}, true),
        routes_(net_, {1, 2, 3}) {}

  void run(SeedResult& out) {
    address_ = net_[kOffice].create("c", "log")->address;
    add_hub();
    for (const size_t i : sensors()) {
      net_[i].join(address_, "c", {.via = {routes_.address_of(kFirstHub)}, .carry = false});
      grant(i);
    }
    settle();
    for (int round = 0; round < kFleetRounds; ++round) {
      for (uint64_t left = random_.between(5, 20); left > 0; --left) step();
      settle();
      check_hubs();
      if (random_.percent(25)) move_to_relay(any_hub());
      if (random_.percent(40)) replace_hub();
    }
    check_office();
    out.acknowledged = readings_.size();
    out.digest = digest_of(net_);
  }

 private:
  void trace(size_t i, std::string_view what) const {
    if (tracing_) fmt::print("{:>10} {} {}\n", net_.now_ms, i, what);
  }
  static void expect(bool holds, size_t i, std::string_view what) {
    if (!holds) throw std::runtime_error(fmt::format("replica {} {}", i, what));
  }
  std::vector<size_t> sensors() const {
    std::vector<size_t> all;
    for (size_t i = kFirstSensor; i < net_.size(); ++i) all.push_back(i);
    return all;
  }
  size_t any_hub() { return hubs_[random_.below(hubs_.size())]; }
  void switch_on(size_t i) {
    if (!net_[i].online()) net_[i].set_online(true);
  }
  void grant(size_t i, const std::string& role = "send") {
    expect(net_[kOffice].grant("c", net_[i].did(), role).ok(), i, "has no role");
  }
  void revoke(size_t i) {
    net_[kOffice]->revoke("c", net_[i].did(), [](const auto&) {});
    net_[kOffice]->turn();
  }
  void back_up(size_t hub) {
    trace(hub, "makes a backup");
    backups_[hub].copy_from(net_[hub].store());
  }

  /// Returns the position of the reading, unless the sensor has no role at the moment.
  std::optional<std::string> report(size_t i) {
    const Bytes value = ipld::CborWriter().unsigned_integer(readings_.size()).take();
    const auto written = net_[i].write("c", types::log_type(), {types::log_add_op(value)});
    trace(i, written
                 ? "writes in " + hex(list::At::from_token(written->at)->list.view()).substr(0, 8)
                 : "cannot write");
    if (!written) return std::nullopt;
    readings_.insert(value);
    return written->at;
  }

  void add_hub() {
    const size_t hub = next_hub_++;
    trace(hub, "is added as a hub");
    switch_on(kOffice);
    net_[hub].join(address_, "c");
    grant(hub, random_.percent(70) ? "relay" : "send");
    net_[kOffice].join(address_, "c", {.via = {routes_.address_of(hub)}});
    expect(net_.run_until(kFleetQuietMs, [&] { return is_member(hub); }), hub, "cannot join");
    hubs_.push_back(hub);
    back_up(hub);
  }

  /// Members come and go between the two commands.
  void move_to_relay(size_t hub) {
    trace(hub, "moves to the role relay");
    revoke(hub);
    for (uint64_t left = random_.below(4); left > 0; --left) step();
    grant(hub, "relay");
    switch_on(kOffice);
    settle();
  }

  void replace_hub() {
    if (next_hub_ < kFirstSensor && hubs_.size() == 1) add_hub();
    if (hubs_.size() == 1) return;
    net_.run_ms(kLearnMs);
    std::vector<size_t> writers = sensors();
    std::erase_if(writers, [this](size_t i) { return !has_role(i); });
    const size_t old = hubs_.front();
    hubs_.erase(hubs_.begin());
    const bool is_sudden = random_.percent(50);
    trace(old, is_sudden ? "loses power" : "is switched off");
    is_sudden ? routes_.cut_power(old) : routes_.switch_off(old);
    if (random_.percent(50)) revoke(old);
    const auto confirmed = std::make_shared<std::set<size_t>>();
    for (const size_t i : writers) {
      const auto at = report(i);
      expect(at.has_value(), i, "cannot write");
      net_[i]->wait("c", {*at}, kFailOverMs, "any", [confirmed, i](const Result<bool>& done) {
        if (done) confirmed->insert(i);
      });
    }
    net_.run_ms(kFailOverMs);
    for (const size_t i : writers) expect(confirmed->contains(i), i, "has not failed over");
  }

  void step() {
    const size_t sensor = kFirstSensor + random_.below(net_.size() - kFirstSensor);
    const uint64_t dice = random_.below(100);
    if (dice < 35) {
      report(sensor);
    } else if (dice < 55) {
      trace(sensor, "restarts");
      net_[sensor].restart();
      report(sensor);
    } else if (dice < 75) {
      const size_t i = dice < 65 ? sensor : kOffice;
      trace(i, net_[i].online() ? "goes offline" : "comes online");
      net_[i].online() ? routes_.switch_off(i) : switch_on(i);
    } else if (dice < 80) {
      back_up(any_hub());
    } else if (dice < 92) {
      restore(any_hub());
    } else if (dice < 96) {
      rejoin(any_hub());
    } else {
      trace(sensor, "is revoked and readmitted");
      revoke(sensor);
      grant(sensor);
    }
    net_.run_ms(random_.pick<uint64_t>({5, 500, 3'000, 20'000}));
  }

  void restore(size_t hub) {
    trace(hub, "is restored");
    routes_.switch_off(hub);
    net_[hub].lose_blocks();
    net_[hub].restart_from(backups_[hub], true);
    net_.run_ms(random_.pick<uint64_t>({5, 15'000}));
    switch_on(hub);
  }

  void rejoin(size_t hub) {
    trace(hub, "leaves and joins again");
    net_[hub]->leave("c", [](const auto&) {});
    net_.run_ms(random_.pick<uint64_t>({1'000, 15'000}));
    net_[hub].join(address_, "c");
  }

  bool has_role(size_t i) { return net_[i]->directory().find("c")->writable; }
  bool is_member(size_t i) {
    const auto facts = net_[i]->inspect("c", engine::ShownLists::cut_off);
    return std::ranges::count(facts->members, net_[i].did(), &engine::Member::id) > 0;
  }
  bool is_caught_up(size_t i) {
    return engine::sync_state(net_[i].info("c")) == engine::SyncState::caught_up;
  }

  /// The office stays as it is.
  void settle() {
    trace(kOffice, "waits for the sensors");
    for (const size_t i : sensors()) switch_on(i);
    net_.run_ms(kFleetQuietMs);
    for (size_t i = 0; i < net_.size(); ++i) {
      if (!net_[i]->directory().find("c")) continue;
      const engine::ChannelInfo info = net_[i].info("c");
      trace(i,
            fmt::format("is {}: {} nodes, {} missing, {} unapplied, {} of {} peers on streams, {}",
                        name_of(sync_state(info)), info.nodes, info.missing, info.unapplied,
                        std::ranges::count_if(info.peers, &engine::PeerInfo::stream),
                        info.peers.size(), info.listening ? "on the topic" : "off the topic"));
    }
  }

  void check_hubs() {
    for (const size_t i : sensors()) {
      if (!has_role(i) && !net_[kOffice].online()) continue;  // Only the office has its new grant.
      // A sensor may just have gone back to the topic, which can lose the hub's report.
      net_.run_until(kFailOverMs, [&] { return net_[i].topics().empty() || is_caught_up(i); });
      const engine::ChannelInfo info = net_[i].info("c");
      expect(is_caught_up(i), i,
             fmt::format("is {}, with {} missing", name_of(sync_state(info)), info.missing));
      for (const engine::ListInfo& list : info.lists) {
        if (list.control || list.count == 0) continue;
        const auto holds_it = [&](size_t hub) {
          const Bytes key = engine::node_key(net_[hub]->directory().find("c")->number,
                                             list::ListId::from(*from_hex(list.list)), list.count);
          return net_[hub].store().get(engine::Table::nodes, key)->has_value();
        };
        expect(std::ranges::any_of(hubs_, holds_it), i,
               fmt::format("has list {:.8}, which no hub has", list.list));
      }
    }
  }

  std::multiset<Bytes> shown_at_office() {
    std::multiset<Bytes> values;
    const engine::StateView state(net_[kOffice].store(),
                                  net_[kOffice]->directory().find("c")->number);
    const auto add = [&](const Bytes& row) -> Result<bool> {
      PTWOP_TRY(const auto stored, state.get(types::Space::state, row));
      PTWOP_TRY(const auto entry, types::log_type().show(state, row, *stored, 0));
      if (entry) values.insert(entry->value);
      return true;
    };
    expect(types::each_row(state, {}, {}, false, add).ok(), kOffice, "cannot read");
    return values;
  }

  void check_office() {
    switch_on(kOffice);
    const auto is_done = [this](size_t i) {
      return net_[i].info("c").only_here == 0 && net_[i].topics().empty() && is_caught_up(i);
    };
    for (const uint64_t end_ms = net_.now_ms + kAdoptionMs; net_.now_ms < end_ms;) {
      net_.run_ms(kFailOverMs);
      if (shown_at_office() == readings_ && std::ranges::all_of(sensors(), is_done)) return;
      for (const size_t i : sensors())
        net_[kOffice]->adopt("c", {net_[i]->identity().key()}, {}, [](const auto&) {});
    }
    expect(shown_at_office() == readings_, kOffice,
           fmt::format("shows {} of {} readings", shown_at_office().size(), readings_.size()));
    for (const size_t i : sensors()) expect(is_done(i), i, "does not come to rest");
  }

  const bool tracing_;
  Random random_;
  test::Network net_;
  test::NatRoutes routes_;
  std::string address_;
  std::vector<size_t> hubs_;  ///< Those that run, the oldest first.
  size_t next_hub_ = kFirstHub;
  std::map<size_t, test::MemoryStore> backups_;
  std::multiset<Bytes> readings_;
};

}  // namespace
}  // namespace ptwop::sim

int main(int argc, char** argv) {
  using namespace ptwop::sim;
  const auto summary = [](const SeedResult& sum) {
    return fmt::format("{} readings", sum.acknowledged);
  };
  return seeds_main(argc, argv,
                    {"Checks that sensors survive their hubs", 50, run_world<FleetWorld>, summary});
}
