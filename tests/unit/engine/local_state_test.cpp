// Each kind of row that exists only on one device, after damage and after a restore.
#include <fmt/ranges.h>

#include "alone.h"
#include "app/no_kubo.h"
#include "engine/repair/damage.h"
#include "erasure_fixture.h"
#include "types/doc_conflicts.h"
#include "types/doc_index.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

using engine::IfLost;
using engine::Meta;
using engine::Table;

/// Remembers all rows that it has had. The engine erases some as soon as it has read them.
struct RememberingStore : test::MemoryStore {
  Result<void> commit(engine::Changes changes, bool sync) override {
    for (const engine::Change& change : changes)
      if (change.kind == engine::Change::Kind::put) seen.emplace(change.key, change.value);
    return MemoryStore::commit(std::move(changes), sync);
  }
  std::set<std::pair<Bytes, Bytes>> seen;
};

struct DamagedReplica : Forgetful {
  explicit DamagedReplica(const char* type = "kv", size_t members = 1)
      : Forgetful(members, members, type) {}

  test::Replica& replica() { return (*this)[0]; }
  void put_row(Table table, const Bytes& key, const Bytes& value) {
    REQUIRE(replica().store().commit({{engine::Change::Kind::put, table, key, value}}, true).ok());
  }
  /// Stores a row that the engine can load, and returns it.
  std::pair<Bytes, Bytes> put_sample(Meta kind) {
    Bytes key = engine::meta_key(kind, channel->number), value = be64(7);
    if (engine::row_kind(kind)->owner == engine::RowOwner::many_per_channel) key += "rest";
    if (kind == Meta::channel) value = **replica().store().get(Table::meta, key);
    if (kind == Meta::retention_marks) value = encode(engine::RetentionMarks{.skipped_ms = 7});
    if (kind == Meta::loss) value = encode(engine::LossRecord{.uncertain = true});
    if (kind == Meta::lost_state) value = Bytes(1, static_cast<char>(Meta::cut_off));
    if (kind == Meta::partition) value = encode(engine::PartitionRecord{9, 9});
    if (kind == Meta::kept_database) key = engine::kept_database_key(channel->number, 9);
    put_row(Table::meta, key, value);
    return {key, value};
  }

  /// Destroys the rows with this prefix, repairs the store, and starts on it. Returns the report.
  std::string lose(Table table, const Bytes& prefix, bool has_spare_copy = true) {
    engine::Rebuild input{.damage = {{{table, prefix, engine::after_prefix(prefix)}}},
                          .progress = [](auto...) { return Result<void>(); }};
    if (has_spare_copy)
      input.spare_copies[channel->number] = *spare_copy(replica().store(), channel->number);
    repaired.copy_from(replica().store());
    REQUIRE(repaired.commit({{engine::Change::Kind::erase_prefix, table, prefix, {}}}, true).ok());
    repaired.seen.clear();
    app::NoKubo none;
    auto& clock = const_cast<Clock&>(replica().clock());
    const auto report =
        engine::Engine({repaired, none, none, clock, replica().entropy()},
                       std::move(*access::Identity::from_seed(replica()->identity().seed())))
            .rebuild(input);
    REQUIRE(report.ok());
    replica().restart_from(repaired);
    return fmt::format("{}", fmt::join(*report, "\n"));
  }

  std::string problems() {
    std::string out;
    replica()->health([&](const Result<engine::Health>& health) {
      for (const engine::HealthProblem& problem : health->problems) out += problem.text();
    });
    replica()->turn();
    return out;
  }
  bool stops_backups() { return *engine::has_loss_records(replica().store()); }

  RememberingStore repaired;
};

std::vector<Meta> channel_kinds(IfLost fate) {
  const auto kinds = engine::meta_kinds([fate](const engine::RowKind& kind) {
    return kind.if_lost == fate && kind.owner != engine::RowOwner::daemon;
  });
  REQUIRE_FALSE(kinds.empty());
  return kinds;
}

bool mentions(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

}  // namespace

TEST_CASE("local state: a repair restores each kind that has a spare copy") {
  for (const Meta kind : channel_kinds(IfLost::spare)) {
    CAPTURE(engine::row_kind(kind)->name);
    DamagedReplica net;
    const auto row = net.put_sample(kind);
    const auto changes = engine::spare_changes({{.key = row.first, .value = row.second}});
    CHECK(changes.channels == std::set{net.channel->number});
    net.lose(Table::meta, row.first);
    CHECK(net.repaired.seen.contains(row));
  }
}

TEST_CASE("local state: the spare copy follows the rows that a damaged store can still read") {
  DamagedReplica net("own_tables");
  const uint32_t number = net.channel->number;
  const auto contacts = net.put_sample(Meta::contacts);
  const engine::SpareCopy earlier = *spare_copy(net.replica().store(), number);
  const auto schema = net.put_sample(Meta::own_schema);
  std::vector<std::string> log;
  test::Disk disk(log);
  disk.copy_from(net.replica().store());
  disk.fail_reads_of = contacts.first;
  CHECK_FALSE(spare_copy(disk, number).ok());
  const auto copy = spare_copy(disk, number, earlier);
  REQUIRE(copy.ok());
  CHECK(copy->rows.size() == earlier.rows.size() + 1);
  for (const Bytes& key : {contacts.first, schema.first})
    CHECK(std::ranges::count(copy->rows, key, &engine::Change::key) == 1);
  disk.fail_reads_of = engine::meta_key(Meta::cut_off);
  CHECK(spare_copy(disk, number, earlier)->kinds_in_use == "");
}

TEST_CASE("local state: a repair reports each other kind, if the channel had such rows") {
  for (const IfLost fate : {IfLost::problem, IfLost::noted})
    for (const Meta kind : channel_kinds(fate)) {
      const std::string_view name = engine::row_kind(kind)->name;
      CAPTURE(name);
      DamagedReplica net;
      const Bytes prefix = engine::meta_key(kind, net.channel->number);
      CHECK(net.lose(Table::meta, prefix) == "");

      const auto changes = engine::spare_changes({{.key = net.put_sample(kind).first}});
      CHECK(changes.used_kinds == std::set{std::pair(net.channel->number, kind)});
      CHECK(mentions(net.lose(Table::meta, prefix), name));
      net.run_ms(1'000);
      net.replica().restart();
      CHECK(mentions(net.problems(), name) == (fate == IfLost::problem));
      CHECK(net.stops_backups() == (fate == IfLost::problem));

      net.replica()->accept_losses(false, [](const auto& names) { CHECK(names.ok()); });
      net.replica()->turn();
      net.replica().restart();
      CHECK(net.problems() == "");
      CHECK_FALSE(net.stops_backups());
    }
}

TEST_CASE("local state: the first start after a restore keeps each kind") {
  // The engine ends these: the channel is readable, has no other member, and the adoption is old.
  const std::set ended{Meta::own_lists_only, Meta::first_sync, Meta::auto_adopted};
  for (const IfLost fate : {IfLost::spare, IfLost::problem, IfLost::noted})
    for (const Meta kind : channel_kinds(fate)) {
      CAPTURE(engine::row_kind(kind)->name);
      DamagedReplica net;
      const Bytes key = net.put_sample(kind).first;
      begin_anew(net.replica());
      CHECK((ended.contains(kind) || net.replica().store().get(Table::meta, key)->has_value()));
    }
}

TEST_CASE("local state: a repair reports the loss of the trusted clock") {
  DamagedReplica net;
  CHECK(net.lose(Table::meta, engine::meta_key(Meta::trusted_clock)) ==
        "The daemon may have lost the last confirmed time");
}

TEST_CASE("local state: a repair keeps the settings of indexes") {
  DamagedReplica net("doc");
  const Bytes key = engine::state_key(net.channel->number, types::kDocIndexSettings[0]);
  net.put_row(Table::index, key, ipld::CborWriter().array(1).text("$.city").take());
  net.lose(Table::index, engine::channel_prefix(net.channel->number));
  const engine::StateView state(net.replica().store(), net.channel->number);
  CHECK(*types::doc_indexed(state) == std::vector<std::string>{"$.city"});
}

TEST_CASE("local state: damage to a kept database is a problem") {
  DamagedReplica net("sql");
  net.put_sample(Meta::kept_database);
  net.lose(Table::index, engine::channel_prefix(9));
  CHECK(mentions(net.problems(), "a database that raft.restore replaced"));
}

TEST_CASE("local state: without a spare copy, a lost schema is a problem") {
  DamagedReplica net("own_tables");
  const std::string report = net.lose(Table::meta, net.put_sample(Meta::own_schema).first, false);
  CHECK(mentions(report, "this device's SQL schema"));
  CHECK(mentions(report, "local state that had no spare copy"));
  CHECK(mentions(net.problems(), "migrations"));
  CHECK(net.stops_backups());
}

TEST_CASE("local state: without a spare copy, a lost key is a problem") {
  DamagedReplica net;
  net.write(0, 1, "a");
  const uint32_t number = net.channel->number;
  const auto lists = engine::read_lists(net.replica().store(), number);
  const auto control =
      std::ranges::find_if(*lists, [](auto& one) { return one.second.name.control; });
  net.lose(Table::nodes, engine::list_prefix(number, control->first), false);
  CHECK(mentions(net.problems(), "Restore a backup"));
  CHECK(net.stops_backups());
  net.replica()->accept_losses(false, [](const auto& names) { CHECK(names.ok()); });
  net.run_ms(1'000);
  CHECK_FALSE(net.stops_backups());
}

TEST_CASE("local state: a conflict is found again, or its loss is reported") {
  DamagedReplica net("doc", 2);
  const auto conflicts = [&] {
    return *types::count_conflicts(engine::StateView(net.replica().store(), net.channel->number));
  };
  const auto write_apart = [&] {
    net[1].set_side(1);
    for (const size_t i : {0, 1}) {
      const Bytes value = ipld::CborWriter().map(1).key("a").unsigned_integer(i).take();
      REQUIRE(net[i].write("c", types::doc_type(), {types::doc_put_op("d", value, {})}).ok());
      net.run_ms(10);
    }
  };
  const auto meet = [&] {
    net[1].set_side(0);
    REQUIRE(becomes(net, 10 * kOneMinuteMs, [&] { return conflicts() == 1; }));
  };
  const Bytes index = engine::channel_prefix(net.channel->number);
  write_apart();
  SUBCASE("while its writes are stored") {
    meet();
    CHECK(net.lose(Table::index, index) == "c: repaired");
    CHECK(conflicts() == 1);
  }
  SUBCASE("after a compaction") {
    meet();
    const auto stored = net.replica().store().dump(Table::index, net.channel->number);
    REQUIRE(net.purge(0).ok());
    // As if this replica had learned of the conflict just before the compaction.
    for (const auto& [key, value] : stored)
      if (key.starts_with(types::kConflictPrefix)) net.put_row(Table::index, index + key, value);
    CHECK(mentions(net.lose(Table::index, index), "conflicts whose writes are compacted"));
  }
}
