// Turns a row into an operation of kv.batch, doc.batch, log.batch or count.batch.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "ctl/bulk/row_form.h"
#include "ctl/csv/cell_rule.h"

namespace ptwop::ctl {

struct RowEntry {
  std::string key;  ///< Empty for a log.
  json::Value value;
  int64_t expires_ms = 0;  ///< 0: never.
  /// The fields that are not stored, if the row has a dump's field names but cannot be from one.
  std::vector<json::Member> left_out;

  bool expired(int64_t now_ms) const { return expires_ms != 0 && expires_ms <= now_ms; }
};

/// Takes the row apart. The error says what is wrong with it, without its line.
Result<RowEntry> entry_of_row(json::Value&& row, const RowForm& form);
/// Fails if the daemon would refuse the entry whatever the channel holds.
Result<void> check_entry(const RowEntry& entry, ChannelKind kind, bool from_csv);
/// Reports each field with a number that has more digits than are stored.
void report_rounded(const RowEntry& entry, size_t line, CellReport& report);
/// Reports each field in `entry.left_out`.
void report_left_out(const RowEntry& entry, size_t line, CellReport& report);
/// The operation as JSON text. Fails if it is too large for a request.
Result<std::string> operation_text(const RowEntry& entry, ChannelKind kind);
/// Returns `op`, unless it is too large for a request.
Result<std::string> within_request(std::string op);
/// Fails if the value is nested too deeply for a request.
Result<void> check_depth(const json::Value& value);
/// Whether `op` may join a batch that has `rows` operations in `bytes` of JSON.
bool fits_in_batch(size_t rows, size_t bytes, std::string_view op, ChannelKind kind);

}  // namespace ptwop::ctl
