#include "sql/sqlite/newer_definition.h"

#include <fmt/format.h>
#include <re2/re2.h>
#include <sqlite3.h>

#include "sql/sqlite/statement.h"

namespace ptwop::sql {
namespace {

/// Returns the part of a refusal that names what SQLite lacks, or an empty string.
std::string lack_in(const Error& refusal) {
  static const RE2 kLack(
      R"((?s)((?:near ".*": syntax error|unrecognized token|unknown table option|)"
      R"(no such function|wrong number of arguments).*)\.$)");
  std::string lack;
  if (refusal.code == Code::invalid_params) RE2::PartialMatch(refusal.message, kLack, &lack);
  return lack;
}

std::string version_text(uint32_t version) {
  return fmt::format("SQLite {}.{}.{}", version / 1'000'000, version / 1000 % 1000, version % 1000);
}

Error outdated(std::string_view name, std::string_view reason, uint32_t writer,
               std::string_view remedy) {
  return fail(
      Code::outdated,
      "The definition of {} was written with {}, and this machine's {} cannot read it "
      "({}). Nothing was changed. Upgrade SQLite on this machine and restart ptwopd, or {}.",
      quote_name(name), writer ? version_text(writer) : "a newer SQLite",
      version_text(own_version()), reason, remedy);
}

}  // namespace

uint32_t own_version() { return static_cast<uint32_t>(sqlite3_libversion_number()); }

uint32_t writer_version(BytesView header) {
  constexpr size_t kAt = 96, kBytes = 4;  // https://sqlite.org/fileformat.html#dbhdr
  return header.size() < kAt + kBytes ? 0 : read_be32(header.substr(kAt, kBytes));
}

bool needs_newer_sqlite(const Error& refusal, uint32_t writer) {
  return (writer == 0 || writer > own_version()) && !lack_in(refusal).empty();
}

Error newer_definition(std::string_view name, const Error& refusal, uint32_t writer,
                       std::string_view remedy) {
  return outdated(name, lack_in(refusal), writer, remedy);
}

Error explain_schema_error(const Error& error, uint32_t writer) {
  static const RE2 kMalformed(R"((?s)malformed database schema \((.*?)\) - (.*)\.$)");
  // No version writes rows of sqlite_schema that contradict each other, or the file.
  static const RE2 kDamage("^(invalid rootpage|orphan index|no such table)|already exists$");
  std::string name, reason;
  const bool is_newer = error.code == Code::corrupt && writer > own_version() &&
                        RE2::PartialMatch(error.message, kMalformed, &name, &reason) &&
                        !RE2::PartialMatch(reason, kDamage);
  return is_newer ? outdated(name, reason, writer, kDropDefinition) : error;
}

}  // namespace ptwop::sql
