#include "sql/tables/conflicts/conflicts.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "access/identity.h"
#include "base/limits.h"
#include "ipld/json_pointer.h"
#include "sql/tables/schema/own_schema.h"
#include "sql/tables/schema/row.h"
#include "types/document.h"
#include "types/tables.h"

namespace ptwop::tables {
namespace {

constexpr size_t kRowsPerConflictPage = 128;

/// Returns the open listings of the steps that this device has run.
std::map<StepTable, LackedWrite> listed_tables(const VersionLog& log, const Schema& schema) {
  auto tables = log.listed_tables().open();
  const Version own(schema.own->steps, log.links());
  std::erase_if(tables, [&](const auto& table) {
    return !own.has(table.first.first) || !log.dependencies().contains(table.first);
  });
  return tables;
}

}  // namespace

std::string members_json(BytesView object, const Definition* table) {
  std::map<std::string_view, Value> values;
  const auto add = [&values](std::string_view member, BytesView cell) {
    if (const auto value = decode_cell(cell); value && !is_weak(member))
      values.emplace(member, *value);
  };
  each_member(object, add);
  each_member(object, [&](std::string_view member, BytesView cells) {
    if (is_weak(member)) each_member(cells, add);
  });
  if (table)
    for (const Column& column : table->columns) values.erase(column.member);
  std::string out = "{";
  for (const auto& [member, value] : values) {
    json::append_string(out += out.size() > 1 ? "," : "", member);
    value.append_json(out += ':');
  }
  return out + '}';
}

bool is_moot(const Definition& table, const std::optional<Bytes>& object,
             const types::DocConflict& lost) {
  const Column* const column = table.column_stored_as(member_at(lost.path));
  if (!column) return false;
  // If the winner did not know the column, the row has its default.
  return (column->in_key && object) || !decode_cell(lost.value) ||
         (object && lost.value == column->fallback &&
          !ipld::at_pointer(*object, types::pointer_to(lost.path)));
}

Result<std::vector<Conflict>> ConflictSearch::next() {
  while (found_.empty() && stage_ != Stage::done) {
    PTWOP_CHECK(execute(connection_, "SELECT 1"));  // It fails once the query is interrupted.
    PTWOP_TRY(const bool more, advance());
    if (more) continue;
    stage_ = static_cast<Stage>(static_cast<int>(stage_) + 1);
    table_ = schema_->tables.begin();
  }
  return std::exchange(found_, {});
}

Result<bool> ConflictSearch::advance() {
  const bool is_own = schema_->own.has_value();
  if (stage_ == Stage::schema && filter_.key.empty()) {
    if (wants("schema")) PTWOP_CHECK(find_in_schema());
    if (wants("unconverted") && is_own) PTWOP_CHECK(find_listed_tables());
  }
  if (stage_ == Stage::values && wants("value"))
    return in_tables(&ConflictSearch::find_lost_values);
  if (stage_ == Stage::orphans && wants("value")) return find_orphans();
  if (stage_ == Stage::hidden && is_own && (wants("unique") || wants("rejected")))
    return in_tables(&ConflictSearch::find_hidden_rows);
  if (stage_ == Stage::former && is_own && wants("rejected")) return find_former_rows();
  if (stage_ == Stage::unconverted && is_own && wants("unconverted")) return find_unconverted();
  if (stage_ == Stage::constraints) PTWOP_CHECK(find_broken_constraints());
  return false;
}

Result<bool> ConflictSearch::in_tables(Result<bool> (ConflictSearch::*find)(const Definition&)) {
  for (; table_ != schema_->tables.end() && found_.empty(); ++table_) {
    PTWOP_TRY(const bool more, wants(table_->second) ? (this->*find)(table_->second) : false);
    if (more) break;
  }
  return table_ != schema_->tables.end();
}

std::optional<Cells> ConflictSearch::key_in(const Definition& table) const {
  if (filter_.key.empty()) return std::nullopt;
  const Value given = value_of(filter_.key);
  if (table.key.size() == 1) {
    // SQLite may compare a text with a number as numbers.
    if (given.is_number() && table.columns[table.key[0]].affinity == Affinity::text)
      return std::nullopt;
    return Cells{filter_.key};
  }
  const auto parts = json::parse(given.bytes);
  if (!parts || parts->items.size() != table.key.size()) return std::nullopt;
  Cells key;
  for (const json::Value& part : parts->items) {
    const auto value = Value::from_json(part);
    if (!value || value->is_blob()) return std::nullopt;
    key.push_back(encode_cell(*value));
  }
  return key;
}

Result<bool> ConflictSearch::find_lost_values(const Definition& table) {
  const auto key = key_in(table);
  if (!key) return find_lost_values(table.prefix);
  const auto id = row_id(table, *key);
  if (!id) return false;
  PTWOP_TRY(const auto conflicts, types::doc_conflicts(state_, *id));
  PTWOP_CHECK(add_lost_values(*id, conflicts));
  return false;
}

Result<bool> ConflictSearch::find_lost_values(std::string_view prefix) {
  PTWOP_TRY(const auto page, types::conflicted_docs(state_, prefix, std::exchange(after_, {}),
                                                    kRowsPerConflictPage));
  for (const auto& [id, conflicts] : page) PTWOP_CHECK(add_lost_values(id, conflicts));
  if (!page.empty()) after_ = page.back().first;
  return !page.empty();
}

Result<bool> ConflictSearch::find_orphans() {
  PTWOP_TRY(const auto page, types::conflicted_docs(state_, {}, orphans_ + '\xff', 1));
  if (page.empty()) return false;
  const std::string prefix(prefix_of(page.front().first));
  const bool is_orphan = !schema_->table_of(prefix) && prefix.find(kSeparator) != prefix.npos;
  PTWOP_TRY(const bool more, is_orphan ? find_lost_values(prefix) : false);
  if (!more) orphans_ = prefix;
  return true;
}

// The schema may lack the table or the column, which are then named as in storage.
Result<void> ConflictSearch::add_lost_values(const std::string& id,
                                             const types::DocConflicts& conflicts) {
  const Definition* const table = schema_->table_of(id);
  const auto key = table ? key_of(*table, id) : key_in_id(id);
  if (!key) return {};
  for (const types::DocConflict& lost : conflicts.lost) {
    const Column* const column = table ? table->column_stored_as(member_at(lost.path)) : nullptr;
    std::optional<Bytes> object;
    if (filter_.wants_detail || !column || column->in_key || lost.value == column->fallback) {
      PTWOP_TRY(object, document_at(state_, id, schema_->own.has_value()));
    }
    // A row that has only its key is listed without a column.
    if (column ? is_moot(*table, object, lost) : lost.path.empty() && object) continue;
    found_.push_back({"value", table ? table->name() : stored_name(id), *key,
                      column ? column->name : member_at(lost.path),
                      lost.path.empty() ? Bytes(kNullCell) : lost.value,
                      object ? "overwritten" : "row deleted", lost.writer, lost.time_ms(), id,
                      lost.marker()});
    found_.back().rank = lost.rank;
  }
  return {};
}

Result<bool> ConflictSearch::find_hidden_rows(const Definition& table) {
  if (hidden_.empty()) {
    const auto key = key_in(table);
    const auto only = key ? row_id(table, *key) : table.prefix;
    if (!only) return false;
    PTWOP_TRY(hidden_, view_.notes(kHiddenNote + *only));
  }
  for (size_t left = kRowsPerConflictPage; left > 0 && !hidden_.empty(); --left) {
    const auto note = hidden_.extract(hidden_.begin());
    const std::string id = note.key().substr(1);
    PTWOP_TRY(const auto row, types::Document::row(state_, id));
    PTWOP_TRY(const auto object, document_at(state_, id, true));
    const auto key = key_of(table, id), rival = key_of(table, note.mapped());
    if (!object || !key) continue;
    const bool is_duplicate = note.mapped().starts_with(table.prefix) && rival;
    std::string values, detail = is_duplicate ? "duplicate of the row " + key_json(*rival)
                                              : note.mapped().substr(1);
    append_row_json(values, table, row_from(table, *key, *object));
    found_.push_back({is_duplicate ? "unique" : "rejected", table.name(), *key, "",
                      encode_cell(Value::of_text(values)), std::move(detail), row->shown_writer,
                      row->shown.id.time >> 16, id, "", is_duplicate ? note.mapped() : ""});
  }
  return !hidden_.empty();
}

Result<bool> ConflictSearch::find_former_rows() {
  const std::string from = after_ ? *std::exchange(after_, {}) + '\0' : "";
  for (const std::string& prefix : schema_->own->history.former_keys) {
    const Definition* const table = schema_->stored_as(stored_name(prefix));
    if (!table) continue;
    const auto add = [&](const RowWrites& writes) {
      const auto& [id, row, object, patches] = writes;
      found_.push_back({"rejected", table->name(), key_in_id(id), "",
                        encode_cell(Value::of_text(members_json(object))),
                        "An older version wrote it, with the table's former primary key.",
                        row.shown_writer, row.shown.id.time >> 16, id});
      if (found_.size() >= kRowsPerConflictPage) after_ = id;
      return !after_;
    };
    PTWOP_CHECK(each_row_writes(state_, prefix, from, add));
    if (after_) return true;
  }
  return false;
}

Result<void> ConflictSearch::find_listed_tables() {
  const auto name_of_table = [this](const std::string& prefix) {
    const Definition* const table = schema_->table_of(prefix);
    return table ? table->name() : stored_name(prefix);
  };
  PTWOP_TRY(const auto log, versions_of(view_));
  for (const auto& [table, write] : listed_tables(*log, *schema_)) {
    const Dependency& dependency = log->dependencies().at(table);
    std::set<std::string> read;
    for (const std::string& prefix : dependency.read) read.insert(name_of_table(prefix));
    const std::string name = name_of_table(table.second);
    found_.push_back(
        {.kind = "unconverted",
         .table = name,
         .detail = fmt::format(
             "The step {} computed rows of {} from {}, and lacked a write of an older "
             "version on the device {}. Any row of {} may be wrong or missing. Once all "
             "devices have upgraded, check and correct the table, and delete this "
             "conflict.",
             dependency.label, name, fmt::join(read, ", "), access::did_from(write.writer), name),
         .writer = write.writer,
         .time_ms = write.op.time >> 16,
         .id = table.second,
         .whole_table = table});
  }
  return {};
}

Result<bool> ConflictSearch::find_unconverted() {
  const std::string from = after_ ? *std::exchange(after_, {}) + '\0' : "";
  PTWOP_TRY(const Notes lists, view_.notes({&kFlaggedNote, 1}));
  if (lists.empty()) return false;
  PTWOP_TRY(const auto log, versions_of(view_));
  CellVersions cells(view_, *log, {schema_->own->steps, log->links()});
  Doubts doubts(view_, *schema_, cells);
  for (auto list = lists.begin(); list != lists.end() && !after_; ++list) {
    const std::string prefix(prefix_of(BytesView(list->first).substr(1)));
    if (list->first == flagged_key(prefix, Flag::unconverted) && prefix >= prefix_of(from))
      PTWOP_CHECK(find_unconverted(doubts, prefix, decode_flagged(list->second), from));
  }
  return after_.has_value();
}

Result<void> ConflictSearch::find_unconverted(Doubts& doubts, const std::string& prefix,
                                              FlaggedRows listed, const std::string& from) {
  const Definition* const table = schema_->table_of(prefix);
  if (table && !wants(*table)) return {};
  size_t visited = 0;
  const auto add = [&](const RowWrites& row) -> Result<bool> {
    if (++visited % kRowsPerConflictPage == 1)
      PTWOP_CHECK(execute(connection_, "SELECT 1"));  // It fails once the query is interrupted.
    PTWOP_CHECK(add_unconverted(doubts, row));
    if (found_.size() >= kRowsPerConflictPage) after_ = row.id;
    return !after_;
  };
  if (const auto key = table ? key_in(*table) : std::nullopt) {
    const auto id = row_id(*table, *key);
    listed = id ? FlaggedRows{{*id, 1}} : FlaggedRows();
  }
  if (listed.size() >= kFlaggedMax) return each_row_writes(state_, prefix, from, add);
  for (auto at = listed.lower_bound(from); at != listed.end() && !after_; ++at) {
    PTWOP_TRY(const auto row, RowWrites::read(state_, at->first));
    if (row) PTWOP_CHECK(add(*row));
  }
  return {};
}

// Programs expect a column, so the key stands for a whole row. A dropped table or column is named
// as in storage, and a dropped table's row has its values as JSON.
Result<void> ConflictSearch::add_unconverted(Doubts& doubts, const RowWrites& row) {
  PTWOP_TRY(const Bytes hidden, view_.note(kHiddenNote + row.id));
  PTWOP_TRY(auto listings, doubts.listings_of(row, !hidden.empty()));
  const Definition* const table = schema_->table_of(row.id);
  for (Listing& listing : listings) {
    Conflict conflict{.kind = "unconverted",
                      .table = table ? table->name() : stored_name(row.id),
                      .key = key_in_id(row.id),
                      .column = listing.member.empty() ? kHiddenKey : listing.member,
                      .value = std::move(listing.value),
                      .detail = std::string(listing.detail),
                      .writer = listing.origin.writer,
                      .time_ms = listing.origin.op.time >> 16,
                      .id = row.id,
                      .is_doubt = listing.is_doubt};
    if (!table) {
      conflict.value = encode_cell(Value::of_text(members_json(row.object)));
    } else if (listing.member.empty()) {
      conflict.column = table->columns[table->key.front()].name;
      conflict.value = conflict.key.front();
    } else if (const Column* const column = table->column_stored_as(listing.member)) {
      conflict.column = column->name;
    }
    found_.push_back(std::move(conflict));
  }
  return {};
}

Result<void> ConflictSearch::find_in_schema() {
  PTWOP_TRY(const Notes unknown, view_.notes({&kMemberNote, 1}));
  for (const auto& [key, member] : unknown)
    if (const Definition* const table = schema_->table_of(BytesView(key).substr(1)))
      found_.push_back({.kind = "schema",
                        .table = table->name(),
                        .column = member,
                        .detail = "Other devices write this column, and omit one of this device's. "
                                  "Run the same migrations on all devices."});
  if (schema_->own)
    for (const FullText& index : schema_->own->full_texts)
      if (!index.warning().empty())
        found_.push_back({.kind = "schema", .table = index.object.name, .detail = index.warning()});
  for (const SchemaConflict& one : schema_->conflicts)
    found_.push_back({"schema",
                      one.table,
                      {},
                      one.column,
                      encode_cell(Value::of_text(one.entry.sql)),
                      one.detail,
                      one.entry.writer,
                      one.entry.time_ms,
                      one.dismissal()});
  PTWOP_TRY(auto waiting, find_waiting_rows(state_, *schema_));
  std::ranges::move(waiting, std::back_inserter(found_));
  for (std::optional<std::string> after;;) {
    PTWOP_TRY(const auto page,
              types::conflicted_docs(state_, {&kSchemaId, 1}, after, limits::kPageMax));
    if (page.empty()) return {};
    after = page.back().first;
    for (const auto& [id, conflicts] : page)
      for (const types::DocConflict& lost : conflicts.lost)
        found_.push_back({.kind = "schema",
                          .value = lost.value,
                          .detail = "It was replaced or dropped at the same time.",
                          .writer = lost.writer,
                          .time_ms = lost.time_ms(),
                          .id = id,
                          .marker = lost.marker()});
  }
}

Result<void> ConflictSearch::find_broken_constraints() {
  if (!wants("check") && !wants("not_null") && !wants("foreign_key")) return {};
  std::map<std::string_view, const Definition*> known;
  for (const auto& [prefix, table] : schema_->tables) known[table.sql] = &table;
  // The transaction may have changed the schema.
  PTWOP_TRY(const auto objects, read_objects(connection_));
  NamedTables tables;
  for (const SchemaObject& object : objects) {
    if (!schema_->replicates(object)) continue;
    const auto same = known.find(object.sql);
    Definition& table = tables[lower(object.name)];
    PTWOP_TRY(table,
              same != known.end() ? *same->second : describe_table(object.sql, schema_->kind()));
    if (schema_->own) ignore_journal_references(table, schema_->own->history.journals);
  }
  for (const auto& [name, table] : tables)
    if (wants(table))
      for (const Constraint& constraint : constraints_of(table, table.text, finder_in(tables)))
        PTWOP_CHECK(add_broken_rows(table, constraint));
  if (is_full())
    found_.push_back(
        {.kind = "more", .detail = "The list ends here. Correct some rows, or select one kind."});
  return {};
}

Result<void> ConflictSearch::add_broken_rows(const Definition& table,
                                             const Constraint& constraint) {
  if (!wants(constraint.kind) || is_full()) return {};
  Conflict conflict{.kind = constraint.kind,
                    .table = table.name(),
                    .column = constraint.column,
                    .detail = constraint.detail};
  const auto key = key_in(table);
  const std::string select = table.select(
      table.key_list(), (key ? table.key_condition() + " AND " : "") + constraint.is_broken);
  auto found = run_with(connection_, select, key.value_or(Cells()), [&](sqlite3_stmt* row) {
    conflict.key = cells_of(row);
    bytes_ += sizeof conflict + conflict.detail.size();
    for (const Bytes& cell : conflict.key) bytes_ += sizeof(Bytes) + cell.size();
    found_.push_back(conflict);
    return !is_full();
  });
  if (found || found.error().code != Code::invalid_params) return found;
  conflict.key.clear();
  conflict.detail += " cannot be evaluated. " + found.error().message;
  found_.push_back(std::move(conflict));
  return {};
}

// Rows can arrive before their table, or outlast it. A dismissal holds until they change.
Result<std::vector<Conflict>> find_waiting_rows(const types::StateReader& state,
                                                const Schema& schema, bool count_only) {
  std::vector<Conflict> out;
  for (Bytes from(1, kSchemaId + 1); !from.empty();) {
    std::string prefix, name;
    uint64_t rows = 0, versions = 0;
    const auto visit = [&](BytesView id, BytesView stored) {
      if (prefix.empty()) {
        prefix = prefix_of(id);
        name = stored_name(id);
        from = types::after_prefix(prefix);
        if (schema.table_of(id) || schema.has_dropped(name) ||
            (schema.own && schema.own->history.former_keys.contains(prefix)))
          return false;
      }
      if (!id.starts_with(prefix)) return false;
      const auto row = types::doc_row_from(stored);
      if (!row || !(schema.own ? row->there() : types::has_put(*row))) return true;
      ++rows;
      versions += row->root.stamp;
      return !count_only || !schema.dismissed.empty();
    };
    PTWOP_CHECK(state.scan(types::Space::state, std::exchange(from, {}), {}, false, visit));
    std::string dismissal = dismissal_id(prefix + be64(versions));
    if (rows == 0 || schema.dismissed.contains(dismissal)) continue;
    out.push_back({.kind = "schema",
                   .table = name,
                   .detail = fmt::format("Rows are waiting for this table ({}). {}", rows,
                                         schema.own ? "Run your app's migrations."
                                                    : "Create it to see them, or sync if another "
                                                      "member has created it."),
                   .id = schema.own ? "" : std::move(dismissal)});
  }
  return out;
}

// With `schema=own`, rows for a table of a later version are normal.
Result<size_t> count_derived_conflicts(const View& view) {
  PTWOP_TRY(const auto schema, view.schema());
  size_t count = 0;
  PTWOP_TRY(const Notes flagged, view.notes({&kFlaggedNote, 1}));
  for (const auto& [key, note] : flagged)
    for (const auto& [id, conflicts] : decode_flagged(note)) count += conflicts;
  if (!schema->own) {
    PTWOP_TRY(const auto waiting, find_waiting_rows(view.state(), *schema, true));
    return count + schema->conflicts.size() + waiting.size();
  }
  PTWOP_TRY(const uint64_t hidden, view.hidden_count());
  PTWOP_TRY(const Notes unknown, view.notes({&kMemberNote, 1}));
  count += hidden + unknown.size();
  PTWOP_TRY(const auto log, versions_of(view));
  count += listed_tables(*log, *schema).size();
  for (const FullText& index : schema->own->full_texts) count += index.warning().empty() ? 0 : 1;
  for (const std::string& prefix : schema->own->history.former_keys)
    if (schema->stored_as(stored_name(prefix)))
      PTWOP_CHECK(
          each_row_writes(view.state(), prefix, {}, [&count](auto&&...) { return ++count > 0; }));
  return count;
}

}  // namespace ptwop::tables
