// A large batch that is being written in the background. Reads consult it meanwhile.
#pragma once
#include <algorithm>
#include <atomic>
#include <utility>

#include "engine/common/ports.h"
#include "store/scan.h"

namespace ptwop::store {

class Ahead {
 public:
  /// `all` must erase no prefix.
  explicit Ahead(engine::Changes all) : changes(sorted(std::move(all))) {}

  /// Returns the last change of a row, or null.
  const engine::Change* find(engine::Table table, BytesView key) const {
    const Row row{table, key};
    const auto after = std::ranges::upper_bound(changes, row, {}, row_of);
    return after != changes.begin() && row_of(after[-1]) == row ? &after[-1] : nullptr;
  }
  /// True if it changes a row in the range of `scan`.
  bool affects(const Scan& scan) const {
    const auto first = std::ranges::lower_bound(changes, Row{scan.table, scan.from}, {}, row_of);
    return first != changes.end() && first->table == scan.table &&
           (scan.until.empty() || first->key < scan.until);
  }

  const engine::Changes changes;
  std::atomic<bool> over = false;

 private:
  using Row = std::pair<engine::Table, BytesView>;
  static Row row_of(const engine::Change& change) { return {change.table, change.key}; }
  static engine::Changes sorted(engine::Changes all) {
    if (!std::ranges::is_sorted(all, {}, row_of)) std::ranges::stable_sort(all, {}, row_of);
    return all;
  }
};

}  // namespace ptwop::store
