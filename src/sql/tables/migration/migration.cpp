#include "sql/tables/migration/migration.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <cassert>

#include "base/json_lazy.h"
#include "sql/tables/documents/weak_values.h"
#include "sql/tables/schema/own_schema.h"
#include "sql/tables/schema/triggers.h"
#include "sql/tables/writes/row_changes.h"
#include "types/keys.h"

namespace ptwop::tables {
namespace {

/// Whether a plain copy of rows from `old` has the values that `now` derives from their documents.
Result<bool> shows_same_values(sqlite3* connection, const Definition& old, const Definition& now) {
  for (const Column& column : now.columns) {
    if (const Column* const before = old.column_stored_as(column.member)) {
      if (before->affinity != column.affinity || before->fallback != column.fallback) return false;
      continue;
    }
    // A new column may have had another default, or one that is not constant.
    const std::string differs = fmt::format(
        "{0} IS NOT ?1 COLLATE BINARY OR typeof({0}) != typeof(?1)", sql::quote_name(column.name));
    PTWOP_TRY(const auto row, first_row(connection, now.select("1", differs), {column.fallback}));
    if (row) return false;
  }
  return true;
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
  record_.truncate(0);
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
  const auto& copy = statement_.copy = parse_copy(connection, sql, find);
  const auto drops_target = [&](const auto& one) { return one.dropped == copy->target->prefix; };
  statement_.is_muted = copy && schema_.names().has_copy(lower(copy->source->name())) &&
                        record_.any_statement(drops_target);
  const bool fills_old_table = statement_.fills_old_table =
      !statement_.is_muted && insert.table && schema_.base().table_of(insert.table->prefix);
  statement_.ignores = insert.ignores;
  statement_.replaces = fills_old_table && !insert.ignores &&
                        (insert.replaces || has_token(insert.table->sql, {"replace"}));
  if (copy && !copy->with_hidden_key.empty() && !fills_old_table &&
      !schema_.names().has_copy(lower(copy->target->name())))
    return copy->with_hidden_key;
  statement_.may_replace =
      statement_.replaces && insert.table->has_unique && insert.table->is_keyed_by_rowid;
  std::string out = with_generated_keys(sql, find, InsertKind::seed);
  // A first attempt that fails could not be repeated. See Retry::replacing.
  if (fills_old_table && has_token(insert.table->sql, {"rollback", "fail"}))
    return or_replace(out).value_or(out);
  return out;
}

const Definition* Migration::indexed_table(std::string_view sql) const {
  if (const auto& copy = statement_.copy) return copy->whole_table.empty() ? nullptr : copy->source;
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
  facts.can_replace &= !statement_.is_muted && or_replace(rewritten).has_value();
  if (statement_.copy) facts.meets_converted = foreign_.is_behind(*statement_.copy->source);
  if (const Definition* const table = indexed_table(sql)) {
    PTWOP_TRY(facts.adds_unique, has_several_writers(*table));
  }
  const Retry retry = choose_retry(facts);
  if (retry == Retry::none) return retry;
  record_.truncate(statement_.record_size);
  statement_.is_repeated = retry == Retry::replacing;
  statement_.may_replace = false;
  statement_.has_displaced_own_row = statement_.has_displaced_other_row = false;
  statement_.deleted.clear();
  statement_.rewritten.clear();
  return retry;
}

Result<void> Migration::end_recorded_step(sqlite3* connection, const Steps& added) {
  PTWOP_CHECK(foreign_.put_back_rewritten(connection));
  record_.end_step(added, version_.to());
  return {};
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
  if (statement_.copy) {
    PTWOP_TRY(const auto copy,
              sql::prepare(connection, rewrite(connection, statement_.copy->whole_table + kSkip)));
    PTWOP_CHECK(sql::bind(copy.get(), args, true));
    PTWOP_CHECK(run_statement(copy.get()));
    kept = sqlite3_changes64(connection);
  } else {
    const std::string name = sql::quote_name(table->name()), columns = table->column_list();
    Result<void> done;
    statement_.is_muted = true;
    for (const std::string& step :
         {fmt::format("CREATE TEMP TABLE ptwop_all AS SELECT {} FROM {}", columns, name),
          "DELETE FROM " + name, std::string(sql),
          fmt::format("INSERT INTO {} ({}) SELECT * FROM ptwop_all{}", name, columns, kSkip),
          std::string("DROP TABLE ptwop_all")})
      if (done) done = execute(connection, step);
    statement_.is_muted = false;
    if (!done) return done.error();
    PTWOP_TRY(kept, count_rows(connection, table->name()));
  }
  record_.add_duplicates(table->prefix, before - kept);
  return {};
}

/// Whether this migration or an earlier one of this device has inserted the row, or has found it
/// inserted by another device. If the store cannot be read, check() fails.
bool Migration::is_own_row(const std::string& id) const {
  const Schema& base = schema_.base();
  if (!base.table_of(id) || record_.has(RowEvent::seeded, id)) return true;
  const auto is_own = is_own_seed(view_.state(), *base.own, id);
  if (is_own && *is_own) return true;
  // Another device's seed may stem from rows that this one never had, so it fails no statement.
  if (statement_.is_repeated) return false;
  const auto is_earlier = version_.cells().is_earlier_seed(id);
  return is_earlier && *is_earlier;
}

// A seed gives way to the rows that it displaces. But to replace one of this device's own seeds is
// to change or delete it, and the same holds if the app has asked to replace a user's row.
void Migration::note_displaced(const std::string& id) {
  const bool is_own = is_own_row(id);
  (is_own ? statement_.has_displaced_own_row : statement_.has_displaced_other_row) = true;
  bool is_replaced = is_own;
  if (!is_own && statement_.replaces && !statement_.is_repeated) {
    const auto row = RowWrites::read(view_.state(), id);
    is_replaced = row && *row && (types::has_put((*row)->stored) || (*row)->edits().size() > 1);
    if (is_replaced) statement_.rewritten.emplace(prefix_of(id));
    if (is_replaced) statement_.updated.insert(id);
  }
  record_.add(is_replaced ? RowEvent::deleted : RowEvent::displaced, id);
}

void Migration::note(sqlite3* connection, int action, const Definition& table, int64_t rowid) {
  statement_.has_changed_row = true;
  if (action != SQLITE_INSERT && table.has_full_text)
    schema_.full_text_writes().note_stale_row(schema_.full_texts(), table, rowid);
  if (statement_.is_muted || (action == SQLITE_UPDATE && !foreign_.is_behind(table))) return;
  const auto id = hooked_row_id(connection, table, action != SQLITE_DELETE, rowid);
  if (!id) return;
  if (action == SQLITE_DELETE && table.is_keyed_by_rowid) record_.add(RowEvent::removed, *id);
  if (action == SQLITE_INSERT) record_.add_insertion(*id);
  if (!schema_.base().table_of(table.prefix) && !statement_.is_repeated) return;
  if (action == SQLITE_UPDATE) return void(statement_.updated.insert(*id));
  const int depth = sqlite3_preupdate_depth(connection);
  std::vector<std::string>& deleted = statement_.deleted[depth];
  if (action == SQLITE_DELETE && is_own_row(*id)) statement_.rewritten.insert(table.prefix);
  if (action == SQLITE_DELETE) return deleted.push_back(*id);
  for (const std::string& other : std::exchange(deleted, {})) {
    // A trigger can also delete a row with a statement of its own.
    const bool is_displaced = depth == 0 || statement_.is_repeated || other == *id;
    if (is_displaced && other.starts_with(table.prefix))
      note_displaced(other);
    else
      record_.add(RowEvent::deleted, other);
  }
  if (is_own_row(*id)) return;
  record_.add(RowEvent::seeded, *id);
  if (statement_.is_repeated) record_.add(RowEvent::yielding, *id);
}

Result<void> Migration::end_definition(sqlite3* connection, std::string_view sql,
                                       const sql::Effects& effects, const std::string& dropped) {
  RecordedStatement definition;
  definition.dropped = dropped;
  // A column that is dropped and added again loses its values without a write.
  for (const auto& [prefix, old] : schema_.base().tables)
    if (const Definition* const now = schema_.table_of(prefix); now && now->sql != old.sql)
      for (const Column& column : old.columns)
        if (!now->column_stored_as(column.member)) definition.lacked.emplace(prefix, column.member);
  record_.add(std::move(definition));
  const std::string insert = as_insert(sql);
  if (insert.empty()) return {};
  statement_.copy = parse_copy(connection, insert, schema_.finder());
  const sql::Effects filling{.written = {parse_insert(terms_of(insert)).name},
                             .read = effects.read,
                             .inserts = true,
                             .selects = true};
  PTWOP_CHECK(end_statement(connection, {}, nullptr, filling, true));
  return {};
}

// With OR FAIL, a statement that fails keeps its changes so far.
Result<bool> Migration::end_statement(sqlite3* connection, std::string_view sql,
                                      const json::Value* args, const sql::Effects& effects,
                                      bool has_succeeded) {
  const bool has_changes = sqlite3_changes64(connection) > 0;
  if (!has_succeeded && !(statement_.has_changed_row && has_changes)) {
    record_.truncate(statement_.record_size);
    return false;
  }
  Statement statement = std::exchange(statement_, {});
  for (const auto& [depth, ids] : statement.deleted)
    for (const std::string& id : ids) record_.add(RowEvent::deleted, id);
  record_integers(sql, args, record_);
  if (!has_changes)
    PTWOP_CHECK(SeedReferences(view_, record_)
                    .check_lookup(connection, sql, args, schema_.finder(), version_.to()));
  const auto& copy = statement.copy;
  RecordedStatement recorded =
      record_.describe({sql, effects, copy ? &*copy : nullptr, statement.is_muted,
                        statement.ignores, args && json::count(*args) > 0});
  recorded.is_plain_copy &= !statement.fills_old_table;
  recorded.rewritten.merge(statement.rewritten);
  record_.add(std::move(recorded));
  PTWOP_CHECK(foreign_.put_back(connection, statement.updated));
  PTWOP_CHECK(schema_.journals().contains_any(effects.written)
                  ? end_step(connection)
                  : track_copies(connection, sql, args, std::move(statement.copy)));
  return true;
}

Result<void> Migration::track_copies(sqlite3* connection, std::string_view sql,
                                     const json::Value* args, std::optional<CopyStatement> copy) {
  if (copy)
    return schema_.edit(connection, [&](NameTracker& names) {
      names.note_copy(lower(copy->target->name()), std::move(copy->copy));
    });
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
  PTWOP_TRY(const bool has_rows, has_stored_rows(view_.state(), old.prefix));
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
    if (column.fallback == kNullCell || old.column_stored_as(column.member)) continue;
    const std::string query = table.select("1", sql::quote_name(column.name) + " = ?");
    PTWOP_TRY(const auto is_used, first_row(connection, query, {column.fallback}));
    if (is_used) PTWOP_CHECK(backfill_->references().check(connection, column, column.fallback));
  }
  return {};
}

// Such a copy belongs to no step, so no device could tell which writes it has lacked. A table that
// has documents was filled by a release that allowed this, and all devices must be able to follow.
Result<void> Migration::check_trailing_copies() {
  if (version_.has_changed()) return {};
  for (const Target& target : backfill_->flows().trailing_copies()) {
    const bool is_table_copy = record_.any_statement([&](const RecordedStatement& one) {
      return !one.copied.empty() && one.written.contains(target);
    });
    const bool has_version = !schema_.base().own->steps.empty();
    PTWOP_TRY(const auto ids, types::scan_keys(view_.state(), types::Space::state,
                                               types::keys_with(target.prefix), 1));
    const bool moves_values = is_table_copy
                                  ? ids.empty() || backfill_->has_ops()
                                  : target.action == Target::Action::update && backfill_->has_ops();
    if (schema_.base().table_of(target.prefix) ? has_version && moves_values
                                               : ids.empty() && (has_version || is_table_copy))
      return fail(
          Code::invalid_params,
          "This migration copies values into {}, but records no step, so the edits of other "
          "devices would miss the copy. Nothing was written. Run the whole script in one "
          "transaction, together with its write of the journal or of PRAGMA user_version. "
          "With goose, remove NO TRANSACTION.",
          schema_.table_of(target.prefix)->name());
  }
  return {};
}

Result<void> Migration::check_table(sqlite3* connection, const Definition& table,
                                    const Definition* old) {
  const std::string& prefix = table.prefix;
  const auto has_table = [&prefix](const auto& columns) {
    return std::ranges::any_of(columns, [&](const auto& one) { return one.first.first == prefix; });
  };
  const bool is_converted =
      backfill_->converts(table) || record_.any_statement([&](const RecordedStatement& one) {
        return std::ranges::any_of(table.columns, [&](const Column& column) {
          return one.lacked.contains({prefix, column.member});
        });
      });
  const bool is_written = is_converted || record_.any_statement([&](const RecordedStatement& one) {
    return one.copied == prefix || one.dropped == prefix || has_table(one.assigned) ||
           std::ranges::count(one.written, prefix, &Target::prefix) > 0;
  });
  if (old && !is_written && old->sql == table.sql) return {};

  backfill_->references().begin_table(table, schema_.finder());
  if (old) PTWOP_CHECK(check_defaults(connection, table, *old));
  const int64_t old_rows = old ? rows_[prefix] - record_.count_set_aside(prefix) : 0;
  const auto writes_otherwise = [](const RecordedStatement& one) {
    return !one.is_plain_copy &&
           !(one.written.empty() && one.assigned.empty() && one.copied.empty());
  };
  if (old && !is_converted && !record_.any_statement(writes_otherwise) &&
      record_.any_statement([&](const RecordedStatement& one) { return one.copied == prefix; })) {
    PTWOP_TRY(const bool is_same, shows_same_values(connection, *old, table));
    PTWOP_TRY(const int64_t rows, count_rows(connection, table.name()));
    if (is_same && rows == old_rows) return {};
  }
  return !old || is_written ? backfill_->check(connection, {&table, old, old_rows})
                            : Result<void>();
}

Result<void> Migration::check(sqlite3* connection) {
  PTWOP_CHECK(end_recorded_step(connection, {}));
  backfill_.emplace(view_, schema_, version_, record_, weak_name_);
  for (const auto& [name, table] : schema_.tables()) {
    const Definition* const former = schema_.names().was_dropped(name)
                                         ? nullptr
                                         : schema_.base().stored_as(stored_name(table.prefix));
    const Definition* const old = former && former->prefix == table.prefix ? former : nullptr;
    if (former && !old) PTWOP_CHECK(check_key_change(*former));
    schema_.history().former_keys.erase(table.prefix);
    PTWOP_CHECK(check_table(connection, table, old));
  }
  PTWOP_CHECK(backfill_->finish(unseen_));
  PTWOP_CHECK(check_trailing_copies());
  version_.note_withdrawn(schema_.history().withdrawn);
  // `doctor` reports a device that has run a migration, and has no version.
  MigrationHistory::Names& runs = schema_.history().runs;
  const bool is_first_unversioned = runs.empty() && version_.to().recorded().empty();
  if ((backfill_->has_ops() && view_.channel()->writable) || is_first_unversioned)
    runs.insert(weak_name_);
  return {};
}

}  // namespace ptwop::tables
