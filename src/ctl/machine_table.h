// Shows the result of member.list on a terminal.
#pragma once
#include <cstdint>
#include <string>

#include "base/json_value.h"

namespace ptwop::ctl {

/// Returns a table of the machines, and one of the open invitations. Roles that do not fit into
/// `columns` continue on the next lines. A name or a needed identity is never cut, because
/// commands take it.
std::string machine_table(const json::Value& result, int64_t now_ms, size_t columns);

}  // namespace ptwop::ctl
