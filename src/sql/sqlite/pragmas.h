// The PRAGMAs that tune SQLite's storage. The daemon manages that itself and refuses them, so
// clients answer them. The suite `live dbapi` compares them with those of the Python client.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "sql/sqlite/tokens.h"

namespace ptwop::sql {

/// Returns a SELECT of the PRAGMA's fixed row, "" if it has no row, or nullopt for any other
/// statement.
inline std::optional<std::string> storage_pragma(std::string_view statement) {
  constexpr struct {
    std::string_view name, row;
    bool with_argument = false;  ///< It also returns its row if it has an argument.
  } kPragmas[] = {
      {"busy_timeout", "0 AS busy_timeout"},
      {"cache_size", "-2000 AS cache_size"},
      {"database_list", "0 AS seq, 'main' AS name, '' AS file", true},
      {"journal_mode", "'delete' AS journal_mode", true},
      {"journal_size_limit", "-1 AS journal_size_limit", true},
      {"locking_mode", "'normal' AS locking_mode", true},
      {"mmap_size", "0 AS mmap_size"},
      {"read_uncommitted", "0 AS read_uncommitted"},
      {"synchronous", "2 AS synchronous"},
      {"temp_store", "0 AS temp_store"},
      {"wal_autocheckpoint", "1000 AS wal_autocheckpoint", true},
      {"wal_checkpoint", "0 AS busy, -1 AS log, -1 AS checkpointed", true},
  };
  if (!take_token(statement).is({"pragma"})) return std::nullopt;
  Token name = take_token(statement), then = take_token(statement);
  if (name.is({"main"}) && then.is({"."}))
    name = take_token(statement), then = take_token(statement);
  for (const auto& pragma : kPragmas)
    if (name.is({pragma.name}))
      return then.source.empty() || pragma.with_argument ? "SELECT " + std::string(pragma.row) : "";
  return std::nullopt;
}

}  // namespace ptwop::sql
