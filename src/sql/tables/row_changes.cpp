#include "sql/tables/row_changes.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "base/limits.h"
#include "base/mutant.h"
#include "ipld/dag_cbor.h"
#include "sql/tables/row.h"
#include "types/doc.h"
#include "types/doc_conflicts.h"

namespace ptwop::tables {
namespace {

/// Limits the memory for touched rows, including those that end up unchanged.
constexpr size_t kTouchBytes = 64, kTouchesBytesMax = 24 << 20;

Error exceeds_node() {
  return fail(Code::too_large,
              "A transaction on a tables channel must fit into one node of 940 KiB, so this one "
              "was rolled back. Change fewer rows at a time: about 5,000 small ones fit.");
}

}  // namespace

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
    if (id && id_bytes_ > kTouchesBytesMax) id = exceeds_node();
    if (!id)
      failed_ = id.error();
    else if (action != SQLITE_UPDATE || !inserts || *id != touches_.back().id)
      touches_.push_back({std::move(*id), inserts});
  };
  if (action != SQLITE_INSERT) add(id_from(old_rowid, sqlite3_preupdate_old), false);
  if (action != SQLITE_DELETE && !failed_) add(id_from(new_rowid, sqlite3_preupdate_new), true);
}

// The rows of a failed statement stay recorded, because OR FAIL keeps their changes.
Result<void> RowChanges::end_statement(const sql::Effects::Columns* assigned) {
  const size_t from = std::exchange(statement_start_, touches_.size());
  if (failed_) return *failed_;
  if (!assigned || from == touches_.size()) return {};
  std::shared_ptr<const sql::Effects::Columns> shared =
      from > 0 ? touches_[from - 1].assigned : nullptr;
  if (!shared || *shared != *assigned) shared = std::make_shared<sql::Effects::Columns>(*assigned);
  for (Touch& touch : std::span(touches_).subspan(from)) touch.assigned = shared;
  return {};
}

Result<std::set<std::string>> RowChanges::conflicted(const std::string& id) {
  std::set<std::string> members;
  const engine::StateView state = view_.state();
  PTWOP_TRY(const auto hint, state.get(types::Space::index, types::doc_hint_key(id)));
  if (!hint) return members;
  if (!source_) source_ = view_.channel()->source(view_.documents());
  PTWOP_TRY(const auto conflicts,
            types::doc_conflicts(state, *source_, id, 0, view_.channel()->since_ms));
  for (const types::DocConflict& conflict : conflicts) members.insert(member_at(conflict.path));
  return members;
}

Result<void> RowChanges::append_row(const Definition& table, std::span<const Touch> touches,
                                    const Cells& key, const std::optional<Cells>& now,
                                    std::vector<Bytes>& ops) {
  const std::string& id = touches.front().id;
  const auto insert = [&] {
    const Cells bare = row_from(table, key, ipld::CborWriter().map(0).out());
    if (!PTWOP_MUTANT(insert_without_over)) ops.push_back(types::doc_over_op(id));
    const auto is_member = [&](size_t i) {
      return !table.columns[i].in_key || bare[i] != (*now)[i];
    };
    ops.push_back(types::doc_put_op(id, object_of(table, *now, is_member), {}));
    return Result<void>();
  };
  const bool is_inserted =
      std::ranges::any_of(touches, [](const Touch& one) { return one.inserts && one.assigned; });
  if (now && is_inserted) return insert();

  const engine::StateView state = view_.state();
  PTWOP_TRY(const auto stored, state.get(types::Space::state, id));
  PTWOP_TRY(const auto object, document_of(state, id, stored));
  if (now && !object) return insert();
  PTWOP_TRY(const auto members, conflicted(id));
  if (!now) {
    if (object || (is_inserted && !members.empty())) ops.push_back(types::doc_over_op(id));
    return {};
  }
  const Cells before = row_from(table, key, *object);
  const Bytes patch = object_of(table, *now, [&](size_t i) {
    // A column that no statement has set can differ from the document, for example in its type.
    // Setting a column that has a conflict resolves it, even if the value stays.
    const bool differs = before[i] != (*now)[i];
    if (!differs && !members.contains(table.columns[i].member)) return false;
    return std::ranges::any_of(touches, [&](const Touch& one) {
      return one.assigned ? one.assigned->contains({table.name(), table.columns[i].name}) : differs;
    });
  });
  if (ipld::CborReader(patch).map() == 0) return {};
  patch_key_bytes_ += types::patch_key_bytes(id, patch);
  ops.push_back(types::doc_patch_op(id, patch, types::doc_row_from(*stored)->upon()));
  return {};
}

Result<void> RowChanges::append_ops(sqlite3* connection, std::vector<Bytes>& ops) {
  std::ranges::sort(touches_, {}, &Touch::id);
  const Definition* prepared_for = nullptr;
  sql::Statement select;
  size_t bytes = 0, counted = 0;
  for (auto from = touches_.begin();;) {
    for (; counted < ops.size(); ++counted) {
      bytes += ops[counted].size() + types::kStampBytesMax;
      if (ops[counted].size() > limits::kValueBytesMax)
        return fail(Code::too_large,
                    "A transaction on a tables channel may write at most 900 KiB of one row, so "
                    "this one was rolled back. Store large files in IPFS.");
    }
    if (bytes > limits::kBatchBytesMax || patch_key_bytes_ > types::kPatchKeyBytesMax)
      return exceeds_node();
    if (from == touches_.end()) return {};
    const auto until =
        std::find_if(from, touches_.end(), [&](const Touch& one) { return one.id != from->id; });
    const Definition* const table = schema_.table_of(from->id);
    const auto key = table ? key_of(*table, from->id) : std::nullopt;
    if (!key)
      return fail(Code::internal,
                  "A changed row has a key that cannot be replicated. Nothing was written.");
    if (table != std::exchange(prepared_for, table)) {
      PTWOP_TRY(select, sql::prepare(connection, fmt::format("SELECT * FROM {} WHERE {}",
                                                             sql::quote_name(table->name()),
                                                             table->key_condition())));
    }
    std::optional<Cells> now;
    PTWOP_CHECK(bind_cells(select.get(), *key));
    PTWOP_CHECK(run_statement(select.get(), [&](sqlite3_stmt* row) {
      now = cells_of(row);
      return false;
    }));
    PTWOP_CHECK(append_row(*table, {from, until}, *key, now, ops));
    from = until;
  }
}

}  // namespace ptwop::tables
