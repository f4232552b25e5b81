// What a repair knows about a damaged store.
#pragma once
#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "engine/common/databases.h"
#include "engine/common/records.h"
#include "engine/repair/essential_rows.h"

namespace ptwop::engine {

/// The keys in [from, until) of one table. An empty `until` is the end of the table.
struct RowRange {
  Table table;
  Bytes from, until;

  bool contains(BytesView key) const { return key >= from && (until.empty() || key < until); }
};

struct Damage {
  /// Rows in these ranges may be missing, outdated, or back after their deletion.
  std::vector<RowRange> ranges;
  /// The latest commits are lost, except for some of their nodes.
  bool commits_lost = false;

  static Damage everywhere() {
    Damage all;
    for (size_t table = 0; table < kTables; ++table)
      all.ranges.push_back({static_cast<Table>(table), {}, {}});
    return all;
  }

  bool touches(const RowRange& rows) const {
    return std::ranges::any_of(ranges, [&](const RowRange& range) {
      return range.table == rows.table && (range.contains(rows.from) || rows.contains(range.from));
    });
  }
  bool touches(Table table, BytesView prefix) const {
    return touches({table, Bytes(prefix), after_prefix(prefix)});
  }
};

/// Receives the current step, and how much of it is done. `all` is 0 if it is not known. An error
/// ends the repair.
using RepairProgress =
    std::function<Result<void>(std::string_view step, uint64_t done, uint64_t all)>;

/// The number of each list's last valid node, by `list_prefix`.
using ListEnds = std::map<Bytes, uint64_t>;

/// The input of Engine::rebuild.
struct Rebuild {
  Damage damage;
  /// Channels whose rows are inconsistent although their checksums are right.
  std::set<uint32_t> suspects;
  std::map<uint32_t, SpareCopy> spare_copies;  ///< The intact ones, by channel.
  std::optional<ListEnds> ends;                ///< From before the damage, if they are known.
  BlockView* kubo = nullptr;                   ///< Null if the daemon runs without Kubo.
  /// An operator has asked for the repair, and reads its report.
  bool attended = false;
  RepairProgress progress;
  /// Runs SQLite's integrity check on a partition in the new store. May be unset.
  std::function<Result<Integrity>(uint32_t channel, const std::string& partition)> check = {};
};

}  // namespace ptwop::engine
