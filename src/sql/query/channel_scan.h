// Reads a channel's visible rows in batches, in the order of its keys or of one index.
#pragma once
#include <set>
#include <vector>

#include "sql/query/channel_table.h"
#include "sql/query/key_ranges.h"
#include "types/doc_index.h"

namespace ptwop::query {

struct ScanPlan {
  std::string path;  ///< The path whose index is read. Empty: `ranges` are keys of the state.
  KeyRanges ranges;  ///< Sorted, without overlaps.
  bool backwards = false;
  bool by_exact_value = false;  ///< Sort the rows whose index keys hold the same rounded value.
  /// With `path`: the keys of the state among which all wanted rows are. Unless `by_exact_value` is
  /// set, the scan may return any rows of these ranges instead, in the order of their keys.
  KeyRanges keys = {};
};

struct ScannedRow {
  Bytes key;  ///< In the state.
  types::VisibleValue shown;
};

class ChannelScan {
 public:
  /// `state_number` is ChannelView::state in the snapshot of `context`.
  ChannelScan(const QueryContext& context, const engine::ChannelView& channel,
              uint32_t state_number, ScanPlan plan);

  /// Returns the next rows, or none at the end. Fails if the query is late.
  Result<std::vector<ScannedRow>> next_batch();

 private:
  using SortKey = std::pair<types::Cell, Bytes>;
  /// Index entries that share a rounded value.
  struct Run {
    KeyRange range;
    std::optional<SortKey> next = {};  ///< The first row that earlier passes had no room for.
  };

  Result<std::optional<ScannedRow>> row_at(BytesView key, BytesView stored) const;
  Result<std::vector<ScannedRow>> read_range();
  Result<std::vector<ScannedRow>> read_run();
  void reconsider_index(const std::vector<ScannedRow>& rows);
  uint64_t disk_bytes(types::Space space, const KeyRanges& ranges) const;

  const QueryContext& context_;
  const types::Type& type_;
  const uint32_t state_number_;
  const Bytes first_shown_;
  engine::StateView state_;
  ScanPlan plan_;  ///< Its ranges shrink as they are read, and the next one is the last.
  size_t batch_rows_;
  std::optional<Run> run_;  ///< Precedes the remaining ranges.
  /// The first rows that the index has found, and their total size. If the scan then leaves the
  /// index, it must not return them again.
  std::set<Bytes, std::less<>> looked_up_;
  size_t looked_up_bytes_ = 0;
};

}  // namespace ptwop::query
