#include "sql/tables/transaction.h"

#include <sqlite3.h>

#include "engine/common/large_commit.h"
#include "sql/tables/documents/admission.h"
#include "sql/tables/documents/weak_values.h"
#include "sql/tables/schema/own_schema.h"
#include "sql/tables/schema/triggers.h"

namespace ptwop::tables {
namespace {

/// A transaction that writes more pages commits only its operations.
constexpr size_t kCommitPagesMax = (16 << 20) / sql::kPageBytes;

sql::Token first_word(std::string_view sql) { return sql::take_verb(sql); }

/// Lets `work` insert rows before their parents. If a reference stays broken, the keys stay
/// deferred, because SQLite would otherwise forget it. The commit then fails unless it is repaired.
Result<void> with_deferred_references(sqlite3* handle, const std::function<Result<void>()>& work) {
  PTWOP_TRY(const auto setting, read_rows(handle, "PRAGMA defer_foreign_keys"));
  if (setting.at(0).at(0) == "1") return work();
  PTWOP_CHECK(execute(handle, "PRAGMA defer_foreign_keys = ON"));
  const Result<void> done = work();
  int is_broken = 0, unused = 0;
  sqlite3_db_status(handle, SQLITE_DBSTATUS_DEFERRED_FKS, &is_broken, &unused, 0);
  if (done && is_broken) return {};
  const Result<void> reset = execute(handle, "PRAGMA defer_foreign_keys = OFF");
  return done ? reset : done;
}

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
  if (has_memory_) has_memory_ = row_memory_.add_row();
  if (!has_memory_) return sqlite3_interrupt(handle);
  if (action == SQLITE_UPDATE) keys_.note_row(*table, new_rowid);
  if (open_->migration) return open_->migration->note(handle, action, *table, new_rowid);
  open_->rows.note(handle, action, *table, old_rowid, new_rowid);
}

void Transaction::on_savepoint(std::string_view action, const std::string& name) {
  open_->rows.on_savepoint(action, name);
  open_->resolutions.on_savepoint(action, name);
  if (open_->version) open_->version->on_savepoint(action, name);
  if (!open_->migration) return;
  open_->migration->on_savepoint(action, name);
  keys_.on_savepoint(action, name);
}

Result<void> Transaction::begin(std::shared_ptr<const View> view, const Options& options,
                                const sql::Bounds& bounds) {
  row_memory_ = {};
  has_memory_ = {};
  PTWOP_TRY(const auto schema, view->schema());
  PTWOP_TRY(auto log, schema->own ? versions_of(*view) : std::shared_ptr<const VersionLog>());
  PTWOP_TRY(auto refused,
            options.is_migration ? ChangedTables() : ChangedTables::find(*view, *schema));
  const uint64_t version = view->head().version;
  // A migration edits sqlite_schema, which a rollback does not tell SQLite's cache.
  const uint64_t cached = std::exchange(cached_version_, options.is_migration ? 0 : version);
  connection_.record_uses(options.is_migration);
  PTWOP_CHECK(connection_.begin(view, cached == version));
  if (!schema->own) {
    open_.emplace(std::move(view), shared_schema_change(schema), options.splits);
    keys_.begin(*open_->view, *open_->schema, clock_, entropy_, nullptr);
    return {};
  }
  auto change = std::make_unique<OwnSchemaChange>(schema, options.is_migration);
  OwnSchemaChange& own = *change;
  auto versions = std::make_unique<VersionChange>(*view, *schema, std::move(log), clock_);
  if (!options.file_version.empty()) versions->import_from(options.file_version);
  open_
      .emplace(std::move(view), std::move(change), true, std::move(versions),
               weak_name(clock_, entropy_))
      .own = &own;
  open_->refused = std::move(refused);
  keys_.begin(*open_->view, own, clock_, entropy_,
              options.is_migration ? &open_->version->cells() : nullptr);
  if (!options.is_migration && schema->own->triggers.empty()) return {};
  auto begun = connection_.use(bounds, [&](sqlite3* handle) {
    if (options.skips_triggers) return use_triggers(handle, {});
    if (!options.is_migration) return use_triggers(handle, schema->own->triggers);
    const sql::FlagOff unchecked(connection_, "foreign_keys");
    return open_->migration.emplace(*open_->view, own, *open_->version, open_->weak_name)
        .begin(handle);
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
  if (open_->migration) open_->migration->begin_statement();
  std::optional<sql::FlagOff> unchecked;
  if (open_->migration && !first.is({"pragma"})) unchecked.emplace(connection_, "foreign_keys");
  Result<void> done = first.is({"create", "alter", "drop"}) ? define(sql, args, bounds, out)
                      : open_->migration                    ? migrate(sql, args, bounds, out)
                                                            : manipulate(sql, args, bounds, out);
  choices_ = {};
  if (!has_memory_ || !connection_.in_transaction()) rollback();
  return has_memory_ ? done : has_memory_;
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
  const Definition* const table = open_->schema->named(lower(dropped));
  const std::string dropped_prefix = table ? table->prefix : "";
  const auto tell = [&](auto step) {
    return connection_.use(
        bounds, [&](sqlite3* handle) { return (*open_->schema.*step)(handle, sql, dropped); });
  };
  return atomically(bounds, [&]() -> Result<void> {
    PTWOP_CHECK(tell(&SchemaChange::prepare));
    PTWOP_CHECK(open_->migration ? run_tolerantly(sql, sql, args, bounds, out)
                                 : connection_.run(sql, args, bounds, out));
    PTWOP_CHECK(tell(&SchemaChange::update));
    if (!open_->migration) return {};
    return connection_.use(bounds, [&](sqlite3* handle) {
      return open_->migration->end_definition(handle, sql, connection_.last_statement(),
                                              dropped_prefix);
    });
  });
}

/// Carries out what a statement has done to ptwop_conflicts.
Result<void> Transaction::resolve(const sql::Bounds& bounds) {
  for (const auto& [rowid, conflict] : choices_.by_rowid)
    PTWOP_CHECK(open_->refused.check(conflict.table));
  return atomically(bounds, [&] {
    return connection_.use(bounds, [&](sqlite3* handle) -> Result<void> {
      for (const Conflict& one : choices_.merged) open_->resolutions.add(one);
      for (const Conflict& one : choices_.kept)
        if (one.kind == "unconverted")
          open_->resolutions.add(one);
        else
          PTWOP_CHECK(open_->rows.keep(one));
      for (const auto& [one, values] : choices_.corrected)
        PTWOP_CHECK(open_->rows.correct(handle, one, values));
      if (choices_.orphaned.empty() && choices_.restored.empty()) return {};
      return with_deferred_references(handle, [&]() -> Result<void> {
        for (const Conflict& one : choices_.orphaned)
          PTWOP_CHECK(open_->rows.restore_parent(handle, one));
        return open_->rows.restore(handle, choices_.restored);
      });
    });
  });
}

Result<void> Transaction::manipulate(std::string_view sql, const json::Value* args,
                                     const sql::Bounds& bounds, std::string& out) {
  Open& open = *open_;
  if (sql != open.last_sql || sql.empty()) {
    PTWOP_CHECK(open.refused.check(connection_, sql, bounds));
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
    if (statement.inserts && open.own) {
      const auto terms = terms_of(sql);
      const Insert insert = parse_insert(terms);
      open.assigned->seeds = insert.ignores;
      open.assigned->replaces = insert.replaces;
    }
  }
  Result<void> recorded = open.rows.end_statement(done ? &*open.assigned : nullptr);
  const auto is_choice = [](const auto& column) {
    return column.first == "ptwop_conflicts" && column.second != "new_values";
  };
  if (!choices_.empty() && std::ranges::count_if(statement.assigned, is_choice) > 1)
    choices_.refusal =
        "Only the column restore, restore_parent, merge or lost_value of ptwop_conflicts can be "
        "set, one at a time.";
  if (recorded && !choices_.refusal.empty())
    return fail(Code::invalid_params, choices_.refusal + " The statement has changed nothing.");
  if (done && recorded && !choices_.empty()) return resolve(bounds);
  if (!done && recorded && open.rewritten != sql && connection_.in_transaction())
    PTWOP_CHECK(connection_.check(sql, bounds));  // Errors should refer to the client's text.
  if (done && recorded) recorded = end_statement(sql, bounds);
  if (!recorded) connection_.rollback();
  return recorded ? done : recorded;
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
    if (sets_header(sql) || open_->own->journals().contains_any(statement.written))
      PTWOP_CHECK(connection_.use(bounds, std::bind_front(&Transaction::observe_version, this)));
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

Result<void> Transaction::observe_version(sqlite3* handle) {
  PTWOP_TRY(const Steps added, open_->version->observe(handle));
  if (added.empty() || !open_->migration) return {};
  return open_->migration->end_recorded_step(handle, added);
}

/// Returns nothing if the pages must be derived from the operations instead.
Result<std::optional<engine::PageUpdate>> Transaction::update_from(const sql::Changes& changes) {
  const engine::DerivedHead& head = open_->view->head();
  if (changes.written.empty() || changes.written.size() > kCommitPagesMax ||
      !open_->rows.is_exact() ||
      (open_->own && open_->own->full_text_writes().has_changed_index()) ||
      !head.status.progress.empty())
    return std::optional<engine::PageUpdate>();
  // The store copies the pages twice more.
  if (changes.written.size() > kCommitPagesMax / 16)
    PTWOP_CHECK(sql::check_free_memory(3 * changes.written.size() * sql::kPageBytes));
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
  bool needs_derivation = false;
  const auto add_ops = [&](sqlite3* handle) -> Result<void> {
    Open& open = *open_;
    if (open.version && open.version->was_observed()) PTWOP_CHECK(observe_version(handle));
    if (open.version &&
        (open.version->has_changed() || !open.rows.is_empty() || !open.resolutions.empty()))
      PTWOP_CHECK(open.version->publish(open.batch));
    if (!open.resolutions.empty())
      PTWOP_CHECK(open.resolutions.add_ops(*open.view, open.schema->base(), *open.version, handle,
                                           open.weak_name, open.batch));
    // A dismissal comes first, because the transaction may also change that definition.
    PTWOP_CHECK(open.rows.add_keeping_ops());
    if (open.own) open.version->note_withdrawn(open.own->history().withdrawn);
    PTWOP_CHECK(open.schema->finish(handle, open.batch));
    needs_derivation = !commit.ops.empty() || !commit.own_schema.empty();
    return open.rows.add_row_ops(handle);
  };
  PTWOP_CHECK(connection_.use(bounds, add_ops));
  const uint64_t version = std::exchange(cached_version_, 0);
  PTWOP_TRY(const sql::Changes changes, connection_.commit(bounds));
  if (!needs_derivation && !engine::is_large(commit)) {
    PTWOP_TRY(commit.update, update_from(changes));
  }
  if (changes.written.empty()) cached_version_ = version;
  if (commit.update) cached_version_ = commit.update->version;
  commit.admit = admit_if_unchanged(open_->view);
  return std::move(commit);
}

Result<engine::RowCommit> Transaction::commit(const sql::Bounds& bounds) {
  if (!open_) return connection_.commit().error();
  auto commit = open_->migration ? commit_migration(bounds) : commit_rows(bounds);
  if (!has_memory_) commit = has_memory_.error();
  if (!commit || !connection_.in_transaction()) rollback();
  return commit;
}

}  // namespace ptwop::tables
