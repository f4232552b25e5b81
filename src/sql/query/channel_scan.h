// Reads a channel's visible rows in batches, in the order of its keys or of one index.
#pragma once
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

  const QueryContext& context_;
  const types::Type& type_;
  const Bytes first_shown_;
  engine::StateView state_;
  ScanPlan plan_;  ///< Its ranges shrink as they are read, and the next one is the last.
  size_t batch_rows_;
  std::optional<Run> run_;  ///< Precedes the remaining ranges.
};

}  // namespace ptwop::query
