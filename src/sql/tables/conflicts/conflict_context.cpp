#include "sql/tables/conflicts/conflict_context.h"

#include "sql/tables/documents/row_writes.h"

namespace ptwop::tables {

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

}  // namespace ptwop::tables
