// Finds characters in a script that SQLite would misread, or refuse without naming the cause.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "ctl/sql/text.h"

namespace ptwop::ctl {

struct BadCharacter {
  size_t line = 0;
  std::string message;  ///< The cause and the remedy.
};

/// Finds NUL bytes, invalid UTF-8, and lookalikes outside quotes and comments. Lookalikes are the
/// spaces, quotes and dashes of word processors and web pages. SQLite reads them as letters, so
/// `id integer` with a no-break space declares one column with a long name and no type.
std::optional<BadCharacter> find_bad_character(const SqlPiece& piece);

/// Rewrites a statement that SQLite accepted so that a script gives it the same meaning: quotes
/// names that contain lookalikes, and replaces a CR in a `--` comment with a space.
std::string for_script(std::string_view statement);

}  // namespace ptwop::ctl
