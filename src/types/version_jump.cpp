#include "types/version_jump.h"

#include <algorithm>

#include "types/consensus_type.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

/// The jump if the wall clock is behind the group's numbers, and therefore wrong.
constexpr uint64_t kBlindJump = uint64_t{1} << 24;
/// Later clock readings are clamped, which leaves room for 2^45 writes below 2^53.
constexpr uint64_t kJumpClockMsMax = ((uint64_t{1} << 53) - (uint64_t{1} << 45)) / 1000;

/// The row 'j' of Space::index. A restore in format 3 left it unchanged.
struct Jumps {
  uint64_t clock_us = 0;  ///< Where the last jump led, without the lead; 0 if there was none.
  uint64_t skipped = 0;   ///< The number of versions that the jumps skipped.
};

Result<Jumps> read_jumps(const StateReader& state) {
  PTWOP_TRY(const auto stored, state.get(Space::index, "j"));
  if (!stored) return Jumps{};
  if (stored->size() != 16) return corrupt_state("order");
  return Jumps{read_be64(*stored), read_be64(BytesView(*stored).substr(8))};
}

}  // namespace

Result<uint64_t> plan_version_jump(State& state, uint64_t last_index, uint64_t wall_ms) {
  PTWOP_TRY(const uint64_t version, last_write_version(state));
  PTWOP_TRY(const Jumps before, read_jumps(state));
  const uint64_t last = std::max(version, last_index);
  const uint64_t clock_us = std::min(wall_ms, kJumpClockMsMax) * 1000;
  // A restore in format 3 added kRestartGap to the group's numbers, which can put them ahead of
  // the clock. Keep that lead, so that a later restore of the same copy still gets a higher number.
  const uint64_t lead = before.clock_us && last > before.clock_us
                            ? (last - before.clock_us) / kRestartGap * kRestartGap
                            : 0;
  const uint64_t next = clock_us + lead > last ? clock_us + lead : last + kBlindJump;
  const uint64_t skipped = before.skipped + (next - version);
  PTWOP_CHECK(state.put(Space::index, "j", be64(next - lead) + be64(skipped)));
  return next;
}

Result<uint64_t> last_held_version(const StateReader& state) {
  PTWOP_TRY(const uint64_t version, last_write_version(state));
  PTWOP_TRY(const auto restart, last_forced_restart(state));
  return restart && restart->first == version ? restart->version : version;
}

Result<uint64_t> count_writes(const StateReader& state) {
  PTWOP_TRY(const uint64_t version, last_write_version(state));
  PTWOP_TRY(const Jumps jumps, read_jumps(state));
  return (version - jumps.skipped) % kRestartGap;
}

}  // namespace ptwop::types
