#include "sql/tables/derivation/unconverted_rows.h"

#include "ipld/cid.h"
#include "sql/tables/documents/metadata.h"
#include "sql/tables/versions/cell_versions.h"

namespace ptwop::tables {
namespace {

/// Returns a hash of all that can make a value unconverted without a write to its row. Other new
/// entries can only end that. It is empty if no step of this version converts a column.
Bytes conversion_rule(const CellVersions& cells, const Definition& table) {
  const TableConversions* const conversions = cells.log().conversions(table.prefix);
  if (!conversions) return {};
  const auto first_versions = cells.log().first_versions();
  ipld::CborWriter out;
  for (const auto& [member, steps] : *conversions)
    for (const auto& [step, has_changed] : steps) {
      if (!cells.own().has(step)) continue;
      out.bytes(member).unsigned_integer(step).boolean(has_changed);
      for (const auto& [writer, version] : first_versions)
        if (!version->has(step)) out.bytes(writer.view());
    }
  return out.out().empty() ? Bytes() : ipld::sha256(out.out());
}

RowTest unconverted_row_test(const types::StateReader& state, CellVersions& cells,
                             const Definition& table) {
  const auto count_in = [&cells, &table](const RowWrites& row) -> Result<uint64_t> {
    if (!key_of(table, row.id)) return uint64_t{0};
    PTWOP_TRY(const auto values, cells.unconverted(table, row));
    return uint64_t{values.size()};
  };
  const auto count = [&state, count_in](const std::string& id) -> Result<uint64_t> {
    PTWOP_TRY(const auto row, RowWrites::read(state, id));
    return row ? count_in(*row) : uint64_t{0};
  };
  const auto scan = [&state, &table, count_in](FlaggedRows& rows) {
    return each_row_writes(state, table.prefix, {}, [&](const RowWrites& row) -> Result<bool> {
      PTWOP_TRY(const uint64_t values, count_in(row));
      if (values > 0) rows[row.id] = values;
      return rows.size() < kFlaggedMax;
    });
  };
  return {conversion_rule(cells, table), count, scan};
}

}  // namespace

void UnconvertedRows::note_document(const std::string& id) {
  has_new_versions_ |= id.starts_with(metadata_id(Metadata::version));
  changed_[Bytes(prefix_of(id))].insert(id);
}

Result<void> UnconvertedRows::finish(bool is_last) {
  Bytes& key = notes_[Bytes(1, kVersionsNote)];
  if (has_new_versions_ || key.empty()) key = be64(view_.journal_end());
  PTWOP_TRY(const auto log,
            view_.schemas().get_versions(key, [this] { return VersionLog::load(view_); }));
  const engine::StateView state = view_.state();
  CellVersions cells(view_, *log, {schema_.own->steps, log->links()});
  for (const auto& [prefix, table] : schema_.tables) {
    FlaggedList list(notes_, prefix, Flag::unconverted);
    const RowTest test = unconverted_row_test(state, cells, table);
    const bool has_changed = has_new_versions_ || changed_.contains(prefix);
    if (test.rule.empty())
      list.clear();
    else if (!is_last && has_changed)
      list.invalidate();
    else if (is_last && (has_changed || !list.follows(test.rule)))
      PTWOP_CHECK(list.update(test, std::move(changed_[prefix])));
  }
  return {};
}

}  // namespace ptwop::tables
