#include "sql/tables/documents/purge.h"

#include "sql/tables/documents/weak_values.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

/// False if this replica has refused a table's definition, for example because its SQLite is older.
/// Rows without a table may then be in use on other replicas.
Result<bool> has_all_definitions(const types::StateReader& state, const Schema& schema) {
  const Bytes prefix{kSchemaId, 't'};
  size_t count = 0;
  const auto visit = [&count](BytesView, BytesView stored) -> Result<bool> {
    PTWOP_TRY(const types::DocRow row, types::doc_row_from(stored));
    count += types::has_put(row);
    return true;
  };
  PTWOP_CHECK(types::try_scan(state, types::Space::state, {prefix, types::after_prefix(prefix)},
                              false, visit));
  return count == schema.definition_ids.size();
}

// With `schema=own`, a name that this device has never had belongs to another version of the app.
// With a shared schema, such values were written concurrently with a DROP TABLE.
bool is_dropped_table(const Schema& schema, std::string_view id) {
  const std::string_view prefix = prefix_of(id);
  if (!schema.own) return !schema.definition_ids.contains(std::string(prefix));
  if (schema.has_dropped(stored_name(id))) return true;
  // A table with another primary key may have taken the name. But rows that have missed a change of
  // the key are live: they are listed as conflicts.
  const MigrationHistory& history = schema.own->history;
  const auto column = history.dropped.lower_bound(prefix);
  return column != history.dropped.end() && column->starts_with(prefix) &&
         !history.former_keys.contains(prefix);
}

/// Takes a member that is no column of `table`. A renamed column keeps its member.
bool is_dropped_column(const Schema& schema, const Definition& table, std::string_view member) {
  if (!schema.own) return schema.definition_ids.count(table.prefix) == 1;
  return table.known_members.contains(member) ||
         schema.own->history.dropped.contains(table.prefix + std::string(member));
}

/// Returns the members of dropped columns in which the row has a value, strong or weak.
std::set<std::string_view> dropped_members(const Schema& schema, const Definition& table,
                                           BytesView object) {
  std::set<std::string_view> members;
  const auto add = [&](std::string_view member, BytesView cell, std::optional<size_t> column) {
    if (!column && cell != kNullCell && decode_cell(cell) && !is_weak(member) &&
        is_dropped_column(schema, table, member))
      members.insert(member);
  };
  each_cell(table, object, [&](auto member, BytesView cell, std::optional<size_t> column) {
    is_weak(member) ? each_cell(table, cell, add) : add(member, cell, column);
  });
  return members;
}

/// Returns the patch that removes the strong values of those members, or an empty string.
Bytes removing_patch(BytesView object, const std::set<std::string_view>& members) {
  std::vector<types::PatchedPlace> removed;
  each_member(object, [&](std::string_view member, BytesView) {
    if (members.contains(member)) removed.push_back({types::member_path({}, member), "\xf6"});
  });
  return removed.empty() ? Bytes() : types::apply_paths({}, removed);
}

}  // namespace

Result<void> PurgeScan::advance(const View& view, OpBatch& batch) {
  constexpr size_t kBatchBytes = 2 << 20;
  const engine::StateView state = view.state();
  PTWOP_TRY(const auto schema, view.schema());
  PTWOP_TRY(const bool is_complete, schema->own ? true : has_all_definitions(state, *schema));
  const Bytes from = *std::exchange(from_, std::nullopt);
  if (!is_complete) return {};
  const auto visit = [&](BytesView id, BytesView stored) -> Result<bool> {
    if (batch.bytes() >= kBatchBytes) {
      from_ = id;
      return false;
    }
    PTWOP_TRY(const types::DocRow row, types::doc_row_from(stored));
    PTWOP_TRY(const auto object, types::row_object(state, id, row, schema->own.has_value()));
    if (object) PTWOP_CHECK(scan_row(*schema, id, row, *object, batch));
    return true;
  };
  return types::try_scan(state, types::Space::state, {from, {}}, false, visit);
}

Result<void> PurgeScan::scan_row(const Schema& schema, std::string_view id,
                                 const types::DocRow& row, BytesView object, OpBatch& batch) {
  const Definition* const table = schema.table_of(id);
  if (!table && is_dropped_table(schema, id)) {
    dropped_.insert(stored_name(id));
    if (replaces_dropped_) return batch.add({types::doc_over_op(id)});
  }
  const auto add = [&](const Bytes& patch) {
    return patch.empty() ? Result<void>() : batch.add({batch.patch_op(id, patch, row.upon())});
  };
  if (schema.own) PTWOP_CHECK(add(erasing_patch(object)));
  if (!table) return {};
  const std::set<std::string_view> members = dropped_members(schema, *table, object);
  for (const std::string_view member : members)
    dropped_.insert(fmt::format("{}.{}", table->name(), member));
  if (members.empty() || !replaces_dropped_) return {};
  PTWOP_CHECK(add(erasing_patch(object, members)));
  return add(removing_patch(object, members));
}

}  // namespace ptwop::tables
