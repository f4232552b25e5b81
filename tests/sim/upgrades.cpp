// Four devices write, sync and upgrade in any order, and their migrations convert values and delete
// rows. No value may be converted twice or out of order, no newer row may be deleted, and a value
// that has missed a conversion must be listed. Any other listing needs a cause in the history.
//
// A value records its own history: "17y@2|3" was written under version 2, and step 3 has converted
// it. Step 3 converts the column b only if it has the letter y.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json_value.h"
#include "network_digest.h"
#include "seeds_main.h"
#include "tables_replicas.h"

namespace ptwop::sim {
namespace {

constexpr size_t kUpgradingDevices = 4;
constexpr int kDeletingStep = 4, kLastStep = 5;

/// Returns the steps up to `version` that must have converted a value of this column.
std::string expected_steps(const std::string& column, const std::string& value, int version) {
  std::string out;
  for (int step = value.at(value.find('@') + 1) - '0' + 1; step <= version; ++step)
    if (column == "a" ? step != kDeletingStep : step == 3 && value.find('y') != std::string::npos)
      out += fmt::format("|{}", step);
  return out;
}

class UpgradesWorld {
 public:
  UpgradesWorld(uint64_t seed, bool tracing)
      : tracing_(tracing),
        random_(mix(seed, 3)),
        journal_(random_.below(3)),
        is_by_key_(random_.percent(30)),
        retired_(random_.percent(40) ? random_.between(1, kUpgradingDevices - 1) : 0),
        all_(kUpgradingDevices, seed, {.loss = 0.05, .duplicate = 0.05, .delay_ms_max = 40},
             random_.percent(50), "own_tables") {}

  void run(SeedResult& out) {
    const bool forgets = random_.percent(40);
    for (size_t i = 1; i < kUpgradingDevices; ++i)
      all_[i].clock_offset_ms = static_cast<int64_t>(random_.below(4'000)) - 2'000;
    if (forgets) all_[0]->keep("c", {60'000, {}, {}}, [](auto kept) { must(kept); });
    // Old apps write at any time, as if they had not received the newer runs.
    all_[0]->keep(
        "c", {}, [](auto kept) { must(kept); }, false);
    all_.sync();
    // A conversion by key is known only once it has changed a value.
    for (size_t i = 0; i < kUpgradingDevices - (is_by_key_ ? 0 : 1); ++i) upgrade(i, 1);
    for (size_t i = 0; i < kUpgradingDevices && is_by_key_; ++i) note_write(i + 1, i);
    for (size_t i = 0; i < kUpgradingDevices && is_by_key_; ++i)
      must(run_once(i, {fmt::format("INSERT INTO item VALUES ({}, 'y@1', 'y@1', 0)", i + 1)},
                    false));
    for (int round = 0; round < 3; ++round) {
      for (uint64_t left = random_.between(15, 45); left > 0; --left) step();
      check(false);
      for (int left = forgets && random_.percent(60) ? 3 : 0; left > 0; --left) {
        all_.net.now_ms += test::kHourMs * 10;
        all_.run_ms(3'000);
      }
    }
    for (size_t i = 0; i < kUpgradingDevices; ++i)
      if (i == 0 || i != retired_) upgrade(i, kLastStep);
    check(retired_ == 0);
    out.acknowledged = last_value_;
    out.digest = digest_of(all_.net);
    for (size_t i = 0; i < kUpgradingDevices; ++i)
      out.compacted += all_[i]->stats().lists_compacted;
  }

 private:
  void step() {
    const size_t i = random_.below(kUpgradingDevices);
    const uint64_t dice = random_.below(100);
    if (dice < 65)
      write(i);
    else if (dice < 75)
      upgrade(i, std::min(versions_[i] + static_cast<int>(random_.between(1, 2)), kLastStep));
    else if (dice < 94)
      all_[i].set_side(static_cast<int>(random_.below(3)));
    else
      all_.disk(i).crash_after(random_.between(1, 12));
    if (random_.percent(50)) all_.run_ms(random_.below(2'000));
  }

  /// Retries with an idempotency key while the device dies.
  Result<std::string> run_once(size_t i, const std::vector<std::string>& statements,
                               bool is_migration) {
    for (const std::string request = std::to_string(++last_value_);;) {
      auto response = is_migration ? all_.migrate(i, statements, request)
                                   : all_.exec(i, statements, {}, request);
      if (!response && response.error().code == Code::shutting_down) continue;
      if (tracing_)
        fmt::print("{:>10} {}: {} -> {}\n", all_.net.now_ms, i, fmt::join(statements, "; "),
                   response ? *response : response.error().message);
      return response;
    }
  }

  void add_step(std::vector<std::string>& script, int step) const {
    const std::string rows = is_by_key_ ? "id = id" : "1";
    if (step == 1)
      script = {"CREATE TABLE item(id INTEGER PRIMARY KEY, a, b, doomed)",
                "CREATE TABLE schema_migrations(version)"};
    else if (step == kDeletingStep)
      script.emplace_back("DELETE FROM item WHERE doomed");
    else
      script.push_back(fmt::format("UPDATE item SET a = a || '|{}' WHERE {}", step, rows));
    if (step == 3) script.push_back("UPDATE item SET b = b || '|3' WHERE b LIKE '%y%' AND " + rows);
    // Tools record a number, all steps, or only the last one.
    if (journal_ == 2) script.emplace_back("DELETE FROM schema_migrations");
    script.push_back(journal_ == 0
                         ? fmt::format("PRAGMA user_version = {}", step)
                         : fmt::format("INSERT INTO schema_migrations VALUES ({})", step));
  }

  void upgrade(size_t i, int version) {
    std::vector<std::string> script;
    for (int step = std::exchange(versions_[i], version) + 1; step <= version; ++step)
      add_step(script, step);
    if (!script.empty()) must(run_once(i, script, true));
  }

  void write(size_t i) {
    if (versions_[i] == 0) return;
    const auto value = [&] {
      return fmt::format("'{}{}@{}'", ++last_value_, random_.percent(50) ? "y" : "", versions_[i]);
    };
    const uint64_t dice = random_.below(100);
    if (dice < 40 || ids_.empty()) {
      const uint64_t id = ids_.emplace_back(100 + last_value_);
      const bool is_doomed = random_.percent(30);
      const std::string a = value(), b = value();
      must(run_once(
          i, {fmt::format("INSERT INTO item VALUES ({}, {}, {}, {:d})", id, a, b, is_doomed)},
          false));
      note_write(id, i);
      if (is_doomed) doomed_.insert(std::to_string(id));
      if (!is_doomed || versions_[i] >= kDeletingStep) must_stay_.insert(std::to_string(id));
      return;
    }
    const uint64_t id = ids_[random_.below(ids_.size())];
    note_write(id, i);
    const std::string column = dice < 90 && dice % 2 == 0 ? "a" : "b", edit = value();
    writes_[std::to_string(id)].last_edits[column] = edit.substr(1, edit.size() - 2);
    if (versions_[i] < 3) writes_[std::to_string(id)].early_edits.insert(column);
    must(
        run_once(i,
                 {dice < 90 ? fmt::format("UPDATE item SET {} = {} WHERE id = {}", column, edit, id)
                            : fmt::format("REPLACE INTO item SELECT id, a, {}, doomed FROM item "
                                          "WHERE id = {} AND NOT doomed",
                                          edit, id)},
                 false));
  }

  std::vector<json::Value> select(size_t i, const std::string& sql) {
    return must(json::parse(must(all_.query(i, sql)))).items;
  }

  /// Whether the device shows another value than the last edit. That edit may have lost to another
  /// device's conversion of the previous value.
  bool lacks_last_edit(size_t i, const std::string& id, const std::string& column) {
    const auto& edits = writes_.at(id).last_edits;
    if (!edits.contains(column)) return false;
    const auto rows = select(i, fmt::format("SELECT {} FROM item WHERE id = {}", column, id));
    return !rows.empty() && !rows[0].items[0].text.starts_with(edits.at(column));
  }

  /// Whether the device may list the row as doubtful.
  bool has_cause(size_t i, const std::string& id, const std::string& column,
                 const std::string& detail, bool is_final) {
    const Writes& writes = writes_.at(id);
    if (detail.find("was in conflict") != std::string::npos)
      return writes.devices.size() > 1 || lacks_last_edit(i, id, column);
    // A single database would have deleted the row, or a run of step 3 may have lacked an edit of
    // the other column that it reads.
    if (detail.find("computed this row") != std::string::npos)
      return (doomed_.contains(id) && !must_stay_.contains(id)) ||
             writes.early_edits.contains(column == "a" ? "b" : "a");
    return detail.find("has not read it") != std::string::npos &&
           writes.oldest_version < versions_[i] && !is_final;
  }

  void note_write(uint64_t id, size_t i) {
    Writes& writes = writes_[std::to_string(id)];
    writes.devices.insert(i);
    writes.oldest_version = std::min(writes.oldest_version, versions_[i]);
  }

  void check_device(size_t i, bool is_final) {
    const auto fail_unless = [i](bool holds, const std::string& problem) {
      if (!holds) throw std::runtime_error(fmt::format("device {} {}", i, problem));
    };
    std::set<std::string> listed, missing = must_stay_;
    size_t doubts = 0;
    for (const json::Value& row : select(i,
                                         "SELECT row_key || '', ifnull(column_name, ''), detail "
                                         "FROM ptwop_conflicts WHERE kind = 'unconverted'")) {
      const std::string &id = row.items[0].text, &column = row.items[1].text,
                        &detail = row.items[2].text;
      if (detail.find("converted it") != std::string::npos || detail.starts_with("It stems")) {
        listed.insert(id + column);
        continue;
      }
      ++doubts;
      fail_unless(has_cause(i, id, column, detail, is_final),
                  fmt::format("lists {}{}: {}", id, column, detail));
    }
    // A migration cannot convert the values of a row that it would have deleted.
    for (const std::string& cell : listed)
      fail_unless(!is_final || doomed_.contains(cell.substr(0, cell.size() - 1)),
                  "still lists " + cell);
    fail_unless(
        all_.channel(i)->derived_conflicts == listed.size() + doubts,
        fmt::format("counts {} and lists {}", all_.channel(i)->derived_conflicts.load(), listed));
    for (const json::Value& row : select(
             i, "SELECT id || '', 'a', a FROM item UNION ALL SELECT id || '', 'b', b FROM item")) {
      const std::string &id = row.items[0].text, &column = row.items[1].text,
                        &value = row.items[2].text;
      missing.erase(id);
      const std::string steps = value.substr(value.find('@') + 2);
      const std::string problem = fmt::format("has {} in {}{}", value, id, column);
      fail_unless(expected_steps(column, value, kLastStep).starts_with(steps), problem);
      fail_unless(steps.size() >= expected_steps(column, value, versions_[i]).size() ||
                      listed.contains(id + column),
                  problem + ", and does not list it");
    }
    fail_unless(missing.empty(), fmt::format("lacks the rows {}", missing));
  }

  void check(bool is_final) {
    if (tracing_) fmt::print("-- the faults end\n");
    all_.sync();
    all_.discard_pages(random_.below(kUpgradingDevices));
    for (size_t i = 0; i < kUpgradingDevices; ++i)
      if (versions_[i] > 0) check_device(i, is_final);
  }

  const bool tracing_;
  Random random_;
  const uint64_t journal_;
  const bool is_by_key_;
  const size_t retired_;  ///< A device that misses the last upgrade, or 0.
  TablesReplicas all_;
  std::array<int, kUpgradingDevices> versions_{};
  std::vector<uint64_t> ids_;
  struct Writes {
    std::set<size_t> devices;
    int oldest_version = kLastStep;
    std::map<std::string, std::string> last_edits;  ///< By column.
    std::set<std::string> early_edits;              ///< The columns that were edited before step 3.
  };
  std::map<std::string, Writes> writes_;  ///< By the row's key.
  std::set<std::string> must_stay_, doomed_;
  uint64_t last_value_ = 0;
};

}  // namespace
}  // namespace ptwop::sim

int main(int argc, char** argv) {
  using namespace ptwop::sim;
  const auto summary = [](const SeedResult& sum) {
    return fmt::format("{} values and transactions, {} lists compacted", sum.acknowledged,
                       sum.compacted);
  };
  return seeds_main(
      argc, argv, {"Simulates migrations that change rows", 20, run_world<UpgradesWorld>, summary});
}
