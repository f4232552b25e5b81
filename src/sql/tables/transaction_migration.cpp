// The part of Transaction that runs and commits the statements of a migration.
#include "sql/tables/documents/admission.h"
#include "sql/tables/transaction.h"

namespace ptwop::tables {

Result<void> Transaction::migrate(std::string_view sql, const json::Value* args,
                                  const sql::Bounds& bounds, std::string& out) {
  Migration& migration = *open_->migration;
  std::string rewritten;
  PTWOP_CHECK(connection_.use(bounds, [&](sqlite3* handle) -> Result<void> {
    rewritten = migration.rewrite(handle, sql);
    return {};
  }));
  Result<void> done = run_tolerantly(sql, rewritten, args, bounds, out);
  if (!connection_.in_transaction()) return done;
  Result<void> recorded = connection_.use(bounds, [&](sqlite3* handle) -> Result<void> {
    PTWOP_TRY(const bool has_effect,
              migration.end_statement(handle, sql, args, connection_.last_statement(), done.ok()));
    if (!has_effect) keys_.rewind(false);
    return {};
  });
  if (done && recorded) recorded = end_statement(sql, bounds);
  if (!recorded) connection_.rollback();
  if (!choices_.empty())
    return fail(Code::invalid_params, "A migration cannot end conflicts. Use another transaction.");
  return recorded ? done : recorded;
}

Result<void> Transaction::run_tolerantly(std::string_view sql, std::string_view rewritten,
                                         const json::Value* args, const sql::Bounds& bounds,
                                         std::string& out) {
  Migration& migration = *open_->migration;
  keys_.mark();
  if (migration.may_replace_own_seed()) {
    // A new key would delete an equal seed, where the old key changes nothing.
    Result<void> spared = run_sparing_own_rows(rewritten, args, bounds, {}, out);
    if (!migration.has_displaced_own_row() || !connection_.in_transaction()) return spared;
    keys_.rewind(true);
  }
  Result<void> done = connection_.run(rewritten, args, bounds, out);
  if (done || !connection_.in_transaction()) return done;
  Retry retry = Retry::none;
  PTWOP_CHECK(connection_.use(bounds, [&](sqlite3* handle) -> Result<void> {
    PTWOP_TRY(retry, migration.begin_retry(handle, sql, rewritten, connection_.last_statement()));
    return retry == Retry::without_duplicates ? migration.skip_duplicates(handle, sql, args)
                                              : Result<void>();
  }));
  switch (retry) {
    case Retry::none:
      break;
    case Retry::replacing: {
      const sql::FlagOff single(connection_,
                                "recursive_triggers");  // It would fire DELETE triggers.
      keys_.rewind(false);
      return run_sparing_own_rows(*or_replace(rewritten), args, bounds, done.error(), out);
    }
    case Retry::unchecked:
      return run_unchecked(rewritten, args, bounds, out);
    case Retry::without_duplicates:
      out += R"({"changed":0,"last_id":null})";
      return {};
  }
  return done;
}

Result<void> Transaction::run_unchecked(std::string_view sql, const json::Value* args,
                                        const sql::Bounds& bounds, std::string& out) {
  // The pragma outlasts the transaction, so no deadline may keep it from being reset.
  const auto set = [this](const char* pragma) {
    return connection_.use({.until_ms = UINT64_MAX, .ending = {}},
                           [pragma](sqlite3* handle) { return execute(handle, pragma); });
  };
  keys_.rewind(false);
  PTWOP_CHECK(set("PRAGMA ignore_check_constraints = ON"));
  Result<void> done = connection_.run(sql, args, bounds, out);
  const Result<void> reset = set("PRAGMA ignore_check_constraints = OFF");
  return done ? reset : done;
}

Result<void> Transaction::run_sparing_own_rows(std::string_view sql, const json::Value* args,
                                               const sql::Bounds& bounds, const Error& otherwise,
                                               std::string& out) {
  std::string result;
  PTWOP_CHECK(atomically(bounds, [&]() -> Result<void> {
    const Result<void> done = connection_.run(sql, args, bounds, result);
    return done && open_->migration->has_displaced_own_row() ? otherwise : done;
  }));
  out += result;
  return {};
}

// The schema comes last, so that an interrupted migration can run again.
Result<engine::RowCommit> Transaction::commit_migration(const sql::Bounds& bounds) {
  OpBatch part(true);
  bool has_more = false;
  std::vector<std::string> overwritten;
  const auto fill = [&](sqlite3* handle) -> Result<void> {
    if (!std::exchange(open_->is_checked, true)) {
      PTWOP_CHECK(observe_version(handle));
      PTWOP_CHECK(open_->migration->check(handle));
      PTWOP_CHECK(open_->schema->finish(handle, open_->batch));
    }
    PTWOP_TRY(has_more, open_->migration->add_ops(handle, part, overwritten));
    return {};
  };
  PTWOP_CHECK(connection_.use(bounds, fill));
  part.commit.admit = admit_if_unchanged(open_->view, std::move(overwritten));
  if (!has_more) {
    part.commit.own_schema = std::move(open_->batch.commit.own_schema);
    connection_.rollback();
  }
  return std::move(part.commit);
}

}  // namespace ptwop::tables
