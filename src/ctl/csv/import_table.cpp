#include "ctl/csv/import_table.h"

#include <algorithm>
#include <array>
#include <map>

#include "base/bytes.h"
#include "ctl/csv/file.h"

namespace ptwop::ctl {
namespace {

constexpr auto kNumberTypes = std::to_array<std::string_view>(
    {"bigint", "decimal", "double", "float", "int", "integer", "mediumint", "money", "number",
     "numeric", "real", "smallint", "tinyint", "unsigned"});

/// A name for comparison. Each level from 0 to 2 ignores more differences.
std::string heading_key(std::string_view name, int level) {
  std::string key = lower(std::string(level == 0 ? name : trimmed_cell(name)));
  if (level == 2)
    std::erase_if(key,
                  [](char c) { return std::string_view(" _-\r\n").find(c) != std::string::npos; });
  return key;
}

}  // namespace

ImportColumn::Type import_type(std::string_view declared) {
  if (import_affinity(declared, false) == ImportColumn::Affinity::text)
    return ImportColumn::Type::text;
  std::string word = lower(std::string(declared));
  word.erase(std::min(word.find_first_not_of("abcdefghijklmnopqrstuvwxyz"), word.size()));
  if (std::ranges::find(kNumberTypes, word) != kNumberTypes.end())
    return ImportColumn::Type::number;
  if (word == "bool" || word == "boolean") return ImportColumn::Type::boolean;
  if (word == "time") return ImportColumn::Type::time;
  return word == "date" || word == "datetime" || word == "timestamp" ? ImportColumn::Type::date
                                                                     : ImportColumn::Type::other;
}

ImportColumn::Affinity import_affinity(std::string_view declared, bool strict) {
  const std::string name = lower(std::string(declared));
  const auto has = [&](const char* part) { return name.find(part) != name.npos; };
  if (has("int")) return ImportColumn::Affinity::integer;
  if (has("char") || has("clob") || has("text")) return ImportColumn::Affinity::text;
  if (has("blob") || name.empty() || (strict && name == "any")) return ImportColumn::Affinity::none;
  return has("real") || has("floa") || has("doub") ? ImportColumn::Affinity::real
                                                   : ImportColumn::Affinity::numeric;
}

HeadingMatch match_headings(const CsvRow& row, ImportColumns columns) {
  HeadingMatch match{std::vector<const ImportColumn*>(row.cells.size())};
  for (int level = 0; level <= 2; ++level) {
    std::multimap<std::string, const ImportColumn*> by_key;
    for (const ImportColumn& column : columns)
      by_key.emplace(heading_key(column.name, level), &column);
    for (size_t i = 0; i < row.cells.size(); ++i) {
      const std::string key = heading_key(row.cells[i], level);
      if (!match.columns[i] && (level == 0 || !key.empty()) && by_key.count(key) == 1)
        match.columns[i] = by_key.find(key)->second;
    }
  }
  for (size_t i = 0; i < row.cells.size(); ++i)
    if (!trimmed_cell(row.cells[i]).empty()) ++(match.columns[i] ? match.known : match.unknown);
  return match;
}

}  // namespace ptwop::ctl
