#include "engine/channel/stamps.h"

#include <algorithm>

#include "base/limits.h"
#include "base/mutant.h"
#include "types/lww.h"

namespace ptwop::engine {

// The bits below the millisecond are chosen randomly at each start, so that two copies of a data
// folder are unlikely to give two nodes the same timestamp.
uint64_t Stamps::next_time(uint64_t last) const {
  const uint64_t wall = world_.wall_ms() << 16 | world_.stamp_tail;
  const uint64_t follow = time_max_ > last ? time_max_ + world_.stamp_tail : 0;
  if (PTWOP_MUTANT(time_by_clock)) return wall;
  return std::max(
      {last + world_.stamp_tail, wall, std::min(follow, wall + (limits::kOwnLeadMs << 16))});
}

void Stamps::note_compacted(const access::CompactOp& op) {
  forgotten_ = std::max(forgotten_, std::min(op.since_ms << 16, std::max(op.time, stamp_max_)));
}

uint64_t Stamps::unseen() const {
  if (membership_->readable()) return PTWOP_MUTANT(below_forgotten) ? 0 : forgotten_;
  uint64_t last = stamp_max_;
  for (const auto& [id, state] : lists_.all())
    if (state.record.name.writer == world_.me.key() && !state.record.name.control)
      last = std::max(last, state.record.time);
  return last;
}

void Stamps::note(std::span<const Bytes> ops) {
  uint64_t last = stamp_max_;
  for (const Bytes& op : ops) last = std::max(last, types::read_stamp(op).stamp);
  if (std::exchange(stamp_max_, last) != last) save();
}

void Stamps::save() {
  const Bytes row = be64(stamp_max_) + static_cast<char>(types::StateVersion::current);
  turn_.txn.put(Table::meta, meta_key(Meta::stamps, core_.number), row);
}

Result<bool> Stamps::load() {
  PTWOP_TRY(const auto row, core_.load_row(Meta::stamps));
  const bool known = row && row->size() >= 8;
  version_ = static_cast<types::StateVersion>(row && row->size() == 9 ? row->back() : 0);
  if (known)
    stamp_max_ = read_be64(*row);
  else
    save();
  return known;
}

}  // namespace ptwop::engine
