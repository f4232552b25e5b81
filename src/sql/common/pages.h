// The pages of a partition (types/sql.h): as committed in the store, and with this daemon's pending
// changes on top.
#pragma once
#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <vector>

#include "base/mutant.h"
#include "engine/common/consensus_results.h"
#include "engine/common/directory.h"
#include "sql/common/migrations.h"
#include "sql/sqlite/pages.h"
#include "types/sql.h"

namespace ptwop::sqldb {

/// Returns the Raft group that replicates the partition.
engine::GroupRef group_of(const engine::ChannelRef& channel, const std::string& partition);
/// Returns the number under which the store keeps the partition's state, or 0 if this daemon does
/// not hold the partition.
Result<uint32_t> state_number_of(const engine::StoreReader& store, uint32_t channel,
                                 const std::string& partition);
/// Returns the sorted names of the partitions that this daemon holds. "main" is included once it
/// has been written.
Result<std::vector<std::string>> local_partitions(const engine::StoreReader& store,
                                                  uint32_t channel);
/// Returns the names of the partitions that only other daemons hold.
Result<std::vector<std::string>> remote_partitions(const engine::StoreReader& store,
                                                   uint32_t channel);

class StoredPages : public sql::Pages {
 public:
  StoredPages(std::shared_ptr<const engine::StoreReader> store, uint32_t channel,
              std::string partition)
      : store_(std::move(store)), channel_(channel), partition_(std::move(partition)) {}
  Result<void> open() {
    PTWOP_TRY(const uint32_t number, state_number_of(*store_, channel_, partition_));
    return open(number);
  }
  /// Reads the state with this storage number, which need not be the current one.
  Result<void> open(uint32_t number) {
    local_ = number > 0;
    state_.emplace(*store_, number);
    PTWOP_TRY(head_, types::sql_head(*state_, partition_));
    return {};
  }
  bool is_local() const { return local_; }
  const types::StateReader& state() const { return *state_; }
  const types::SqlHead& head() const { return head_; }
  const std::shared_ptr<const engine::StoreReader>& store() const { return store_; }
  Result<Bytes> last_migration() const {
    PTWOP_TRY(const uint32_t rows, state_number_of(*store_, channel_, std::string(kMigrations)));
    PTWOP_TRY(types::SqlHead head, types::sql_head(engine::StateView(*store_, rows), kMigrations));
    return std::move(head.id);
  }
  uint32_t count() const override { return head_.count; }
  Result<Bytes> page(uint32_t number) const override {
    return types::sql_page(*state_, head_.place, number);
  }

 private:
  const std::shared_ptr<const engine::StoreReader> store_;
  const uint32_t channel_;
  const std::string partition_;
  std::optional<engine::StateView> state_;
  bool local_ = false;
  types::SqlHead head_;
};

/// Opens a partition's pages in the snapshot `store`. Fails only if the store does.
Result<std::shared_ptr<const StoredPages>> stored_pages(
    std::shared_ptr<const engine::StoreReader> store, uint32_t channel, std::string partition);

/// The stored pages, overlaid with the changes of this daemon's transactions that are proposed but
/// not yet applied. The Writer numbers those transactions in ascending order.
class PendingPages final : public sql::Pages {
 public:
  uint32_t count() const override { return count_; }
  uint64_t schema() const { return schema_; }
  Result<Bytes> page(uint32_t number) const override {
    const auto ours = pages_.find(number);
    return ours == pages_.end() ? stored_->page(number) : Result<Bytes>(ours->second.page);
  }

  enum class Since { nothing, others_wrote, ours_lost };
  /// Switches to the snapshot `stored`, which includes our transactions up to number `applied`.
  /// Returns what other daemons did since the last call; `ours_lost` means that they committed
  /// first, so our pending transactions cannot commit.
  Result<Since> begin(std::unique_ptr<StoredPages> stored, uint64_t applied) {
    PTWOP_CHECK(stored->open());
    stored_ = std::move(stored);
    for (; !in_flight_.empty() && in_flight_.front().first <= applied; in_flight_.pop_front())
      base_ = in_flight_.front().second;
    std::erase_if(pages_, [&](const auto& item) { return item.second.by <= applied; });
    const Bytes& there = stored_->head().id;
    const bool ours =
        there == base_ || std::ranges::count(in_flight_ | std::views::values, there) > 0;
    if (ours) return Since::nothing;
    if (!in_flight_.empty()) return Since::ours_lost;
    base_ = there;
    count_ = stored_->head().count;
    schema_ = stored_->head().schema;
    return Since::others_wrote;
  }
  /// Discards the pending changes, after a conflict or a failed proposal.
  void discard() {
    in_flight_.clear();
    if (!PTWOP_MUTANT(lost_pages_stay)) pages_.clear();
    base_.clear();
    count_ = 0;
    schema_ = 0;
  }
  const StoredPages& stored() const { return *stored_; }
  /// Releases the snapshot, so that it is not held between transactions.
  void end() { stored_.reset(); }

  const Bytes& last() const { return in_flight_.empty() ? base_ : in_flight_.back().second; }

  Result<void> add(uint64_t number, Bytes id, uint64_t schema, const sql::Changes& changes) {
    schema_ = schema;
    for (uint32_t page = count_ + 1; page <= changes.count; ++page)
      pages_[page] = {number, Bytes(sql::kPageBytes, '\0')};
    std::erase_if(pages_, [&](const auto& item) { return item.first > changes.count; });
    for (const sql::Range& range : changes.ranges) {
      PTWOP_TRY(Bytes now, page(range.page));
      now.replace(range.offset, range.bytes.size(), range.bytes);
      pages_[range.page] = {number, std::move(now)};
    }
    count_ = changes.count;
    in_flight_.emplace_back(number, std::move(id));
    return {};
  }

 private:
  struct Page {
    uint64_t by = 0;
    Bytes page;
  };
  std::unique_ptr<StoredPages> stored_;
  std::map<uint32_t, Page> pages_;
  std::deque<std::pair<uint64_t, Bytes>> in_flight_;
  Bytes base_;  ///< ID of the last transaction known to be in the store.
  uint32_t count_ = 0;
  uint64_t schema_ = 0;
};

}  // namespace ptwop::sqldb
