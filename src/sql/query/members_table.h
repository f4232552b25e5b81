// The table `ptwop_members`, which gives a query the name of each `writer`.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

struct sqlite3;

namespace ptwop::query {

inline constexpr std::string_view kMembersTable = "ptwop_members";

struct MemberRow {
  std::string writer;  ///< A did:key. No two rows have the same one.
  std::string name;    ///< Empty if it has none.
  std::string roles;   ///< A JSON object with its role in each channel.
};

/// Creates and fills the table. The connection's authorizer must allow that.
Result<void> create_members_table(sqlite3* connection, const std::vector<MemberRow>& rows);

}  // namespace ptwop::query
