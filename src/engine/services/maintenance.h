// Periodic housekeeping: keeps the trusted clock up to date, deletes expired idempotency keys, and
// logs counts of rejected peer data.
#pragma once
#include <fmt/format.h>

#include <utility>

#include "base/limits.h"
#include "base/log.h"
#include "engine/common/records.h"
#include "engine/turn/world.h"

namespace ptwop::engine {

class Maintenance {
 public:
  explicit Maintenance(World& world) : world_(world) {}

  void tick() {
    sweep_requests();
    log_refusals();
  }

  /// Call in every turn. Saves the trusted clock when that is due, and logs its jumps.
  void update_clock() {
    if (world_.trusted_clock.update()) save_clock();
    const auto jump = world_.trusted_clock.jump();
    const bool was_in_jump = std::exchange(in_jump_, jump.has_value());
    if (jump && !was_in_jump)
      log::warn(
          "engine",
          "the clock jumped forward, or the daemon was off: nothing is erased by the new time "
          "until another member's clock or uptime confirms it",
          {{"ahead_s", jump->ahead_ms / 1000}, {"uptime_left_s", jump->left_ms / 1000}});
    if (!jump && was_in_jump) log::info("engine", "the clock is trusted again");
  }

  void save_clock() {
    world_.turn.txn.put(Table::meta, meta_key(Meta::trusted_clock), world_.trusted_clock.save());
  }

 private:
  static constexpr uint64_t kRequestSweepMs = 60'000, kRefusalsLogMs = 60'000;
  static constexpr size_t kRequestSweepMax = 10'000;

  void sweep_requests() {
    const uint64_t now = world_.now_ms();
    if (now < sweep_at_ms_) return;
    sweep_at_ms_ = now + kRequestSweepMs;
    const uint64_t wall = world_.trusted_ms();
    size_t seen = 0;
    const Bytes requests = meta_key(Meta::request);
    Bytes last;
    const auto ok = world_.ports.store.scan(
        Table::meta, sweep_from_.empty() ? requests : sweep_from_, after_prefix(requests), false,
        [&](BytesView key, BytesView value) {
          const auto expired = [wall](BytesView bytes) {
            const auto record = decode_request(bytes);
            return !record || record->wall_ms + limits::kRequestKeptMs < wall;
          };
          // Read it again: this turn may have rewritten the record.
          const auto now_there = world_.turn.txn.get(Table::meta, key);
          if (expired(value) && now_there && *now_there && expired(**now_there))
            world_.turn.txn.erase(Table::meta, key);
          last = Bytes(key);
          return ++seen < kRequestSweepMax;
        });
    const bool more = ok && seen == kRequestSweepMax;
    sweep_from_ = more ? last : Bytes{};
    if (more) sweep_at_ms_ = now;
  }

  // Logs at most one line per minute, however much is rejected.
  void log_refusals() {
    const uint64_t now = world_.now_ms();
    if (now < refusals_at_ms_ || world_.stats.refused == refused_logged_) return;
    refusals_at_ms_ = now + kRefusalsLogMs;
    std::string kinds;
    for (const auto& [kind, count] : world_.stats.refused)
      if (const uint64_t fresh = count - refused_logged_[kind]; fresh > 0)
        kinds += fmt::format("{}{}={}", kinds.empty() ? "" : " ", kind, fresh);
    refused_logged_ = world_.stats.refused;
    log::warn("engine", "rejected data from peers", {{"kinds", kinds}});
  }

  World& world_;
  bool in_jump_ = false;
  uint64_t sweep_at_ms_ = 0;
  Bytes sweep_from_;
  uint64_t refusals_at_ms_ = 0;
  std::map<std::string, uint64_t> refused_logged_;
};

}  // namespace ptwop::engine
