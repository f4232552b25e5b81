#include "sql/tables/conflicts/conflicts_table.h"

#include <fmt/format.h>

#include "access/identity.h"
#include "sql/sqlite/virtual_table.h"
#include "sql/tables/conflicts/deleted_rows.h"

namespace ptwop::tables {
namespace {

constexpr const char* kConflictColumns =
    "CREATE TABLE x(kind TEXT, table_name TEXT, row_key, column_name TEXT, lost_value, "
    "detail TEXT, writer TEXT, time_ms INTEGER, restore INTEGER HIDDEN, merge INTEGER HIDDEN, "
    "shown_key HIDDEN, row_json TEXT HIDDEN, shown_writer TEXT HIDDEN, "
    "shown_time_ms INTEGER HIDDEN, restore_parent INTEGER HIDDEN, parent_json TEXT HIDDEN, "
    "cause TEXT HIDDEN, other_json TEXT HIDDEN, new_values TEXT HIDDEN)";
constexpr int kFilteredColumns = 3, kValueColumn = 4, kDetailColumn = 5, kRestoreColumn = 8,
              kMergeColumn = 9, kShownKeyColumn = 10, kRowColumn = 11, kShownWriterColumn = 12,
              kShownTimeColumn = 13, kRestoreParentColumn = 14, kParentColumn = 15,
              kCauseColumn = 16, kOtherColumn = 17, kNewValuesColumn = 18;
/// A join reads the table many times, so a cursor keeps up to this many rows.
constexpr size_t kCachedConflictsMax = 10'000;

/// What a person needs in order to decide a conflict.
struct ConflictContext {
  /// The row as a JSON object, even if it is hidden or deleted. Empty if there is none.
  std::string row;
  /// For an unconverted row, its values in the columns that this device lacks, as a JSON object.
  std::string other;
  /// Of the value that has won, the deletion, or the row that hides this one. For other conflicts,
  /// of the row's last change.
  std::optional<list::PublicKey> writer;
  uint64_t time_ms = 0;
};

Result<ConflictContext> context_of(const View& view, const Schema& schema,
                                   const Conflict& conflict) {
  ConflictContext out;
  const Definition* const table = schema.finder()(lower(conflict.table));
  if (!table || conflict.key.size() != table->key.size()) return out;
  const auto id = conflict.id.empty() ? row_id(*table, conflict.key) : conflict.id;
  if (!id || !id->starts_with(table->prefix)) return out;
  const engine::StateView state = view.state();
  PTWOP_TRY(const auto row, RowWrites::read(state, *id, table->is_own));
  PTWOP_TRY(const auto lost, row ? types::DocConflicts() : types::doc_conflicts(state, *id));
  append_row_json(out.row, *table,
                  row_from(*table, conflict.key, row ? row->object : lost.deleted));
  if (row && conflict.kind == "unconverted") out.other = members_json(row->object, table);

  PTWOP_TRY(const auto stored,
            types::Document::row(state, conflict.rival.empty() ? *id : conflict.rival));
  if (!stored) return out;
  types::Rank write = row ? stored->shown : stored->over;
  if (const Column* const column = table->column_named(conflict.column);
      row && column && conflict.kind == "value")
    write = row->of_cell(*column, stored_cells(*table, row->object)[table->index_of(*column)]);
  if (write == types::Rank{}) return out;
  out.time_ms = types::written_ms(write);
  if (types::is_tombstone(write)) return out;  // An admin has written it.
  PTWOP_TRY(out.writer, Writers(view).of(*stored, write.id));
  return out;
}

struct ConflictsTable : sqlite3_vtab {
  sqlite3* handle;
  const sql::Connection* connection;
  ConflictChoices* choices;

  static int declare(sqlite3* to) {
    const int code = sqlite3_declare_vtab(to, kConflictColumns);
    return code == SQLITE_OK ? sqlite3_vtab_config(to, SQLITE_VTAB_INNOCUOUS) : code;
  }

  /// Each bit of the plan stands for an equality on one of the first columns, or for a use of
  /// `detail`.
  static int best_index(sqlite3_index_info* plan) {
    for (int column = 0, operands = 0; column < kFilteredColumns; ++column)
      for (int i = 0; i < plan->nConstraint && !(plan->idxNum >> column & 1); ++i) {
        const auto& constraint = plan->aConstraint[i];
        if (!constraint.usable || constraint.iColumn != column ||
            constraint.op != SQLITE_INDEX_CONSTRAINT_EQ ||
            sqlite3_stricmp(sqlite3_vtab_collation(plan, i), "BINARY") != 0)
          continue;
        plan->aConstraintUsage[i].argvIndex = ++operands;
        plan->idxNum |= 1 << column;
      }
    plan->idxNum |= static_cast<int>(plan->colUsed & 1 << kDetailColumn);
    return SQLITE_OK;
  }

  int update(std::span<sqlite3_value*> values) {
    const auto refuse = [this](const char* why) {
      if (choices) choices->refusal = why;
      return report(fail(Code::invalid_params, why));
    };
    constexpr const char* kUsage =
        "To keep the winners, DELETE from ptwop_conflicts. To restore the lost values, UPDATE it "
        "with SET restore = 1. To merge duplicates, SET merge = 1. To restore the deleted row that "
        "a reference names, SET restore_parent = 1. To show a hidden row with other values, change "
        "them in its lost_value.";
    if (!choices || Value::of(values[0]).is_null()) return refuse(kUsage);
    Conflict conflict = choices->by_rowid.at(sqlite3_value_int64(values[0]));
    const bool updates = values.size() > 1;
    const auto is_set = [&](size_t column) {
      return updates && Value::of(values[2 + column]) == Value::of_integer(1);
    };
    if (const Value given = updates ? Value::of(values[2 + kNewValuesColumn]) : Value();
        !given.is_null()) {
      if (!is_set(kRestoreColumn) && !is_set(kRestoreParentColumn))
        return refuse("new_values needs restore = 1 or restore_parent = 1.");
      conflict.new_values = given.bytes;
    }
    if (is_set(kRestoreParentColumn)) {
      if (conflict.kind != "foreign_key")
        return refuse(
            "Only a broken reference has a parent to restore. Select those with WHERE kind = "
            "'foreign_key'.");
      choices->orphaned.push_back(conflict);
      return SQLITE_OK;
    }
    const bool restores = is_set(kRestoreColumn), merges = is_set(kMergeColumn);
    const bool corrects = updates && (conflict.kind == "unique" || conflict.kind == "rejected") &&
                          Value::of(values[2 + kValueColumn]) != value_of(conflict.value);
    if (updates && !restores && !merges && !corrects) return refuse(kUsage);
    if (merges && conflict.kind != "unique")
      return refuse("Only duplicates can be merged. Select them with WHERE kind = 'unique'.");
    if (conflict.id.empty() && conflict.kind == "schema")
      return refuse(
          "A conflict of this device's schema ends only when you migrate it. Select other "
          "conflicts with WHERE kind <> 'schema'.");
    if (conflict.id.empty())
      return refuse(
          "A broken constraint ends only when you correct or delete its row, or restore its parent "
          "with SET restore_parent = 1. Select other conflicts with WHERE kind = 'value' or "
          "'schema'.");
    if (restores && conflict.kind != "value" && conflict.kind != "unique")
      return refuse(
          "A definition, a rejected row or an unconverted value cannot be restored: write it "
          "again. Select the lost values with WHERE kind = 'value'.");
    if (corrects)
      choices->corrected.emplace_back(conflict, Value::of(values[2 + kValueColumn]).bytes);
    else
      (restores ? choices->restored : merges ? choices->merged : choices->kept).push_back(conflict);
    return SQLITE_OK;
  }

  int report(const Error& error) {
    sqlite3_free(zErrMsg);
    zErrMsg = sqlite3_mprintf("%s", error.message.c_str());
    return error.code == Code::timed_out ? SQLITE_INTERRUPT
           : error.code == Code::corrupt ? SQLITE_CORRUPT
                                         : SQLITE_ERROR;
  }
};

class ConflictsCursor : public sqlite3_vtab_cursor {
 public:
  int filter(size_t plan, sqlite3_value** operands) {
    ConflictFilter wanted{.wants_detail = (plan >> kDetailColumn & 1) != 0};
    for (int column = 0; column < kFilteredColumns; ++column) {
      const Value value = plan >> column & 1 ? Value::of(*operands++) : Value();
      if (column == 2 && !value.is_null()) wanted.key = encode_cell(value);
      if (column < 2 && value.is_text()) (column ? wanted.table : wanted.kind) = value.bytes;
    }
    at_ = 0;
    if (search_ && search_->filter() == wanted && has_first_) return SQLITE_OK;
    const auto schema = schema_ ? Result<std::shared_ptr<const Schema>>(schema_) : view().schema();
    if (!schema) return table().report(schema.error());
    search_.emplace(view(), schema_ = *schema, table().handle, std::move(wanted));
    deleted_.emplace(view(), *schema_);
    rows_.clear();
    has_first_ = true;
    return read();
  }
  int next() { return ++at_ < rows_.size() ? SQLITE_OK : read(); }
  bool at_end() const { return at_ >= rows_.size(); }

  int column(sqlite3_context* to, int column) {
    const Conflict& row = rows_[at_];
    const auto text = [to](std::string_view value) {
      if (!value.empty()) Value::of_text(value).set_result(to);
    };
    const auto key = [&](const Cells& cells) {
      if (cells.size() == 1) value_of(cells.front()).set_result(to);
      if (cells.size() > 1) text(key_json(cells));
    };
    if (column == 0) text(row.kind);
    if (column == 1) text(row.table);
    if (column == 2) key(row.key);
    if (column == 3) text(row.column);
    if (column == kValueColumn) value_of(row.value).set_result(to);
    if (column == kDetailColumn) text(row.detail);
    if (column == 6 && row.writer) text(access::did_from(*row.writer));
    if (column == 7 && row.writer) sqlite3_result_int64(to, static_cast<int64_t>(row.time_ms));
    if (column == kShownKeyColumn && !row.rival.empty()) key(key_in_id(row.rival));
    if (column < kRowColumn || sqlite3_vtab_nochange(to)) return SQLITE_OK;
    if (column >= kRestoreParentColumn && column <= kCauseColumn) {
      const auto value = deletion_column(row, column);
      if (value) text(*value);
      return value ? SQLITE_OK : table().report(value.error());
    }
    const auto context = context_of(view(), *schema_, row);
    if (!context) return table().report(context.error());
    if (column == kRowColumn) text(context->row);
    if (column == kOtherColumn) text(context->other);
    if (column == kShownWriterColumn && context->writer) text(access::did_from(*context->writer));
    if (column == kShownTimeColumn && context->time_ms > 0)
      sqlite3_result_int64(to, static_cast<int64_t>(context->time_ms));
    return SQLITE_OK;
  }

  /// A hash, so that it names the same conflict in later statements, and fits into JSON.
  int64_t rowid() {
    const Conflict& row = rows_[at_];
    std::string all = fmt::format("{} {} {} {} {} {} {} ", row.kind, row.table, row.id, row.column,
                                  row.marker.empty() ? row.detail : row.marker, row.time_ms,
                                  row.writer ? row.writer->view() : "");
    for (const Bytes& cell : row.key) all += cell;
    const auto hash = static_cast<int64_t>(read_be64(ipld::sha256(all + row.value)) >> 11);
    if (ConflictChoices* choices = table().choices) choices->by_rowid.try_emplace(hash, row);
    return hash;
  }

 private:
  ConflictsTable& table() { return *static_cast<ConflictsTable*>(pVtab); }
  const View& view() { return static_cast<const View&>(*table().connection->pages()); }

  /// Returns the text of `parent_json` or `cause`, or an empty string for NULL.
  Result<std::string> deletion_column(const Conflict& row, int column) {
    std::string text;
    if (column == kParentColumn) {
      PTWOP_TRY(const auto parent, deleted_->parent_of(table().handle, row));
      if (parent) append_row_json(text, *parent->table, parent->cells());
    } else if (column == kCauseColumn) {
      PTWOP_TRY(const Bytes copy, deleted_->copy_of(row));
      if (const auto cause = cause_in(copy))
        text = cause == Unseen::duplicate ? "duplicate" : "app_behind";
    }
    return text;
  }

  int read() {
    auto more = search_->next();
    if (!more) return table().report(more.error());
    if (rows_.size() > kCachedConflictsMax && !more->empty()) {
      rows_.clear();
      at_ = 0;
      has_first_ = false;
    }
    std::ranges::move(*more, std::back_inserter(rows_));
    return SQLITE_OK;
  }

  std::shared_ptr<const Schema> schema_;
  std::optional<ConflictSearch> search_;
  std::optional<DeletedRows> deleted_;
  std::vector<Conflict> rows_;
  size_t at_ = 0;
  bool has_first_ = false;  ///< `rows_` begins with the search's first result.
};

}  // namespace

void add_conflicts_table(sqlite3* handle, const sql::Connection& connection,
                         ConflictChoices* choices) {
  sql::add_virtual_table<ConflictsCursor>(handle, "ptwop_conflicts",
                                          ConflictsTable{{}, handle, &connection, choices});
}

}  // namespace ptwop::tables
