// Tells a definition that needs a newer SQLite from damage. SQLite reports both as a malformed
// schema. Versions are numbers as in SQLITE_VERSION_NUMBER, and 0 stands for an unknown one.
#pragma once
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"

namespace ptwop::sql {

/// Returns the version of SQLite that this process uses.
uint32_t own_version();
/// Returns the version that last wrote the database which begins with `header`. SQLite records it
/// with each commit, and cannot commit to a database whose schema it cannot read.
uint32_t writer_version(BytesView header);

/// Takes the error of a CREATE statement that the version `writer` has accepted. Returns whether
/// that version is newer, and this one has refused a syntax, option or function that it lacks.
bool needs_newer_sqlite(const Error& refusal, uint32_t writer);
/// Returns the error `outdated` for such a refusal of the definition `name`. `remedy` is the
/// alternative to an upgrade, as a lowercase phrase.
Error newer_definition(std::string_view name, const Error& refusal, uint32_t writer,
                       std::string_view remedy);

inline constexpr std::string_view kDropDefinition =
    "drop or rewrite that definition on a machine with the newer SQLite";

/// Takes an error from opening a database that the version `writer` last wrote. Returns
/// newer_definition() if that is the cause, and otherwise `error`.
Error explain_schema_error(const Error& error, uint32_t writer);

}  // namespace ptwop::sql
