// Remembers gaps: key ranges in which a scan would find nothing, but only after stepping over many
// deleted rows. Internal to the store module. Safe from any thread.
#pragma once
#include <array>
#include <map>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "engine/common/ports.h"

namespace ptwop::store {

/// The keys in [from, until). Each row among them is gone by `gone_ms` (engine::Omit); with 0 there
/// are no rows, only RocksDB's deletion markers.
struct Gap {
  Bytes from, until;
  uint64_t gone_ms = 0;
};

/// A gap holds for every view of the database that is created after the gap was added, because a
/// write cuts its keys out of the gaps before it becomes visible. A reader must therefore call
/// `epoch` before it creates its view, and `find` afterwards.
class Gaps {
 public:
  static constexpr size_t kPerTableMax = 1024;

  uint64_t epoch() const {
    const MutexLock lock(mutex_);
    return epoch_;
  }

  /// Returns the first gap (the last if `reverse`) that overlaps `range`, was added by `epoch` and
  /// is gone by `range.gone_ms`.
  std::optional<Gap> find(engine::Table table, const Gap& range, bool reverse, uint64_t epoch);

  /// Call these around each write, one write at a time. `changes` must live until `end_write`.
  void begin_write(const engine::Changes& changes);
  void end_write() {
    const MutexLock lock(mutex_);
    writing_ = nullptr;
  }

  /// Starts to track the writes to `range`. Returns false if another range is being watched.
  bool watch(engine::Table table, const Gap& range);
  /// Ends the watch, and adds the gaps that were `found` in a view created after it began.
  void add_watched(const std::vector<Gap>& found);

  /// Call when the database is closed: it may come back without its last deletions.
  void clear() {
    const MutexLock lock(mutex_);
    for (Map& map : tables_) map.clear();
  }

 private:
  /// The ends that survive a write inside a gap. Only the first write splits a gap in two, so a
  /// series of new keys leaves no fragments.
  enum class Keeps : uint8_t { both, low, high };
  struct Entry {
    Bytes until;
    uint64_t gone_ms = 0, epoch = 0, used = 0;
    Keeps keeps = Keeps::both;
  };
  using Map = std::map<Bytes, Entry, std::less<>>;  ///< By `from`. No two overlap.
  struct Watch {
    engine::Table table;
    Gap range;
    std::optional<Gap> written = {};  ///< Covers all keys in `range` that were put since.
  };

  Map& of(engine::Table table) PTWOP_REQUIRES(mutex_) {
    return tables_[static_cast<size_t>(table)];
  }
  static Map::iterator first_ending_after(Map& map, BytesView key);
  static void cut(Map& map, BytesView from, BytesView until);
  void track(const engine::Changes& changes) PTWOP_REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::array<Map, engine::kTables> tables_ PTWOP_GUARDED_BY(mutex_);
  uint64_t epoch_ PTWOP_GUARDED_BY(mutex_) = 0;
  uint64_t uses_ PTWOP_GUARDED_BY(mutex_) = 0;
  const engine::Changes* writing_ PTWOP_GUARDED_BY(mutex_) = nullptr;
  std::optional<Watch> watch_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::store
