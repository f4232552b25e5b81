// A snapshot of pages, overlaid with the writes of one transaction. SQLite uses it as its database
// file (files.h).
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "sql/pages.h"

namespace ptwop::sql {

class Overlay {
 public:
  /// Discards all writes and switches to `pages`. Null releases the snapshot and leaves the overlay
  /// empty.
  void begin(std::shared_ptr<const Pages> pages);

  /// The pages as the transaction found them.
  const std::shared_ptr<const Pages>& base() const { return pages_; }
  uint32_t count() const { return count_; }
  /// Pages beyond the end read as zeros.
  Result<Bytes> page(uint32_t number) const;
  Result<void> write(uint32_t number, BytesView page);
  void truncate(uint32_t count);

  /// Whether the transaction has changed the schema.
  Result<bool> schema_changed() const;
  /// Returns the differences from base(), and discards the written pages.
  Result<Changes> take_changes();

  /// The error behind a failure that SQLite knows only as a result code. It ends the transaction.
  std::optional<Error> failed;
  /// Returns true if the statement must abort. Checked at each read, because some of SQLite's loops
  /// never call the progress handler.
  std::function<bool()> late;

 private:
  std::shared_ptr<const Pages> pages_;
  std::map<uint32_t, Bytes> written_;
  /// Pages above `kept_` were truncated or are new, so they are not read from base().
  uint32_t count_ = 0, kept_ = 0;
};

/// Appends the byte ranges in which `now` differs from `before`. Nearby ranges are merged.
void append_ranges(std::vector<Range>& out, uint32_t page, BytesView before, Bytes now);

}  // namespace ptwop::sql
