#include "engine/turn/transaction.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <utility>

#include "engine/common/derived.h"

namespace ptwop::engine {

Result<std::optional<Bytes>> Transaction::get(Table table, BytesView key) const {
  const Pending& pending = pending_[index(table)];
  if (const auto it = pending.find(key); it != pending.end()) return it->second;
  if (is_hidden(table, key)) return std::optional<Bytes>();
  return below_ ? below_->get(table, key) : store_.get(table, key);
}

bool Transaction::is_hidden(Table table, BytesView key) const {
  for (const auto& [its_table, prefix] : hidden_)
    if (its_table == table && key.starts_with(prefix)) return true;
  return false;
}

Result<void> Transaction::scan_stored(Table table, BytesView from, BytesView until, bool reverse,
                                      const StateStore::Visit& visit) const {
  const auto scan_below = [&](const StateStore::Visit& its) {
    return below_ ? below_->scan(table, from, until, reverse, its)
                  : store_.scan(table, from, until, reverse, its);
  };
  if (hidden_.empty()) return scan_below(visit);
  return scan_below(
      [&](BytesView key, BytesView value) { return is_hidden(table, key) || visit(key, value); });
}

Result<void> Transaction::scan(Table table, BytesView from, BytesView until, bool reverse,
                               const StateStore::Visit& visit) const {
  const Budget::NoPause no_pause(budget_);  // A commit would invalidate the iterators.
  const Pending& pending = pending_[index(table)];
  auto first = pending.lower_bound(from);
  auto last = until.empty() ? pending.end() : pending.lower_bound(until);
  if (first == last) return scan_stored(table, from, until, reverse, visit);

  // Merge: what is pending comes before, or instead of, what is stored.
  bool more = true;
  const auto next = [&]() { return reverse ? std::prev(last) : first; };
  const auto advance = [&] { reverse ? (void)--last : (void)++first; };
  const auto before = [&](BytesView a, BytesView b) { return reverse ? a > b : a < b; };
  const auto visit_pending = [&] {
    const auto it = next();
    advance();
    if (it->second) more = visit(it->first, *it->second);
  };
  PTWOP_CHECK(scan_stored(table, from, until, reverse, [&](BytesView key, BytesView value) {
    while (more && first != last && before(next()->first, key)) visit_pending();
    if (more && first != last && next()->first == key)
      visit_pending();
    else if (more)
      more = visit(key, value);
    return more;
  }));
  while (more && first != last) visit_pending();
  return {};
}

Bytes* Transaction::find_pending(Table table, BytesView key) {
  const auto found = pending_[index(table)].find(key);
  return found != pending_[index(table)].end() && found->second ? &*found->second : nullptr;
}

void Transaction::erase_prefix(Table table, BytesView prefix) {
  assert(!prefix.empty());  // A table holds the rows of all channels.
  std::erase_if(pending_[index(table)],
                [&](const auto& item) { return item.first.starts_with(prefix); });
  prefixes_.push_back({Change::Kind::erase_prefix, table, Bytes(prefix), {}});
}

void Transaction::erase_prefix_now(Table table, BytesView prefix) {
  erase_prefix(table, prefix);
  hidden_.emplace_back(table, prefix);
}

void Transaction::exchange(Transaction& other, bool lies_over) {
  assert(below_ == (lies_over ? nullptr : &other));  // Jobs do not nest.
  pending_.swap(other.pending_);
  prefixes_.swap(other.prefixes_);
  hidden_.swap(other.hidden_);
  below_ = lies_over ? &other : nullptr;
}

void Transaction::absorb(Transaction& later) {
  assert(!below_ && !later.below_);  // Neither is in use by a running job.
  for (const Change& erased : later.prefixes_) erase_prefix(erased.table, erased.key);
  std::ranges::move(later.hidden_, std::back_inserter(hidden_));
  for (size_t i = 0; i < kTables; ++i) {
    Pending &ours = pending_[i], &theirs = later.pending_[i];
    if (ours.size() <= theirs.size()) {
      theirs.merge(ours);  // This keeps the later value of a key.
      ours.swap(theirs);
      continue;
    }
    ours.merge(theirs);
    for (auto& [key, value] : theirs) ours[key] = std::move(value);
  }
  later.clear();
}

size_t Transaction::size() const {
  size_t count = prefixes_.size();
  for (const Pending& pending : pending_) count += pending.size();
  return count;
}

void Transaction::clear() {
  for (Pending& pending : pending_) pending.clear();
  prefixes_.clear();
  hidden_.clear();
}

Changes Transaction::take() {
  assert(!below_);  // A job commits only as a part of the turn in which it ends.
  const size_t count = size();
  Changes out = std::exchange(prefixes_, {});
  hidden_.clear();
  out.reserve(count);
  for (size_t i = 0; i < kTables; ++i)
    for (Pending& pending = pending_[i]; !pending.empty();) {
      auto item = pending.extract(pending.begin());
      auto& value = item.mapped();
      out.push_back({value ? Change::Kind::put : Change::Kind::erase, static_cast<Table>(i),
                     std::move(item.key()), value ? std::move(*value) : Bytes{}});
    }
  return out;
}

Result<void> Journal::note(BytesView row) {
  constexpr size_t kEntryBytes = 64 << 10;
  if (is_paused) return {};
  Bytes* entry = txn_.find_pending(Table::index, entry_key_);
  if (entry && row == last_row_) return {};
  if (!entry || entry->size() >= kEntryBytes) {
    PTWOP_TRY(const auto stored, txn_.get(Table::index, journal_end_key(channel_)));
    PTWOP_TRY(const uint64_t end, decode_journal_end(stored));
    txn_.put(Table::index, journal_end_key(channel_), be64(end + 1));
    entry_key_ = journal_key(channel_, end + 1);
    txn_.put(Table::index, entry_key_, {});
    entry = txn_.find_pending(Table::index, entry_key_);
  }
  append_varint(*entry, row.size());
  entry->append(row);
  last_row_ = row;
  has_news = true;
  return {};
}

Result<std::optional<Bytes>> ChannelState::get(types::Space space, BytesView key) const {
  PTWOP_CHECK(txn_.step());
  if (keys_ && space == types::Space::state && !keys_->may_have(key)) return std::optional<Bytes>();
  return txn_.get(table_of(space), state_key(channel_, key));
}

Result<void> ChannelState::scan(types::Space space, BytesView from, BytesView until, bool reverse,
                                const types::Visit& visit) const {
  PTWOP_CHECK(txn_.step());
  const StateBounds bounds(channel_, from, until);
  return txn_.scan(
      table_of(space), bounds.from, bounds.until, reverse,
      [&](BytesView key, BytesView value) { return visit(key.substr(kNumberBytes), value); });
}

Result<void> ChannelState::put(types::Space space, BytesView key, Bytes value) {
  PTWOP_CHECK(txn_.step());
  if (keys_ && space == types::Space::state) keys_->add(key);
  txn_.put(table_of(space), state_key(channel_, key), std::move(value));
  return journal_ && space == types::Space::state ? journal_->note(key) : Result<void>();
}

Result<void> ChannelState::erase(types::Space space, BytesView key) {
  PTWOP_CHECK(txn_.step());
  txn_.erase(table_of(space), state_key(channel_, key));
  return journal_ && space == types::Space::state ? journal_->note(key) : Result<void>();
}

Result<void> ChannelState::erase_prefix(types::Space space, BytesView prefix) {
  txn_.erase_prefix_now(table_of(space), state_key(channel_, prefix));
  return {};
}

}  // namespace ptwop::engine
