// Stores the rows that a statement returns beyond its first page. The statement can then run to its
// end at once, and its transaction can go on while the client reads the rows.
#pragma once
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "sql/sqlite/bounds.h"
#include "sql/sqlite/handle.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/temp_file.h"

namespace ptwop::sql {

/// Not thread-safe. All calls to add() must precede the first call to append_page().
class Spool {
 public:
  /// The rows count against Capacity::for_queries(), and overflow to a file in `folder`.
  explicit Spool(std::string folder) : capacity_(Capacity::for_queries(std::move(folder))) {}

  /// Adds the statement's current row. Returns false if this or an earlier row could not be stored;
  /// append_page() then reports why.
  bool add(sqlite3_stmt* row, const Bounds& bounds) {
    if (failed_) return false;
    if (columns_.empty()) append_columns(columns_, row);
    std::string line;
    const bool fits = append_row(line, row, 2 * bounds.bytes);
    const auto stored = fits ? file_.write(file_.size(), line += '\n') : row_too_large();
    if (stored) return true;
    failed_ = stored.error();
    (void)file_.truncate(0);  // frees the space for other cursors
    return false;
  }

  /// Whether add() was called.
  bool used() const { return !columns_.empty(); }

  /// Appends the next rows as `"columns":[…],"rows":[[…],…],"more":…` and returns `more`.
  /// Errors: too_large, disk_full, internal.
  Result<bool> append_page(const Bounds& bounds, std::string& out) {
    if (failed_) return *failed_;
    out += columns_ + R"(,"rows":[)";
    const size_t begun = out.size();
    for (size_t rows = 0;
         read_ < file_.size() && rows < bounds.rows && out.size() - begun < bounds.bytes; ++rows) {
      const size_t whole = out.size();
      const uint64_t row_start = read_;
      if (rows > 0) out += ',';
      PTWOP_CHECK(read_row(out));
      if (out.size() - begun <= 2 * bounds.bytes || rows == 0) continue;
      out.resize(whole);  // a large row gets a page of its own
      read_ = row_start;
      break;
    }
    const bool more = read_ < file_.size();
    out += more ? R"(],"more":true)" : R"(],"more":false)";
    return more;
  }

 private:
  Result<void> read_row(std::string& out) {
    for (bool ended = false; !ended;) {
      const size_t offset = read_ % kPageBytes;
      if (std::exchange(block_number_, read_ / kPageBytes) != read_ / kPageBytes) {
        PTWOP_TRY(block_, file_.block_at(read_));
      }
      const size_t end = std::min(block_.find('\n', offset), kPageBytes);
      ended = end < kPageBytes;
      out.append(block_, offset, end - offset);
      read_ += end - offset + (ended ? 1 : 0);
    }
    return {};
  }

  const Capacity capacity_;
  std::string columns_;
  TempFile file_{capacity_, *capacity_.shared_temp};  ///< One line of JSON per row.
  uint64_t read_ = 0;
  Bytes block_;  ///< The block that was read last.
  uint64_t block_number_ = UINT64_MAX;
  std::optional<Error> failed_;
};

}  // namespace ptwop::sql
