#include "sql/tables/conflicts.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "base/limits.h"
#include "ipld/json_pointer.h"
#include "sql/tables/derivation.h"
#include "sql/tables/row.h"
#include "types/doc.h"
#include "types/doc_conflicts.h"
#include "types/tables.h"

namespace ptwop::tables {
namespace {

constexpr size_t kConflictsBytesMax = 16 << 20;

Bytes text_cell(std::string_view text) {
  return encode_cell({.kind = Value::Kind::text, .bytes = text});
}

class ConflictSearch {
 public:
  ConflictSearch(const View& view, const Schema& schema, sqlite3* connection, std::string_view kind)
      : view_(view), schema_(schema), connection_(connection), kind_(kind) {}

  Result<std::vector<Conflict>> run() {
    if (wants("schema")) PTWOP_CHECK(find_in_schema());
    if (wants("value")) PTWOP_CHECK(find_lost_values());
    if (wants("check") || wants("not_null") || wants("foreign_key")) {
      PTWOP_TRY(const auto objects, read_objects(connection_));
      for (const SchemaObject& object : objects) {
        if (object.type != "table") continue;
        PTWOP_TRY(const Definition table, describe_table(object.sql));
        PTWOP_CHECK(find_failed_checks(table));
        if (wants("foreign_key")) PTWOP_CHECK(find_dangling_rows(table));
      }
    }
    if (is_full())
      found_.push_back(
          {.kind = "more",
           .detail = "The list ends here. Resolve some conflicts, or select one kind."});
    return std::move(found_);
  }

 private:
  bool wants(std::string_view kind) const { return kind_.empty() || kind == kind_; }
  bool is_full() const { return bytes_ >= kConflictsBytesMax; }

  void add(Conflict conflict) {
    if (is_full()) return;
    bytes_ += sizeof conflict + conflict.value.size() + conflict.detail.size();
    for (const Bytes& cell : conflict.key) bytes_ += sizeof(Bytes) + cell.size();
    found_.push_back(std::move(conflict));
  }

  /// Visits the conflicts of the documents whose ids begin with `prefix`.
  using VisitLost = std::function<void(const std::string& id, const std::optional<Bytes>& object,
                                       const types::DocConflict&)>;
  Result<void> each_lost(std::string_view prefix, const VisitLost& visit) {
    for (std::optional<std::string> after; !is_full();) {
      PTWOP_TRY(const auto ids, types::doc_hints(state_, prefix, after, limits::kPageMax));
      for (const std::string& id : ids) {
        PTWOP_CHECK(execute(connection_, "SELECT 1"));  // It fails once the query is interrupted.
        PTWOP_TRY(const auto stored, state_.get(types::Space::state, id));
        PTWOP_TRY(const auto object, document_of(state_, id, stored));
        PTWOP_TRY(const auto conflicts,
                  types::doc_conflicts(state_, *source_, id, 0, view_.channel()->since_ms));
        for (const types::DocConflict& lost : conflicts) visit(id, object, lost);
      }
      if (ids.size() < limits::kPageMax) break;
      after = ids.back();
    }
    return {};
  }

  Result<void> find_lost_values() {
    for (const auto& [prefix, table] : schema_.tables)
      PTWOP_CHECK(each_lost(prefix, [&, &table = table](auto& id, auto& object, auto& lost) {
        const auto key = key_of(table, id);
        const auto column = std::ranges::find(table.columns, member_at(lost.path), &Column::member);
        if (!key || column == table.columns.end() || column->in_key) return;
        // The winner did not know the column, so the row has this very value.
        const bool is_default = object && lost.value == column->fallback &&
                                !ipld::at_pointer(*object, types::pointer_to(lost.path));
        if (!is_default && decode_cell(lost.value))
          add({"value", table.name(), *key, column->name, lost.value,
               object ? "overwritten" : "row deleted", lost.writer, lost.time_ms});
      }));
    return {};
  }

  Result<void> find_in_schema() {
    for (const auto& [table, column, detail, entry] : schema_.conflicts)
      add({"schema", table, {}, column, text_cell(entry.sql), detail, entry.writer, entry.time_ms});
    PTWOP_CHECK(each_lost(object_id(""), [&](auto&, auto&, const types::DocConflict& lost) {
      add({"schema",
           "",
           {},
           "",
           lost.value,
           "It was replaced or dropped at the same time.",
           lost.writer,
           lost.time_ms});
    }));
    // Rows can arrive before their table, or outlast the revocation of its creator.
    for (Bytes from(1, kSchemaId + 1); !from.empty() && !is_full();) {
      PTWOP_CHECK(state_.scan(
          types::Space::state, std::exchange(from, {}), {}, false,
          [&](BytesView id, BytesView stored) {
            const auto row = types::doc_row_from(stored);
            const bool has_table = schema_.table_of(id) != nullptr;
            if (!has_table && (!row || !types::row_exists(*row))) return true;
            if (!has_table)
              add({.kind = "schema",
                   .table = std::string(id.substr(0, id.find(kSeparator))),
                   .detail = "Rows are waiting for this table's definition. Sync, or create it."});
            from = types::after_prefix(prefix_of(id));
            return false;
          }));
    }
    return {};
  }

  /// Adds a copy of `conflict` for each row that meets `condition`.
  Result<void> add_rows(const Definition& table, std::string_view condition, Conflict conflict) {
    if (!wants(conflict.kind) || is_full()) return {};
    conflict.table = table.name();
    auto found = execute(connection_,
                         fmt::format("SELECT {} FROM {} WHERE {}", table.key_list(),
                                     sql::quote_name(table.name()), condition),
                         [&](sqlite3_stmt* row) {
                           conflict.key = cells_of(row);
                           add(conflict);
                           return !is_full();
                         });
    if (found || found.error().code != Code::invalid_params) return found;
    conflict.key.clear();
    conflict.detail += " cannot be evaluated. " + found.error().message;
    add(std::move(conflict));
    return {};
  }

  Result<void> find_failed_checks(const Definition& table) {
    const auto& [name, columns, constraints, options] = table.text;
    for (size_t part = 0; part < columns.size() + constraints.size(); ++part) {
      const bool is_column = part < columns.size();
      const auto terms = terms_of(is_column ? columns[part] : constraints[part - columns.size()]);
      for (size_t i = 0; i + 1 < terms.size(); ++i) {
        if (!terms[i].is({"check"})) continue;
        const bool is_relaxed = i > 0 && name_of(terms[i - 1]).starts_with(kRelaxedName);
        PTWOP_CHECK(
            add_rows(table, fmt::format("NOT {}", terms[i + 1].source),
                     {.kind = is_relaxed ? "not_null" : "check",
                      .column = is_column ? table.columns[part].name : "",
                      .detail = is_relaxed ? "NOT NULL"
                                           : std::string(text_of(Terms(terms).subspan(i, 2)))}));
      }
    }
    return {};
  }

  // PRAGMA foreign_key_check names rows only by rowid, which not every table has.
  Result<void> find_dangling_rows(const Definition& table) {
    struct ForeignKey {
      std::string parent, columns, has_values, matches;
      bool has_parent = true;
    };
    std::map<int, ForeignKey> keys;
    PTWOP_CHECK(execute(
        connection_,
        "SELECT f.id, f.\"table\", f.\"from\", p.name FROM pragma_foreign_key_list(?) f"
        " LEFT JOIN sqlite_schema t ON t.type = 'table' AND t.name = f.\"table\" COLLATE NOCASE"
        " LEFT JOIN pragma_table_info(t.name) p"
        " ON iif(f.\"to\" IS NULL, p.pk = f.seq + 1, p.name = f.\"to\" COLLATE NOCASE)",
        [&](sqlite3_stmt* row) {
          ForeignKey& key = keys[sqlite3_column_int(row, 0)];
          const std::string child =
              sql::quote_name(table.name()) + '.' + sql::quote_name(text_at(row, 2));
          key.parent = text_at(row, 1);
          key.columns += (key.columns.empty() ? "" : ", ") + text_at(row, 2);
          key.has_values += fmt::format(" AND {} IS NOT NULL", child);
          key.matches +=
              fmt::format(" AND ptwop_parent.{} = +{}", sql::quote_name(text_at(row, 3)), child);
          key.has_parent &= !text_at(row, 3).empty();
          return true;
        },
        table.name()));
    for (const auto& [id, key] : keys) {
      const std::string lacks_parent =
          fmt::format("NOT EXISTS (SELECT 1 FROM {} ptwop_parent WHERE 1{})",
                      sql::quote_name(key.parent), key.matches);
      PTWOP_CHECK(add_rows(
          table, (key.has_parent ? lacks_parent : "1") + key.has_values,
          {.kind = "foreign_key", .column = key.columns, .detail = "REFERENCES " + key.parent}));
    }
    return {};
  }

  const View& view_;
  const Schema& schema_;
  sqlite3* const connection_;
  const std::string_view kind_;
  const engine::StateView state_ = view_.state();
  const std::unique_ptr<types::NodeSource> source_ = view_.channel()->source(view_.documents());
  std::vector<Conflict> found_;
  size_t bytes_ = 0;
};

}  // namespace

Result<std::vector<Conflict>> find_conflicts(const View& view, sqlite3* connection,
                                             std::string_view kind) {
  PTWOP_TRY(const auto schema, view.schema());
  return ConflictSearch(view, *schema, connection, kind).run();
}

}  // namespace ptwop::tables
