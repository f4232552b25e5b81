// The store keeps erased rows in its files until more is written near them. To remove them it must
// rewrite all the other rows. So it is asked to once half as much has been erased, or once the
// deadline for dead values is near.
#pragma once
#include <bit>

#include "engine/channel/core.h"
#include "engine/lists/periods.h"

namespace ptwop::engine {

class DiskSpace : ChannelPart {
 public:
  explicit DiskSpace(ChannelCore& core) : ChannelPart(core) {}

  /// Call for each erased node, with its number of operations and its size.
  void note_erased(size_t ops, size_t bytes) {
    if (core_.marks.erased_bytes == 0) check_at_ms_ = world_.now_ms() + kReclaimCheckMs;
    const uint64_t before = core_.marks.erased_bytes;
    core_.marks.erased_bytes += bytes + ops * kRowBytes;
    // Saving rewrites the channel's spare copy, and the magnitude is enough after a restart.
    if (std::bit_width(before) != std::bit_width(core_.marks.erased_bytes)) core_.save_marks();
  }
  /// Asks the store to rewrite its files, if that is due. `erasing`: more is about to be erased.
  void reclaim(bool erasing) {
    RetentionMarks& marks = core_.marks;
    const uint64_t now = world_.now_ms(), wall = world_.wall_ms();
    if (!marks.erased_bytes || (now < check_at_ms_ && (marks.reclaimed_ms || erasing))) return;
    check_at_ms_ = now + (erasing ? kReclaimCheckMs : 6 * kReclaimCheckMs);
    const StateStore& store = world_.ports.store;
    const std::pair<Table, Bytes> rows[] = {{Table::state, channel_prefix(core_.number)},
                                            {Table::index, channel_prefix(core_.number)},
                                            {Table::meta, again_.prefix()}};
    uint64_t bytes = 0;
    for (const auto& [table, prefix] : rows)
      bytes += store.bytes_in(table, prefix, after_prefix(prefix));
    const bool overdue = wall - marks.reclaimed_ms >= period_ms(*membership_) / 2;
    if (!overdue && (marks.erased_bytes < bytes / 2 || erasing)) return;
    marks.erased_bytes = 0;
    marks.reclaimed_ms = wall;
    core_.save_marks();
    for (const auto& [table, prefix] : rows) world_.reclaim(table, prefix);
    world_.reclaim(Table::outbox, channel_prefix(core_.number));  // Roots hold their last nodes.
    for (const list::ListId& id : lists_.present())
      if (lists_.find(id)->record.compacted.number)  // It has a tail.
        world_.reclaim(Table::nodes, list_prefix(core_.number, id));
  }
  /// Monotonic time.
  uint64_t due_ms() const { return core_.marks.erased_bytes ? check_at_ms_ : UINT64_MAX; }

 private:
  static constexpr uint64_t kReclaimCheckMs = 10'000;
  /// What an operation takes in the state or index, besides itself.
  static constexpr size_t kRowBytes = 64;

  uint64_t check_at_ms_ = 0;
};

}  // namespace ptwop::engine
