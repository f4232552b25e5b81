#include "sql/common/integrity.h"

#include <doctest/doctest.h>
#include <sqlite3.h>

#include "sql/sqlite/plain.h"
#include "sql/sqlite/statement.h"
#include "support/temp_folder.h"

namespace ptwop::sqldb {
namespace {

/// A database whose schema was edited, as if another version of SQLite had written it.
struct Foreign : Clock {
  uint64_t wall_ms() const override { return 0; }
  uint64_t mono_ms() const override { return 0; }

  /// Gives the object `name` this definition. Page 3 is the table `t`.
  void define(const std::string& name, const std::string& text) {
    const std::string script =
        "PRAGMA auto_vacuum=INCREMENTAL; CREATE TABLE t (x); CREATE INDEX i ON t (x);"
        "CREATE VIEW v AS SELECT 1; CREATE TABLE u (y); INSERT INTO t VALUES (1);"
        "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql = '" +
        text + "' WHERE name = '" + name + "'";
    const std::string path = folder.file("made", "");
    sql::Handle handle;
    REQUIRE(sql::open_database(handle, path.c_str(), SQLITE_OPEN_READWRITE) == SQLITE_OK);
    REQUIRE(sql::run_script(handle.get(), script.c_str()) == SQLITE_OK);
    bytes = test::slurp(path);
  }
  void make_newer() { bytes.replace(96, 4, std::string("\x00\x3d\x08\xff", 4)); }  // 3.999.999
  std::shared_ptr<const sql::Pages> pages() const {
    return *sql::plain_pages(folder.file("edited", bytes));
  }
  std::string fault() const {
    const auto found = check_integrity(pages(), *this, {});
    REQUIRE_MESSAGE(found.ok(), (found ? "" : found.error().message));
    return found->fault;
  }

  const test::TempFolder folder;
  std::string bytes;
};

TEST_CASE_FIXTURE(Foreign, "a newer SQLite's definition is no fault, and hides none") {
  for (const auto& [name, text] : {std::pair{"v", "CREATE VIEW v AS SELECT 1 FROM FROM"},
                                   {"u", "CREATE TABLE u (y) NOVEL"},
                                   {"i", "CREATE INDEX i ON t (x) NOVEL"}}) {
    define(name, text);
    CHECK(check_definitions(pages(), *this).ok());
    CHECK(fault().find("damaged") != std::string::npos);
    make_newer();
    const auto checked = check_definitions(pages(), *this);
    REQUIRE_FALSE(checked.ok());
    CHECK(checked.error().message.find("SQLite 3.999.999") != std::string::npos);
    CHECK(fault() == "");
    bytes[2 * sql::kPageBytes] = 1;  // No type of page.
    CHECK(fault() != "");
  }
}

TEST_CASE_FIXTURE(Foreign, "a schema that contradicts itself is damaged in any version") {
  define("i", "CREATE INDEX i ON gone (x)");
  make_newer();
  CHECK(check_definitions(pages(), *this).ok());
  CHECK(fault().find("damaged") != std::string::npos);
}

TEST_CASE_FIXTURE(Foreign, "an index on a newer SQLite's function does not stop the check") {
  define("i", "CREATE INDEX i ON t (novel(x))");
  make_newer();
  CHECK(fault() == "");
}

}  // namespace
}  // namespace ptwop::sqldb
