// SQLite's authorizer misses two kinds of read: the columns of `JOIN … USING` and `NATURAL JOIN`,
// and the source of an `INSERT … SELECT *` that copies whole rows. It may then not even name the
// table. The statement's bytecode shows which tables it opens.
#pragma once
#include "base/error.h"
#include "sql/sqlite/rights.h"

namespace ptwop::sql {

/// Adds those reads to the `effects` of `sql`, which the authorizer must have accepted.
Result<void> add_unreported_reads(sqlite3* connection, std::string_view sql, Effects& effects);

}  // namespace ptwop::sql
