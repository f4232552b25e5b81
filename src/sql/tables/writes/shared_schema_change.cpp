// Turns a transaction's changes to a shared schema into operations.
#include "sql/tables/schema/constraints.h"
#include "sql/tables/writes/schema_change.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

Result<std::map<std::string, SchemaObject>> objects_by_name(sqlite3* connection) {
  PTWOP_TRY(auto objects, read_objects(connection));
  std::map<std::string, SchemaObject> out;
  for (SchemaObject& object : objects) {
    // A trigger can have the name of a table.
    if (object.type == "trigger") return describe_object(object.sql).error();
    out.emplace(lower(object.name), std::move(object));
  }
  return out;
}

/// Whether `objects` has `old`, or for a table the same with more columns.
bool stays_in(const std::map<std::string, SchemaObject>& objects, const SchemaObject& old) {
  const auto now = objects.find(lower(old.name));
  if (now == objects.end() || now->second == old) return now != objects.end();
  auto text = split_table(now->second.sql);
  const auto before = split_table(old.sql);
  if (!before || !text || text->columns.size() < before->columns.size()) return false;
  text->columns.resize(before->columns.size());
  return text == before;
}

/// `old` is the table's definition before the transaction, or null.
Result<void> check_change(const SchemaObject* old, const Definition& table) {
  if (table.is_displaced())
    return fail(Code::invalid_params,
                "This name belongs to a table that lost a conflict, and cannot be defined or "
                "altered. Copy its rows to another table.");
  if (!old || old->sql.find(kRelaxedName) == std::string::npos) return {};
  return fail(Code::invalid_params,
              "Merged rows of {} have NULL in a NOT NULL column. Correct them before you alter the "
              "table: ptwop_conflicts lists them.",
              table.name());
}

Error cannot_merge() {
  return fail(
      Code::invalid_params,
      "A tables channel cannot drop or rename a table or a column, because an offline device may "
      "still write to it. Add a new one, copy the data, and clear the old one. Only an empty "
      "table can be dropped. A channel with schema=own allows all of these.");
}

class SharedSchemaChange final : public SchemaChange {
 public:
  using SchemaChange::SchemaChange;

  Result<void> prepare(sqlite3* connection, std::string_view, const std::string& dropped) override {
    if (!original_) {
      PTWOP_TRY(original_, objects_by_name(connection));
      current_ = *original_;
    }
    if (dropped.empty()) return {};
    PTWOP_TRY(const bool has_rows,
              sql::finds_row(connection, "SELECT 1 FROM " + sql::quote_name(dropped)));
    if (!has_rows) return {};
    return fail(Code::invalid_params, "The table {} has rows. {}", dropped, cannot_merge().message);
  }

  Result<void> update(sqlite3* connection, std::string_view, const std::string& dropped) override {
    PTWOP_TRY(Objects objects, objects_by_name(connection));
    for (const auto& [name, old] : current_)
      if (old.type == "table" && old.name != dropped && !stays_in(objects, old))
        return cannot_merge();
    return adopt(connection, std::move(objects));
  }

  Result<void> check_header_write() const override {
    return fail(Code::invalid_params,
                "A tables channel does not replicate user_version or application_id. Store the "
                "value in a table.");
  }

  Result<void> on_savepoint(sqlite3* connection, std::string_view action,
                            const std::string&) override {
    if (!original_ || action != "ROLLBACK") return {};
    PTWOP_TRY(Objects objects, objects_by_name(connection));
    return adopt(connection, std::move(objects));
  }

  Result<void> finish(sqlite3*, OpBatch& batch) override {
    for (Bytes& op : ops_) PTWOP_CHECK(batch.add({std::move(op)}));
    return {};
  }

 private:
  using Objects = std::map<std::string, SchemaObject>;  ///< By name in lower case.

  /// Makes `objects` the current ones, and derives the operations.
  Result<void> adopt(sqlite3* connection, Objects objects) {
    std::vector<Bytes> ops;
    Changed changed;
    for (const auto& [name, old] : *original_)
      if (old.type != "table" && !stays_in(objects, old))
        ops.push_back(types::doc_over_op(object_id(name)));
    for (const auto& [prefix, table] : base().tables) {
      const auto old = original_->find(lower(table.name()));
      if (old == original_->end() || stays_in(objects, old->second)) continue;
      changed[prefix] = nullptr;
      for (auto [id, end] = base().definition_ids.equal_range(prefix); id != end; ++id)
        ops.push_back(types::doc_over_op(id->second));
    }
    size_t bytes = base().bytes, tokens = 0;
    for (const auto& [name, object] : objects) {
      const auto found = original_->find(name);
      const SchemaObject* const old = found == original_->end() ? nullptr : &found->second;
      tokens += count_tokens(object.sql);
      if (old && *old == object) continue;
      bytes += object.sql.size();
      if (object.type != "table") {
        PTWOP_TRY(const SchemaObject checked, describe_object(object.sql));
        if (!stays_in(current_, object)) PTWOP_CHECK(check_index(connection, object.name));
        ops.push_back(types::doc_put_op(object_id(name), schema_document(checked.sql), {}));
        continue;
      }
      if (!described_.contains(object.sql)) {
        PTWOP_TRY(Definition table, describe_table(object.sql));
        described_.emplace(object.sql, std::move(table));
      }
      const Definition& table = described_.at(object.sql);
      PTWOP_CHECK(check_change(old && stays_in(objects, *old) ? old : nullptr, table));
      changed[table.prefix] = &table;
      ops.push_back(types::doc_put_op(definition_id(table.sql), schema_document(table.sql), {}));
    }
    if (bytes > std::max(kSchemaBytesMax, base().bytes) || tokens > kSchemaTokensMax)
      return schema_too_large();
    use(std::move(changed));
    current_ = std::move(objects);
    ops_ = std::move(ops);
    return {};
  }

  std::optional<Objects> original_;
  Objects current_;
  std::map<std::string, Definition> described_;  ///< A cache, by SQL text.
  std::vector<Bytes> ops_;
};

}  // namespace

std::unique_ptr<SchemaChange> shared_schema_change(std::shared_ptr<const Schema> base) {
  return std::make_unique<SharedSchemaChange>(std::move(base));
}

}  // namespace ptwop::tables
