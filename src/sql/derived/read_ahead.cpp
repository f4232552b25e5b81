#include "sql/derived/read_ahead.h"

#include <algorithm>
#include <array>

#include "base/mutex.h"
#include "engine/common/records.h"
#include "types/keys.h"

namespace ptwop::sqldb {
namespace {

class ReadAhead final : public engine::StoreReader {
 public:
  using Table = engine::Table;
  explicit ReadAhead(std::shared_ptr<const StoreReader> store) : store_(std::move(store)) {}

  Result<std::optional<Bytes>> get(Table table, BytesView key,
                                   engine::ReadMode mode) const override {
    const auto window = mode == engine::ReadMode::any ? window_at(table, key) : nullptr;
    if (!window) return store_->get(table, key, mode);
    const auto row = window->first_from(key);
    return row != window->rows.end() && row->first == key ? std::optional(row->second)
                                                          : std::nullopt;
  }

  Result<void> scan(Table table, BytesView from, BytesView until, bool reverse,
                    const Visit& visit) const override {
    const auto window = reverse || until.empty() ? nullptr : window_at(table, from);
    if (!window || until > window->until) return store_->scan(table, from, until, reverse, visit);
    auto row = window->first_from(from);
    while (row != window->rows.end() && row->first < until && visit(row->first, row->second)) ++row;
    return {};
  }

  Result<void> scan_omitting(Table table, BytesView from, BytesView until, bool reverse,
                             const engine::Omit& omit, const Visit& visit) const override {
    return store_->scan_omitting(table, from, until, reverse, omit, visit);
  }

 private:
  static constexpr size_t kWindowBytes = 64 << 10, kMissesMin = 8, kUsefulHits = 32;

  /// All rows with keys in [from, until).
  struct Window {
    using Rows = std::vector<std::pair<Bytes, Bytes>>;
    Bytes from, until;
    Rows rows = {};

    Rows::const_iterator first_from(BytesView key) const {
      return std::ranges::lower_bound(rows, key, std::less<>(), &Rows::value_type::first);
    }
  };
  /// The lookups in one kind of row.
  struct Stream {
    std::shared_ptr<const Window> window;
    size_t hits = 0;  ///< In `window`.
    Bytes last_miss;
    size_t ascending_misses = 0;
    size_t misses_needed = kMissesMin;  ///< Doubles with each window that was not worth its scan.
  };

  /// Returns a window that covers `key`, or null if the store should be asked.
  std::shared_ptr<const Window> window_at(Table table, BytesView key) const {
    constexpr BytesView kIndexKinds = "op";  // Operations and patched paths (types/document.h).
    if (key.size() <= engine::kNumberBytes) return nullptr;
    const bool is_state = table == Table::state;
    const size_t kind = is_state ? kIndexKinds.size() : kIndexKinds.find(key[engine::kNumberBytes]);
    if (!is_state && (table != Table::index || kind == BytesView::npos)) return nullptr;

    const MutexLock lock(mutex_);
    Stream& stream = streams_.at(kind);
    if (stream.window && key >= stream.window->from && key < stream.window->until) {
      ++stream.hits;
      return stream.window;
    }
    if (std::exchange(stream.window, nullptr)) {
      const bool was_useful = stream.hits >= kUsefulHits;
      stream.misses_needed = was_useful ? kMissesMin : 2 * stream.misses_needed;
      if (!was_useful) stream.ascending_misses = 0;
    }
    stream.ascending_misses = key >= stream.last_miss ? stream.ascending_misses + 1 : 0;
    stream.last_miss = key;
    if (stream.ascending_misses < stream.misses_needed) return nullptr;
    stream.hits = 0;
    return stream.window = read(table, key, key.substr(0, engine::kNumberBytes + !is_state));
  }

  /// Returns null after an error, which may concern a row that nobody needs.
  std::shared_ptr<const Window> read(Table table, BytesView from, BytesView prefix) const {
    Window window{Bytes(from), types::after_prefix(prefix)};
    size_t bytes = 0;
    const auto add = [&](BytesView key, BytesView value) {
      window.rows.emplace_back(key, value);
      return (bytes += key.size() + value.size()) < kWindowBytes;
    };
    if (!store_->scan(table, from, window.until, false, add)) return nullptr;
    if (bytes >= kWindowBytes) window.until = window.rows.back().first + '\0';
    return std::make_shared<Window>(std::move(window));
  }

  const std::shared_ptr<const StoreReader> store_;
  mutable Mutex mutex_;
  mutable std::array<Stream, 3> streams_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace

std::shared_ptr<const engine::StoreReader> with_read_ahead(
    std::shared_ptr<const engine::StoreReader> snapshot) {
  return std::make_shared<ReadAhead>(std::move(snapshot));
}

}  // namespace ptwop::sqldb
