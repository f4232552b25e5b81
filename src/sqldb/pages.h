// Databases of `sql` channels as pages (types/sql.h): as they are in the store, and as they are
// about to be.
#pragma once
#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutant.h"
#include "engine/consensus_results.h"
#include "engine/directory.h"
#include "sql/pages.h"
#include "sqldb/migrations.h"
#include "types/sql.h"

namespace ptwop::sqldb {

/// In whose order a database is.
engine::GroupRef order_of(const engine::ChannelRef& channel, const std::string& partition);
/// The number under which its rows lie; 0: it is not here.
Result<uint32_t> number_of(const engine::StoreReader& store, uint32_t channel,
                           const std::string& partition);
/// Those that are here.
Result<std::vector<std::string>> partitions_in(const engine::StoreReader& store, uint32_t channel);
/// Those that others have.
Result<std::vector<std::string>> partitions_elsewhere(const engine::StoreReader& store,
                                                      uint32_t channel);

class Stored : public sql::Pages {
 public:
  Stored(std::shared_ptr<const engine::StoreReader> store, uint32_t channel, std::string partition)
      : store_(std::move(store)), channel_(channel), partition_(std::move(partition)) {}
  Result<void> open() {
    PTWOP_TRY(const uint32_t number, number_of(*store_, channel_, partition_));
    here_ = number > 0;
    state_.emplace(*store_, number);
    PTWOP_TRY(head_, types::sql_head(*state_, partition_));
    return {};
  }
  bool here() const { return here_; }
  const types::SqlHead& head() const { return head_; }
  const std::shared_ptr<const engine::StoreReader>& store() const { return store_; }
  Result<Bytes> last_migration() const {
    PTWOP_TRY(const uint32_t rows, number_of(*store_, channel_, std::string(kMigrations)));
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
  bool here_ = false;
  types::SqlHead head_;
};

/// A database as it is in `store`. Error: the store's.
Result<std::shared_ptr<const Stored>> stored_pages(std::shared_ptr<const engine::StoreReader> store,
                                                   uint32_t channel, std::string partition);

/// This replica's pages, and over them what our transactions changed that are on their way into
/// the order. They are numbered.
class Ahead final : public sql::Pages {
 public:
  uint32_t count() const override { return count_; }
  uint64_t schema() const { return schema_; }
  Result<Bytes> page(uint32_t number) const override {
    const auto ours = pages_.find(number);
    return ours == pages_.end() ? stored_->page(number) : Result<Bytes>(ours->second.page);
  }

  enum class Since { nothing, others_wrote, ours_lost };
  /// Sees the present; all up to number `applied` is in there.
  Result<Since> begin(std::unique_ptr<Stored> stored, uint64_t applied) {
    PTWOP_CHECK(stored->open());
    stored_ = std::move(stored);
    for (; !on_way_.empty() && on_way_.front().first <= applied; on_way_.pop_front())
      base_ = on_way_.front().second;
    std::erase_if(pages_, [&](const auto& item) { return item.second.by <= applied; });
    const Bytes& there = stored_->head().id;
    const bool ours = there == base_ || std::ranges::any_of(on_way_, [&](const auto& item) {
                        return item.second == there;
                      });
    if (ours) return Since::nothing;
    if (!on_way_.empty()) return Since::ours_lost;
    base_ = there;
    count_ = stored_->head().count;
    schema_ = stored_->head().schema;
    return Since::others_wrote;
  }
  /// What is on its way will not count.
  void forget() {
    on_way_.clear();
    if (!PTWOP_MUTANT(lost_pages_stay)) pages_.clear();
    base_.clear();
    count_ = 0;
    schema_ = 0;
  }
  const Stored& stored() const { return *stored_; }
  /// The store is not held any longer than a transaction takes.
  void end() { stored_.reset(); }

  const Bytes& last() const { return on_way_.empty() ? base_ : on_way_.back().second; }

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
    on_way_.emplace_back(number, std::move(id));
    return {};
  }

 private:
  struct Page {
    uint64_t by = 0;
    Bytes page;
  };
  std::unique_ptr<Stored> stored_;
  std::map<uint32_t, Page> pages_;
  std::deque<std::pair<uint64_t, Bytes>> on_way_;
  Bytes base_;  ///< The last that is in the store, as far as we know.
  uint32_t count_ = 0;
  uint64_t schema_ = 0;
};

}  // namespace ptwop::sqldb
