#include "sql/tables/migration/migration.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <cassert>

#include "sql/tables/documents/weak_values.h"
#include "sql/tables/schema/own_schema.h"
#include "sql/tables/schema/triggers.h"
#include "sql/tables/writes/row_changes.h"
#include "types/keys.h"

namespace ptwop::tables {
namespace {

/// Whether a plain copy of rows from `old` has the values that `now` derives from their documents.
Result<bool> shows_same_values(sqlite3* connection, const Definition& old, const Definition& now) {
  bool is_same = true;
  for (auto column = now.columns.begin(); is_same && column != now.columns.end(); ++column) {
    const auto before = std::ranges::find(old.columns, column->member, &Column::member);
    if (before != old.columns.end()) {
      is_same = before->affinity == column->affinity && before->fallback == column->fallback;
      continue;
    }
    // A new column may have had another default, or one that is not constant.
    PTWOP_CHECK(run_with(connection,
                         fmt::format("SELECT 1 FROM {0} WHERE {1} IS NOT ?1 COLLATE BINARY OR "
                                     "typeof({1}) != typeof(?1)",
                                     sql::quote_name(now.name()), sql::quote_name(column->name)),
                         {column->fallback}, [&](sqlite3_stmt*) { return is_same = false; }));
  }
  return is_same;
}

Violation last_violation(sqlite3* connection) {
  switch (sqlite3_extended_errcode(connection)) {
    case SQLITE_CONSTRAINT:  // FTS5 reports a duplicate rowid without an extended code.
    case SQLITE_CONSTRAINT_PRIMARYKEY:
    case SQLITE_CONSTRAINT_ROWID:
      return Violation::key;
    case SQLITE_CONSTRAINT_UNIQUE:
      return Violation::unique;
    case SQLITE_CONSTRAINT_CHECK:
      return Violation::check;
    default:
      return Violation::other;
  }
}

}  // namespace

Result<void> Migration::begin(sqlite3* connection) {
  PTWOP_CHECK(use_triggers(connection, {}));
  PTWOP_CHECK(remove_violations(connection));
  PTWOP_CHECK(restore_not_null(connection));
  PTWOP_TRY(const Notes hidden, view_.notes({&kHiddenNote, 1}));
  for (const auto& [key, rival] : hidden) unseen_.insert(key.substr(1));
  for (const auto& [prefix, table] : schema_.base().tables) {
    PTWOP_TRY(rows_[prefix], count_rows(connection, table.name()));
  }
  written_.clear();
  plainly_copied_.emplace();
  return schema_.edit(connection);
}

// The list of broken constraints has a limit.
Result<void> Migration::remove_violations(sqlite3* connection) {
  PTWOP_TRY(const auto schema, view_.schema());
  for (bool is_done = false; !std::exchange(is_done, true);)
    for (const char* const kind : {"not_null", "check"}) {
      PTWOP_TRY(const auto found, ConflictSearch(view_, schema, connection, {kind}).next());
      for (const Conflict& one : found) {
        const Definition* const table = schema_.named(lower(one.table));
        if (!table || one.key.empty()) continue;
        PTWOP_CHECK(run_with(connection, table->delete_by_key(), one.key));
        is_done &= sqlite3_changes64(connection) == 0;
        if (const auto id = row_id(*table, one.key)) unseen_.insert(*id);
      }
    }
  return {};
}

Result<void> Migration::restore_not_null(sqlite3* connection) {
  PTWOP_TRY(const auto objects, read_objects(connection));
  for (const SchemaObject& object : objects) {
    const Definition* const table = schema_.named(lower(object.name));
    if (!table || object.type != "table" || object.sql == table->sql) continue;
    sqlite3_db_config(connection, SQLITE_DBCONFIG_DEFENSIVE, 0, nullptr);
    Result<void> done = execute(connection, "PRAGMA writable_schema = ON");
    if (done)
      done = run_with(
          connection, "UPDATE sqlite_schema SET sql = ? WHERE type = 'table' AND name = ?",
          {encode_cell(Value::of_text(table->sql)), encode_cell(Value::of_text(object.name))});
    const Result<void> reset = execute(connection, "PRAGMA writable_schema = RESET");
    sqlite3_db_config(connection, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
    PTWOP_CHECK(done ? reset : done);
  }
  return {};
}

std::string Migration::rewrite(sqlite3* connection, std::string_view sql) {
  const FindTable find = schema_.finder();
  const auto terms = terms_of(sql);
  // A merge can leave a row without its parent, and tools would refuse to go on.
  if (has_term(sql, {"pragma"}) && has_term(sql, {"foreign_key_check"}))
    return "SELECT * FROM pragma_foreign_key_check LIMIT 0";
  const Insert insert = parse_insert(terms, find);
  statement_.ignores = insert.ignores;
  copy_ = parse_copy(connection, sql, find);
  is_muted_ = copy_ && schema_.names().has_copy(lower(copy_->source->name())) &&
              dropped_.contains(copy_->target->prefix);
  replaces_ = !is_muted_ && insert.table && schema_.base().table_of(insert.table->prefix);
  if (copy_ && !copy_->with_hidden_key.empty() && !replaces_ &&
      !schema_.names().has_copy(lower(copy_->target->name())))
    return copy_->with_hidden_key;
  statement_.may_replace =
      replaces_ && insert.table->has_unique && insert.table->is_keyed_by_rowid &&
      (insert.into[-1].is({"replace"}) || has_token(insert.table->sql, {"replace"}));
  std::string out = with_generated_keys(sql, find, InsertKind::seed);
  // A first attempt that fails could not be repeated. See Retry::replacing.
  if (replaces_ && has_token(insert.table->sql, {"rollback", "fail"}))
    return or_replace(out).value_or(out);
  return out;
}

void Migration::begin_statement(std::string_view sql, const json::Value* args) {
  references_.note_statement(sql, args);
  statement_ = {log_.size()};
}

const Definition* Migration::indexed_table(std::string_view sql) const {
  if (copy_) return copy_->whole_table.empty() ? nullptr : copy_->source;
  const std::string name = table_of_index(sql);
  return sql::take_verb(sql).is({"create"}) ? schema_.named(lower(name)) : nullptr;
}

// Duplicates that one device has written are a fault of the app, and fail as in SQLite.
Result<Retry> Migration::begin_retry(sqlite3* connection, std::string_view sql,
                                     std::string_view rewritten, const sql::Effects& effects) {
  FailureFacts facts{last_violation(connection)};
  for (const std::string& name : effects.written) {
    const Definition* const table = schema_.named(lower(name));
    facts.can_replace |= table && schema_.base().table_of(table->prefix);
    facts.meets_converted |= table && foreign_.is_behind(*table);
  }
  facts.can_replace &= !is_muted_ && or_replace(rewritten).has_value();
  if (copy_) facts.meets_converted = foreign_.is_behind(*copy_->source);
  if (const Definition* const table = indexed_table(sql)) {
    PTWOP_TRY(facts.adds_unique, has_several_writers(*table));
  }
  const Retry retry = choose_retry(facts);
  if (retry == Retry::replacing || retry == Retry::unchecked) {
    log_.truncate(statement_.seeds_before);
    statement_ = {.seeds_before = log_.size(), .is_repeated = retry == Retry::replacing};
  }
  return retry;
}

Result<void> Migration::note_steps(sqlite3* connection, const Steps& added) {
  conversions_.end_step(added);
  if (added.empty()) return {};
  return foreign_.end_step(connection, flows_.end_step(added));
}

Result<bool> Migration::has_several_writers(const Definition& table) const {
  std::set<list::PublicKey> writers;
  PTWOP_CHECK(view_.state().scan(types::Space::state, table.prefix,
                                 types::after_prefix(table.prefix), false,
                                 [&](BytesView, BytesView stored) {
                                   if (const auto row = types::doc_row_from(stored))
                                     writers.insert(row->last_writer);
                                   return writers.size() < 2;
                                 }));
  return writers.size() > 1;
}

Result<void> Migration::skip_duplicates(sqlite3* connection, std::string_view sql,
                                        const json::Value* args) {
  const Definition* const table = indexed_table(sql);
  assert(table);
  PTWOP_TRY(const int64_t before, count_rows(connection, table->name()));
  constexpr const char* kSkip = " WHERE 1 ON CONFLICT DO NOTHING";
  int64_t kept = 0;
  if (copy_) {
    PTWOP_TRY(const auto copy,
              sql::prepare(connection, rewrite(connection, copy_->whole_table + kSkip)));
    PTWOP_CHECK(sql::bind(copy.get(), args, true));
    PTWOP_CHECK(run_statement(copy.get()));
    kept = sqlite3_changes64(connection);
  } else {
    const std::string name = sql::quote_name(table->name()), columns = table->column_list();
    Result<void> done;
    is_muted_ = true;
    for (const std::string& step :
         {fmt::format("CREATE TEMP TABLE ptwop_all AS SELECT {} FROM {}", columns, name),
          "DELETE FROM " + name, std::string(sql),
          fmt::format("INSERT INTO {} ({}) SELECT * FROM ptwop_all{}", name, columns, kSkip),
          std::string("DROP TABLE ptwop_all")})
      if (done) done = execute(connection, step);
    is_muted_ = false;
    if (!done) return done.error();
    PTWOP_TRY(kept, count_rows(connection, table->name()));
  }
  rows_[table->prefix] -= before - kept;
  return {};
}

/// Whether this migration or an earlier one of this device has inserted the row, or has found it
/// inserted by another device. If the store cannot be read, check() fails.
bool Migration::is_own_row(const std::string& id) const {
  const Schema& base = schema_.base();
  if (!base.table_of(id) || log_.has_seed(id)) return true;
  const auto is_own = is_own_seed(view_.state(), *base.own, id);
  if (is_own && *is_own) return true;
  // Another device's seed may stem from rows that this one never had, so it fails no statement.
  if (statement_.is_repeated) return false;
  const auto is_earlier = version_.cells().is_earlier_seed(id);
  return is_earlier && *is_earlier;
}

// A seed gives way to the rows that it displaces, unless they are this device's own seeds. To
// replace one of those is to change or delete it.
void Migration::note(sqlite3* connection, int action, const Definition& table, int64_t rowid) {
  if (!copy_ || !copy_->is_plain || replaces_) plainly_copied_.reset();
  if (action != SQLITE_INSERT && table.has_full_text)
    schema_.full_text_writes().note_stale_row(schema_.full_texts(), table, rowid);
  if (action == SQLITE_DELETE && !is_muted_) references_.note_deleted(table, rowid);
  if (action == SQLITE_INSERT && !is_muted_ && seeds_.needs_inserts(table))
    if (const auto id = hooked_row_id(connection, table, true, rowid)) seeds_.note_insert(*id);
  const bool is_old = schema_.base().table_of(table.prefix) != nullptr;
  if (is_muted_ || (!is_old && !statement_.is_repeated)) return;
  written_.insert(table.prefix);
  if (action == SQLITE_UPDATE && !foreign_.is_behind(table)) return;
  const auto id = hooked_row_id(connection, table, action != SQLITE_DELETE, rowid);
  if (!id) return;
  if (action == SQLITE_UPDATE) return foreign_.note_update(*id);
  const int depth = sqlite3_preupdate_depth(connection);
  std::vector<std::string>& deleted = statement_.deleted[depth];
  if (action == SQLITE_DELETE && is_own_row(*id)) conversions_.note_rewrite(table);
  if (action == SQLITE_DELETE) return deleted.push_back(*id);
  for (const std::string& other : std::exchange(deleted, {})) {
    // A trigger can also delete a row with a statement of its own.
    const bool is_displaced = depth == 0 || statement_.is_repeated || other == *id;
    if (!is_displaced || !other.starts_with(table.prefix)) {
      log_.add_deleted(other);
      continue;
    }
    const bool is_own = is_own_row(other);
    (is_own ? statement_.has_displaced_own_row : statement_.has_displaced_other_row) = true;
    is_own ? log_.add_deleted(other) : log_.add_displaced(other);
  }
  if (is_own_row(*id)) return;
  log_.add_seed(*id);
  if (statement_.is_repeated) log_.add_yielding(*id);
}

// A column that is dropped and added again loses its values without a write.
void Migration::note_dropped_columns() {
  for (const auto& [prefix, old] : schema_.base().tables)
    if (const Definition* const now = schema_.table_of(prefix); now && now->sql != old.sql)
      for (const Column& column : old.columns)
        if (std::ranges::count(now->columns, column.member, &Column::member) == 0)
          absent_.emplace(prefix, column.member);
}

Result<void> Migration::end_definition(sqlite3* connection, std::string_view sql,
                                       const sql::Effects& effects) {
  note_dropped_columns();
  const std::string insert = as_insert(sql);
  copy_ = parse_copy(connection, insert, schema_.finder());
  sql::Effects filling;  // Of a CREATE TABLE … AS.
  if (!insert.empty())
    filling = {
        .written = {parse_insert(terms_of(insert)).name}, .read = effects.read, .inserts = true};
  return end_statement(connection, {}, nullptr, &filling);
}

Result<void> Migration::end_statement(sqlite3* connection, std::string_view sql,
                                      const json::Value* args, const sql::Effects* effects) {
  replaces_ = false;
  const bool is_rebuild = std::exchange(is_muted_, false);
  auto copy = std::exchange(copy_, std::nullopt);
  if (!effects) {
    log_.truncate(statement_.seeds_before);
    return {};
  }
  for (const auto& [depth, ids] : std::exchange(statement_.deleted, {}))
    for (const std::string& id : ids) log_.add_deleted(id);
  conversions_.note_statement(sql, *effects);
  if (sqlite3_changes64(connection) == 0)
    PTWOP_CHECK(references_.check_lookup(connection, sql, args, schema_.finder(), version_.to()));
  flows_.note_statement({*effects, copy ? &*copy : nullptr, is_rebuild, statement_.ignores});
  PTWOP_CHECK(foreign_.end_statement(connection));
  if (schema_.journals().contains_any(effects->written)) return end_step(connection);
  return track_copies(connection, sql, args, std::move(copy));
}

Result<void> Migration::track_copies(sqlite3* connection, std::string_view sql,
                                     const json::Value* args, std::optional<CopyStatement> copy) {
  if (copy) {
    written_.insert(copy->source->prefix);
    if (!copy->is_plain) conversions_.note_rewrite(*copy->source);
    if (!copy->is_plain) foreign_.note_rewrite(*copy->source);
    if (plainly_copied_ && copy->is_plain) plainly_copied_->insert(copy->source->prefix);
    return schema_.edit(connection, [&](NameTracker& names) {
      names.note_copy(lower(copy->target->name()), std::move(copy->copy));
    });
  }
  auto update = parse_column_update(connection, sql, args, schema_.finder());
  if (!update) return {};
  return schema_.edit(connection, [&](NameTracker& names) {
    const auto& [table, column, source, constant] = *update;
    if (!constant.empty()) names.set_constant(table, column, constant);
    if (!source.empty()) names.note_column_copy(table, source, column);
  });
}

// Rows that an older version writes later are listed as conflicts.
Result<void> Migration::check_key_change(const Definition& old) {
  bool has_rows = false;
  PTWOP_CHECK(each_stored_row(
      view_.state(), old.prefix, {},
      [&](BytesView, const types::DocRow&, BytesView) { return !(has_rows = true); }));
  if (has_rows)
    return fail(
        Code::invalid_params,
        "A migration cannot change the primary key of {} while it has rows, because devices "
        "identify the rows by it. Nothing was written. Copy the rows into a table with "
        "another name. If another device has upgraded already, end the conflicts of the "
        "kind rejected there, sync, and migrate again.",
        old.name());
  schema_.history().former_keys.insert(old.prefix);
  return {};
}

/// The old rows get the default of a new column without being written.
Result<void> Migration::check_defaults(sqlite3* connection, const Definition& table,
                                       const Definition& old) {
  for (const Column& column : table.columns) {
    if (column.fallback == kNullCell ||
        std::ranges::count(old.columns, column.member, &Column::member))
      continue;
    bool is_used = false;
    PTWOP_CHECK(run_with(connection,
                         fmt::format("SELECT 1 FROM {} WHERE {} = ?", sql::quote_name(table.name()),
                                     sql::quote_name(column.name)),
                         {column.fallback}, [&](sqlite3_stmt*) { return !(is_used = true); }));
    if (is_used) PTWOP_CHECK(references_.check(connection, column, column.fallback));
  }
  return {};
}

Result<void> Migration::check(sqlite3* connection) {
  PTWOP_CHECK(foreign_.end_step(connection, flows_.finish()));
  conversions_.finish();
  for (const auto& [name, table] : schema_.tables()) {
    const Definition* const former = schema_.names().was_dropped(name)
                                         ? nullptr
                                         : schema_.base().stored_as(stored_name(table.prefix));
    const Definition* const old = former && former->prefix == table.prefix ? former : nullptr;
    if (former && !old) PTWOP_CHECK(check_key_change(*former));
    schema_.history().former_keys.erase(table.prefix);
    const bool is_converted =
        conversions_.affects(table) ||
        std::ranges::any_of(table.columns, [&, &prefix = table.prefix](const Column& column) {
          return absent_.contains({prefix, column.member});
        });
    const bool is_written =
        is_converted || written_.contains(table.prefix) || dropped_.contains(table.prefix);
    if (old && !is_written && old->sql == table.sql) continue;

    PTWOP_CHECK(references_.read_foreign_keys(connection, table, schema_.finder()));
    if (old) PTWOP_CHECK(check_defaults(connection, table, *old));
    const int64_t old_rows = old ? rows_[table.prefix] - log_.count_displaced(table.prefix) : 0;
    if (old && !is_converted && plainly_copied_ && plainly_copied_->contains(table.prefix)) {
      PTWOP_TRY(const bool is_same, shows_same_values(connection, *old, table));
      PTWOP_TRY(const int64_t rows, count_rows(connection, table.name()));
      if (is_same && rows == old_rows) continue;
    }
    if (!old || is_written) PTWOP_CHECK(backfill_.check(connection, {&table, old, old_rows}));
  }
  PTWOP_CHECK(backfill_.finish(unseen_));
  version_.note_withdrawn(schema_.history().withdrawn);
  // `doctor` reports a device that has run a migration, and has no version.
  MigrationHistory::Names& runs = schema_.history().runs;
  const bool is_first_unversioned = runs.empty() && version_.to().recorded().empty();
  if ((backfill_.has_ops() && view_.channel()->writable) || is_first_unversioned)
    runs.insert(weak_name_);
  return {};
}

// The version comes first, so that it covers the operations. The upgrade comes last, because an
// interrupted migration has not written all seeds for the rows that it has examined.
Result<bool> Migration::add_ops(sqlite3* connection, OpBatch& batch,
                                std::vector<std::string>& overwritten) {
  if (!view_.channel()->writable) return false;
  if (backfill_.has_ops()) PTWOP_CHECK(version_.begin_migration(batch));
  PTWOP_TRY(const bool has_more, backfill_.add_ops(connection, batch, overwritten));
  if (has_more) return true;
  PTWOP_TRY(auto upgrade, conversions_.take_upgrade());
  if (upgrade && upgrade->report) upgrade->report->results = backfill_.results();
  PTWOP_CHECK(version_.end_migration(batch, std::move(upgrade)));
  return false;
}

}  // namespace ptwop::tables
