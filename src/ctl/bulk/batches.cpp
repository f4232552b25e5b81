#include "ctl/bulk/batches.h"

#include <fmt/format.h>

#include <utility>

#include "ctl/bulk/operations.h"
#include "ctl/sql/text.h"
#include "ctl/status.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "ipld/cid.h"

namespace ptwop::ctl {

LoadInput::LoadInput(const LoadOptions& options, ChannelKind kind)
    : options_(options), kind_(kind), now_ms_(unix_now_ms()) {}

Result<LoadInput> LoadInput::check(const LoadOptions& options, ChannelKind kind,
                                   ImportColumns columns) {
  const std::string table = clean(options.file.table);
  if (kind == ChannelKind::table && columns.empty() && !options.csv)
    return wrong("There is no table {}. Create it first, or if the input is CSV, add --csv.",
                 table);
  if (options.key && !columns.empty() &&
      lower(key_list(columns)) != lower(sql_quoted_name(*options.key)))
    return wrong("{} exists, and --key does not name its primary key. Leave it out.", table);
  LoadInput input(options, kind);
  input.columns_.assign(columns.begin(), columns.end());
  StatusLine status;
  if (options.csv) {
    PTWOP_TRY(CsvTable csv, CsvTable::survey(options, kind, columns, status, input.report_));
    for (const ImportColumn& column : csv.columns()) {
      const auto existing = std::ranges::find(input.columns_, column.name, &ImportColumn::name);
      if (existing == input.columns_.end())
        input.columns_.push_back(column);
      else
        existing->asked = column.asked;
    }
    input.table_.emplace(std::move(csv));
  } else if (!options.jsonl) {
    input.shape_ = detect_json_shape(options.file.source);
    // Only in a log can an array be a row.
    if (input.shape_ == JsonShape::either && kind == ChannelKind::log && options.whole_row)
      input.shape_ = JsonShape::lines;
  }
  uint64_t rows = 0;
  const auto count = [&](const LoadBatch& batch) {
    rows += batch.lines.size();
    status.show(fmt::format("checking: {} rows", rows));
    return Result<void>();
  };
  PTWOP_TRY(input.totals_, input.pass(&input.report_, count));
  if (!options.force) PTWOP_CHECK(check_findings(input.findings()));
  return input;
}

Result<void> LoadInput::read(const BatchVisitor& visit) const {
  PTWOP_TRY(const LoadTotals again, pass(nullptr, visit));
  if (again.digest != totals_.digest) return wrong("Its rows differ from those that were checked.");
  return {};
}

Error LoadInput::row_error(size_t line, uint64_t number, std::string_view what) const {
  const std::string& path = options_.file.source.path;
  if (shape_ == JsonShape::lines) return csv_error(path, line, what);
  return wrong("{}, line {}, row {}: {}", path, line, number, what);
}

Result<LoadTotals> LoadInput::pass(CellReport* report, const BatchVisitor& visit) const {
  LoadTotals totals;
  LoadBatch batch;
  const auto end_batch = [&] {
    totals.rows += batch.lines.size();
    totals.digest = ipld::sha256(totals.digest + ipld::sha256(batch.ops));
    return visit(std::exchange(batch, {}));
  };

  std::optional<RowForm>& form = totals.form;
  if (table_) form = table_->form();
  std::optional<DuplicateFinder> keys;
  // A forced load that replaces no row leaves repeated keys to the table's constraint.
  if (report && !adds_rows(kind_) && (options_.replace || !options_.force)) keys.emplace();
  RowInserter inserter(options_, columns_, report);
  uint64_t seen = 0, position = 0;
  // Returns "" for a row that is left out.
  const auto operation_of = [&](size_t line, json::Value&& row) -> Result<std::string> {
    if (!form && kind_ != ChannelKind::table) {
      PTWOP_TRY(form, choose_row_form(row, options_, kind_));
    }
    if (seen <= options_.skip) return std::string();
    if (kind_ == ChannelKind::table) {
      auto statement = inserter.statement(row, line);
      if (statement && keys && inserter.key()) keys->add(*inserter.key(), line);
      return statement;
    }
    const Result<RowEntry> made = entry_of_row(std::move(row), *form);
    if (!made) return made.error();
    const RowEntry& entry = *made;
    if (entry.expired(now_ms_)) {
      ++totals.expired;
      return std::string();
    }
    if (report) {
      PTWOP_CHECK(check_entry(entry, kind_, options_.csv));
      report_rounded(entry, line, *report);
      report_left_out(entry, line, *report);
    }
    if (keys) keys->add(entry.key, line);
    return operation_text(entry, kind_);
  };
  const RowVisitor add_row = [&](size_t line, json::Value&& row) -> Result<void> {
    ++seen;
    const auto op = operation_of(line, std::move(row));
    if (!op) return row_error(line, seen, op.error().message);
    if (op->empty()) return {};
    if (!fits_in_batch(batch.lines.size(), batch.ops.size(), *op, kind_)) PTWOP_CHECK(end_batch());
    if (!batch.lines.empty()) batch.ops += ',';
    batch.ops += *op;
    batch.lines.push_back(line);
    batch.positions.push_back(table_ ? position : seen);
    return {};
  };

  const auto read_json = shape_ == JsonShape::lines ? read_json_lines : read_json_array;
  PTWOP_CHECK(table_ ? table_->read(add_row, position, report)
                     : read_json(options_.file.source, add_row));
  if (keys) {
    PTWOP_TRY(totals.duplicates, keys->find());
  }
  if (!batch.lines.empty()) PTWOP_CHECK(end_batch());
  return totals;
}

LoadFinding LoadInput::repeated_key() const {
  const Duplicates& found = totals_.duplicates;
  const bool in_table = kind_ == ChannelKind::table;
  return LoadFinding::refusal(fmt::format(
      "{}, line {}: the key {} already occurred on line {}. One row for each key in {} leaves {} "
      "of {} rows. --last-wins keeps the last row with each key{}",
      options_.file.source.path, found.line,
      shown_cell(in_table ? shown_key(found.key) : found.key), found.earlier_line,
      in_table ? clean(key_list(columns_)) : shown_cell(*totals_.form->key),
      totals_.rows - found.rows, totals_.rows,
      !in_table          ? ". To keep all, choose a unique field with --key, or use a log channel."
      : options_.replace ? "."
                         : ", and also updates the rows that the table already has."));
}

LoadFindings LoadInput::findings() const {
  LoadFindings out = table_ ? table_->findings() : LoadFindings();
  const std::string& path = options_.file.source.path;
  const auto add_warning = [&](std::string_view what) {
    out.push_back(LoadFinding::warning(fmt::format("{}: {}", path, what)));
  };
  for (LoadFinding& finding : report_.findings(path, kind_ == ChannelKind::table))
    out.push_back(std::move(finding));
  if (totals_.form && !totals_.form->warning.empty()) add_warning(totals_.form->warning);
  if (totals_.duplicates.rows > 0 && !options_.last_wins) out.push_back(repeated_key());
  if (shape_ == JsonShape::either && kind_ == ChannelKind::log && !options_.value)
    add_warning(
        "its only line is an array, so each element is an entry. --whole-row stores the array as "
        "one entry.");
  if (options_.file.drops_rows && options_.force)
    add_warning("the table's ON CONFLICT clauses can drop rows, which still count as written.");
  if (totals_.expired > 0)
    add_warning(fmt::format("expired rows are left out ({} in all).", totals_.expired));
  return out;
}

}  // namespace ptwop::ctl
