#include "engine/replica/crdt_channel.h"

#include <algorithm>

#include "engine/lists/periods.h"

namespace ptwop::engine {

Result<void> CrdtChannel::load() {
  PTWOP_CHECK(MemberChannel::load());
  compactor_.start();
  PTWOP_CHECK(writer_.redating().load());
  return indexer_.load();
}

void CrdtChannel::tick() {
  MemberChannel::tick();
  if (!core_.quarantine) ephemerals_.tick();
}

uint64_t CrdtChannel::due_ms() const {
  if (core_.quarantine) return UINT64_MAX;
  return std::min({MemberChannel::due_ms(), ephemerals_.due_ms(), indexer_.due_ms(),
                   writer_.redating().due_ms(), applier_.conflicts().due_ms(),
                   core_.carries() ? compactor_.due_ms() : UINT64_MAX});
}

void CrdtChannel::apply() {
  writer_.close_node();
  if (!core_.quarantine) core_.break_if_failed(writer_.redating().advance());
  MemberChannel::apply();
  if (!core_.quarantine) indexer_.advance();
  if (core_.quarantine || !core_.is_derived()) return;
  const uint64_t purged_ms = last_purge_ms(*core_.membership, core_.world.trusted_ms());
  if (compactor_.has_swept(purged_ms)) derived_.purge(purged_ms);
}

void CrdtChannel::show() {
  MemberChannel::show();
  // Once a bulk fetch is applied in full, the rows can be derived in key order, which is faster.
  if (core_.bulk.jobs() == 0 && !applier_.behind() &&
      std::exchange(applier_.journal().has_news, false))
    core_.world.on_journal_news(core_.view);
}

Result<void> CrdtChannel::hand_over(const list::PublicKey& next) {
  // Release ephemeral documents owned under the old key: their connections are closed.
  ephemerals_.release_unowned();
  return MemberChannel::hand_over(next);
}

bool CrdtChannel::peer_has(std::string_view peer, const list::At& at) const {
  const auto has = [&](const auto& end) {
    return MemberChannel::peer_has(peer, {end.first, end.second});
  };
  const auto replacements = writer_.redating().replacements(at);
  return MemberChannel::peer_has(peer, at) && replacements &&
         std::ranges::all_of(*replacements, has);
}

// Nodes from a member whose clock is ahead are covered too.
uint64_t CrdtChannel::purge_time_ms() const {
  const uint64_t wall_ms = core_.world.wall_ms();
  return std::clamp(stamps_.time_max() >> 16, wall_ms, wall_ms + limits::kFutureMs) + 1;
}

// Writers that are online need a moment for their excerpts, which are then scanned in turn.
bool CrdtChannel::is_purged(uint64_t before_ms) const {
  constexpr uint64_t kExcerptWaitMs = 15'000;
  const auto goes_soon = [](const RetainedList& list) {
    return list.why == retained::kWriterAway || list.why == retained::kPending;
  };
  return compactor_.has_swept(before_ms) && applier_.conflicts().is_purged(before_ms) &&
         (!core_.talk.online() || core_.world.wall_ms() >= before_ms + kExcerptWaitMs ||
          std::ranges::none_of(staying(), goes_soon));
}

}  // namespace ptwop::engine
