// Four devices write one table, on three versions of its schema. The last device starts without a
// schema. After each round, all must agree with the model and with a rebuild, and list every value
// that is missing. They may list a late write, unless its device has run the step since.
#include "own_tables.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json_value.h"
#include "engine/common/records.h"
#include "network_digest.h"
#include "own_tables_model.h"
#include "tables_replicas.h"

namespace ptwop::sim {
namespace {

constexpr size_t kDevices = 4;
constexpr int kOwnRounds = 4;

struct Version {
  std::vector<std::string> migration;
  std::map<std::string, std::string> columns;  ///< Their names, by their first names.
};
const std::array<Version, 4> kVersions = {
    {{},
     {{"CREATE TABLE item(id INTEGER PRIMARY KEY, born, title, code UNIQUE, old)",
       "INSERT INTO item VALUES (0, 1, 2, NULL, 3)", "PRAGMA user_version = 1"},
      {{"title", "title"}, {"code", "code"}, {"old", "old"}}},
     {{"ALTER TABLE item RENAME title TO name", "ALTER TABLE item ADD slug",
       "UPDATE item SET slug = id + 100 RETURNING born", "PRAGMA user_version = 2"},
      {{"title", "name"}, {"code", "code"}, {"old", "old"}, {"slug", "slug"}}},
     {{"CREATE TABLE interim(id INTEGER PRIMARY KEY, born, name, title, slug, stars NOT NULL)",
       "INSERT INTO interim SELECT id, born, name, code, slug, 5 FROM item", "DROP TABLE item",
       "ALTER TABLE interim RENAME TO item", "CREATE UNIQUE INDEX one ON item(title)",
       "PRAGMA user_version = 3"},
      {{"title", "name"}, {"code", "title"}, {"slug", "slug"}}}}};

class OwnTablesWorld {
 public:
  OwnTablesWorld(uint64_t seed, bool tracing)
      : tracing_(tracing),
        random_(mix(seed, 2)),
        forgets_(random_.percent(50)),
        all_(kDevices, seed, {.loss = 0.05, .duplicate = 0.05, .delay_ms_max = 40},
             random_.percent(50), "own_tables") {}

  void run(SeedResult& out) {
    for (size_t i = 1; i < kDevices; ++i)
      all_[i].clock_offset_ms = static_cast<int64_t>(random_.below(4'000)) - 2'000;
    if (forgets_) all_[0]->keep("c", {60'000, {}, {}}, [](auto kept) { must(kept); });
    for (size_t i = 0; i + 1 < kDevices; ++i) upgrade(i, 1);
    agree();
    for (int round = 0; round < kOwnRounds; ++round) {
      for (uint64_t left = random_.between(15, 50); left > 0; --left) step();
      agree();
      if (random_.percent(35)) revoke(random_.between(1, kDevices - 1));
      if (forgets_ && random_.percent(50)) compact();
    }
    for (size_t i = 0; i < kDevices; ++i) upgrade(i, kVersions.size() - 1);
    agree();
    out.acknowledged = acknowledged_;
    out.digest = digest_of(all_.net);
    for (size_t i = 0; i < kDevices; ++i) out.compacted += all_[i]->stats().lists_compacted;
  }

 private:
  std::string fresh() { return std::to_string(++last_value_); }
  void trace(const std::string& line) {
    if (tracing_) fmt::print("{:>10} {}\n", all_.net.now_ms, line);
  }

  void step() {
    const size_t i = random_.below(kDevices);
    const uint64_t dice = random_.below(100);
    if (dice < 72)
      write(i);
    else if (dice < 78)
      upgrade(i, std::min(versions_[i] + random_.between(1, 2), kVersions.size() - 1));
    else if (dice < 92)
      all_[i].set_side(random_.percent(50));
    else
      all_.disk(i).crash_after(random_.between(1, 12));
    if (random_.percent(50)) all_.run_ms(random_.below(300));
  }

  /// Retries with an idempotency key while the device dies.
  Result<json::Value> run_once(size_t i, const std::vector<std::string>& statements,
                               bool is_migration) {
    for (const std::string request = fresh();;) {
      const auto response = is_migration ? all_.migrate(i, statements, request)
                                         : all_.exec(i, statements, {}, request);
      if (!response && response.error().code == Code::shutting_down) continue;
      trace(fmt::format("{}: {} -> {}", i, fmt::join(statements, "; "),
                        response ? *response : response.error().message));
      return response ? json::parse(*response) : response.error();
    }
  }

  void upgrade(size_t i, size_t version) {
    std::vector<std::string> statements;
    const size_t from = std::exchange(versions_[i], version);
    for (size_t next = from + 1; next <= version; ++next)
      std::ranges::copy(kVersions[next].migration, std::back_inserter(statements));
    if (statements.empty()) return;
    // The migration does not see hidden rows.
    const json::Value conflicts =
        must(run_once(i, {"SELECT row_key FROM ptwop_conflicts WHERE kind = 'unique'"}, false));
    std::set<std::string> hidden;
    for (ModelRow& row : rows_in(conflicts.find("results")->items.back()))
      hidden.insert(row["row_key"]);
    const json::Value outcome = must(run_once(i, statements, true));
    for (const json::Value& result : outcome.find("results")->items)
      for (ModelRow& row : rows_in(result))
        if (from > 0) filled_.insert(row["born"]);
    for (auto& [write, devices] : unread_)
      if (from < write.second && write.second <= version && !hidden.contains(write.first))
        devices.erase(i);
    for (size_t step = version + 1; from == 0 && step < kVersions.size(); ++step)
      unread_[{"0", step}].insert(i);  // The seed.
  }

  /// Returns the list of a SELECT that gives the columns their first names.
  std::string columns_of(size_t i) const {
    std::string out = "id, born";
    for (const auto& [first, name] : kVersions[versions_[i]].columns)
      out += fmt::format(", {} AS {}", name, first);
    return out;
  }

  void write(size_t i, bool will_be_revoked = false) {
    const auto& columns = kVersions[versions_[i]].columns;
    if (columns.empty()) return;
    const uint64_t id = random_.below(6), dice = random_.below(100);
    const auto value_for = [&](const std::string& first) {
      return first == "code" ? std::to_string(random_.below(5)) : fresh();
    };
    // The model does not delete hidden duplicates. `live conflict_histories` covers that.
    std::vector<std::string> statements{
        fmt::format("DELETE FROM item WHERE id = {} AND id NOT IN (SELECT shown_key FROM "
                    "ptwop_conflicts WHERE kind = 'unique')",
                    id)};
    RowEvent event{RowEvent::Kind::erase, "item", std::to_string(id)};
    std::string updated;
    if (dice < 35) {
      event.kind = RowEvent::Kind::insert;
      std::string names = "id, born", values = fmt::format("{}, {}", id, fresh());
      for (const auto& [first, name] : columns) {
        names += ", " + name;
        values += ", " + value_for(first);
      }
      if (versions_[i] == 3) names += ", stars", values += ", 5";
      statements.push_back(fmt::format("INSERT INTO item({}) VALUES ({})", names, values));
    } else if (dice < 90) {
      event.kind = RowEvent::Kind::update;
      const auto column =
          std::next(columns.begin(), static_cast<int>(random_.below(columns.size())));
      updated = column->first;
      statements[0] =
          fmt::format("UPDATE item SET {0} = {1} WHERE id = {2} AND {0} IS NOT {1}", column->second,
                      random_.percent(15) ? "NULL" : value_for(updated), id);
    }
    statements.back() += " RETURNING " + columns_of(i);
    const auto outcome = run_once(i, statements, false);
    // The first attempt may have been refused just before the device died.
    for (const char* const reason : {"UNIQUE", "hidden as a duplicate", "has failed before"})
      if (!outcome && outcome.error().message.find(reason) != std::string::npos) return;
    const auto rows = rows_in(must(outcome).find("results")->items.back());
    if (rows.empty()) return;
    event.born = rows[0].at("born");
    const bool inserts = event.kind == RowEvent::Kind::insert;
    if (inserts && versions_[i] < 2) unread_[{event.key, 2}].insert(i);
    if ((inserts || updated == "old") && versions_[i] < 3) unread_[{event.key, 3}].insert(i);
    if (event.kind == RowEvent::Kind::insert) event.cells = rows[0];
    if (event.kind == RowEvent::Kind::update) event.cells = {{updated, rows[0].at(updated)}};
    const list::At at = *list::At::from_token(outcome->find("at")->text);
    const Bytes key = engine::node_key(all_.channel(i)->number, at.list, at.position.number);
    model_.add(must(list::decode(must(all_.disk(i).get(engine::Table::nodes, key)).value())),
               std::move(event), will_be_revoked);
    ++acknowledged_;
  }

  /// Whether the conflict names a write that a step of this version uses, and that its device has
  /// not passed through that step. Step 2 reads all rows, and step 3 drops the column `old`.
  bool is_late(ModelRow& conflict, size_t version) const {
    const bool is_dropped = conflict["column_name"] == R"("old")";
    if (!is_dropped && conflict["column_name"] != R"("slug")") return false;
    const size_t step = is_dropped ? 3 : 2;
    const auto writes = unread_.find({conflict["row_key"], step});
    return version >= step && writes != unread_.end() && !writes->second.empty();
  }

  /// Revokes device `i` while it writes out of the admin's reach, and then grants it a new role.
  void revoke(size_t i) {
    const size_t witness = random_.between(1, kDevices - 1);
    for (const size_t one : {i, witness}) all_[one].set_side(2);
    for (int left = 10; left > 0; --left, all_.run_ms(200)) {
      const size_t writer = random_.percent(60) ? i : witness;
      write(writer, writer == i);
    }
    trace(fmt::format("{} is revoked", i));
    all_[0]->revoke("c", all_[i].did(), [](auto at) { must(at); });
    all_[0]->turn();
    for (const size_t one : {i, witness}) all_[one].set_side(0);
    all_.run_ms(10'000);
    must(all_[0].grant("c", all_[i].did(), "write"));
    agree();
  }

  void compact() {
    trace("-- time passes");
    for (int left = 3; left > 0; --left) {
      all_.run_ms(3'000);
      all_.net.now_ms += random_.pick<uint64_t>({test::kHourMs, 20 * 24 * test::kHourMs});
    }
    agree();
  }

  std::vector<ModelRow> select(size_t i, const std::string& sql) {
    const std::string statements = fmt::format(R"([{{"sql":"{}"}}])", sql);
    return rows_in(must(json::parse(
        must(all_.ask(i, {.kind = sqldb::SqlTask::Kind::query, .statements = statements})))));
  }

  void compare_with_model(size_t i) {
    const auto fail_unless = [i](bool holds, const std::string& problem) {
      if (!holds) throw std::runtime_error(fmt::format("device {} {}", i, problem));
    };
    auto [expected, hidden] = model_.rows();
    for (ModelRow& row : select(i, fmt::format("SELECT {} FROM item", columns_of(i)))) {
      ModelRow its = std::exchange(expected[row["id"]], {});
      expected.erase(row["id"]);
      // A row that no upgrading device had may lack the backfill.
      const bool may_lack =
          !filled_.contains(row["born"]) && row.contains("slug") && row["slug"] == "null";
      its.emplace("slug", may_lack ? "null" : std::to_string(std::stoi(row["id"]) + 100));
      its.emplace("old", "null");
      std::erase_if(its, [&](const auto& cell) { return !row.contains(cell.first); });
      fail_unless(row == its, fmt::format("has {}, and the model {}", row, its));
    }
    fail_unless(expected.empty(), fmt::format("lacks {}", expected));
    std::set<std::string> missing = model_.missing_values();
    for (ModelRow& row : select(i, "SELECT * FROM ptwop_conflicts")) {
      if (row["kind"] == R"("unconverted")") {
        fail_unless(is_late(row, versions_[i]), fmt::format("lists {}", row));
        continue;
      }
      missing.erase(row["lost_value"]);
      fail_unless(row["kind"] == R"("value")" || row["kind"] == R"("schema")" ||
                      hidden.erase(row["row_key"]),
                  fmt::format("lists {}", row));
    }
    fail_unless(hidden.empty() && missing.empty(),
                fmt::format("does not list {} and {}", hidden, missing));
  }

  void agree() {
    trace("-- the faults end");
    all_.sync();
    model_.settle();
    std::map<size_t, std::string> by_version;
    for (size_t i = 0; i < kDevices; ++i) {
      if (versions_[i] > 0) compare_with_model(i);
      const std::string dump =
          all_.dump(i) + must(all_.query(i, "SELECT * FROM pragma_user_version"));
      const std::string& other = by_version.emplace(versions_[i], dump).first->second;
      if (dump != other)
        throw std::runtime_error(fmt::format("device {} has\n{}\nand another\n{}", i, dump, other));
    }
    const size_t rebuilt = random_.below(kDevices);
    const std::string before = all_.dump(rebuilt);
    all_.discard_pages(rebuilt);
    if (all_.dump(rebuilt) != before)
      throw std::runtime_error(fmt::format("device {} differs after a rebuild", rebuilt));
  }

  const bool tracing_;
  Random random_;
  const bool forgets_;
  TablesReplicas all_;
  OwnTablesModel model_{
      {{"id", "0"}, {"born", "1"}, {"title", "2"}, {"code", "null"}, {"old", "3"}}};
  std::array<size_t, kDevices> versions_{};
  std::set<std::string> filled_;  ///< The `born` of the rows that a backfill has reached.
  /// By a row's key and a step: the devices whose writes that step may not have read.
  std::map<std::pair<std::string, size_t>, std::set<size_t>> unread_;
  uint64_t last_value_ = 1'000, acknowledged_ = 0;
};

}  // namespace

SeedResult run_own_tables(uint64_t seed, bool trace) {
  return run_world<OwnTablesWorld>(seed, trace);
}

}  // namespace ptwop::sim
