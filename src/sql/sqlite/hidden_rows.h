// How an export or a dump of a `tables` channel finds out that it would leave out hidden rows.
#pragma once
#include <fmt/format.h>

#include <string>
#include <string_view>

#include "base/phrases.h"

namespace ptwop::sql {

/// Selects the table of each hidden row. A condition can be appended with AND.
inline constexpr std::string_view kHiddenRowsSql =
    "SELECT table_name FROM ptwop_conflicts WHERE kind IN ('unique', 'rejected')";

/// Returns the refusal of an export. `outcome` is a sentence that says what has been written.
inline std::string hidden_rows_refusal(std::string_view channel, std::string_view table,
                                       std::string_view outcome) {
  return fmt::format(
      "The table {} has hidden rows, which an export leaves out. {} Settle them first; to list "
      "them, run: ptwopctl sql {} 'SELECT * FROM ptwop_conflicts'. To export only the rows that "
      "are shown, add omit_hidden=true.",
      table, outcome, shell_quoted(channel));
}

}  // namespace ptwop::sql
