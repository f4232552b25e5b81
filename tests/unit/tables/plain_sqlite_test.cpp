// Random statements give the same results as plain SQLite, and another replica derives the same
// rows.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sqlite3.h>

#include "plain_sqlite.h"
#include "shop.h"
#include "support/seeds.h"

using namespace ptwop;
using namespace ptwop::test;
using sim::must;

namespace {

/// The effect of no statement depends on the order of rows, which a schema change can alter.
class Statements {
 public:
  explicit Statements(uint64_t seed) : random_(seed) {}

  std::vector<std::string> schema() {
    std::vector<std::string> out;
    for (const char* const table : {"p", "q", "r"}) {
      const std::string key = one_of({"k", "k", "k DESC", "k, j", "j, k"});
      out.push_back(fmt::format(
          "CREATE TABLE {}(k {} NOT NULL, j {} NOT NULL DEFAULT 0, a {} {}, b {}, PRIMARY KEY "
          "({})){}",
          table, type(), type(), type(), one_of({"", "CHECK (a IS NOT 3)", "NOT NULL DEFAULT 'd'"}),
          // SQLite 3.40 itself misses some violations of a table's reference to itself.
          out.empty() ? ""
                      : one_of({"", "REAL", "REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE",
                                "REFERENCES p ON DELETE SET NULL"}),
          out.empty() ? "k" : key,
          key.starts_with("j") || out.empty() ? "" : one_of({"", " WITHOUT ROWID"})));
    }
    return out;
  }

  std::string next() {
    const std::string table = one_of({"p", "q", "r"});
    const std::string mode = one_of({"", "", "OR REPLACE", "OR IGNORE", "OR FAIL"});
    const std::string where =
        one_of({"", "WHERE k = " + key(), "WHERE k = " + key(), "WHERE a < " + value()});
    switch (random_.below(16)) {
      case 0:
        return fmt::format("DELETE FROM {} {}", table, where);
      case 1:
        return fmt::format("UPDATE {} {} SET {} = {} {}", mode, table, one_of({"k", "j"}), key(),
                           "WHERE j = 0 AND k = " + key());
      case 2:
      case 3:
      case 4:
        return fmt::format("UPDATE {} {} SET {} = {} {}", mode == "OR FAIL" ? "" : mode, table,
                           one_of({"a", "b", "c"}), one_of({value(), value(), "a + 1", "k"}),
                           where);
      case 5:
        return fmt::format("INSERT {} INTO {} SELECT * FROM {}{}", mode, table,
                           one_of({"p", "q", "r"}), mode.empty() ? "" : " ORDER BY k, j");
      case 6:
        return fmt::format(
            "INSERT INTO {}(k, a) VALUES ({}, {}) ON CONFLICT DO UPDATE SET b = excluded.a "
            "RETURNING *",
            table, key(), value());
      case 7:
        return one_of(
            {"SAVEPOINT s", "SAVEPOINT t", "ROLLBACK TO s", "ROLLBACK TO t", "RELEASE s"});
      case 8:
        return one_of({fmt::format("ALTER TABLE {} ADD c {} DEFAULT {}", table, type(), value()),
                       fmt::format("CREATE INDEX i ON {}(a, b DESC)", table), "DROP INDEX i",
                       "CREATE VIEW v AS SELECT a FROM p", "DROP VIEW v", "ANALYZE"});
      case 9:
        return fmt::format(
            "SELECT quote(p.k), quote(x.a) FROM p JOIN {} x ON x.b = p.k ORDER BY 1, 2", table);
      default:
        return fmt::format(
            "INSERT {} INTO {}(k, j, a, b) VALUES ({}, {}, {}, NULL), ({}, 0, {}, {})", mode, table,
            key(), key(), value(), key(), value(), key());
    }
  }

 private:
  std::string one_of(const std::vector<std::string>& texts) { return random_.pick(texts); }
  std::string type() {
    return one_of({"INTEGER", "INTEGER", "INT", "TEXT", "REAL", "NUMERIC", ""});
  }
  std::string value() { return random_.percent(15) ? "NULL" : key(); }
  std::string key() {
    if (random_.percent(60)) return one_of({"1", "2", "3", "1.0", "'1'", "'2.0'"});
    return one_of({"-1",
                   "0",
                   "-0.0",
                   "1.5",
                   "9007199254740993",
                   "9223372036854775807",
                   "-9223372036854775808",
                   "9223372036854775808.0",
                   "9e999",
                   "-9e999",
                   "''",
                   "' 1'",
                   "'1e'",
                   "'é'",
                   "x''",
                   "x'31'",
                   "x'00ff'",
                   "CAST(x'ff' AS TEXT)",
                   "CAST(x'611f62' AS TEXT)",
                   "CAST(x'610062' AS TEXT)"});
  }

  sim::Random random_;
};

void compare_with_plain(uint64_t seed) {
  CAPTURE(seed);
  Statements statements(seed);
  const std::vector<std::string> schema = statements.schema();
  Shop shop(schema, seed);
  PlainSqlite plain;
  for (const std::string& sql : schema) must(plain.run(sql));
  std::string script = fmt::format("{};\n", fmt::join(schema, ";\n"));
  INFO(script);
  for (int transaction = 0; transaction < 12; ++transaction) {
    const std::string tx = shop.begin(kTill);
    must(plain.run("BEGIN"));
    must(plain.run("SAVEPOINT whole"));
    must(shop.exec(kTill, {"SAVEPOINT whole"}, tx));
    for (int count = 0; count < 8; ++count) {
      const std::string sql = statements.next();
      script += sql + ";\n";
      const auto ours = shop.exec(kTill, {sql}, tx);
      const auto theirs = plain.run(sql);
      if (ours.ok() != theirs.ok() || mentions(sql, "VALUES"))
        REQUIRE((ours ? "" : ours.error().message) == (theirs ? "" : theirs.error().message));
      // After this error, SQLite keeps a part of the statement or not, depending on its plan.
      if (!ours && mentions(ours.error().message + theirs.error().message, "datatype mismatch")) {
        must(shop.exec(kTill, {"ROLLBACK TO whole"}, tx));
        must(plain.run("ROLLBACK TO whole"));
      }
      if (ours && *theirs != "[]") REQUIRE(mentions(*ours, *theirs));
      if (ours && sql.starts_with("UPDATE"))
        REQUIRE(mentions(*ours, fmt::format(R"("changed":{},)", plain.changes())));
    }
    script += "COMMIT;\n";
    must(plain.run("COMMIT"));
    must(shop.commit(kTill, tx));
    shop.run_ms(200);
    const std::string expected = sim::dump_with([&](auto& sql) { return must(plain.run(sql)); });
    REQUIRE(shop.dump(kTill) == expected);
    REQUIRE(shop.dump(kVan) == expected);
  }
}

}  // namespace

TEST_CASE("random statements give the results of plain SQLite") {
  for (uint64_t i = 0; i < seeds(40); ++i) compare_with_plain(first_seed() + i);
}
