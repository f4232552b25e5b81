#include "sql/tables/derivation/unconverted_rows.h"

#include "ipld/cid.h"
#include "sql/tables/documents/metadata.h"
#include "sql/tables/versions/table_audit.h"

namespace ptwop::tables {
namespace {

/// Returns a hash of all that can list a row without a write to it. Other new entries can only end
/// a listing. It is empty if no row of the table can be listed.
Bytes listing_rule(const CellVersions& cells, const std::string& prefix, bool has_marks) {
  const VersionLog& log = cells.log();
  Steps steps;
  ipld::CborWriter out;
  log.each_use(prefix, [&](const std::string& member, Step step, bool, Uses how) {
    if (!cells.own().has(step)) return;
    steps.insert(step);
    out.bytes(member).unsigned_integer(step).unsigned_integer(how);
  });
  const size_t writing_runs = log.runs_writing(prefix).size();
  if (steps.empty() && !has_marks && writing_runs < 2) return {};
  // Marks and the results of concurrent runs are listed once this device has their version.
  if (has_marks || writing_runs >= 2) {
    out.unsigned_integer(writing_runs);
    for (const Step step : cells.own().recorded()) out.unsigned_integer(step);
  }
  for (const auto& [writer, version] : log.first_versions())
    if (!std::ranges::all_of(steps, std::bind_front(&Version::has, version)))
      out.bytes(writer.view());
  return ipld::sha256(out.out());
}

RowTest listed_row_test(const types::StateReader& state, Notes& notes, const HiddenRows& hidden,
                        Doubts& doubts, TableAudit& audit, const std::string& prefix, Bytes rule) {
  const auto count_in = [&](const RowWrites& row) -> Result<uint64_t> {
    PTWOP_TRY(const auto outdated, doubts.find_outdated_result(row));
    if (outdated) notes[kOutdatedNote + row.id] = with_doubt({}, Reason::differs, *outdated);
    PTWOP_TRY(const Bytes cause, hidden.note(kHiddenNote + row.id));
    PTWOP_TRY(const auto listings, doubts.listings_of(row, !cause.empty()));
    for (const Listing& listing : listings) audit.note_listed(listing.origin);
    return uint64_t{listings.size()};
  };
  const auto count = [&state, count_in](const std::string& id) -> Result<uint64_t> {
    PTWOP_TRY(const auto row, RowWrites::read(state, id));
    return row ? count_in(*row) : uint64_t{0};
  };
  const auto scan = [&state, &prefix, count_in](FlaggedRows& rows) {
    return each_row_writes(state, prefix, {}, [&](const RowWrites& row) -> Result<bool> {
      PTWOP_TRY(const uint64_t values, count_in(row));
      if (values > 0) rows[row.id] = values;
      return rows.size() < kFlaggedMax;
    });
  };
  return {std::move(rule), count, scan};
}

}  // namespace

bool UnconvertedRows::keeps_note(BytesView key) const {
  const bool is_list = (key.starts_with(kFlaggedNote) || key.starts_with(kTestedNote)) &&
                       key.ends_with(static_cast<char>(Flag::unconverted));
  return (is_list || key.starts_with(kAuditNote)) && !schema_.table_of(key.substr(1));
}

void UnconvertedRows::note_document(const std::string& id) {
  has_new_versions_ |= id.starts_with(metadata_id(Metadata::version));
  changed_[Bytes(prefix_of(id))].insert(id);
  notes_.erase(kOutdatedNote + id);
}

void UnconvertedRows::note_row(const Definition& table, BytesView object) {
  if (!marks_in(object, Mark::doubt).empty()) notes_[kDoubtNote + table.prefix] = "1";
}

Result<void> UnconvertedRows::finish(bool is_last, const HiddenRows& hidden) {
  Bytes& key = notes_[Bytes(1, kVersionsNote)];
  if (has_new_versions_ || key.empty()) key = be64(view_.journal_end());
  PTWOP_TRY(const auto log,
            view_.schemas().get_versions(key, [this] { return VersionLog::load(view_); }));
  // A step may have copied a table before it dropped it.
  std::set<std::string, std::less<>> prefixes;
  for (const auto& [prefix, table] : schema_.tables) prefixes.insert(prefix);
  for (const auto& [prefix, uses] : log->uses())
    if (schema_.has_dropped(stored_name(prefix))) prefixes.insert(prefix);
  std::erase_if(notes_, [&](const auto& note) {
    return keeps_note(note.first) && !prefixes.contains(prefix_of(BytesView(note.first).substr(1)));
  });

  CellVersions cells(view_, *log, {schema_.own->steps, log->links()});
  Doubts doubts(view_, schema_, cells);
  for (const std::string& prefix : prefixes)
    PTWOP_CHECK(update(cells, doubts, hidden, prefix, is_last));
  return {};
}

Result<void> UnconvertedRows::update(CellVersions& cells, Doubts& doubts, const HiddenRows& hidden,
                                     const std::string& prefix, bool is_last) {
  FlaggedList list(notes_, prefix, Flag::unconverted);
  const Bytes audit_key = kAuditNote + prefix;
  const Bytes rule = listing_rule(cells, prefix, notes_.contains(kDoubtNote + prefix));
  const bool has_changed = has_new_versions_ || changed_.contains(prefix);
  if (rule.empty() || !is_last) {
    if (rule.empty()) list.clear();
    if (rule.empty() || has_changed) list.invalidate();
    if (rule.empty() || has_changed) notes_.erase(audit_key);
    return {};
  }
  if (!has_changed && list.follows(rule)) return {};

  TableAudit audit(view_, cells, prefix);
  Bytes& note = notes_[audit_key];
  const bool is_audited = note.starts_with(audit.rule());
  if (!is_audited) PTWOP_CHECK(audit.check_all());
  for (const std::string& id : changed_[prefix]) PTWOP_CHECK(audit.check(id));
  const engine::StateView state = view_.state();
  PTWOP_CHECK(list.update(listed_row_test(state, notes_, hidden, doubts, audit, prefix, rule),
                          std::move(changed_[prefix])));
  // Once the operations of an earlier step are written, the rule changes.
  if (!is_audited || note == audit.rule()) {
    note = audit.rule();
    for (const Bytes& op : audit.ops()) note += ipld::CborWriter().bytes(op).take();
  }
  if (audit.rule().empty()) notes_.erase(audit_key);
  return {};
}

Result<void> add_listing_ops(const View& view, OpBatch& batch) {
  PTWOP_TRY(const Notes audits, view.notes({&kAuditNote, 1}));
  for (const auto& [key, note] : audits)
    for (ipld::CborReader in(BytesView(note).substr(TableAudit::kRuleBytes));
         in.ok() && !in.at_end();)
      PTWOP_CHECK(batch.add({Bytes(in.bytes())}));
  PTWOP_TRY(const Notes outdated, view.notes({&kOutdatedNote, 1}, kFlaggedMax));
  DoubtMarks marks;
  for (const auto& [key, patch] : outdated) marks[key.substr(1)] = patch;
  return add_marks(view.state(), marks, batch);
}

}  // namespace ptwop::tables
