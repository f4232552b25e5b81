// Three devices of a channel with `schema=own`.
#pragma once
#include "shop.h"

namespace ptwop::test {

using Script = std::vector<std::string>;

struct Devices : sim::TablesReplicas {
  /// Runs `schema` as a migration on the till and the van. The third device has no schema.
  explicit Devices(const Script& schema = {}) : TablesReplicas(3, 1, {}, true, "own_tables") {
    require_upgrade(false);  // Most tests let an old app write at any time.
    if (schema.empty()) return;
    for (const size_t i : {kTill, kVan}) upgrade(i, schema);
    sync();
  }

  void require_upgrade(bool is_required) {
    (*this)[kTill]->keep(
        "c", {}, [](auto set) { sim::must(set); }, is_required);
    run_ms(10);
    sync();
  }
  void upgrade(size_t i, const Script& script) { REQUIRE(refusal_of(i, script) == ""); }
  std::string refusal_of(size_t i, const Script& script) {
    const auto response = migrate(i, script);
    run_ms(10);
    return response ? "" : response.error().message;
  }
  void write(size_t i, const std::string& sql) { CHECK(error_of(i, {sql}) == ""); }
  std::string error_of(size_t i, const Script& script) {
    const auto response = exec(i, script);
    run_ms(10);
    return response ? "" : response.error().message;
  }
  /// Syncs, and returns the query's rows on one device, which a rebuild must not change.
  std::string on(size_t i, const std::string& sql) {
    sync();
    const std::string rows = sim::must(query(i, sql));
    discard_pages(i);
    CHECK(sim::must(query(i, sql)) == rows);
    return rows;
  }
  std::string on_both(const std::string& sql) {
    const std::string rows = on(kTill, sql);
    CHECK(on(kVan, sql) == rows);
    return rows;
  }
  uint64_t nodes() {
    sync();
    return channel(kTill)->nodes;
  }
};

inline constexpr size_t kPhone = 2;
inline const Script kNotes = {"CREATE TABLE note(id INTEGER PRIMARY KEY, title TEXT)"};
inline const Script kSlugs = {"ALTER TABLE note ADD slug", "UPDATE note SET slug = lower(title)"};
inline const std::string kConflicts = "SELECT kind, row_key, lost_value FROM ptwop_conflicts";

inline Script rebuild(const std::string& table, const std::string& columns,
                      const std::string& copy) {
  return {"CREATE TABLE interim(" + columns + ")", "INSERT INTO interim" + copy + " FROM " + table,
          "DROP TABLE " + table, "ALTER TABLE interim RENAME TO " + table};
}

}  // namespace ptwop::test
