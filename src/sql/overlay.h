// Pages of one moment, and over them what a transaction has written. SQLite takes it for its file
// (files.h).
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "sql/pages.h"

namespace ptwop::sql {

class Overlay {
 public:
  /// Without `pages`: nothing can be read until the next ones.
  void begin(std::shared_ptr<const Pages> pages);

  /// The pages as the transaction found them.
  const std::shared_ptr<const Pages>& base() const { return pages_; }
  uint32_t count() const { return count_; }
  /// Those beyond the end are zeros.
  Result<Bytes> page(uint32_t number) const;
  Result<void> write(uint32_t number, BytesView page);
  void truncate(uint32_t count);

  /// Whether tables, or what belongs to them, are others than in the beginning.
  Result<bool> has_other_schema() const;
  /// What differs from the pages of the beginning. Forgets what was written.
  Result<Changes> take_changes();

  /// What SQLite could not be told, since it only knows numbers: the transaction's end.
  std::optional<Error> failed;
  std::function<bool()> late;  ///< Asked at each read: some of SQLite's loops ask nothing else.

 private:
  std::shared_ptr<const Pages> pages_;
  std::map<uint32_t, Bytes> written_;
  uint32_t count_ = 0, kept_ = 0;  ///< Pages up to kept_ are still those of the beginning.
};

/// Appends the ranges in which `now` differs from `before`, near ones as one.
void append_ranges(std::vector<Range>& out, uint32_t page, BytesView before, Bytes now);

}  // namespace ptwop::sql
