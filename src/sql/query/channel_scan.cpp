#include "sql/query/channel_scan.h"

#include <algorithm>
#include <map>

#include "engine/common/records.h"
#include "sql/sqlite/statement.h"
#include "types/keys.h"

namespace ptwop::query {
namespace {

/// Batches start small, because a LIMIT may end the scan early.
constexpr size_t kFirstBatchRows = 8, kBatchRows = 1024;
constexpr size_t kBatchBytes = 512 << 10;
constexpr size_t kRowBytes = 256;  ///< Estimated memory overhead of a buffered row.
constexpr size_t kSortPassBytes = 64 << 20;
/// After this many lookups, a scan decides whether it stays with its index.
constexpr size_t kTrialLookups = 1000;
/// One lookup takes as long as reading this many rows in the order of their keys.
constexpr uint64_t kRowsPerLookup = 6;

/// The rows of one batch as they are stored. They share one buffer.
class StoredRows {
 public:
  void add(BytesView key, BytesView value) {
    rows_.push_back({buffer_.size(), key.size(), value.size()});
    buffer_.append(key).append(value);
  }
  size_t size() const { return rows_.size(); }
  size_t bytes() const { return buffer_.size(); }
  BytesView key(size_t i) const { return BytesView(buffer_).substr(rows_[i].at, rows_[i].key); }
  BytesView value(size_t i) const {
    return BytesView(buffer_).substr(rows_[i].at + rows_[i].key, rows_[i].value);
  }

 private:
  struct Sizes {
    size_t at, key, value;
  };
  Bytes buffer_;
  std::vector<Sizes> rows_;
};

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
      state_number_(state_number),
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
  if (!plan_.path.empty() && !plan_.by_exact_value) reconsider_index(rows);
  return rows;
}

uint64_t ChannelScan::disk_bytes(types::Space space, const KeyRanges& ranges) const {
  uint64_t sum = 0;
  for (const KeyRange& range : ranges) {
    const engine::StateBounds bounds(state_number_, range.from, range.until);
    sum += context_.sizes->bytes_in(engine::table_of(space), bounds.from, bounds.until);
  }
  return sum;
}

/// Leaves the index if it selects so many rows that reading all rows is faster.
void ChannelScan::reconsider_index(const std::vector<ScannedRow>& rows) {
  if (!context_.sizes || plan_.ranges.empty() || looked_up_.size() >= kTrialLookups) return;
  for (const ScannedRow& row : rows) {
    looked_up_.insert(row.key);
    looked_up_bytes_ += row.key.size() + row.shown.value.size();
  }
  if (looked_up_.size() < kTrialLookups) return;
  // An index entry shares most of its path and value with the previous one, so its key counts.
  const uint64_t lookups = disk_bytes(types::Space::index, plan_.ranges) / rows.back().key.size();
  const uint64_t all =
      disk_bytes(types::Space::state, plan_.keys) / (looked_up_bytes_ / looked_up_.size());
  if (lookups * kRowsPerLookup <= all) return;
  plan_ = {.ranges = std::move(plan_.keys), .backwards = plan_.backwards};
  if (!plan_.backwards) std::ranges::reverse(plan_.ranges);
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
  } else if (looked_up_.contains(key)) {
    return std::optional<ScannedRow>();
  }
  PTWOP_TRY(auto shown, type_.show(state_, key, stored, context_.wall_ms));
  if (!shown) return std::optional<ScannedRow>();
  return std::optional(ScannedRow{Bytes(key), std::move(*shown)});
}

/// Reads one batch of the next range, and stops before a run.
Result<std::vector<ScannedRow>> ChannelScan::read_range() {
  KeyRange& range = plan_.ranges.back();
  StoredRows stored;
  bool more = false;  // If set, the last of `stored` belongs to the next batch.
  PTWOP_CHECK(state_.scan(plan_.path.empty() ? types::Space::state : types::Space::index,
                          range.from, range.until, plan_.backwards,
                          [&](BytesView key, BytesView value) {
                            more = stored.size() == batch_rows_ || stored.bytes() >= kBatchBytes;
                            stored.add(key, more ? BytesView() : value);
                            return !more;
                          }));
  batch_rows_ = std::min(4 * batch_rows_, kBatchRows);
  std::vector<ScannedRow> rows;
  rows.reserve(stored.size());
  size_t bytes = 0;
  for (size_t i = 0; i < stored.size(); ++i) {
    const BytesView key = stored.key(i);
    const bool last = i + 1 == stored.size();
    // Documents can be far larger than their index entries.
    if ((last && more) || bytes >= kBatchBytes) {
      (plan_.backwards ? range.until : range.from) =
          plan_.backwards ? Bytes(key) + '\0' : Bytes(key);
      return rows;
    }
    if (plan_.by_exact_value && !last && types::doc_index_rounds(key) &&
        without_id(key) == without_id(stored.key(i + 1))) {
      const KeyRange run = types::keys_with(Bytes(without_id(key)));
      run_ = Run{intersection({range}, {run}).front()};
      (plan_.backwards ? range.until : range.from) = plan_.backwards ? run.from : run.until;
      batch_rows_ = kFirstBatchRows;
      return rows;
    }
    PTWOP_TRY(auto row, row_at(key, stored.value(i)));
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
