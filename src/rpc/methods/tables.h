// The parts of sql.import, and of a statement's errors, that are special to `tables` channels.
#pragma once
#include <functional>
#include <optional>

#include "engine/common/directory.h"
#include "rpc/backend.h"
#include "sql/sqlite/pages.h"

namespace ptwop::rpc {

struct ImportOptions {
  /// Existing definitions stay, and rows replace those with the same key.
  bool replace = false;
  /// See sql/tables/derivation/starting_schema.h. If it is absent, the import shares the device's
  /// first schema where it can.
  std::optional<bool> share_schema;
};
/// Creates the schema of the database `file` in one transaction, and then inserts its rows in
/// batches. See tables::plan_import(). Blocks until it is done, and returns the response.
Result<std::string> import_rows(
    Backend& backend, const engine::ChannelRef& channel,
    const std::shared_ptr<const sql::Pages>& file, ImportOptions options,
    const std::function<void(uint64_t rows, uint64_t all)>& on_progress);

/// Whether the channel has `schema=own` and rows, but no schema on this device. Reads the disk.
bool lacks_schema(const Backend& backend, const engine::ChannelRef& channel);
/// If `error` is SQLite's "no such table" for a table of `channel`, and lacks_schema() holds,
/// appends the cause to its message. The statement names that channel's tables as `prefix` + table.
/// Reads the disk, but only for such an error.
Error explain_missing_table(const Backend& backend, const engine::ChannelRef& channel, Error error,
                            std::string_view prefix = {});

}  // namespace ptwop::rpc
