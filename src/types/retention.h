// What compaction asks a channel type about single operations and rows
// (engine/compaction/README.md).
#pragma once
#include <memory>
#include <vector>

#include "base/result.h"
#include "list/position.h"
#include "types/operation.h"

namespace ptwop::types {

/// Nodes with a time below this are dated 1970, and hold tombstones.
inline constexpr uint64_t kTombstoneTimeEnd = 1 << 16;

/// How compaction treats the lists of a type.
struct CompactionRules {
  /// What a list still needs is re-appended, whole or as excerpts. Otherwise totals replace it.
  bool keeps_copies = true;
  /// Dead values have a deadline: lists end by period, are swept, and can be purged.
  bool has_deadline = true;
  bool drops_tombstones = true;
};

/// The times by which operations are judged. Each marks the start of something that must stay.
struct RetentionWindow {
  uint64_t since_ms = 0;            ///< Reads as of this time or later must not change.
  uint64_t entries_since_ms = 0;    ///< Older entries of a `log` are no longer shown.
  uint64_t horizon_ms = 0;          ///< Older deletions need no tombstone.
  uint64_t stamp_max = UINT64_MAX;  ///< No operation has a later explicit stamp (lww.h).
  uint64_t purged_ms = 0;           ///< The time of the last purge.
};

/// What may happen to one operation.
struct Verdict {
  enum class Fate : uint8_t {
    needed,     ///< It must stay as it is.
    reduced,    ///< It is needed, but `op`, which lacks its overwritten parts, will do.
    restated,   ///< It may go, provided that the tombstone `op` is written.
    dead,       ///< It may go.
    undecided,  ///< The call has done its share of work. Ask again.
  };
  Fate fate = Fate::needed;
  Bytes op = {};
  std::vector<OpId> by = {};    ///< The writes that a replica must have before it acts on this.
  bool has_dead_value = false;  ///< The operation holds user data that no read can return.
  /// The operation is a deletion that may go only together with the older operations of its list.
  bool hides = false;
  Bytes second_op = {};  ///< A missing tombstone to write, even if the operation is copied.
};

/// Judges the operations of one list, newest first. It caches what it learns, so use a new one for
/// each scan. The state may change between calls.
class Judge {
 public:
  virtual ~Judge() = default;
  /// `at` must name an applied operation. `op` is that operation or a reduced form of it.
  virtual Result<Verdict> judge(const OpContext& at, BytesView op) = 0;
};

/// What erasing a node must not change about one row.
struct Fingerprint {
  Bytes visible;  ///< Identifies the version that reads return. Empty if they return nothing.
  /// If reads return nothing, the stamp below which writes stay hidden. 0 if there is none.
  uint64_t hidden_stamp = 0;
  uint64_t expired_ms = 0;  ///< When the row's value expired. 0 if it has not, or there is none.
};

/// The applied writes that decide the keys or fields which some operation touches.
struct Cover {
  std::vector<OpId> writes = {};
  bool complete = false;  ///< They decide all of these.
};

}  // namespace ptwop::types
