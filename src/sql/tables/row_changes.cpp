#include "sql/tables/row_changes.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "base/limits.h"
#include "base/mutant.h"
#include "ipld/dag_cbor.h"
#include "sql/tables/row.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

/// Limits the memory for touched rows, including those that end up unchanged.
constexpr size_t kTouchBytes = 64, kTouchesBytesMax = 24 << 20, kSplitTouchesBytesMax = 96 << 20;
/// The engine writes a transaction in one turn, and other channels wait meanwhile.
constexpr size_t kSplitBytesMax = 64 << 20;

constexpr BytesView kEmptyRow = "\xa0";

}  // namespace

Error RowChanges::too_large(std::string_view limit) const {
  return fail(Code::too_large,
              fmt::format("A transaction on a tables channel may {}, so this one was rolled back. "
                          "Change fewer rows at a time{}.",
                          limit,
                          splits_ ? ""
                                  : ", or set split=true, with which other replicas may see it in "
                                    "parts"));
}

void RowChanges::note(sqlite3* connection, int action, const char* name, int64_t old_rowid,
                      int64_t new_rowid) {
  const Definition* const table = schema_.named(lower(name));
  if (!table || failed_) return;  // One of SQLite's own.
  const auto id_from = [&](int64_t rowid, auto read) -> Result<std::string> {
    if (table->is_keyed_by_rowid) return row_id(*table, {encode_cell(Value::of_integer(rowid))});
    Cells key;
    for (const size_t column : table->key) {
      sqlite3_value* value = nullptr;
      if (const int code = read(connection, static_cast<int>(column), &value))
        return sql::sqlite_error(nullptr, code);
      key.push_back(encode_cell(Value::of(value)));
    }
    return row_id(*table, key);
  };
  const auto add = [&](Result<std::string> id, bool inserts) {
    if (id) id_bytes_ += kTouchBytes + id->size();
    if (id && id_bytes_ > (splits_ ? kSplitTouchesBytesMax : kTouchesBytesMax))
      id = too_large(splits_ ? "touch about 1,000,000 rows with short keys"
                             : "touch about 300,000 rows with short keys, and write 940 KiB");
    if (!id)
      failed_ = id.error();
    else if (action != SQLITE_UPDATE || !inserts || *id != touches_.back().id)
      touches_.push_back({std::move(*id), inserts});
  };
  if (action != SQLITE_INSERT) add(id_from(old_rowid, sqlite3_preupdate_old), false);
  if (action != SQLITE_DELETE && !failed_) add(id_from(new_rowid, sqlite3_preupdate_new), true);
  if (failed_) sqlite3_interrupt(connection);
}

// The rows of a failed statement stay recorded, because OR FAIL keeps their changes.
Result<void> RowChanges::end_statement(const Assigned* assigned) {
  const size_t from = std::exchange(statement_start_, touches_.size());
  if (failed_) return *failed_;
  if (!assigned || from == touches_.size()) return {};
  std::shared_ptr<const Assigned> shared = from > 0 ? touches_[from - 1].assigned : nullptr;
  if (!shared || *shared != *assigned) shared = std::make_shared<Assigned>(*assigned);
  for (Touch& touch : std::span(touches_).subspan(from)) touch.assigned = shared;
  return {};
}

// It counts as setting the column, or as inserting and deleting a row that does not exist.
Result<void> RowChanges::keep(const Conflict& conflict) {
  touches_.push_back({conflict.id, conflict.detail == kRowDeleted});
  const Assigned assigned{{{conflict.table, conflict.column}}};
  return end_statement(&assigned);
}

Result<void> RowChanges::restore(sqlite3* connection, const Conflict& conflict) {
  const Definition* const table = schema_.table_of(conflict.id);
  if (!table) return fail(Code::invalid_params, "The transaction has dropped the row's table.");
  const auto run = [&](const std::string& sql, const Cells& cells) -> Result<void> {
    PTWOP_TRY(const sql::Statement statement, sql::prepare(connection, sql));
    PTWOP_CHECK(bind_cells(statement.get(), cells));
    return run_statement(statement.get());
  };
  const std::string name = sql::quote_name(table->name());
  Result<void> done;
  if (conflict.detail == kRowDeleted) {
    PTWOP_TRY(const auto stored, types::doc_conflicts(view_.state(), conflict.id));
    std::string values = "?";
    for (size_t i = 1; i < table->columns.size(); ++i) values += ", ?";
    done = run(fmt::format("INSERT OR ABORT INTO {} ({}) VALUES ({}) ON CONFLICT DO NOTHING", name,
                           table->column_list(), values),
               row_from(*table, conflict.key, stored.deleted));
  }
  if (done && !conflict.column.empty()) {
    Cells cells = conflict.key;
    cells.insert(cells.begin(), conflict.value);
    done = run(fmt::format("UPDATE OR ABORT {} SET {} = ? WHERE {}", name,
                           sql::quote_name(conflict.column), table->key_condition()),
               cells);
  }
  const Assigned assigned{{{conflict.table, conflict.column}}};
  PTWOP_CHECK(end_statement(&assigned));
  return done;
}

Result<RowChanges::Ops> RowChanges::schema_ops(const std::string& id) const {
  if (is_dismissal(id)) return Ops{types::doc_put_op(id, kEmptyRow, {})};
  PTWOP_TRY(const auto stored, view_.state().get(types::Space::state, id));
  PTWOP_TRY(const auto object, document_of(view_.state(), id, stored));
  // A patch that changes nothing leaves the order of the definitions as it is.
  if (object) return Ops{types::doc_patch_op(id, *object, types::doc_row_from(*stored)->upon())};
  return Ops{types::doc_over_op(id)};
}

// A column that no statement has set can differ from the document, for example in its type.
RowChanges::Ops RowChanges::update_ops(const Definition& table, Touches touches,
                                       const Cells& before, const Cells& now,
                                       const types::DocConflicts& conflicts, uint64_t upon) {
  enum class Use : uint8_t { none, changed, incremented, confirmed };
  std::vector<Use> uses(now.size());
  const auto sets = [&](const Touch& touch, size_t i) {
    return !touch.assigned ||
           touch.assigned->columns.contains({table.name(), table.columns[i].name});
  };
  for (const Touch& touch : touches) {
    bool changes_row = !touch.assigned;
    for (size_t i = 0; i < now.size(); ++i) {
      if (before[i] == now[i] || !sets(touch, i)) continue;
      changes_row = true;
      const bool adds =
          touch.assigned && touch.assigned->incremented.contains(table.columns[i].member);
      uses[i] = std::max(uses[i], adds ? Use::incremented : Use::changed);
    }
    // Only a statement that changes nothing in the row confirms the columns that it sets.
    for (const types::DocConflict& lost : conflicts.lost)
      for (size_t i = 0; !changes_row && i < now.size(); ++i)
        if (table.columns[i].member == member_at(lost.path) && sets(touch, i))
          uses[i] = Use::confirmed;
  }
  Ops ops;
  const std::string& id = touches.front().id;
  for (const Use use : {Use::changed, Use::incremented, Use::confirmed}) {
    if (std::ranges::count(uses, use) == 0) continue;
    Bytes patch = object_of(table, now, [&](size_t i) { return uses[i] == use; });
    if (use == Use::incremented)
      patch = types::apply_paths(patch, {{types::member_path({}, types::kAddsMember), "\xf6"}});
    row_size_.key_bytes += types::patch_key_bytes(id, patch);
    ops.push_back(types::doc_patch_op(id, patch, upon));
  }
  return ops;
}

/// `table` is null if the transaction has dropped it.
Result<RowChanges::Ops> RowChanges::row_ops(const Definition* table, Touches touches,
                                            const Cells& key, const std::optional<Cells>& now) {
  const std::string& id = touches.front().id;
  const auto insert = [&] {
    const Cells bare = row_from(*table, key, kEmptyRow);
    const auto is_member = [&](size_t i) {
      return !table->columns[i].in_key || bare[i] != (*now)[i];
    };
    Ops ops;
    if (!PTWOP_MUTANT(insert_without_over)) ops.push_back(types::doc_over_op(id));
    ops.push_back(types::doc_put_op(id, object_of(*table, *now, is_member), {}));
    return ops;
  };
  const bool is_inserted =
      std::ranges::any_of(touches, [](const Touch& one) { return one.inserts && one.assigned; });
  if (now && is_inserted) return insert();

  const engine::StateView state = view_.state();
  PTWOP_TRY(const auto stored, state.get(types::Space::state, id));
  PTWOP_TRY(const auto object, document_of(state, id, stored));
  if (now && !object) return insert();
  if (!now && object) return Ops{types::doc_over_op(id)};
  PTWOP_TRY(const auto conflicts, types::doc_conflicts(state, id));
  if (!now) return is_inserted && !conflicts.lost.empty() ? Ops{types::doc_over_op(id)} : Ops();
  return update_ops(*table, touches, row_from(*table, key, *object), *now, conflicts,
                    types::doc_row_from(*stored)->upon());
}

Result<void> RowChanges::add(Ops ops) {
  Size size = std::exchange(row_size_, {});
  for (const Bytes& op : ops) {
    size.bytes += op.size() + types::kStampBytesMax;
    if (op.size() > limits::kValueBytesMax || size.bytes > limits::kBatchBytesMax)
      return fail(Code::too_large,
                  "A transaction on a tables channel may write at most 900 KiB of one row, so "
                  "this one was rolled back. Store large files in IPFS.");
  }
  node_size_ = {node_size_.bytes + size.bytes, node_size_.key_bytes + size.key_bytes};
  const bool is_full = node_size_.bytes > limits::kBatchBytesMax;
  if (is_full || node_size_.key_bytes > types::kPatchKeyBytesMax) {
    if (!splits_)
      return too_large(is_full ? "write 940 KiB, which is about 5,000 small rows"
                               : "update 16 MiB of cells, each counted with its key and its name");
    commit_.splits.push_back(commit_.ops.size());
    node_size_ = size;
  }
  if ((all_bytes_ += size.bytes) > kSplitBytesMax) return too_large("write 64 MiB");
  std::ranges::move(ops, std::back_inserter(commit_.ops));
  return {};
}

Result<engine::RowCommit> RowChanges::take_ops(sqlite3* connection) {
  std::ranges::sort(touches_, {}, &Touch::id);
  // A dismissal comes first, because the transaction may also change that definition.
  auto from = touches_.begin();
  for (; from != touches_.end() && from->id.starts_with(kSchemaId); ++from) {
    PTWOP_TRY(Ops ops, schema_ops(from->id));
    PTWOP_CHECK(add(std::move(ops)));
  }
  for (const Bytes& op : schema_.ops()) PTWOP_CHECK(add({op}));
  changes_schema_ = !commit_.ops.empty();
  const Definition* prepared_for = nullptr;
  sql::Statement select;
  while (from != touches_.end()) {
    const auto until =
        std::find_if(from, touches_.end(), [&](const Touch& one) { return one.id != from->id; });
    const Definition* const table = schema_.table_of(from->id);
    const auto key = table ? key_of(*table, from->id) : Cells();
    if (!key)
      return fail(Code::internal,
                  "A changed row has a key that cannot be replicated. Nothing was written.");
    if (table && table != std::exchange(prepared_for, table)) {
      PTWOP_TRY(select, sql::prepare(connection, fmt::format("SELECT * FROM {} WHERE {}",
                                                             sql::quote_name(table->name()),
                                                             table->key_condition())));
    }
    std::optional<Cells> now;
    if (table) {
      PTWOP_CHECK(bind_cells(select.get(), *key));
      PTWOP_CHECK(run_statement(select.get(), [&](sqlite3_stmt* row) {
        now = cells_of(row);
        return false;
      }));
    }
    PTWOP_TRY(Ops ops, row_ops(table, {from, until}, *key, now));
    PTWOP_CHECK(add(std::move(ops)));
    from = until;
  }
  return std::move(commit_);
}

}  // namespace ptwop::tables
