// The part of Applier that reports what clients cannot learn from the lists. The change feed reads
// neither erased nodes nor side lists, so followers are reset where those change a value.
#include "engine/channel/applier.h"

#include "base/log.h"
#include "engine/channel/row_snapshot.h"
#include "engine/channel/source.h"

namespace ptwop::engine {

void Applier::note_traceless(uint64_t until_ms) {
  if (until_ms == 0) return;
  // Followers may have read the current value before its time has come: in the same millisecond, or
  // because the clock was set back. Only a different value resets them again.
  if (traceless_ms_ == core_.view->traceless_ms) until_ms = std::max(until_ms, traceless_ms_ + 1);
  if (until_ms <= traceless_ms_) return;
  traceless_ms_ = until_ms;
  save_traceless();
}

void Applier::save_traceless() {
  turn_.txn.put(Table::meta, meta_key(Meta::traceless, core_.number),
                be64(traceless_ms_) + be64(reset_ms_));
}

// After the clock was set back, cursors carry a later time than the present.
void Applier::reset_followers() {
  constexpr uint64_t kReadMs = 1'000;  // A follower reads the clock shortly after it gets its view.
  const uint64_t wall_ms = world_.wall_ms();
  note_traceless(wall_ms < core_.feed.read_ms() ? core_.feed.read_ms() + kReadMs : wall_ms + 1);
  if (std::exchange(reset_ms_, traceless_ms_) != traceless_ms_) save_traceless();
}

Result<void> Applier::apply_observed(const list::Node& node, const std::vector<Bytes>& ops,
                                     const std::function<void()>& apply) {
  ChannelState rows = state();
  PTWOP_TRY(const RowSnapshot before,
            RowSnapshot::take(*core_.type(), rows, node, ops, {world_.wall_ms()}));
  apply();
  PTWOP_TRY(const RowChanges changes, before.compare(rows, *make_source(nullptr)));
  note_traceless(changes.expired_ms);
  if (!changes.visible) return {};
  reset_followers();
  note_arrival(node);
  return {};
}

void Applier::note_other_branch(const list::Node& node) {
  core_.break_if_failed(again_.each(node.id, node.number, [&](const list::Node& copy) {
    if (!is_copy_of(copy, node)) reset_followers();
  }));
}

void Applier::note_change(const types::CrdtType& type, const types::OpId& id, BytesView op) const {
  if (!core_.feed.is_watched()) return;
  const auto read = type.read(op);
  if (!read) return;
  core_.feed.note_changed(type.place_name(type.row_of(id, *read)));
  if (!type.hidden_prefix(*read).empty()) core_.feed.note_all_changed();
}

void Applier::note_late(const list::Node& node) {
  constexpr uint64_t kLogEveryMs = 60'000;
  // A tombstone is dated 1970, and brings no value back.
  if (world_.rebuilding || node.time < types::kTombstoneTimeEnd) return;
  RetentionMarks& marks = core_.marks;
  if (world_.wall_ms() - marks.late_seen_ms >= kLogEveryMs)
    log::warn("engine", "a write arrived late: it is older than the channel's tombstones",
              {{"channel", core_.view->address},
               {"writer", access::did_from(node.list.writer)},
               {"written_ms", node.time_ms()}});
  ++marks.late_nodes;
  marks.late_writer = node.list.writer;
  marks.late_seen_ms = world_.wall_ms();
  core_.save_marks();
}

}  // namespace ptwop::engine
