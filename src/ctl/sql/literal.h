// Values as SQL literals that SQLite reads back unchanged.
#pragma once
#include <string>
#include <string_view>

#include "base/json.h"

namespace ptwop::ctl {

/// The expression that selects `column` (already quoted) for sql_literal(). It marks each value
/// with its type, because a response shows a blob and text that is not UTF-8 in the same way.
std::string sql_select_for_literal(std::string_view column);
/// Returns the SQL literal for a value that was selected with sql_select_for_literal().
std::string sql_literal(const json::Value& selected);

std::string sql_text_literal(std::string_view text);

}  // namespace ptwop::ctl
