#include "sql/query/channel_scan.h"

#include <algorithm>
#include <map>

#include "sql/sqlite/statement.h"
#include "types/keys.h"

namespace ptwop::query {
namespace {

/// Batches start small, because a LIMIT may end the scan early.
constexpr size_t kFirstBatchRows = 8, kBatchRows = 256;
constexpr size_t kBatchBytes = 256 << 10;
constexpr size_t kRowBytes = 256;  ///< Estimated memory overhead of a buffered row.
constexpr size_t kSortPassBytes = 64 << 20;

BytesView without_id(BytesView index_key) {
  return index_key.substr(0, index_key.size() - types::doc_index_id(index_key).size());
}

size_t bytes_of(const ScannedRow& row) {
  return row.key.size() + row.shown.value.size() + kRowBytes;
}

}  // namespace

ChannelScan::ChannelScan(const QueryContext& context, const engine::ChannelView& channel,
                         uint32_t state_number, ScanPlan plan)
    : context_(context),
      type_(*channel.type.load()),
      first_shown_(engine::first_shown(channel, context.wall_ms)),
      state_(*context.store, state_number, engine::ReadMode::any, first_shown_),
      plan_(std::move(plan)),
      batch_rows_(kFirstBatchRows) {
  state_.omit_gone(type_, context.wall_ms, [&context] { return context.late(); });
  if (!plan_.backwards) std::ranges::reverse(plan_.ranges);
}

Result<std::vector<ScannedRow>> ChannelScan::next_batch() {
  std::vector<ScannedRow> rows;
  while (rows.empty() && (run_ || !plan_.ranges.empty())) {
    if (context_.late()) return sql::sqlite_error(nullptr, SQLITE_INTERRUPT);
    PTWOP_TRY(rows, run_ ? read_run() : read_range());
  }
  return rows;
}

/// Returns the row that a scanned key stands for, if it is visible.
Result<std::optional<ScannedRow>> ChannelScan::row_at(BytesView key, BytesView stored) const {
  std::optional<Bytes> fetched;
  if (!plan_.path.empty()) {
    key = types::doc_index_id(key);
    if (key < first_shown_) return std::optional<ScannedRow>();
    PTWOP_TRY(fetched, state_.get(types::Space::state, key));
    if (!fetched) return types::corrupt_state(type_.name());
    stored = *fetched;
  }
  PTWOP_TRY(auto shown, type_.show(state_, key, stored, context_.wall_ms));
  if (!shown) return std::optional<ScannedRow>();
  return std::optional(ScannedRow{Bytes(key), std::move(*shown)});
}

/// Reads one batch of the next range, and stops before a run.
Result<std::vector<ScannedRow>> ChannelScan::read_range() {
  KeyRange& range = plan_.ranges.back();
  std::vector<std::pair<Bytes, Bytes>> stored;
  size_t bytes = 0;
  bool more = false;  // If set, the last of `stored` belongs to the next batch.
  PTWOP_CHECK(state_.scan(plan_.path.empty() ? types::Space::state : types::Space::index,
                          range.from, range.until, plan_.backwards,
                          [&](BytesView key, BytesView value) {
                            more = stored.size() == batch_rows_ || bytes >= kBatchBytes;
                            bytes += key.size() + value.size();
                            stored.emplace_back(key, more ? BytesView() : value);
                            return !more;
                          }));
  batch_rows_ = std::min(4 * batch_rows_, kBatchRows);
  std::vector<ScannedRow> rows;
  bytes = 0;
  for (size_t i = 0; i < stored.size(); ++i) {
    const auto& [key, value] = stored[i];
    const bool last = i + 1 == stored.size();
    // Documents can be far larger than their index entries.
    if ((last && more) || bytes >= kBatchBytes) {
      (plan_.backwards ? range.until : range.from) = plan_.backwards ? key + '\0' : key;
      return rows;
    }
    if (plan_.by_exact_value && !last && types::doc_index_rounds(key) &&
        without_id(key) == without_id(stored[i + 1].first)) {
      const KeyRange run = types::keys_with(Bytes(without_id(key)));
      run_ = Run{intersection({range}, {run}).front()};
      (plan_.backwards ? range.until : range.from) = plan_.backwards ? run.from : run.until;
      batch_rows_ = kFirstBatchRows;
      return rows;
    }
    PTWOP_TRY(auto row, row_at(key, value));
    if (row) bytes += bytes_of(rows.emplace_back(std::move(*row)));
  }
  plan_.ranges.pop_back();
  return rows;
}

/// Reads the whole run, and returns as many of its next rows as fit into kSortPassBytes.
Result<std::vector<ScannedRow>> ChannelScan::read_run() {
  const auto precedes = [this](const SortKey& one, const SortKey& other) {
    const SortKey &a = plan_.backwards ? other : one, &b = plan_.backwards ? one : other;
    return types::cell_less(a.first, b.first) ||
           (!types::cell_less(b.first, a.first) && a.second < b.second);
  };
  std::map<SortKey, ScannedRow, decltype(precedes)> sorted(precedes);
  const auto from = std::exchange(run_->next, std::nullopt);
  size_t bytes = 0;
  const auto add = [&](BytesView key, BytesView) -> Result<bool> {
    if (context_.late()) return sql::sqlite_error(nullptr, SQLITE_INTERRUPT);
    PTWOP_TRY(auto row, row_at(key, {}));
    if (!row) return true;
    PTWOP_TRY(types::Cell cell, types::doc_cell(row->shown.value, plan_.path));
    SortKey at{std::move(cell), row->key};
    if ((from && precedes(at, *from)) || (run_->next && precedes(*run_->next, at))) return true;
    bytes += bytes_of(*row);
    sorted.emplace(std::move(at), std::move(*row));
    while (bytes > kSortPassBytes && sorted.size() > 1) {
      const auto last = std::prev(sorted.end());
      bytes -= bytes_of(last->second);
      run_->next = last->first;
      sorted.erase(last);
    }
    return true;
  };
  PTWOP_CHECK(types::try_scan(state_, types::Space::index, run_->range, plan_.backwards, add));
  if (!run_->next) run_.reset();
  std::vector<ScannedRow> rows;
  rows.reserve(sorted.size());
  for (auto& [key, row] : sorted) rows.push_back(std::move(row));
  return rows;
}

}  // namespace ptwop::query
