// What one turn changes, not yet committed, laid over the store: reads see it, the commit takes it,
// a failure drops it. Also a channel's view of the transaction, and the journal of changed rows.
#pragma once
#include <array>
#include <map>

#include "engine/common/records.h"
#include "engine/turn/budget.h"
#include "engine/turn/key_filter.h"
#include "types/type.h"

namespace ptwop::engine {

class Transaction {
 public:
  /// `budget`, unless null, is charged for the accesses to a channel's state.
  explicit Transaction(const StateStore& store, Budget* budget = nullptr)
      : store_(store), budget_(budget) {}

  Result<std::optional<Bytes>> get(Table table, BytesView key) const;
  Result<void> scan(Table table, BytesView from, BytesView until, bool reverse,
                    const StateStore::Visit& visit) const;
  void put(Table table, Bytes key, Bytes value) {
    pending_[index(table)].insert_or_assign(std::move(key), std::move(value));
  }
  void erase(Table table, BytesView key) { pending_[index(table)][Bytes(key)] = std::nullopt; }
  /// Returns the value that this turn has put under `key`, or null.
  Bytes* find_pending(Table table, BytesView key);
  /// Also drops what is pending under the prefix. Reads in the same turn do not see it.
  void erase_prefix(Table table, BytesView prefix);
  /// Like erase_prefix(), but reads in the same turn no longer find the stored rows.
  void erase_prefix_now(Table table, BytesView prefix);

  /// See Budget::step.
  Result<void> step() const { return budget_ ? budget_->step() : Result<void>(); }

  /// Exchanges the changes with those of `other`. With `lies_over`, reads then see the other's
  /// changes below this one's.
  void exchange(Transaction& other, bool lies_over);
  /// Takes over the changes of `later`, as if they had been made here.
  void absorb(Transaction& later);

  size_t size() const;  ///< The number of changes.
  bool empty() const { return size() == 0; }
  void clear();
  /// Moves it all out: what is left is empty.
  Changes take();

 private:
  using Pending = std::map<Bytes, std::optional<Bytes>, std::less<>>;
  static size_t index(Table table) { return static_cast<size_t>(table); }
  bool is_hidden(Table table, BytesView key) const;
  Result<void> scan_stored(Table table, BytesView from, BytesView until, bool reverse,
                           const StateStore::Visit& visit) const;

  const StateStore& store_;
  Budget* const budget_;
  const Transaction* below_ = nullptr;
  std::array<Pending, kTables> pending_;
  Changes prefixes_;
  std::vector<std::pair<Table, Bytes>> hidden_;  ///< The prefixes of erase_prefix_now().
};

/// Records which state rows of a channel have changed, in the same commit as the changes
/// (common/derived.h).
class Journal {
 public:
  Journal(Transaction& txn, uint32_t channel) : txn_(txn), channel_(channel) {}

  Result<void> note(BytesView row);

  bool is_paused = false;  ///< Set while the changes are also written to the pages.
  bool has_news = false;   ///< Set by note().

 private:
  Transaction& txn_;
  const uint32_t channel_;
  Bytes entry_key_, last_row_;  ///< Of the last call.
};

/// One channel's state within a transaction, as its type sees it. `keys`: of all that it was given
/// since it was empty, or null. `journal`, unless null, records the changes to Space::state.
class ChannelState : public types::State {
 public:
  ChannelState(Transaction& txn, uint32_t channel, KeyFilter* keys = nullptr,
               Journal* journal = nullptr)
      : txn_(txn), channel_(channel), keys_(keys), journal_(journal) {}
  Result<std::optional<Bytes>> get(types::Space space, BytesView key) const override;
  Result<void> scan(types::Space space, BytesView from, BytesView until, bool reverse,
                    const types::Visit& visit) const override;
  Result<void> put(types::Space space, BytesView key, Bytes value) override;
  Result<void> erase(types::Space space, BytesView key) override;
  Result<void> erase_prefix(types::Space space, BytesView prefix) override;

 private:
  Transaction& txn_;
  uint32_t channel_;
  KeyFilter* keys_;
  Journal* journal_;
};

}  // namespace ptwop::engine
