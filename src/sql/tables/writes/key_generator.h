// Generates the values of INTEGER PRIMARY KEY columns, for the statements that generated_keys.h has
// rewritten. ../README.md has the rules, and the chance that two devices choose the same key.
#pragma once
#include <deque>
#include <unordered_map>
#include <unordered_set>

#include "base/clock.h"
#include "sql/sqlite/savepoints.h"
#include "sql/tables/documents/view.h"
#include "sql/tables/versions/cell_versions.h"
#include "sql/tables/writes/present_time.h"
#include "sql/tables/writes/schema_change.h"

namespace ptwop::tables {

/// A rising key exceeds those of other daemons by at least this. Keys that an app chooses are
/// usually smaller.
inline constexpr int64_t kKeyJumpMin = int64_t{1} << 24;

/// Belongs to one connection, and must outlive it. Not thread-safe.
class KeyGenerator {
 public:
  /// Registers the functions that rewritten statements call.
  Result<void> add_functions(sqlite3* connection);

  /// The arguments must stay valid while the transaction runs statements. `migrated` is null unless
  /// the transaction is a migration.
  void begin(const View& view, const SchemaChange& schema, const Clock& clock, Entropy& entropy,
             CellVersions* migrated);
  /// Makes the next transaction generate the keys of the last one, except the hashed ones, which
  /// repeat anyway.
  void repeat() { repeats_ = true; }

  /// Call when the transaction has written a row with this rowid.
  void note_row(const Definition& table, int64_t rowid);
  /// Call when the transaction may have written to sqlite_sequence.
  void note_sequence_write();

  /// Call mark() before each statement of a migration, and rewind() before a second attempt at it.
  /// In that attempt, a seed that equals one of an earlier migration gets its key if
  /// `reuses_seeds`.
  void mark() {
    marked_ = counted_.size();
    reuses_seeds_ = false;
  }
  void rewind(bool reuses_seeds) {
    reuses_seeds_ = reuses_seeds;
    uncount(marked_);
  }
  /// In a migration. See sql::Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    uncount(savepoints_.apply(action, name, counted_.size()));
  }

 private:
  /// What the open transaction knows about a table.
  struct TableKeys {
    std::optional<int64_t> largest;  ///< Once it has been read.
    int64_t largest_written = 0;
    std::unordered_set<int64_t> issued;  ///< Only with `schema=own`.
    std::deque<int64_t> unhashed;        ///< In their order, for repeat().
  };
  using Arguments = std::span<sqlite3_value* const>;
  using Function = Result<int64_t> (KeyGenerator::*)(sqlite3*, const Definition&, Arguments);
  template <Function kFunction>
  static void generate(sqlite3_context* to, int count, sqlite3_value** arguments);
  static void return_given_key(sqlite3_context* to, int count, sqlite3_value** arguments);
  const Definition* table_named(sqlite3_value* name) const;

  Result<int64_t> next_key(sqlite3* connection, const Definition& table, Arguments = {});
  Result<int64_t> rising_key(sqlite3* connection, const Definition& table);
  Result<int64_t> hashed_key(sqlite3* connection, const Definition& table, Arguments values);
  Result<int64_t> seed_key(const Definition& table, BytesView values);
  int64_t random_key();
  void uncount(size_t size);

  const View* view_ = nullptr;
  const SchemaChange* schema_ = nullptr;
  /// These two are set in a migration.
  CellVersions* versions_ = nullptr;
  std::optional<PresentTime> present_;
  bool repeats_ = false, reuses_seeds_ = false;
  Bytes random_seed_;
  uint64_t drawn_ = 0;
  /// These three are by Definition::prefix. `last_` lasts until the daemon restarts.
  std::map<std::string, int64_t> last_;
  std::map<std::string, TableKeys> tables_, repeated_;
  /// How many equal seeds the migration has counted, by a hash of their table and values.
  std::unordered_map<uint64_t, uint32_t> seeds_;
  std::vector<uint64_t> counted_;  ///< Those hashes, in their order.
  size_t marked_ = 0;              ///< In `counted_`.
  sql::Savepoints savepoints_;
};

}  // namespace ptwop::tables
