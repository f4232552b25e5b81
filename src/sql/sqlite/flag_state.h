// The flags (flags.h) that a client has set on a SQLite connection, and the LIKE that they select.
#pragma once
#include <optional>
#include <set>
#include <string_view>

#include "base/result.h"
#include "sql/sqlite/rights.h"

namespace ptwop::sql {

/// Belongs to one connection, whose authorizer is `rights`. Not thread-safe.
class FlagState {
 public:
  /// Both must outlive this object. A failure that must end the transaction goes to `failed`.
  FlagState(Rights& rights, std::optional<Error>& failed) : rights_(rights), failed_(failed) {}

  /// Call when the connection closes.
  void clear() {
    on_.clear();
    like_is_exact_ = false;
  }
  bool has(sqlite3* connection, std::string_view name) const;
  /// Unlike the PRAGMA, this works inside a transaction.
  void set(sqlite3* connection, std::string_view name, bool on);
  /// Returns the flags that are on, except foreign_keys.
  const std::set<std::string_view>& on() const { return on_; }

  /// Puts case_sensitive_like into effect for the client's statement `sql`, if the flag is on.
  Result<void> begin_statement(sqlite3* connection, std::string_view sql);
  /// Call after ROLLBACK TO, which can bring back a definition that depends on LIKE.
  void note_rollback(sqlite3* connection);

 private:
  void ignore_like_case(sqlite3* connection);

  Rights& rights_;
  std::optional<Error>& failed_;
  std::set<std::string_view> on_;
  /// Whether case_sensitive_like is in effect. If so, the schema has passed the check of
  /// stored_like.h.
  bool like_is_exact_ = false;
};

}  // namespace ptwop::sql
