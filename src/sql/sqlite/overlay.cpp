#include "sql/sqlite/overlay.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/sqlite/free_memory.h"

namespace ptwop::sql {
namespace {

constexpr size_t kPagesInMemory = (32 << 20) / kPageBytes;
constexpr size_t kPagesPerMemoryCheck = (1 << 20) / kPageBytes;
/// Ranges at most this far apart are merged, because the gap costs less than another range's
/// header.
constexpr size_t kGapMax = 12;

}  // namespace

Capacity Capacity::for_queries(std::string folder) {
  static std::atomic<size_t> used = 0;
  return {.temp_pages = (size_t{1} << 30) / kPageBytes,
          .folder = std::move(folder),
          .shared_temp = &used};
}

Error Capacity::no_temp_space() const {
  const size_t mib = temp_pages * kPageBytes >> 20;
  if (shared_temp)
    return fail(Code::too_large,
                "The query needs more temporary space than is left of the {} MiB that all queries "
                "share. Sort or group fewer rows, or select fewer columns.",
                mib);
  return fail(Code::too_large,
              "The transaction needs more than {} MiB of temporary space for sorting or rollback. "
              "Select fewer rows, or split it into smaller transactions.{}",
              mib, folder.empty() ? "" : fmt::format(" {}", kLargerSchemaChange));
}

const std::string& Capacity::overflow_at(size_t pages) const {
  static const std::string none;
  static std::atomic<bool> is_memory_low = false;
  if (pages < kPagesPerMemoryCheck) return none;
  if (pages >= kPagesInMemory) return folder;
  if (pages % kPagesPerMemoryCheck == 0) is_memory_low = !check_free_memory(0);
  return is_memory_low ? folder : none;
}

void Overlay::begin(std::shared_ptr<const Pages> pages) {
  pages_ = std::move(pages);
  written_.truncate(0);
  count_ = kept_ = pages_ ? pages_->count() : 0;
  failed.reset();
}

Result<Bytes> Overlay::page(uint32_t number) const {
  if (written_.contains(number)) return written_.read(number);
  if (number > kept_) return Bytes(kPageBytes, '\0');
  PTWOP_TRY(Bytes page, pages_->page(number));
  if (page.size() != kPageBytes)
    return fail(Code::corrupt, "Page {} of the database has {} bytes instead of {}.", number,
                page.size(), kPageBytes);
  return page;
}

Result<void> Overlay::write(uint32_t number, BytesView page) {
  if (written_.size() >= capacity.written_pages && !written_.contains(number)) {
    if (auto error = capacity.too_many_pages ? capacity.too_many_pages() : std::nullopt)
      return *error;
    return fail(Code::too_large,
                "A transaction may change at most {} MiB of the database, so this one was rolled "
                "back. Split it into smaller transactions. {}",
                capacity.written_pages * kPageBytes >> 20, kLargerSchemaChange);
  }
  // The daemon's own work has no limit on pages, and is not refused.
  if (capacity.written_pages < UINT32_MAX && (written_.size() + 1) % kPagesPerMemoryCheck == 0 &&
      !written_.contains(number))
    PTWOP_CHECK(check_free_memory(0));
  PTWOP_CHECK(written_.write(number, 0, page, capacity.overflow_at(written_.size())));
  count_ = std::max(count_, number);
  return {};
}

void Overlay::truncate(uint32_t count) {
  written_.truncate(uint64_t{count} + 1);
  count_ = count;
  kept_ = std::min(kept_, count);
}

Result<bool> Overlay::schema_changed() const {
  constexpr size_t kCookieAt = 40, kCookieBytes = 4;  // https://sqlite.org/fileformat.html#dbhdr
  if (!written_.contains(1)) return false;
  if (pages_->count() == 0) return true;
  PTWOP_TRY(const Bytes before, pages_->page(1));
  PTWOP_TRY(const Bytes now, written_.read(1));
  return before.compare(kCookieAt, kCookieBytes, now, kCookieAt, kCookieBytes) != 0;
}

Result<Changes> Overlay::take_changes() {
  Changes out{count_, {}, {}};
  const uint32_t before = pages_ ? pages_->count() : 0;
  // A corrupt page can point far beyond the end of the file, and SQLite then writes there.
  if (count_ > uint64_t{before} + 2 * std::max(kPagesInMemory, written_.size()))
    return fail(Code::corrupt,
                "The database is damaged: it would grow by pages that were never written.");
  if (written_.size() > capacity.range_pages) {
    out.written = written_.numbers();
    const auto database = std::make_shared<Overlay>();
    database->pages_ = pages_;
    database->written_ = std::exchange(written_, {});
    database->count_ = count_;
    database->kept_ = kept_;
    out.database = database;
    return out;
  }
  // Pages that were truncated and then regrown are zeros here, but other replicas still have the
  // old content. So they must be part of the changes.
  for (uint32_t page = kept_; page++ < std::min(before, count_);)
    if (!written_.contains(page)) PTWOP_CHECK(written_.write(page, 0, {}, {}));
  while (written_.size() > 0) {  // free each page as it is converted, to limit peak memory
    PTWOP_TRY(auto page, written_.take_first());
    Bytes old;
    if (page.first <= before) {
      PTWOP_TRY(old, pages_->page(page.first));
    }
    old.resize(kPageBytes);  // new pages start as zeros
    append_ranges(out.ranges, page.first, old, std::move(page.second));
  }
  return out;
}

void append_ranges(std::vector<Range>& out, uint32_t page, BytesView before, Bytes now) {
  for (size_t at = 0; at < now.size();) {
    const char* const bytes = now.data();
    const auto from = static_cast<size_t>(
        std::mismatch(bytes + at, bytes + now.size(), before.data() + at).first - bytes);
    if (from == now.size()) break;
    size_t end = from + 1;
    for (size_t i = end; i < now.size() && i - end <= kGapMax; ++i)
      if (now[i] != before[i]) end = i + 1;
    if (from == 0 && end == now.size()) return out.push_back({page, 0, std::move(now)});
    out.push_back({page, static_cast<uint32_t>(from), now.substr(from, end - from)});
    at = end;
  }
}

}  // namespace ptwop::sql
