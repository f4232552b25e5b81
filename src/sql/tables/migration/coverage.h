// Records which writes a migration has read, for its Upgrade: a version vector, and the cells
// within it that the migration has not seen or has left for a later run.
#pragma once
#include "sql/tables/versions/cell_versions.h"

namespace ptwop::tables {

class Coverage {
 public:
  void add(const types::OpId& op) {
    if (examined_.size() >= kExaminedListsMax && !examined_.contains(op.list)) return;
    uint64_t& last = examined_[op.list];
    last = std::max(last, op.number);
  }
  /// Adds all writes that are in effect in the row.
  void add(const RowWrites& row) {
    add(row.insertion().id);
    for (const auto& [path, write] : row.patches) add(write.id);
  }
  /// Excludes one cell_name(), which `op` has written.
  void leave(const types::OpId& op, const std::string& cell) {
    if (skipped_.size() < kSkippedMax || skipped_.contains(cell))
      return void(skipped_.insert(cell));
    uint64_t& first = first_left_.try_emplace(op.list, UINT64_MAX).first->second;
    first = std::min(first, op.number);
  }

  /// Sets Upgrade::examined and Upgrade::skipped.
  void move_into(Upgrade& upgrade) {
    for (const auto& [list, first] : first_left_)
      if (const auto last = examined_.find(list); last != examined_.end())
        last->second = std::min(last->second, first - 1);
    upgrade.examined = std::move(examined_);
    upgrade.skipped = std::move(skipped_);
  }

 private:
  /// These bound the size of an Upgrade. Values beyond them do not count as examined.
  static constexpr size_t kSkippedMax = 200, kExaminedListsMax = 10'000;
  std::map<list::ListId, uint64_t> examined_;
  std::set<std::string> skipped_;
  std::map<list::ListId, uint64_t> first_left_;  ///< Of the cells that `skipped_` has no room for.
};

}  // namespace ptwop::tables
