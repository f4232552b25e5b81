// The remaining rows of a statement that has run to its end: one in an interactive transaction, or
// a query that calls functions in its client.
#pragma once
#include <functional>
#include <string>

#include "sql/common/cursors.h"
#include "sql/sqlite/spool.h"

namespace ptwop::sqldb {

struct SpooledCursor final : OpenQuery {
  /// `callback`, if set, is called before each page.
  explicit SpooledCursor(std::string folder, std::function<void()> callback = {})
      : spool(std::move(folder)), on_page(std::move(callback)) {}

  Result<bool> append_page(const sql::Bounds& bounds, std::string& out) override {
    if (on_page) on_page();
    return spool.append_page(bounds, out);
  }

  sql::Spool spool;
  const std::function<void()> on_page;
};

}  // namespace ptwop::sqldb
