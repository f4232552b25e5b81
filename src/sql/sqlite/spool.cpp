#include "sql/sqlite/spool.h"

#include <algorithm>
#include <utility>

#include "sql/sqlite/statement.h"

namespace ptwop::sql {

bool Spool::add(sqlite3_stmt* row, const Bounds& bounds) {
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

Result<void> Spool::read_row(std::string& out) {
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

Result<bool> Spool::append_page(const Bounds& bounds, std::string& out) {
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

}  // namespace ptwop::sql
