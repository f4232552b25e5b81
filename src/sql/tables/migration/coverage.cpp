#include "sql/tables/migration/coverage.h"

namespace ptwop::tables {
namespace {

/// These bound the size of an Upgrade. Values beyond them do not count as examined.
constexpr size_t kSkippedMax = 200, kExaminedListsMax = 10'000;

}  // namespace

void Coverage::add(const types::OpId& op) {
  if (examined_.size() >= kExaminedListsMax && !examined_.contains(op.list)) return;
  uint64_t& last = examined_[op.list];
  last = std::max(last, op.number);
}

void Coverage::add(const RowWrites& row) {
  add(row.insertion().id);
  for (const auto& [path, write] : row.patches) add(write.id);
}

void Coverage::leave(const types::OpId& op, const std::string& cell) {
  if (skipped_.size() < kSkippedMax || skipped_.contains(cell)) return void(skipped_.insert(cell));
  uint64_t& first = first_left_.try_emplace(op.list, UINT64_MAX).first->second;
  first = std::min(first, op.number);
}

void Coverage::move_into(Upgrade& upgrade) {
  for (const auto& [list, first] : first_left_)
    if (const auto last = examined_.find(list); last != examined_.end())
      last->second = std::min(last->second, first - 1);
  upgrade.examined = std::move(examined_);
  upgrade.skipped = std::move(skipped_);
}

}  // namespace ptwop::tables
