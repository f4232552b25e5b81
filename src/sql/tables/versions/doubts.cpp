#include "sql/tables/versions/doubts.h"

#include <fmt/format.h>

#include "ipld/cid.h"

namespace ptwop::tables {
namespace {

constexpr std::string_view kMixedDetail = "It stems from a value of another version of the app.",
                           kMissedDetail =
                               "An older version of the app wrote it, and no migration has "
                               "converted it. Upgrade that device, or correct or accept the value.";

std::string_view detail_of(Reason reason) {
  switch (reason) {
    case Reason::late:
      return "An older version of the app wrote it, and a migration that uses it has not read it. "
             "Upgrade that device, or correct or accept the row.";
    case Reason::differs:
      return "A migration computed this row without a write of an older version, which may give "
             "another result. Correct or accept the row.";
    case Reason::extra_seed:
      return "A migration inserted other rows on another device, so this row, or one that refers "
             "to it, may be outdated, missing or a duplicate. Correct, delete or accept it.";
    case Reason::other_version:
      return "A migration computed it from another table, in which a later version of the app had "
             "changed or deleted rows. Correct or accept the row.";
    case Reason::redone:
      return "A migration ran again after a downgrade, and left this value as it was, although an "
             "app may have converted it back. Correct or accept the row.";
    case Reason::overwritten:
      return "A migration converted this value while it was in conflict. Correct or accept the "
             "row.";
    case Reason::imported:
      return "It was imported from a file of another version of the app, and no migration has read "
             "it. Correct or accept the row.";
    case Reason::restored:
      return "It was hidden or deleted when a migration ran, and was restored afterwards. Correct "
             "or accept the row.";
    case Reason::newer_input:
      return "A migration first read this row after a newer version of the app had changed it, so "
             "it may have computed this value from the wrong input. Correct or accept the row.";
  }
  return "A migration may have left this row wrong. Correct or accept it.";  // A later release's.
}

/// Returns a table that has only these columns, in order to read their cells.
Definition table_with(const std::vector<std::string>& members) {
  Definition table{.is_own = true};
  for (const std::string& member : members) table.columns.push_back({.member = member});
  order_members(table);
  return table;
}

bool are_concurrent(const Run& one, const Run& other) {
  return &one != &other && !one.knows(other) && !other.knows(one);
}

/// Returns the weak values of a document by name, oldest first.
std::vector<std::pair<std::string_view, BytesView>> weak_values_in(BytesView object) {
  std::vector<std::pair<std::string_view, BytesView>> out;
  each_member(object, [&out](std::string_view name, BytesView values) {
    if (is_weak(name) && name != kMarksMember) out.emplace_back(name, values);
  });
  return out;
}

}  // namespace

Bytes with_doubt(BytesView patch, Reason reason, std::string_view member) {
  return with_mark(patch, Mark::doubt, static_cast<char>(reason) + std::string(member));
}

Result<void> add_marks(const types::StateReader& state, const DoubtMarks& marks, OpBatch& batch) {
  for (const auto& [id, patch] : marks) {
    PTWOP_TRY(const auto row, types::Document::row(state, id));
    PTWOP_CHECK(batch.add({batch.patch_op(id, patch, row ? row->upon() : 0)}));
  }
  return {};
}

std::string Doubts::Doubt::name() const {
  constexpr size_t kHashBytes = 6;
  const types::OpId& op = origin.op;
  const Bytes hash = ipld::sha256(fmt::format("{}{} {} {} {}", static_cast<char>(reason),
                                              op.list.view(), op.number, op.index, step));
  return hex(BytesView(hash).substr(0, kHashBytes));
}

const Doubts::UsedTable& Doubts::used(std::string_view prefix) {
  if (const auto known = used_.find(prefix); known != used_.end()) return known->second;
  UsedTable& table = used_[std::string(prefix)];
  std::vector<std::string> members;
  for (auto [member, uses] : value_at(versions_.log().uses(), prefix)) {
    std::erase_if(uses, [this](const auto& use) { return !versions_.own().has(use.first); });
    for (const auto& [step, how] : uses)
      if (how != kDropped) table.row_steps.insert(step);
    if (member.empty() || uses.empty()) continue;
    members.push_back(member);
    table.uses.push_back(std::move(uses));
  }
  table.columns = table_with(members);
  return table;
}

Result<std::vector<Doubts::UsedWrite>> Doubts::used_writes(const RowWrites& row) {
  std::vector<UsedWrite> writes;
  const UsedTable& table = used(prefix_of(row.id));
  if (table.row_steps.empty() && table.uses.empty()) return writes;
  const types::Rank insertion = row.insertion();
  PTWOP_TRY(const Provenance inserted, versions_.origin_of(row.stored, insertion));
  for (const Step step : table.row_steps)
    if (!inserted.has(step)) writes.push_back({inserted, {}, step});
  const std::vector<StoredCell> cells = stored_cells(table.columns, row.object);
  for (size_t i = 0; i < cells.size(); ++i) {
    const Column& column = table.columns.columns[i];
    const types::Rank write = row.of_cell(column, cells[i]);
    const bool is_inserted = write == insertion;
    // An insertion matters to a dropped column only if it has a value there.
    if (is_inserted && cells[i].shown(column) == kNullCell) continue;
    PTWOP_TRY(const Provenance origin,
              is_inserted ? inserted : versions_.origin_of(row.stored, write));
    for (const auto& [step, how] : table.uses[i])
      if (!origin.has(step) && !(is_inserted && table.row_steps.contains(step)))
        writes.push_back({origin, column.member, step});
  }
  return writes;
}

std::string Doubts::column_used_by(Step step, std::string_view prefix) {
  const UsedTable& table = used(prefix);
  for (const Uses wanted : {kWritten, kRead})
    for (size_t i = 0; i < table.uses.size(); ++i)
      if (value_at(table.uses[i], step) & wanted) return table.columns.columns[i].member;
  return {};
}

bool Doubts::has_missed_step(const UsedWrite& write, const std::string& id) {
  return versions_.precedes(write.origin, write.step) &&
         versions_.lateness_of(write.origin, cell_name(id, write.member), write.step) >=
             Lateness::received;
}

bool Doubts::is_late(const Provenance& origin, const std::string& id, const std::string& member) {
  const UsedTable& table = used(prefix_of(id));
  const Column* const column = table.columns.column_stored_as(member);
  if (!column) return false;
  return std::ranges::any_of(table.uses[table.columns.index_of(*column)], [&](const auto& use) {
    return has_missed_step({origin, member, use.first}, id);
  });
}

// An edit of the result's own column is a lost value, unless the two are equal. An edit of another
// input is late until a run reads it. That run then writes its own result, or compares a weak one.
Result<bool> Doubts::is_outdated(const RunResult& result, std::string_view prefix,
                                 const std::vector<Provenance>& history) {
  const VersionLog& log = versions_.log();
  const Run& run = *result.origin.run;
  for (const Provenance& edit : history) {
    if (edit.is_migration || edit.has(result.step) || run.has_received(edit.op)) continue;
    PTWOP_TRY(const Bytes patch, value_written(source_, edit.op));
    if (member_in(patch, result.member) == result.value && run.lists_tables()) return true;
    bool is_input = false;
    each_member(patch, [&](std::string_view member, BytesView) {
      is_input |= member != result.member && (log.uses_of(prefix, member, result.step) & kRead);
    });
    const auto is_unchecked = [&](const Run* reader) {
      return reader->has_received(edit.op) && (reader->lists_tables() || run.lists_tables()) &&
             !(result.is_weak && reader->has_received(result.origin.op));
    };
    if (!is_input || std::ranges::none_of(log.runs_of(result.step), is_unchecked)) continue;
    bool has_other_result = false;
    for (const Provenance& other : history) {
      if (!other.run || !other.run->has_received(edit.op)) continue;
      PTWOP_TRY(const Bytes its, value_written(source_, other.op));
      const StoredCell cell = stored_cells(table_with({result.member}), its)[0];
      has_other_result |= !cell.strong.empty() || !cell.weak.empty();
    }
    if (!has_other_result) return true;
  }
  return false;
}

Result<std::optional<std::string>> Doubts::find_outdated_result(const RowWrites& row) {
  const std::string prefix(prefix_of(row.id));
  const UsedTable& table = used(prefix);
  const auto marks = marks_in(row.object, Mark::doubt);
  const std::vector<StoredCell> cells = stored_cells(table.columns, row.object);
  std::vector<Provenance> history;
  for (size_t i = 0; i < cells.size() && !row.patches.empty(); ++i) {
    const Column& column = table.columns.columns[i];
    const types::Rank write = row.of_cell(column, cells[i]);
    PTWOP_TRY(const Provenance origin, versions_.origin_of(row.stored, write));
    if (!origin.run || marks.contains(static_cast<char>(Reason::differs) + column.member)) continue;
    for (const auto& [step, how] : table.uses[i]) {
      if (!(how & kWritten) || !origin.run->includes(step) ||
          (origin.run->lists_tables() && versions_.log().dependencies().contains({step, prefix})))
        continue;
      if (history.empty()) {
        PTWOP_TRY(history, versions_.origins_of(row.id, row.stored));
      }
      const RunResult result{column.member, cells[i].shown(column), cells[i].shows_weak(column),
                             origin, step};
      PTWOP_TRY(const bool is_found, is_outdated(result, prefix, history));
      if (is_found) return std::optional(column.member);
    }
  }
  return std::optional<std::string>();
}

Result<void> Doubts::add_marked(const RowWrites& row, std::vector<Doubt>& doubts) {
  for (const std::string_view mark : marks_in(row.object, Mark::doubt)) {
    const types::Rank write = row.of_weak(kMarksMember, mark_name(Mark::doubt).append(mark));
    PTWOP_TRY(const Provenance origin, versions_.origin_of(row.stored, write));
    if (!mark.empty() && origin.version && !versions_.is_later(*origin.version))
      doubts.push_back({static_cast<Reason>(mark.front()), std::string(mark.substr(1)), origin});
  }
  return {};
}

// A run by 0.7.0 lists no table, so its results are also in doubt if it has read other tables.
Result<bool> Doubts::has_read_more(const Run& run, const Run& other, const RowWrites& row) {
  const auto is_read_alone = [&](const types::OpId& op) {
    return run.has_received(op) && !other.has_received(op);
  };
  PTWOP_TRY(const auto writes, used_writes(row));
  for (const UsedWrite& write : writes)
    if (run.includes(write.step) && is_read_alone(write.origin.op)) return true;
  if (other.lists_tables()) return false;
  bool uses_other_table = false;
  for (const auto& [prefix, columns] : versions_.log().uses())
    for (const Step step : prefix == prefix_of(row.id) ? Steps() : used(prefix).row_steps)
      uses_other_table |= run.includes(step);
  return uses_other_table && std::ranges::any_of(run.upgrade.examined, [&](const auto& list) {
           return is_read_alone({.list = list.first, .number = list.second});
         });
}

// Results also differ if they are random. They are in doubt only if the losing run has read more.
Result<void> Doubts::add_lost_results(const RowWrites& row, std::vector<Doubt>& doubts) {
  const auto weak_values = weak_values_in(row.object);
  const Definition* const table = schema_.table_of(row.id);
  if (weak_values.size() < 2 || !table) return {};
  const std::vector<StoredCell> cells = stored_cells(*table, row.object);
  for (const auto& [name, values] : weak_values) {
    std::vector<size_t> lost;
    each_cell(*table, values, [&](std::string_view, BytesView cell, std::optional<size_t> i) {
      if (i && cells[*i].shows_weak(table->columns[*i]) && cell != cells[*i].weak &&
          decode_cell(cell))
        lost.push_back(*i);
    });
    for (const size_t i : lost) {
      const Column& column = table->columns[i];
      PTWOP_TRY(const Provenance winner,
                versions_.origin_of(row.stored, row.of_cell(column, cells[i])));
      PTWOP_TRY(const Provenance loser,
                versions_.origin_of(row.stored, row.of_weak(name, column.member)));
      if (!winner.run || !loser.run || !winner.run->upgrade.report) continue;
      PTWOP_TRY(const bool is_outdated, has_read_more(*loser.run, *winner.run, row));
      if (is_outdated) doubts.push_back({Reason::differs, column.member, loser});
    }
  }
  return {};
}

// A late write explains why runs differ, and lists their table instead.
Result<void> Doubts::add_extra_seed(const RowWrites& row, std::vector<Doubt>& doubts) {
  const std::string_view prefix = prefix_of(row.id);
  const auto runs = versions_.log().runs_writing(prefix);
  if (runs.size() < 2 || types::has_put(row.stored)) return {};
  std::vector<Provenance> makers;
  std::optional<Step> step;
  for (const auto& [name, values] : weak_values_in(row.object)) {
    const std::optional<Step> its_step = step_of_seed(values);
    if (!its_step) continue;
    PTWOP_TRY(const Provenance maker,
              versions_.origin_of(row.stored, row.of_weak(name, types::kWeakPrefix)));
    if (!maker.run) return {};
    makers.push_back(maker);
    step = step.value_or(*its_step);
  }
  if (!step || !versions_.own().has(*step)) return {};
  if (makers.front().run->lists_tables() &&
      versions_.log().listed_tables().was_listed({*step, std::string(prefix)}))
    return {};
  for (const Run* const other : runs) {
    const auto is_concurrent = [other](const Provenance& maker) {
      return are_concurrent(*maker.run, *other);
    };
    if (!other->seeds_in(prefix).contains(*step) || !std::ranges::all_of(makers, is_concurrent))
      continue;
    // The other run may have inserted this row too, and a step that this device has yet to run may
    // have removed that copy.
    PTWOP_TRY(const auto history, versions_.origins_of(row.id, row.stored));
    const auto is_ahead = [this](const Provenance& write) {
      return write.is_migration && write.version && versions_.is_later(*write.version);
    };
    if (std::ranges::count(history, other, &Provenance::run) > 0 &&
        std::ranges::any_of(history, is_ahead))
      continue;
    doubts.push_back({Reason::extra_seed, {}, makers.front(), *step});
    break;
  }
  return {};
}

Result<std::vector<Doubts::Doubt>> Doubts::doubts_of(const RowWrites& row) {
  std::vector<Doubt> doubts;
  PTWOP_CHECK(add_marked(row, doubts));
  PTWOP_CHECK(add_lost_results(row, doubts));
  PTWOP_CHECK(add_extra_seed(row, doubts));
  PTWOP_TRY(const auto writes, used_writes(row));
  for (const UsedWrite& write : writes)
    if (has_missed_step(write, row.id))
      doubts.push_back({Reason::late, std::string(write.member), write.origin, write.step});
  if (doubts.empty()) return doubts;
  const auto accepted = marks_in(row.object, Mark::accepted);
  std::erase_if(doubts, [&](const Doubt& doubt) { return accepted.contains(doubt.name()); });
  return doubts;
}

Result<std::vector<Listing>> Doubts::listings_of(const RowWrites& row, bool is_hidden) {
  std::vector<Listing> listings;
  if (const Definition* const table = schema_.table_of(row.id)) {
    if (!key_of(*table, row.id)) return listings;
    PTWOP_TRY(const auto values, versions_.unconverted(*table, row));
    for (const auto& [column, origin, value] : values)
      listings.push_back({table->columns[column].member, value, origin,
                          origin.is_mixed ? kMixedDetail : kMissedDetail, false});
  }
  if (!listings.empty() || is_hidden) return listings;
  PTWOP_TRY(const auto doubts, doubts_of(row));
  if (doubts.empty()) return listings;
  const Doubt& doubt = doubts.front();
  const bool is_late_row = doubt.reason == Reason::late && doubt.member.empty();
  const std::string member =
      is_late_row ? column_used_by(doubt.step, prefix_of(row.id)) : doubt.member;
  const Definition alone = table_with({member});
  const BytesView value = stored_cells(alone, row.object)[0].shown(alone.columns[0]);
  listings.push_back({member, Bytes(value), doubt.origin, detail_of(doubt.reason), true});
  return listings;
}

Result<Bytes> Doubts::accepting_patch(const RowWrites& row) {
  PTWOP_TRY(const auto doubts, doubts_of(row));
  Bytes patch;
  for (const Doubt& doubt : doubts) patch = with_mark(patch, Mark::accepted, doubt.name());
  return patch;
}

}  // namespace ptwop::tables
