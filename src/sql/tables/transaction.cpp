#include "sql/tables/transaction.h"

#include <sqlite3.h>

#include "base/answers.h"
#include "sql/tables/triggers.h"
#include "sql/tables/weak_values.h"
#include "types/document.h"
#include "types/tables.h"

namespace ptwop::tables {
namespace {

/// A transaction that writes more pages commits only its operations.
constexpr size_t kCommitPagesMax = (16 << 20) / sql::kPageBytes;

Result<uint64_t> version_in(const types::StateReader& state, std::string_view id) {
  PTWOP_TRY(const auto row, types::Document::row(state, id));
  return row && row->there() ? row->version() : 0;
}

Result<void> check_unchanged(const View& view, const types::StateReader& now,
                             const std::vector<Bytes>& ops) {
  PTWOP_TRY(const auto stored, now.get(types::Space::index, engine::kJournalEndRow));
  PTWOP_TRY(const uint64_t end, engine::decode_journal_end(stored));
  if (end == view.journal_end()) return {};
  for (const Bytes& bytes : ops) {
    PTWOP_TRY(const types::Operation op, types::tables_type().read(bytes));
    PTWOP_TRY(const uint64_t before, version_in(view.state(), op.key));
    PTWOP_TRY(const uint64_t after, version_in(now, op.key));
    if (before != after)
      return fail(Code::other_version,
                  "Another member's change to one of the transaction's rows has just arrived, so "
                  "nothing was written. Begin the transaction again.");
  }
  return {};
}

sql::Token first_word(std::string_view sql) { return sql::take_verb(sql); }

/// Turns a flag of the connection off for its lifetime, without changing the client's setting.
class FlagOff {
 public:
  FlagOff(sql::Connection& connection, std::string_view name)
      : connection_(connection), name_(name) {
    connection_.set_flag(name_, false);
  }
  ~FlagOff() {
    if (connection_.in_transaction()) connection_.set_flag(name_, was_on_);
  }

 private:
  sql::Connection& connection_;
  const std::string_view name_;
  const bool was_on_ = connection_.has_flag(name_);
};

}  // namespace

Transaction::Transaction(const Clock& clock, Entropy& entropy, sql::Capacity capacity)
    : clock_(clock), entropy_(entropy), connection_(clock, true) {
  connection_.set_capacity(std::move(capacity));
  connection_.set_setup([this](sqlite3* handle) { return set_up(handle); });
}

// The hook is set before statements are prepared, which also makes DELETE report every row.
Result<void> Transaction::set_up(sqlite3* handle) {
  sqlite3_preupdate_hook(
      handle,
      [](void* self, sqlite3* its, int action, const char*, const char* table, sqlite3_int64 before,
         sqlite3_int64 after) {
        static_cast<Transaction*>(self)->note_row(its, action, table, before, after);
      },
      this);
  PTWOP_CHECK(execute(handle, "PRAGMA secure_delete=ON"));
  add_conflicts_table(handle, connection_, &choices_);
  return keys_.add_functions(handle);
}

void Transaction::note_row(sqlite3* handle, int action, const char* name, int64_t old_rowid,
                           int64_t new_rowid) {
  if (!open_) return;
  const Definition* const table = open_->schema->named(lower(name));
  if (!table) {
    if (open_->own)
      open_->own->full_text_writes().note_row(name, new_rowid, action == SQLITE_DELETE);
    return;
  }
  if (action == SQLITE_UPDATE) keys_.note_row(*table, new_rowid);
  if (open_->migration)
    open_->migration->note(handle, action, *table, new_rowid);
  else
    open_->rows.note(handle, action, *table, old_rowid, new_rowid);
}

void Transaction::on_savepoint(std::string_view action, const std::string& name) {
  open_->rows.on_savepoint(action, name);
  if (open_->migration) open_->migration->on_savepoint(action, name);
}

Result<void> Transaction::begin(std::shared_ptr<const View> view, Options options,
                                const sql::Bounds& bounds) {
  PTWOP_TRY(const auto schema, view->schema());
  const uint64_t version = view->head().version;
  // A migration edits sqlite_schema, which a rollback does not tell SQLite's cache.
  const uint64_t cached = std::exchange(cached_version_, options.is_migration ? 0 : version);
  PTWOP_CHECK(connection_.begin(view, cached == version));
  if (!schema->own) {
    open_.emplace(std::move(view), shared_schema_change(schema), options.splits, "");
    keys_.begin(*open_->view, *open_->schema, entropy_, false);
    return {};
  }
  auto change = std::make_unique<OwnSchemaChange>(schema, options.is_migration);
  OwnSchemaChange& own = *change;
  const std::string name = weak_name(clock_, entropy_);
  open_.emplace(std::move(view), std::move(change), true, name).own = &own;
  keys_.begin(*open_->view, own, entropy_, options.is_migration);
  if (!options.is_migration && schema->own->triggers.empty()) return {};
  auto begun = connection_.use(bounds, [&](sqlite3* handle) {
    if (options.skips_triggers) return use_triggers(handle, {});
    if (!options.is_migration) return use_triggers(handle, schema->own->triggers);
    const FlagOff unchecked(connection_, "foreign_keys");
    return open_->migration.emplace(*open_->view, own, name).begin(handle);
  });
  if (!begun) rollback();
  return begun;
}

void Transaction::rollback() {
  connection_.rollback();
  open_.reset();
}

Result<void> Transaction::run(std::string_view sql, const json::Value* args,
                              const sql::Bounds& bounds, std::string& out) {
  if (!connection_.in_transaction()) return connection_.run(sql, args, bounds, out);  // It fails.
  const sql::Token first = first_word(sql);
  if (sets_header(sql)) {
    PTWOP_CHECK(open_->schema->check_header_write());
    if (open_->migration)
      PTWOP_CHECK(
          connection_.use(bounds, std::bind_front(&Migration::end_step, &*open_->migration)));
  }
  if (open_->migration) open_->migration->begin_statement(sql, args);
  std::optional<FlagOff> unchecked;
  if (open_->migration && !first.is({"pragma"})) unchecked.emplace(connection_, "foreign_keys");
  Result<void> done = first.is({"create", "alter", "drop"}) ? define(sql, args, bounds, out)
                      : open_->migration                    ? migrate(sql, args, bounds, out)
                                                            : manipulate(sql, args, bounds, out);
  choices_ = {};
  if (!connection_.in_transaction()) rollback();
  return done;
}

Result<void> Transaction::atomically(const sql::Bounds& bounds,
                                     const std::function<Result<void>()>& work) {
  const auto run = [&](const char* action, const char* sql) {
    on_savepoint(action, "ptwop_step");
    auto done = connection_.use(bounds, [&](sqlite3* handle) { return execute(handle, sql); });
    if (!done) connection_.rollback();
    return done;
  };
  PTWOP_CHECK(run("BEGIN", "SAVEPOINT ptwop_step"));
  Result<void> done = work();
  if (!connection_.in_transaction()) return done;
  if (!done) PTWOP_CHECK(run("ROLLBACK", "ROLLBACK TO ptwop_step"));
  PTWOP_CHECK(run("RELEASE", "RELEASE ptwop_step"));
  return done;
}

/// SQLite runs the statement, and its result is then checked.
Result<void> Transaction::define(std::string_view sql, const json::Value* args,
                                 const sql::Bounds& bounds, std::string& out) {
  open_->last_sql.clear();
  std::string dropped;
  if (first_word(sql).is({"drop"})) {
    PTWOP_CHECK(connection_.check(sql, bounds));
    dropped = connection_.last_statement().dropped.value_or("");
  }
  if (open_->migration) open_->migration->note_drop(dropped);
  const auto tell = [&](auto step) {
    return connection_.use(
        bounds, [&](sqlite3* handle) { return (*open_->schema.*step)(handle, sql, dropped); });
  };
  return atomically(bounds, [&]() -> Result<void> {
    PTWOP_CHECK(tell(&SchemaChange::prepare));
    PTWOP_CHECK(run_tolerantly(sql, sql, args, bounds, out));
    PTWOP_CHECK(tell(&SchemaChange::update));
    if (!open_->migration) return {};
    return connection_.use(
        bounds, [&](sqlite3* handle) { return open_->migration->end_definition(handle, sql); });
  });
}

/// Carries out what a statement has done to ptwop_conflicts. Of several lost values, the newest
/// wins.
Result<void> Transaction::resolve(const sql::Bounds& bounds) {
  std::ranges::stable_sort(choices_.restored, {}, &Conflict::time_ms);
  return atomically(bounds, [&] {
    return connection_.use(bounds, [&](sqlite3* handle) -> Result<void> {
      for (const Conflict& one : choices_.kept) PTWOP_CHECK(open_->rows.keep(one));
      for (const Conflict& one : choices_.restored) PTWOP_CHECK(open_->rows.restore(handle, one));
      return {};
    });
  });
}

Result<void> Transaction::manipulate(std::string_view sql, const json::Value* args,
                                     const sql::Bounds& bounds, std::string& out) {
  Open& open = *open_;
  if (sql != open.last_sql || sql.empty()) {
    open.last_sql = sql;
    open.assigned.reset();
    open.rewritten = with_generated_keys(sql, open.schema->finder());
  }
  Result<void> done = connection_.run(open.rewritten, args, bounds, out);
  const sql::Effects& statement = connection_.last_statement();
  // A pragma can change which columns the same text sets.
  if (done && (!open.assigned || open.assigned->columns != statement.assigned)) {
    open.assigned = {statement.assigned};
    if (!statement.assigned.empty()) open.assigned->incremented = incremented_columns(sql);
    open.assigned->seeds = statement.inserts && open.schema->base().own &&
                           parse_insert(terms_of(sql), open.schema->finder()).ignores;
  }
  Result<void> recorded = open.rows.end_statement(done ? &*open.assigned : nullptr);
  for (const auto& [table, column] : statement.assigned)
    if (!choices_.restored.empty() && table == "ptwop_conflicts" && column != "restore")
      choices_.refusal = "Only the column restore of ptwop_conflicts can be set.";
  if (recorded && !choices_.refusal.empty())
    return fail(Code::invalid_params, choices_.refusal + " The statement has changed nothing.");
  if (done && recorded && choices_.kept.size() + choices_.restored.size() > 0)
    return resolve(bounds);
  if (!done && recorded && open.rewritten != sql && connection_.in_transaction())
    PTWOP_CHECK(connection_.check(sql, bounds));  // Errors should refer to the client's text.
  if (done && recorded) recorded = end_statement(sql, bounds);
  if (!recorded) connection_.rollback();
  return recorded ? done : recorded;
}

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
  Result<void> recorded = connection_.use(bounds, [&](sqlite3* handle) {
    return migration.end_statement(handle, sql, args,
                                   done ? &connection_.last_statement() : nullptr);
  });
  if (done && recorded) recorded = end_statement(sql, bounds);
  if (!recorded) connection_.rollback();
  if (choices_.kept.size() + choices_.restored.size() > 0)
    return fail(Code::invalid_params, "A migration cannot end conflicts. Use another transaction.");
  return recorded ? done : recorded;
}

Result<void> Transaction::run_tolerantly(std::string_view sql, std::string_view rewritten,
                                         const json::Value* args, const sql::Bounds& bounds,
                                         std::string& out) {
  if (!open_->migration) return connection_.run(rewritten, args, bounds, out);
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
  bool has_run = false;
  std::optional<std::string> replacing;
  const auto prepare_again = [&](sqlite3* handle) -> Result<void> {
    replacing = migration.begin_replacing(handle, rewritten, connection_.last_statement());
    if (replacing) return {};
    PTWOP_TRY(has_run, migration.skip_duplicates(handle, sql, args));
    return {};
  };
  PTWOP_CHECK(connection_.use(bounds, prepare_again));
  if (replacing) {
    const FlagOff single(connection_, "recursive_triggers");  // It would fire DELETE triggers.
    keys_.rewind(false);
    return run_sparing_own_rows(*replacing, args, bounds, done.error(), out);
  }
  if (!has_run) return done;
  out += R"({"changed":0,"last_id":null})";
  return {};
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

Result<void> Transaction::end_statement(std::string_view sql, const sql::Bounds& bounds) {
  if (first_word(sql).is({"explain"})) return {};  // It prepares a statement without running it.
  const sql::Effects& statement = connection_.last_statement();
  const auto& [change, name] = statement.savepoint;
  if (change.empty()) {
    if (!open_->own) return {};
    PTWOP_TRY(const bool writes_settings,
              open_->own->note_write(sql, statement, !open_->rows.is_empty(),
                                     connection_.has_flag("case_sensitive_like")));
    if (!writes_settings) return {};
    keys_.note_sequence_write();
    return connection_.use(bounds, std::bind_front(&OwnSchemaChange::read_settings, open_->own));
  }
  on_savepoint(change, name);
  if (change == "ROLLBACK") open_->last_sql.clear();
  return connection_.use(bounds, [&](sqlite3* handle) {
    return open_->schema->on_savepoint(handle, statement.savepoint.first,
                                       statement.savepoint.second);
  });
}

/// Returns nothing if the pages must be derived from the operations instead.
Result<std::optional<engine::PageUpdate>> Transaction::update_from(const sql::Changes& changes) {
  const engine::DerivedHead& head = open_->view->head();
  if (changes.written.empty() || changes.written.size() > kCommitPagesMax ||
      !open_->rows.is_exact() ||
      (open_->own && open_->own->full_text_writes().has_changed_index()) ||
      !head.status.progress.empty())
    return std::optional<engine::PageUpdate>();
  engine::PageUpdate update{head.version, read_be64(entropy_.bytes(8)), head.status};
  update.status.count = changes.count;
  for (const uint32_t number : changes.written) {
    PTWOP_TRY(Bytes page, changes.database->page(number));
    update.pages.emplace_back(number, std::move(page));
  }
  return std::optional(std::move(update));
}

Result<engine::RowCommit> Transaction::commit_rows(const sql::Bounds& bounds) {
  engine::RowCommit& commit = open_->batch.commit;
  bool changes_schema = false;
  const auto add_ops = [&](sqlite3* handle) -> Result<void> {
    // A dismissal comes first, because the transaction may also change that definition.
    PTWOP_CHECK(open_->rows.add_keeping_ops());
    PTWOP_CHECK(open_->schema->finish(handle, open_->batch));
    changes_schema = !commit.ops.empty() || !commit.own_schema.empty();
    return open_->rows.add_row_ops(handle);
  };
  PTWOP_CHECK(connection_.use(bounds, add_ops));
  const uint64_t version = std::exchange(cached_version_, 0);
  PTWOP_TRY(const sql::Changes changes, connection_.commit(bounds));
  if (!changes_schema) {
    PTWOP_TRY(commit.update, update_from(changes));
  }
  if (changes.written.empty()) cached_version_ = version;
  if (commit.update) cached_version_ = commit.update->version;
  commit.admit = [weak = std::weak_ptr(open_->view)](const types::StateReader& now,
                                                     std::vector<Bytes>& ops) -> Result<void> {
    const auto view = weak.lock();
    return view ? check_unchanged(*view, now, ops) : ending();
  };
  return std::move(commit);
}

// The schema comes last, so that an interrupted migration can run again.
Result<engine::RowCommit> Transaction::commit_migration(const sql::Bounds& bounds) {
  OpBatch part(true);
  bool has_more = false;
  const auto fill = [&](sqlite3* handle) -> Result<void> {
    if (!std::exchange(open_->is_checked, true)) {
      PTWOP_CHECK(open_->migration->check(handle));
      PTWOP_CHECK(open_->schema->finish(handle, open_->batch));
    }
    PTWOP_TRY(has_more, open_->migration->add_ops(handle, part));
    return {};
  };
  PTWOP_CHECK(connection_.use(bounds, fill));
  if (!has_more) {
    part.commit.own_schema = std::move(open_->batch.commit.own_schema);
    connection_.rollback();
  }
  return std::move(part.commit);
}

Result<engine::RowCommit> Transaction::commit(const sql::Bounds& bounds) {
  if (!open_) return connection_.commit().error();
  auto commit = open_->migration ? commit_migration(bounds) : commit_rows(bounds);
  if (!commit || !connection_.in_transaction()) rollback();
  return commit;
}

}  // namespace ptwop::tables
