#include "engine/turn/journal.h"

#include "engine/common/derived.h"
#include "engine/turn/transaction.h"

namespace ptwop::engine {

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

}  // namespace ptwop::engine
