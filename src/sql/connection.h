// Clients' statements on a database whose pages somebody else keeps. Statements and pages come from
// other people: neither is trusted, and both are bounded.
#pragma once
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/json.h"
#include "sql/bounds.h"
#include "sql/changed_rows.h"
#include "sql/files.h"
#include "sql/orphans.h"
#include "sql/rights.h"

namespace ptwop::sql {

/// One transaction after another, by one thread at a time. SQLite opens at the first. One that is
/// kept holds up to 2 MiB of the 64 that all connections have together.
class Connection {
 public:
  /// `one_of_many`: it takes less memory, and all of that which connections have together.
  Connection(const Clock& clock, bool writes, bool one_of_many = false);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  /// Begins a transaction that sees `pages`. `same`: they are those of the last one, with the
  /// changes that its commit gave, so what is in memory still holds. Ends one that is still going.
  Result<void> begin(std::shared_ptr<const Pages> pages, bool same);
  /// False once an error has ended the transaction: nothing of it is kept then.
  bool going() const { return going_; }

  /// A transaction starts like a new SQLite connection with foreign keys on. This continues a
  /// client's connection instead, from the `session` object of rpc-schema/sql.json. Members that
  /// are missing keep their values.
  void resume(const json::Value& session);
  /// That object as it stands now, in JSON.
  std::string session() const;

  /// Appends `{"changed":n,"last_id":id|null}`, and of what has rows also `"columns":[…],
  /// "rows":[[…],…],"more":…`. A mistake (invalid_params, where a constraint was violated with its
  /// kind in `constraint`) leaves the transaction as it was before the statement, save where its
  /// SQL says ROLLBACK; after most other errors it has ended.
  Result<void> run(std::string_view sql, const json::Value* args, const Bounds& bounds,
                   std::string& out);
  /// The same for a question: `{"columns":[…],"rows":[[…],…],"more":…}`.
  Result<void> ask(std::string_view sql, const json::Value* args, const Bounds& bounds,
                   std::string& out);

  /// A question for who steps through its rows: it ends before the transaction, and `bounds` after
  /// it.
  Result<Statement> question(std::string_view sql, const Bounds& bounds);
  /// Why a step of it failed.
  Error why(int code) const;

  /// Ends the transaction. Some constraints are checked only here: on an error nothing is kept.
  /// `bounds` limit the search for orphans after a DROP TABLE.
  Result<Changes> commit(const Bounds& bounds = {.until_ms = UINT64_MAX, .ending = {}});
  void rollback();

 private:
  Result<void> open();
  void close();
  bool foreign_keys() const;
  void set_foreign_keys(bool on);
  int64_t changes() const;
  int64_t total_changes() const;
  Result<void> drop_table(sqlite3_stmt* statement, const std::string& table, const Bounds& bounds);
  Result<void> step(sqlite3_stmt* statement, const Bounds& bounds, std::string& out);
  Result<void> guarded(const Bounds& bounds, std::string& out,
                       const std::function<Result<void>(std::string&)>& statement);

  const Clock& clock_;
  const bool writes_, one_of_many_;
  Overlay overlay_;
  Files files_;
  Rights rights_;
  ChangedRows changed_;
  const Bounds* bounds_ = nullptr;  ///< Of the statement that runs.
  OrphanCheck orphans_;
  /// SQLite's counters cannot be set, and cover all clients. These are the client's values from
  /// when SQLite's total was `mark`.
  struct Counters {
    int64_t changes = 0, total_changes = 0, mark = 0;
  } counters_;
  bool going_ = false;
  Handle handle_;    ///< Closes while those above are still there.
  Statement asked_;  ///< The last question, for when it is asked again.
};

/// One question, on pages of its own.
Result<void> ask(std::shared_ptr<const Pages> pages, std::string_view sql, const json::Value* args,
                 const Bounds& bounds, const Clock& clock, std::string& out);

}  // namespace ptwop::sql
