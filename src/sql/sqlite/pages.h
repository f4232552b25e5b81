// The interface through which the caller supplies a database's pages, and the changes that a
// transaction makes to them.
#pragma once
#include <memory>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

namespace ptwop::sql {

inline constexpr size_t kPageBytes = 4096;

/// A snapshot of a database's pages. Its methods are called on the thread that runs the statement.
class Pages {
 public:
  virtual ~Pages() = default;
  virtual uint32_t count() const = 0;  ///< 0 for an empty database.
  /// Returns kPageBytes bytes. Page numbers start at 1.
  virtual Result<Bytes> page(uint32_t number) const = 0;
};

/// New content for part of a page.
struct Range {
  uint32_t page = 0, offset = 0;
  Bytes bytes;
};

/// The difference between the pages before and after a transaction. To apply it, drop the pages
/// beyond `count`, fill new pages with zeros, and then write the ranges.
struct Changes {
  uint32_t count = 0;
  std::vector<Range> ranges;  ///< Sorted by page and offset.
  /// The changed rows, for the change feed (changed_rows.h). If nullopt, any row may have changed.
  std::optional<std::vector<Bytes>> rows;
  /// Set instead of `ranges` for a large transaction (Capacity::range_pages): the whole database as
  /// the transaction leaves it. It reads the unchanged pages from the transaction's snapshot.
  std::shared_ptr<const Pages> database = nullptr;
  std::vector<uint32_t> written = {};  ///< With `database`, the numbers of the written pages.
  bool schema_changed = false;
  uint32_t free_pages = 0;  ///< The number of free pages afterwards, if the schema changed.
};

}  // namespace ptwop::sql
