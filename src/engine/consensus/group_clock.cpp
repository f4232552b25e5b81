#include "engine/consensus/group_clock.h"

#include <algorithm>

#include "engine/consensus/notice.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

/// The reading is saved after a tenth of the time that was left, within these bounds.
constexpr uint64_t kClockSaveMsMin = 1'000, kClockSaveMsMax = 60'000;
constexpr uint64_t kClockShareMs = 1'000;
/// Smaller differences are ignored. Otherwise voters could push each other ahead by rounding.
constexpr uint64_t kClockSlackMs = 100;
constexpr uint64_t kGroupTimeMsMax = uint64_t{1} << 53;

}  // namespace

Result<void> GroupClock::load(const raft::Core& core) {
  PTWOP_TRY(const auto stored, world_.ports.store.get(Table::meta, row_key(Meta::group_clock)));
  last_ = {};
  set(0);
  if (stored) {
    ipld::CborReader in(*stored);
    in.array(5);
    last_ = {in.unsigned_integer(), in.unsigned_integer()};
    time_ms_ = in.unsigned_integer();
    const uint64_t saved_at_ms = in.unsigned_integer();
    const BytesView clock_id = in.bytes();
    PTWOP_CHECK(in.finish("group time", Code::corrupt));
    if (!clock_id.empty() && clock_id == world_.ports.clock_id)
      at_ms_ = std::min(at_ms_, saved_at_ms);
  }
  // Format 3 stores no reading, and a stored one holds only for the log as it was then.
  if (last_ != core.log().last()) set(core.log().last_time_ms());
  last_ = core.log().last();
  return {};
}

void GroupClock::follow(const raft::Core& core) {
  const raft::Log& log = core.log();
  if (log.last() == last_) return;
  // A data entry from another leader may start a TTL at its timestamp, so the clock must go back to
  // it. Other entries start none, and a leader's own entries carry this clock's time.
  bool valid = log.has(last_);
  for (uint64_t index = last_.index + 1; valid && index <= log.last_index(); ++index) {
    const raft::Entry& entry = log.at(index);
    valid = entry.data.empty() || (core.is_leader() && entry.at.term == core.persistent().term);
  }
  if (!valid || now_ms() < log.last_time_ms()) set(log.last_time_ms());
  last_ = log.last();
  save();
}

void GroupClock::save() {
  const uint64_t now = world_.now_ms();
  time_ms_ += now - std::exchange(at_ms_, now);
  ipld::CborWriter out;
  out.array(5).unsigned_integer(last_.term).unsigned_integer(last_.index);
  out.unsigned_integer(time_ms_).unsigned_integer(at_ms_).bytes(world_.ports.clock_id);
  turn_.txn.put(Table::meta, row_key(Meta::group_clock), out.take());
}

uint64_t GroupClock::save_due_ms(uint64_t expiry_ms) const {
  return at_ms_ + std::clamp((when(expiry_ms) - at_ms_) / 10, kClockSaveMsMin, kClockSaveMsMax);
}

void GroupClock::share(const raft::Core& core, bool force) {
  if ((!force && world_.now_ms() < share_at_ms_) || !core.votes(world_.me.key()) ||
      now_ms() < core.log().last_time_ms() + kClockShareMs)
    return;
  share_at_ms_ = world_.now_ms() + kClockShareMs;
  ipld::CborWriter out;
  out.array(3).unsigned_integer(last_.term).unsigned_integer(last_.index);
  const Bytes payload = out.unsigned_integer(now_ms()).take();
  for (const raft::Id& id : core.members().voters)
    if (id != world_.me.key()) Notice{Notice::Kind::time, home_.order, payload}.send(core_, id);
}

void GroupClock::on_shared(BytesView payload) {
  ipld::CborReader in(payload);
  in.array(3);
  const raft::Point last{in.unsigned_integer(), in.unsigned_integer()};
  const uint64_t time_ms = in.unsigned_integer();
  if (!in.finish("group time") || time_ms > kGroupTimeMsMax)
    return world_.refuse("malformed_message");
  // Equal last entries imply equal logs, so the sender's invariant is also ours.
  if (last != last_ || time_ms < now_ms() + kClockSlackMs) return;
  set(time_ms);
  save();
}

}  // namespace ptwop::engine
