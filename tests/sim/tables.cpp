// Simulates a `tables` channel on four replicas, in virtual time. A run has several rounds of
// random transactions, schema changes, partitions, kills and full disks, with revocations and
// compaction in between. No query may see a part of a transaction. After each round, all replicas
// must agree with each other, with the model and with a rebuild. seeds_main.h describes the command
// line. Every third seed has schema=own instead (own_tables.cpp).
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json_value.h"
#include "engine/common/records.h"
#include "network_digest.h"
#include "own_tables.h"
#include "seeds_main.h"
#include "tables_model.h"
#include "tables_replicas.h"

namespace ptwop::sim {
namespace {

constexpr size_t kTablesReplicas = 4;
constexpr int kTablesRounds = 5;
constexpr uint64_t kTablesHistoryMs = 60'000;
constexpr uint64_t kSkewMs = 5'000;  ///< Above the difference between two replicas' clocks.

/// A transaction in the making: its statements, and how to read each one's result.
struct Planned {
  using Read = std::function<void(const std::vector<ModelRow>& rows, std::vector<RowEvent>&)>;
  void add(std::string sql, Read read = nullptr) {
    statements.push_back(std::move(sql));
    reads.push_back(std::move(read));
  }
  std::vector<std::string> statements;
  std::vector<Read> reads;
};

class TablesWorld {
 public:
  TablesWorld(uint64_t seed, bool tracing)
      : tracing_(tracing),
        random_(mix(seed, 1)),
        forgets_(random_.percent(50)),
        all_(kTablesReplicas, seed, {.loss = 0.05, .duplicate = 0.05, .delay_ms_max = 40},
             random_.percent(50)) {}

  void run(SeedResult& out) {
    // These replicas keep ordinary jobs open across turns.
    for (size_t i = 1; i < kTablesReplicas; ++i)
      if (random_.percent(50)) {
        all_[i].share_steps = uint64_t{8} << random_.below(6);
        all_.restart(i, true);
      }
    for (size_t i = 1; i < kTablesReplicas; ++i)
      all_[i].clock_offset_ms = static_cast<int64_t>(random_.below(4'000)) - 2'000;
    if (forgets_) all_[0]->keep("c", {kTablesHistoryMs, {}, {}}, [](auto kept) { must(kept); });
    must(all_.exec(0, {"CREATE TABLE ledger(id INTEGER PRIMARY KEY, amount INT)"}));
    all_.sync();
    for (int round = 0; round < kTablesRounds; ++round) {
      for (uint64_t left = random_.between(15, 60); left > 0; --left) step();
      agree();
      if (random_.percent(35)) revoke(random_.between(1, kTablesReplicas - 1));
      if (forgets_ && random_.percent(60)) compact(random_.percent(50));
    }
    out.acknowledged = acknowledged_;
    out.digest = digest_of(all_.net);
    for (size_t i = 0; i < kTablesReplicas; ++i) out.compacted += all_[i]->stats().lists_compacted;
  }

 private:
  size_t any() { return random_.below(kTablesReplicas); }
  void trace(const std::string& line) {
    if (tracing_) fmt::print("{:>10} {}\n", all_.net.now_ms, line);
  }
  std::string fresh() { return std::to_string(++last_value_); }

  void step() {
    const size_t i = any();
    const uint64_t dice = random_.below(100);
    if (dice < 70) {
      write(i, true);
    } else if (dice < 82) {
      const int side = random_.percent(50);
      trace(fmt::format("{} moves to side {}", i, side));
      all_[i].set_side(side);
    } else if (dice < 92) {
      trace(fmt::format("{} dies soon", i));
      all_.disk(i).crash_after(random_.between(1, 12));
    } else if (dice < 95) {
      trace(fmt::format("{} has a full disk", i));
      all_.disk(i).full = true;
      all_.run_ms(random_.below(500));
      all_.disk(i).full = false;
    } else if (forgets_ && !all_.disk(0).dead()) {
      trace("0 purges");
      purge();
    }
    if (random_.percent(50)) all_.run_ms(random_.below(300));
    const size_t reader = any();
    const auto sum = all_.query(reader, "SELECT total(amount) FROM ledger");
    if (sum ? *sum != "[[0.0]]" : sum.error().code != Code::shutting_down)
      throw std::runtime_error(fmt::format("replica {} shows a part of a transaction: {}", reader,
                                           sum ? *sum : sum.error().message));
  }

  void purge() {
    last_purge_ms_ = all_[0].clock().wall_ms();
    all_[0]->purge("c", 0, [this](const Result<engine::PurgeResult>& purge) {
      if (purge) purged_ms_ = purge->before_ms;
    });
    all_[0]->turn();
    all_.run_ms(1);
  }

  /// A column always has the same definition, but replicas create tables with different columns.
  void plan_definition(Planned& plan, const std::string& table) {
    const std::string key = table == "t0"   ? "k INTEGER PRIMARY KEY"
                            : table == "t1" ? "k TEXT PRIMARY KEY"
                                            : "k PRIMARY KEY";
    const auto column = random_.pick<std::string>({"b", "c INT DEFAULT 7", "d NOT NULL DEFAULT 8"});
    const uint64_t dice = random_.below(10);
    if (dice < 4) {
      plan.add(fmt::format("CREATE TABLE {}({}, born, a{}){}", table, key,
                           random_.pick<std::string>({"", ", " + column, ", e NOT NULL"}),
                           table == "t2" ? " WITHOUT ROWID" : ""));
    } else if (dice < 7) {
      plan.add(fmt::format("ALTER TABLE {} ADD {}", table, column));
    } else {
      return plan.add(random_.pick<std::string>(
          {fmt::format("CREATE INDEX i ON {}({})", table, column[0]), "DROP INDEX i",
           fmt::format("CREATE VIEW v AS SELECT * FROM {}", table), "DROP VIEW v"}));
    }
    plan.add(
        fmt::format("SELECT name, 0 + dflt_value AS fallback FROM pragma_table_info('{}')", table),
        [table](const auto& rows, auto& events) {
          RowEvent event{RowEvent::Kind::define, table, ""};
          for (const ModelRow& row : rows)
            event.cells[json::parse(row.at("name"))->text] = row.at("fallback");
          events.push_back(event);
        });
  }

  /// Uses the keys `key` and `key + 1`.
  void plan_change(Planned& plan, const std::string& table, uint64_t key) {
    const auto as = [table](RowEvent::Kind kind, std::string only = {}) {
      return [=](const auto& rows, auto& events) {
        for (const ModelRow& row : rows) {
          RowEvent event{kind, table, row.at("k"), row, row.at("born")};
          if (kind == RowEvent::Kind::update) event.cells = {{only, row.at(only)}};
          if (kind == RowEvent::Kind::erase) event.cells.clear();
          events.push_back(event);
        }
      };
    };
    const uint64_t dice = random_.below(100), flip = random_.below(2);
    const std::string where = fmt::format("WHERE k = {}", key + flip);
    if (dice < 35) {
      const bool has_e = random_.percent(35);
      const std::string a = fresh(), born = fresh();
      plan.add(fmt::format("REPLACE INTO {}(k, born, a{}) VALUES ({}, {}, {}{}) RETURNING *", table,
                           has_e ? ", e" : "", key + flip, born, a, has_e ? ", 9" : ""),
               as(RowEvent::Kind::insert));
    } else if (dice < 80) {
      const auto column = random_.pick<std::string>({"a", "a", "a", "a", "b", "c", "d", "e"});
      plan.add(fmt::format("UPDATE {} SET {} = {} {} RETURNING *", table, column, fresh(), where),
               as(RowEvent::Kind::update, column));
    } else if (dice < 92) {
      plan.add(fmt::format("DELETE FROM {} {} RETURNING *", table, where),
               as(RowEvent::Kind::erase));
    } else {
      plan.add(fmt::format("SELECT * FROM {} {}", table, where), as(RowEvent::Kind::erase));
      plan.add(fmt::format("UPDATE OR REPLACE {} SET k = {}, born = {} {} RETURNING *", table,
                           key + 1 - flip, fresh(), where),
               as(RowEvent::Kind::insert));
    }
  }

  /// Retries with an idempotency key while the replica dies. If a purge erases the stored response
  /// before the retry, the model still needs it, so it is noted when it reaches the disk.
  Result<std::string> exec_once(size_t i, const std::vector<std::string>& statements) {
    const std::string request = fresh();
    const Bytes key = engine::request_key(all_.channel(i)->number, request);
    std::string stored;
    bool is_purged = false;
    all_.disk(i).committing = [&](const engine::Changes& changes) {
      for (const engine::Change& change : changes) {
        if (change.table != engine::Table::meta || change.key != key) continue;
        const engine::Written written = must(engine::decode_request(change.value)).written;
        const std::string start = written.result.id.value_or("");
        is_purged = start.empty() && !stored.empty();
        if (!start.empty()) stored = fmt::format(R"({}"at":"{}"}})", start, written.at);
      }
    };
    auto response = all_.exec(i, statements, {}, request);
    while (!response && response.error().code == Code::shutting_down)
      response = all_.exec(i, statements, {}, request);
    all_.disk(i).committing = nullptr;
    if (!response && response.error().code == Code::too_large && is_purged) return stored;
    return response;
  }

  /// Keeps a transaction open while another replica writes, and this one merges and derives.
  Result<std::string> exec_slowly(size_t i, const std::vector<std::string>& statements) {
    all_.disk(i).crash_after(0);
    all_.run_ms(1);  // Restarts it if it has just died.
    const std::string tx = all_.begin(i);
    auto response = all_.exec(i, statements, tx);
    if (!response) {
      all_.roll_back(i, tx);
      return response;
    }
    write((i + random_.between(1, kTablesReplicas - 1)) % kTablesReplicas);
    all_.run_ms(random_.below(200));
    must(all_.query(i, "SELECT 1"));
    const auto end = all_.commit(i, tx);
    if (end) return response->replace(response->size() - 1, 1, ',' + end->substr(1));
    const bool is_overtaken = end.error().code == Code::other_version;
    return is_overtaken ? fail(Code::invalid_params, end.error().message) : end.error();
  }

  /// Runs a random transaction, and returns the node that it wrote.
  std::optional<ipld::Cid> write(size_t i, bool may_linger = false) {
    Planned plan;
    const std::string table = fmt::format("t{}", random_.below(3));
    const bool defines = random_.percent(acknowledged_ < 6 ? 70 : 15);
    if (defines) plan_definition(plan, table);
    for (uint64_t key = 0; key < 6 && (!defines || random_.percent(30)); key += 2)
      if (random_.percent(50)) plan_change(plan, table, key);
    plan.add(fmt::format("INSERT INTO ledger(amount) VALUES ({0}), (-{0})", fresh()));
    auto response = may_linger && random_.percent(20) ? exec_slowly(i, plan.statements)
                                                      : exec_once(i, plan.statements);
    trace(fmt::format("{}: {} -> {}", i, fmt::join(plan.statements, "; "),
                      response ? *response : response.error().message));
    if (!response && response.error().code == Code::invalid_params) return std::nullopt;
    const json::Value outcome = must(json::parse(must(std::move(response))));
    std::vector<RowEvent> events;
    for (size_t n = 0; n < plan.reads.size(); ++n)
      if (plan.reads[n]) plan.reads[n](rows_in(outcome.find("results")->items[n]), events);
    const list::At at = *list::At::from_token(outcome.find("at")->text);
    const Bytes key = engine::node_key(all_.channel(i)->number, at.list, at.position.number);
    const list::Node node =
        must(list::decode(must(all_.disk(i).get(engine::Table::nodes, key)).value()));
    model_.add(node, events);
    ++acknowledged_;
    return node.cid;
  }

  /// Revokes replica `i` while it writes out of the admin's reach, and then grants it a new role.
  /// Another replica builds on those writes.
  void revoke(size_t i) {
    const size_t witness = random_.between(1, kTablesReplicas - 1);
    all_[i].set_side(2);
    all_[witness].set_side(2);
    for (int left = 10; left > 0; --left, all_.run_ms(200)) {
      const size_t writer = random_.percent(60) ? i : witness;
      if (const auto node = write(writer); node && writer == i) {
        model_.take_back(*node);
        ++revoked_;
      }
    }
    trace(fmt::format("{} is revoked", i));
    all_[0]->revoke("c", all_[i].did(), [](auto at) { must(at); });
    all_[0]->turn();
    for (size_t other = 0; other < kTablesReplicas; ++other) all_[other].set_side(0);
    all_.run_ms(10'000);
    must(all_[0].grant("c", all_[i].did(), "write"));
    agree();
  }

  /// With `late`, one replica writes first, and the others receive that only afterwards.
  void compact(bool late) {
    const size_t laptop = random_.between(1, kTablesReplicas - 1);
    if (late) {
      for (size_t i = 0; i < kTablesReplicas; ++i) all_[i].set_side(i == laptop ? 2 : 0);
      for (int left = 8; left > 0; --left, all_.run_ms(200)) write(left % 2 ? laptop : 0);
    }
    trace("-- time passes");
    for (int left = 3; left > 0; --left) {
      all_.run_ms(3'000);
      // A write that is later than the tombstones are old has other effects.
      const uint64_t days = late ? 70 : 400;
      all_.net.now_ms +=
          random_.pick<uint64_t>({kTablesHistoryMs, test::kHourMs, days * 24 * test::kHourMs});
    }
    agree();
  }

  std::vector<ModelRow> select(size_t i, const std::string& sql) {
    const std::string statements = fmt::format(R"([{{"sql":"{}"}}])", sql);
    return rows_in(must(json::parse(
        must(all_.ask(i, {.kind = sqldb::SqlTask::Kind::query, .statements = statements})))));
  }

  void compare_with_model(size_t i) {
    TablesModel::Rows rows;
    for (ModelRow& table : select(i, "SELECT name FROM sqlite_schema WHERE name GLOB 't?'")) {
      const std::string name = json::parse(table["name"])->text;
      auto& its = rows[name];
      for (ModelRow& row : select(i, "SELECT * FROM " + name)) its[row["k"]] = row;
    }
    if (rows != model_.rows())
      throw std::runtime_error(
          fmt::format("replica {} has\n{}\nand the model\n{}", i, rows, model_.rows()));
    if (must(all_.query(i, "SELECT count(*) / 2 FROM ledger")) !=
        fmt::format("[[{}]]", acknowledged_ - revoked_))
      throw std::runtime_error(fmt::format("replica {} lacks or repeats a transaction", i));
    compare_conflicts(i);
  }

  /// A conflict may go once a purge has followed its write. It must go once a purge has followed
  /// all writes of its row.
  void compare_conflicts(size_t i) {
    std::map<std::string, uint64_t> listed, expected = model_.lost_values();
    for (ModelRow& row : select(i,
                                "SELECT * FROM ptwop_conflicts WHERE kind = 'value' AND "
                                "(column_name, lost_value) NOT IN (VALUES ('c', 7), ('d', 8)) AND "
                                "lost_value NOT NULL"))
      listed[fmt::format("{} {} {} {} at {}", json::parse(row["table_name"])->text, row["row_key"],
                         json::parse(row["column_name"])->text, row["lost_value"],
                         row["time_ms"])] = 0;
    std::erase_if(expected, [&](const auto& one) { return one.second + kSkewMs < purged_ms_; });
    std::erase_if(listed, [&](const auto& one) { return expected.erase(one.first) > 0; });
    std::erase_if(expected, [&](const auto& one) {
      const uint64_t written_ms = std::stoull(one.first.substr(one.first.rfind(' ')));
      return written_ms < last_purge_ms_ + kSkewMs;
    });
    if (!listed.empty() || !expected.empty())
      throw std::runtime_error(fmt::format(
          "replica {} lists the conflicts\n{}\nthat the model lacks, and does not list\n{}", i,
          listed, expected));
  }

  void agree() {
    trace("-- the faults end");
    all_.sync();
    const std::string first = all_.dump(0);
    for (size_t i = 0; i < kTablesReplicas; ++i) {
      compare_with_model(i);
      if (all_.dump(i) != first)
        throw std::runtime_error(
            fmt::format("replica {} has\n{}\nand replica 0\n{}", i, all_.dump(i), first));
      const std::string verdict = must(all_.query(
          i, "SELECT * FROM pragma_integrity_check WHERE integrity_check NOT GLOB '[oC][kH]*'"));
      if (verdict != "[]") throw std::runtime_error(fmt::format("replica {}: {}", i, verdict));
    }
    const size_t rebuilt = any();
    all_.discard_pages(rebuilt);
    if (all_.dump(rebuilt) != first)
      throw std::runtime_error(fmt::format("replica {} differs after a rebuild", rebuilt));
  }

  const bool tracing_;
  Random random_;
  const bool forgets_;
  TablesReplicas all_;
  TablesModel model_;
  uint64_t last_value_ = 1'000, acknowledged_ = 0, revoked_ = 0;
  uint64_t last_purge_ms_ = 0, purged_ms_ = 0;  ///< The last attempt, and the last sure purge.
};

}  // namespace
}  // namespace ptwop::sim

int main(int argc, char** argv) {
  using namespace ptwop::sim;
  const auto summary = [](const SeedResult& sum) {
    return fmt::format("{} transactions acknowledged, {} lists compacted", sum.acknowledged,
                       sum.compacted);
  };
  const auto run_seed = [](uint64_t seed, bool trace) {
    return seed % 3 == 0 ? run_own_tables(seed, trace) : run_world<TablesWorld>(seed, trace);
  };
  return seeds_main(argc, argv, {"Simulates tables channels", 18, run_seed, summary});
}
