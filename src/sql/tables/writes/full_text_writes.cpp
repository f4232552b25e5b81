#include "sql/tables/writes/full_text_writes.h"

namespace ptwop::tables {
namespace {

const FullText* same_index(FullTextWrites::Indexes among, const FullText& index) {
  const auto found = std::ranges::find_if(
      among, [&index](const FullText& one) { return one.object.name == index.object.name; });
  return found == among.end() ? nullptr : &*found;
}

}  // namespace

Result<bool> FullTextWrites::note_statement(Indexes indexes, std::string_view sql,
                                            const sql::Effects& effects, bool is_like_exact) {
  bool changes_setting = false;
  for (const FullText& index : indexes) {
    if (!effects.written.contains(index.object.name)) continue;
    if (is_like_exact && index.uses_like())
      return fail(Code::invalid_params,
                  "The trigger of the FTS5 table {} uses LIKE, which must mean the same on all "
                  "devices. Nothing was written. Turn case_sensitive_like off, or use GLOB there.",
                  index.object.name);
    const auto terms = terms_of(sql);
    has_written_directly_ |= std::ranges::any_of(terms, [&index](const sql::Token& term) {
      return lower(name_of(term)) == lower(index.object.name);
    });
    const Insert insert = parse_insert(terms);
    const bool is_command = is_full_text_command(insert, index);
    changes_setting |= is_command && has_token(normalized(insert.columns->source), {"rank"});
    has_changed_index_ |= !is_command || !has_token(sql, {"'optimize'", "'merge'"});
  }
  return changes_setting;
}

void FullTextWrites::note_row(std::string_view table, int64_t rowid, bool is_deleted) {
  if (table.ends_with("_content") || (is_deleted && table.ends_with("_docsize")))
    rowids_[std::string(table)].insert(rowid);
}

void FullTextWrites::note_stale_row(Indexes indexes, const Definition& source, int64_t rowid) {
  for (const FullText& index : indexes)
    if (index.source == source.name()) rowids_[index.row_table()].erase(rowid);
}

void FullTextWrites::note_schema(Indexes indexes, Indexes before) {
  for (const FullText& old : before)
    if (!same_index(indexes, old)) dropped_.insert(old.object.name);
}

Result<MigrationHistory::Names> FullTextWrites::check(sqlite3* connection, Indexes indexes,
                                                      Indexes before, bool is_migration) {
  MigrationHistory::Names lost;
  for (const FullText& index : indexes) {
    const FullText* const old = same_index(before, index);
    if (!old || old->problem.empty()) PTWOP_CHECK(check_trigger(index));
    const bool lacks_trigger = old && !dropped_.contains(index.object.name) &&
                               !index.has_trigger() && index.problem.empty();
    const bool loses_trigger = lacks_trigger && old->has_trigger() && !old->is_mirror();
    if (loses_trigger && !is_migration && !index.has_content)
      return fail(Code::invalid_params,
                  "Without its INSERT trigger, the FTS5 table {} would index all rows as they are. "
                  "Nothing was written. Create the trigger again in the same transaction, or drop "
                  "the index.",
                  index.object.name);
    if (loses_trigger || (lacks_trigger && old->has_lost_trigger)) {
      lost.insert(index.object.name);
      // A rebuild drops its table's triggers, and a later migration may restore them.
      if (is_migration) continue;
    }
    const std::set<int64_t>& rowids = rowids_[index.row_table()];
    // A migration may leave the older rows out of a new index.
    PTWOP_CHECK(check_texts(connection, index, &rowids, is_migration));
    // An app that maintains the index by itself may take several transactions for that.
    if (!is_migration && !has_written_directly_)
      PTWOP_CHECK(check_indexed(connection, index, rowids));
  }
  return lost;
}

}  // namespace ptwop::tables
