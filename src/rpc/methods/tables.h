// The part of sql.import that is special to `tables` channels.
#pragma once
#include <functional>

#include "engine/common/directory.h"
#include "rpc/backend.h"
#include "sql/sqlite/pages.h"

namespace ptwop::rpc {

struct ImportOptions {
  /// Existing definitions stay, and rows replace those with the same key.
  bool replace = false;
  bool share_schema = false;  ///< See sql/tables/derivation/starting_schema.h.
};
/// Creates the schema of the database `file` in one transaction, and then inserts its rows in
/// batches. See tables::plan_import(). Blocks until it is done, and returns the response.
Result<std::string> import_rows(
    Backend& backend, const engine::ChannelRef& channel,
    const std::shared_ptr<const sql::Pages>& file, ImportOptions options,
    const std::function<void(uint64_t rows, uint64_t all)>& on_progress);

}  // namespace ptwop::rpc
