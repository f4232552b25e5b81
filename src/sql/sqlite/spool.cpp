#include "sql/sqlite/spool.h"

#include <algorithm>
#include <utility>

#include "sql/sqlite/statement.h"

namespace ptwop::sql {

void Spool::release() {
  *capacity_.shared_temp -= blocks_.size();
  blocks_.truncate(0);
}

bool Spool::add(sqlite3_stmt* row, const Bounds& bounds) {
  if (failed_) return false;
  if (columns_.empty()) append_columns(columns_, row);
  const auto stored = store(row, bounds);
  if (stored) return true;
  failed_ = stored.error();
  release();
  return false;
}

Result<void> Spool::store(sqlite3_stmt* row, const Bounds& bounds) {
  std::string line;
  if (!append_row(line, row, 2 * bounds.bytes)) return row_too_large();
  line += '\n';
  std::atomic<size_t>& used = *capacity_.shared_temp;
  for (BytesView rest = line; !rest.empty();) {
    if (used >= capacity_.temp_pages) return capacity_.no_temp_space();
    const size_t offset = size_ % kPageBytes, bytes = std::min(rest.size(), kPageBytes - offset);
    const size_t before = blocks_.size();
    PTWOP_CHECK(blocks_.write(static_cast<uint32_t>(size_ / kPageBytes), offset,
                              rest.substr(0, bytes), capacity_.overflow_at(used)));
    used += blocks_.size() - before;
    size_ += bytes;
    rest.remove_prefix(bytes);
  }
  return {};
}

Result<void> Spool::read_row(std::string& out) {
  for (bool ended = false; !ended;) {
    const size_t offset = read_ % kPageBytes;
    if (std::exchange(block_number_, read_ / kPageBytes) != read_ / kPageBytes) {
      PTWOP_TRY(block_, blocks_.read(static_cast<uint32_t>(block_number_)));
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
  for (size_t rows = 0; read_ < size_ && rows < bounds.rows && out.size() - begun < bounds.bytes;
       ++rows) {
    const size_t whole = out.size();
    const uint64_t row_start = read_;
    if (rows > 0) out += ',';
    PTWOP_CHECK(read_row(out));
    if (out.size() - begun <= 2 * bounds.bytes || rows == 0) continue;
    out.resize(whole);  // a large row gets a page of its own
    read_ = row_start;
    break;
  }
  const bool more = read_ < size_;
  out += more ? R"(],"more":true)" : R"(],"more":false)";
  return more;
}

}  // namespace ptwop::sql
