// One statement in SQLite, whoever asks it: its text, its arguments, its rows as JSON, and what
// SQLite says of a mistake.
#pragma once
#include <string>

#include "base/json.h"
#include "sql/bounds.h"
#include "sql/handle.h"

namespace ptwop::sql {

/// Within a step nothing looks at the time, and some functions take the square of a text's length.
inline constexpr int kTextBytesMax = 1 << 20, kPatternBytesMax = 1000;
inline constexpr int kStepsBetweenLooks = 10'000;

/// What holds for each connection that runs other people's statements; also what all of them
/// together may have of memory.
Result<void> restrain(sqlite3* connection);

/// What a schema calls is SQLite's own. (3.40 takes its JSON functions for unsafe in one; those
/// that are it never lets in there, trusted or not.)
void distrust_schema(sqlite3* connection);

/// Questions are to give up when it is an error: all of SQL together has so much memory that
/// transactions might soon find none. (Nothing tells who has it.)
Result<void> memory_left();

/// SQLite's last error as ours: invalid_params (a mistake, and where it is), timed_out, too_large,
/// corrupt. `sql`: what was being prepared.
Error said(sqlite3* connection, int code, std::string_view sql = {});

/// A name as SQL has it.
std::string quoted(std::string_view name);

/// Refuses none and several.
Result<Statement> prepare(sqlite3* connection, std::string_view sql);

/// `args`: a list, or an object for :name, or null. `exact`: each parameter is to be given, and
/// bytes are a blob; else (query.run) what is missing is null, and bytes are the JSON that shows
/// them.
Result<void> bind(sqlite3_stmt* statement, const json::Value* args, bool exact);

/// Appends the row at which it is, as an object by column.
Result<void> append_object(std::string& out, sqlite3_stmt* row);

/// Appends `"columns":[…],"rows":[[…],…],"more":…`. What writes is run to its end.
/// `resume`: starts with the current row, which an earlier call left out when it reported `more`.
Result<void> append_rows(std::string& out, sqlite3_stmt* statement, const Bounds& bounds,
                         bool resume = false);

}  // namespace ptwop::sql
