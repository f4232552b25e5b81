// Values as SQL literals that SQLite reads back unchanged.
#pragma once
#include <string>
#include <string_view>

#include "base/json.h"

namespace ptwop::ctl {

/// The expression that selects `column` (already quoted), with `b` before a blob and `t` before
/// text. A response shows a blob and text that is not UTF-8 in the same way.
std::string sql_select_marked(std::string_view column);
/// The same for sql_literal().
std::string sql_select_for_literal(std::string_view column);
/// Returns the SQL literal for a value that was selected with sql_select_for_literal().
std::string sql_literal(const json::Value& selected);

std::string sql_text_literal(std::string_view text);

}  // namespace ptwop::ctl
