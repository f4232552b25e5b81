// The schema that all databases of a `sql` channel have in common, version by version. It is kept
// in a database of the channel, and each other one is brought along before its next write.
#pragma once
#include <map>
#include <memory>
#include <string>

#include "base/clock.h"
#include "engine/directory.h"

namespace ptwop::sqldb {

inline constexpr std::string_view kMigrations = "sqlite_migrations";

/// Statements (JSON: [{"sql": …, "args": …}…]) by version, from 1 on.
using Migrations = std::map<uint64_t, std::string>;
Result<Migrations> read_migrations(std::shared_ptr<const engine::StoreReader> store,
                                   uint32_t channel, const Clock& clock);

/// Statements for that database which add the next version, or find that it is there already. The
/// last one of them gives a row [whether the same stands there] if it has that version.
std::string add_migration(uint64_t version, const std::string& statements);

}  // namespace ptwop::sqldb
