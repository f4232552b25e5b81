// A snapshot of pages, overlaid with the writes of one transaction. SQLite uses it as its database
// file (files.h).
#pragma once
#include <atomic>
#include <functional>
#include <memory>
#include <optional>

#include "sql/sqlite/blocks.h"

namespace ptwop::sql {

/// Advice for the errors that report an exceeded Capacity.
inline constexpr std::string_view kLargerSchemaChange =
    "For a schema change, stop the writers, save the database with sql.export, change the file "
    "with sqlite3, and load it with sql.import and replace=true.";

/// The size limits of a transaction. The defaults suit a connection without an overflow folder.
struct Capacity {
  size_t written_pages = (32 << 20) / kPageBytes;
  size_t temp_pages = (64 << 20) / kPageBytes;  ///< In all journals and sorts together.
  /// A transaction that writes more pages yields Changes::database instead of ranges.
  size_t range_pages = (32 << 20) / kPageBytes;
  /// Written pages, and likewise temporary ones, overflow to a file in this folder once they take
  /// 32 MiB of memory. If it is empty, they all stay in memory.
  std::string folder = {};
  /// If set, counts the temporary pages of several users, and the limits above apply to their sum.
  std::atomic<size_t>* shared_temp = nullptr;
  /// If set, it may supply the error for exceeding `written_pages`.
  std::function<std::optional<Error>()> too_many_pages = nullptr;

  /// The capacity of a query that may overflow to `folder`. All share 1 GiB of temporary space.
  static Capacity for_queries(std::string folder);
  /// The error for exceeding `temp_pages`.
  Error no_temp_space() const;
  /// The `overflow` argument of Blocks::write(), when `pages` are in use.
  const std::string& overflow_at(size_t pages) const;
};

class Overlay final : public Pages {
 public:
  /// Discards all writes and switches to `pages`. Null releases the snapshot and leaves the overlay
  /// empty.
  void begin(std::shared_ptr<const Pages> pages);

  /// The pages as the transaction found them.
  const std::shared_ptr<const Pages>& base() const { return pages_; }
  uint32_t count() const override { return count_; }
  size_t written_pages() const { return written_.size(); }
  /// Pages beyond the end read as zeros.
  Result<Bytes> page(uint32_t number) const override;
  Result<void> write(uint32_t number, BytesView page);
  void truncate(uint32_t count);

  /// Whether the transaction has changed the schema.
  Result<bool> schema_changed() const;
  /// Returns the differences from base(), and discards the written pages.
  Result<Changes> take_changes();

  Capacity capacity;
  /// The error behind a failure that SQLite knows only as a result code. It ends the transaction.
  std::optional<Error> failed;
  /// Returns true if the statement must abort. Checked at each read, because some of SQLite's loops
  /// never call the progress handler.
  std::function<bool()> late;

 private:
  std::shared_ptr<const Pages> pages_;
  Blocks written_;
  /// Pages above `kept_` were truncated or are new, so they are not read from base().
  uint32_t count_ = 0, kept_ = 0;
};

/// Appends the byte ranges in which `now` differs from `before`. Nearby ranges are merged.
void append_ranges(std::vector<Range>& out, uint32_t page, BytesView before, Bytes now);

}  // namespace ptwop::sql
