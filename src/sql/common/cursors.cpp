#include "sql/common/cursors.h"

#include <sqlite3.h>

#include <utility>

namespace ptwop::sqldb {
namespace {

constexpr size_t kCursorBytes = 16;
constexpr size_t kCursorsMax = 32;  ///< For each kind of owner.
/// A sorted query holds about 2 MiB of SQLite's heap. Above kScarceHeapBytes fewer cursors stay
/// open, so that abandoned ones do not make other queries fail.
constexpr size_t kCursorsMaxIfScarce = 8;
constexpr sqlite3_int64 kScarceHeapBytes = 32 << 20;
constexpr uint64_t kCursorIdleMs = 60'000, kCursorSweepMs = 5'000;
constexpr std::string_view kCursorPrefix = R"(,"cursor":")", kCursorSuffix = R"("})";

}  // namespace

/// The caller must hold `mutex_`.
bool Cursors::close_oldest_if_full(CursorOwner::Kind kind) {
  size_t count = 0;
  auto oldest = open_.end();
  for (auto at = open_.begin(); at != open_.end(); ++at) {
    if (at->second.owner.kind != kind) continue;
    if (count++ == 0 || at->second.sequence < oldest->second.sequence) oldest = at;
  }
  const bool scarce = sqlite3_memory_used() > kScarceHeapBytes;
  if (count < (scarce ? kCursorsMaxIfScarce : kCursorsMax)) return false;
  open_.erase(oldest);
  return true;
}

void Cursors::add(const CursorOwner& owner, std::unique_ptr<OpenQuery> query,
                  std::string& response) {
  const std::string cursor = hex(ports_.entropy.bytes(kCursorBytes));
  response.pop_back();
  response.append(kCursorPrefix).append(cursor).append(kCursorSuffix);
  const std::scoped_lock lock(mutex_);
  while (close_oldest_if_full(owner.kind)) continue;
  open_[cursor] = {owner, std::move(query), ports_.clock.mono_ms() + kCursorIdleMs, ++added_};
  if (!std::exchange(timer_set_, true)) ports_.after(kCursorSweepMs, [this] { close_expired(); });
}

std::string Cursors::remove_from(std::string& response) {
  constexpr size_t kTailBytes = kCursorPrefix.size() + 2 * kCursorBytes + kCursorSuffix.size();
  if (response.size() <= kTailBytes) return {};
  const size_t from = response.size() - kTailBytes;
  const std::string_view tail = std::string_view(response).substr(from);
  std::string cursor(tail.substr(kCursorPrefix.size(), 2 * kCursorBytes));
  if (!tail.starts_with(kCursorPrefix) || !tail.ends_with(kCursorSuffix) ||
      cursor.find_first_not_of("0123456789abcdef") != std::string::npos)
    return {};
  response.replace(from, kTailBytes, "}");
  return cursor;
}

Result<std::unique_ptr<OpenQuery>> Cursors::take(const CursorOwner& owner,
                                                 const std::string& cursor) {
  const std::scoped_lock lock(mutex_);
  const auto found = open_.find(cursor);
  if (found == open_.end() || found->second.owner != owner)
    return fail(Code::not_found,
                "This cursor is not open. A cursor works once, and closes after 60 s without use, "
                "when 32 newer ones are open (8 if memory is short), or when the daemon stops. "
                "Run the query again.");
  return std::move(open_.extract(found).mapped().query);
}

Result<std::string> Cursors::page(const CursorOwner& owner, std::unique_ptr<OpenQuery> query,
                                  const sql::Bounds& bounds) {
  std::string out = "{";
  PTWOP_TRY(const bool more, query->append_page(bounds, out));
  out += '}';
  if (more) add(owner, std::move(query), out);
  return out;
}

void Cursors::clear() {
  const std::scoped_lock lock(mutex_);
  open_.clear();
}

void Cursors::close_expired() {
  const std::scoped_lock lock(mutex_);
  const uint64_t now = ports_.clock.mono_ms();
  std::erase_if(open_, [now](const auto& item) { return now >= item.second.expires_ms; });
  timer_set_ = !open_.empty();
  if (timer_set_) ports_.after(kCursorSweepMs, [this] { close_expired(); });
}

}  // namespace ptwop::sqldb
