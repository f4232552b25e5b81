// Stores the rows that a statement returns beyond its first page. The statement can then run to its
// end at once, and its transaction can go on while the client reads the rows.
#pragma once
#include <optional>
#include <string>

#include "sql/sqlite/bounds.h"
#include "sql/sqlite/handle.h"
#include "sql/sqlite/temp_file.h"

namespace ptwop::sql {

/// Not thread-safe. All calls to add() must precede the first call to append_page().
class Spool {
 public:
  /// The rows count against Capacity::for_cursors(), and overflow to a file in `folder`.
  explicit Spool(std::string folder) : capacity_(Capacity::for_cursors(std::move(folder))) {}

  /// Adds the statement's current row. Returns false if this or an earlier row could not be stored;
  /// append_page() then reports why.
  bool add(sqlite3_stmt* row, const Bounds& bounds);
  /// Whether add() was called.
  bool used() const { return !columns_.empty(); }
  /// Appends the next rows as `"columns":[…],"rows":[[…],…],"more":…` and returns `more`.
  /// Errors: too_large, disk_full, internal.
  Result<bool> append_page(const Bounds& bounds, std::string& out);

 private:
  Result<void> read_row(std::string& out);

  const Capacity capacity_;
  std::string columns_;
  TempFile file_{capacity_, *capacity_.shared_temp};  ///< One line of JSON per row.
  uint64_t read_ = 0;
  Bytes block_;  ///< The block that was read last.
  uint64_t block_number_ = UINT64_MAX;
  std::optional<Error> failed_;
};

}  // namespace ptwop::sql
