#include "sql/overlay.h"

#include <fmt/format.h>

#include <algorithm>

namespace ptwop::sql {
namespace {

constexpr size_t kWrittenMax = (32 << 20) / kPageBytes;
/// Ranges at most this far apart are merged, because the gap costs less than another range's
/// header.
constexpr size_t kGapMax = 12;

}  // namespace

void Overlay::begin(std::shared_ptr<const Pages> pages) {
  pages_ = std::move(pages);
  written_.clear();
  count_ = kept_ = pages_ ? pages_->count() : 0;
  failed.reset();
}

Result<Bytes> Overlay::page(uint32_t number) const {
  if (const auto found = written_.find(number); found != written_.end()) return found->second;
  if (number > kept_) return Bytes(kPageBytes, '\0');
  PTWOP_TRY(Bytes page, pages_->page(number));
  if (page.size() != kPageBytes)
    return fail(Code::corrupt, fmt::format("Page {} of the database has {} bytes instead of {}.",
                                           number, page.size(), kPageBytes));
  return page;
}

Result<void> Overlay::write(uint32_t number, BytesView page) {
  const auto [at, added] = written_.try_emplace(number);
  if (added && written_.size() > kWrittenMax) {
    written_.erase(at);
    return fail(Code::too_large,
                "A transaction may change at most 32 MiB of the database, so this one was rolled "
                "back. Split it into smaller transactions.");
  }
  at->second = page;
  count_ = std::max(count_, number);
  return {};
}

void Overlay::truncate(uint32_t count) {
  written_.erase(written_.upper_bound(count), written_.end());
  count_ = count;
  kept_ = std::min(kept_, count);
}

Result<bool> Overlay::schema_changed() const {
  constexpr size_t kCookieAt = 40, kCookieBytes = 4;  // https://sqlite.org/fileformat.html#dbhdr
  const auto written = written_.find(1);
  if (written == written_.end()) return false;
  if (pages_->count() == 0) return true;
  PTWOP_TRY(const Bytes before, pages_->page(1));
  return before.compare(kCookieAt, kCookieBytes, written->second, kCookieAt, kCookieBytes) != 0;
}

Result<Changes> Overlay::take_changes() {
  Changes out{count_, {}, {}};
  const uint32_t before = pages_ ? pages_->count() : 0;
  // A corrupt page can point far beyond the end of the file, and SQLite then writes there.
  if (count_ > uint64_t{before} + 2 * kWrittenMax)
    return fail(Code::corrupt,
                "The database is damaged: it would grow by pages that were never written.");
  // Pages that were truncated and then regrown are zeros here, but other replicas still have the
  // old content. So they must be part of the changes.
  for (uint32_t page = kept_; page++ < std::min(before, count_);)
    written_.try_emplace(page, kPageBytes, '\0');
  while (!written_.empty()) {  // free each page as it is converted, to limit peak memory
    auto node = written_.extract(written_.begin());
    Bytes old;
    if (node.key() <= before) {
      PTWOP_TRY(old, pages_->page(node.key()));
    }
    old.resize(kPageBytes);  // new pages start as zeros
    append_ranges(out.ranges, node.key(), old, std::move(node.mapped()));
  }
  return out;
}

void append_ranges(std::vector<Range>& out, uint32_t page, BytesView before, Bytes now) {
  const size_t first = out.size();
  for (size_t at = 0; at < now.size();) {
    const size_t from =
        static_cast<size_t>(std::mismatch(now.begin() + static_cast<std::ptrdiff_t>(at), now.end(),
                                          before.begin() + static_cast<std::ptrdiff_t>(at))
                                .first -
                            now.begin());
    if (from == now.size()) break;
    size_t end = from + 1;
    for (size_t i = end; i < now.size() && i - end <= kGapMax; ++i)
      if (now[i] != before[i]) end = i + 1;
    if (from == 0 && end == now.size() && out.size() == first) {
      out.push_back({page, 0, std::move(now)});
      return;
    }
    out.push_back({page, static_cast<uint32_t>(from), now.substr(from, end - from)});
    at = end;
  }
}

}  // namespace ptwop::sql
