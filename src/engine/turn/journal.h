// Records which state rows of a channel have changed, in the same commit as the changes
// (common/derived.h).
#pragma once
#include "base/bytes.h"
#include "base/result.h"

namespace ptwop::engine {

class Transaction;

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

}  // namespace ptwop::engine
