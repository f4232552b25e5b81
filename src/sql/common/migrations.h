// The versioned schema that all partitions of a `sql` channel share. The versions are stored in a
// reserved partition, and every other partition is migrated before its next write.
#pragma once
#include <map>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/json.h"
#include "engine/common/directory.h"

namespace ptwop::sqldb {

inline constexpr std::string_view kMigrations = "sqlite_migrations";

/// The statements of each schema version, starting at 1, as JSON: [{"sql": …, "args": …}…].
using Migrations = std::map<uint64_t, std::string>;
Result<Migrations> read_migrations(std::shared_ptr<const engine::StoreReader> store,
                                   uint32_t channel, const Clock& clock);

/// Fails if a statement has a syntax error. Its migration could never be applied or replaced.
Result<void> check_migration_syntax(const json::Value& statements);

/// Returns a transaction for the partition kMigrations that adds `version` if it is the next one.
/// If the version then exists, the last statement returns one row: 1 if the stored statements equal
/// `statements`, else 0.
std::string add_migration(uint64_t version, const std::string& statements);

}  // namespace ptwop::sqldb
