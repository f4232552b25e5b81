#include "engine/turn/trusted_clock.h"

#include <algorithm>

#include "base/limits.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kJumpMs = 86'400'000;
/// A crash loses the uptime since the last save. During a jump, that is at most a tenth of the run,
/// so that a daemon that crashes often still gets its clock confirmed.
constexpr uint64_t kJumpSaveMsMin = 1'000, kUptimeSaveMs = 600'000, kSavesPerRun = 10;
/// Four numbers of 8 bytes and a flag. The wall clock follows, except in earlier formats.
constexpr size_t kSavedClockBytes = 33;

bool is_far_ahead(uint64_t time_ms, uint64_t of_ms) {
  return time_ms > of_ms && time_ms - of_ms > kJumpMs;
}

}  // namespace

TrustedClock::TrustedClock(const Clock& clock, uint64_t trust_after_ms)
    : clock_(clock), trust_after_ms_(trust_after_ms) {
  load({}, clock.wall_ms());
}

void TrustedClock::load(BytesView saved, uint64_t fallback_ms) {
  updated_ms_ = clock_.mono_ms();
  confirm(fallback_ms, fallback_ms);
  if (saved.size() >= kSavedClockBytes) {
    for (uint64_t* field : {&confirmed_ms_, &candidate_ms_, &waited_ms_, &behind_ms_}) {
      *field = read_be64(saved);
      saved.remove_prefix(8);
    }
    partly_confirmed_ = saved.front() != 0;
    clock_.note_passed(saved.size() > 8 ? read_be64(saved.substr(1)) : confirmed_ms_);
  }
  update();
}

Bytes TrustedClock::save() {
  saved_ms_ = updated_ms_;
  saved_in_jump_ = jump().has_value();
  Bytes out;
  for (const uint64_t field : {confirmed_ms_, candidate_ms_, waited_ms_, behind_ms_})
    append_be64(out, field);
  out += partly_confirmed_ ? '\1' : '\0';
  append_be64(out, clock_.wall_ms());
  return out;
}

void TrustedClock::confirm(uint64_t time_ms, uint64_t wall_ms) {
  confirmed_ms_ = time_ms;
  candidate_ms_ = wall_ms;
  waited_ms_ = behind_ms_ = 0;
  partly_confirmed_ = is_far_ahead(wall_ms, time_ms);
}

bool TrustedClock::update() {
  const uint64_t mono = clock_.mono_ms(), wall = clock_.wall_ms(), elapsed = mono - updated_ms_;
  updated_ms_ = mono;
  if (trust_after_ms_ == 0) {
    confirm(wall, wall);
    return false;
  }
  confirmed_ms_ += elapsed;
  candidate_ms_ += elapsed;
  if (is_far_ahead(confirmed_ms_, wall)) {
    // Usually a machine without a clock battery, whose clock will be set in a moment. If it lasts,
    // the confirmed time was wrong, and must not vouch for another jump.
    behind_ms_ += elapsed;
    if (behind_ms_ >= trust_after_ms_) confirm(wall, wall);
  } else {
    behind_ms_ = 0;
    waited_ms_ += elapsed;
    candidate_ms_ = std::min(candidate_ms_, wall);
    // A new jump waits for a whole period. A further jump waits for the next period, so that it
    // neither profits from this one nor postpones its end.
    if (is_far_ahead(wall, confirmed_ms_) && !is_far_ahead(candidate_ms_, confirmed_ms_)) {
      candidate_ms_ = wall;
      waited_ms_ = 0;
    }
    if (!is_far_ahead(wall, confirmed_ms_)) partly_confirmed_ = false;
    if (waited_ms_ >= trust_after_ms_) confirm(candidate_ms_, wall);
  }
  const uint64_t unsaved_ms = mono - saved_ms_;
  if (!is_far_ahead(wall, confirmed_ms_)) return saved_in_jump_ || unsaved_ms >= kUptimeSaveMs;
  return unsaved_ms >=
         std::clamp((mono - started_ms_) / kSavesPerRun, kJumpSaveMsMin, kUptimeSaveMs);
}

void TrustedClock::on_member_clock(uint64_t wall_ms) {
  const uint64_t wall = clock_.wall_ms();
  if (std::max(wall, wall_ms) - std::min(wall, wall_ms) > limits::kFutureMs) return;
  updated_ms_ = clock_.mono_ms();
  confirm(wall, wall);
}

uint64_t TrustedClock::now_ms() const {
  const uint64_t wall = clock_.wall_ms(), confirmed = confirmed_now_ms();
  return trust_after_ms_ > 0 && is_far_ahead(wall, confirmed) ? confirmed : wall;
}

uint64_t TrustedClock::latest_ms() const {
  return std::max(clock_.wall_ms(), trust_after_ms_ > 0 ? confirmed_now_ms() : 0);
}

std::optional<TrustedClock::Jump> TrustedClock::jump() const {
  const uint64_t wall = clock_.wall_ms(), confirmed = confirmed_now_ms();
  if (trust_after_ms_ == 0 || !is_far_ahead(wall, confirmed)) return std::nullopt;
  const bool observed = is_far_ahead(candidate_ms_, confirmed_ms_);
  return Jump{wall - confirmed, trust_after_ms_ - (observed ? waited_ms_ : 0)};
}

}  // namespace ptwop::engine
