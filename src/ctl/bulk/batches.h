// Reads the input of `load` or `.import` as batches of operations. Every pass over the same rows
// yields the same batches, which lets a repeated load use the same idempotency keys.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "ctl/bulk/csv_table.h"
#include "ctl/bulk/duplicates.h"
#include "ctl/bulk/table_rows.h"

namespace ptwop::ctl {

struct LoadBatch {
  std::string ops;                  ///< JSON operations, separated by commas.
  std::vector<size_t> lines;        ///< For each operation, the line of its row.
  std::vector<uint64_t> positions;  ///< For each, the --skip that continues after it.
};

struct LoadTotals {
  uint64_t rows = 0;            ///< Rows that are in a batch.
  uint64_t expired = 0;         ///< Rows that were left out because they have expired.
  Bytes digest;                 ///< A hash of all batches.
  Duplicates duplicates;        ///< Rows that replace an earlier row.
  std::optional<RowForm> form;  ///< Unset for JSON without rows.
};

class LoadInput {
 public:
  using BatchVisitor = std::function<Result<void>(LoadBatch batch)>;

  /// Reads the whole input and checks every row. `options` must outlive the result. Errors name the
  /// line and the remedy, and include the findings that refuse a load without --force. `columns`
  /// are those of an existing SQL table.
  static Result<LoadInput> check(const LoadOptions& options, ChannelKind kind,
                                 ImportColumns columns = {});

  /// Reads the input again. Fails if `visit` does, or if the rows differ from those checked.
  Result<void> read(const BatchVisitor& visit) const;
  const LoadTotals& totals() const { return totals_; }
  const std::optional<CsvTable>& csv() const { return table_; }
  /// How the input is understood. Once it has passed the check, all are to be shown as warnings.
  LoadFindings findings() const;
  /// An error about a row. In an array, where rows can share a line, it also has `number`, from 1.
  Error row_error(size_t line, uint64_t number, std::string_view what) const;

 private:
  LoadInput(const LoadOptions& options, ChannelKind kind);
  LoadFinding repeated_key() const;
  /// The pass that checks the rows has a `report`.
  Result<LoadTotals> pass(CellReport* report, const BatchVisitor& visit) const;

  const LoadOptions& options_;
  ChannelKind kind_;
  int64_t now_ms_;  ///< Decides in all passes which rows have expired.
  std::optional<CsvTable> table_;
  std::vector<ImportColumn> columns_;   ///< Of a SQL table.
  JsonShape shape_ = JsonShape::lines;  ///< `either` is read as an array.
  LoadTotals totals_;
  CellReport report_;
};

}  // namespace ptwop::ctl
