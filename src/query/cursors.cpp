#include "query/cursors.h"

#include <utility>

namespace ptwop::query {
namespace {

constexpr size_t kCursorBytes = 16;
constexpr size_t kCursorsMax = 32;  ///< For the unix socket, and as many for all tokens together.
constexpr uint64_t kCursorIdleMs = 60'000, kCursorSweepMs = 5'000;

}  // namespace

std::string Cursors::add(const std::string& owner, std::unique_ptr<OpenQuery> query) {
  const std::scoped_lock lock(mutex_);
  size_t count = 0;
  auto oldest = open_.end();
  for (auto at = open_.begin(); at != open_.end(); ++at) {
    if (at->second.owner.empty() != owner.empty()) continue;
    if (count++ == 0 || at->second.sequence < oldest->second.sequence) oldest = at;
  }
  if (count >= kCursorsMax) open_.erase(oldest);
  std::string cursor = hex(ports_.entropy.bytes(kCursorBytes));
  open_[cursor] = {owner, std::move(query), ports_.clock.mono_ms() + kCursorIdleMs, ++added_};
  if (!std::exchange(timer_set_, true)) ports_.after(kCursorSweepMs, [this] { close_expired(); });
  return cursor;
}

std::unique_ptr<OpenQuery> Cursors::take(const std::string& owner, const std::string& cursor) {
  const std::scoped_lock lock(mutex_);
  const auto found = open_.find(cursor);
  if (found == open_.end() || found->second.owner != owner) return nullptr;
  return std::move(open_.extract(found).mapped().query);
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

}  // namespace ptwop::query
