// Two replicas of a `tables` channel, for tests that read like a story.
#pragma once
#include <doctest/doctest.h>

#include "sim/tables_replicas.h"

namespace ptwop::test {

inline constexpr size_t kTill = 0, kVan = 1;

struct Shop : sim::TablesReplicas {
  /// Runs `schema` on the till, and syncs.
  explicit Shop(const std::vector<std::string>& schema = {}, uint64_t seed = 1)
      : TablesReplicas(2, seed) {
    if (!schema.empty()) sim::must(exec(kTill, schema));
    sync();
  }

  /// Later calls have later timestamps.
  void write(size_t i, const std::string& sql) {
    INFO(sql);
    CHECK(error_of(i, sql) == "");
    run_ms(10);
  }
  /// Returns "" if the statement succeeds.
  std::string error_of(size_t i, const std::string& sql, const std::string& tx = {}) {
    const auto response = exec(i, {sql}, tx);
    return response ? "" : response.error().message;
  }
  /// Syncs, checks that both replicas and a rebuild agree, and returns the query's rows.
  std::string merged(const std::string& sql) {
    sync();
    const std::string all = dump(kTill), rows = sim::must(query(kTill, sql));
    CHECK(dump(kVan) == all);
    CHECK(sim::must(query(kVan, sql)) == rows);
    discard_pages(kVan);
    CHECK(dump(kVan) == all);
    return rows;
  }
  std::string conflicts() {
    return merged(
        "SELECT kind, row_key, column_name, lost_value FROM ptwop_conflicts ORDER BY 1, 2, 3");
  }
};

inline bool mentions(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

}  // namespace ptwop::test
