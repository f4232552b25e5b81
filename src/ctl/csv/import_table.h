// The target table of a load, and how a row of headings matches its columns.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/csv/reader.h"

namespace ptwop::ctl {

struct ImportColumn {
  enum class Type : uint8_t { other, number, boolean, date, time, text };
  /// Decides how SQLite converts a value that is stored in the column.
  enum class Affinity : uint8_t { none, text, numeric, integer, real };
  /// Decides which texts are the same key.
  enum class Collation : uint8_t { binary, nocase, rtrim };
  std::string name;
  Type type = Type::other;
  Affinity affinity = Affinity::none;
  bool required = false;  ///< NOT NULL, or part of the primary key.
  bool strict = false;    ///< It is the rowid, or in a STRICT table.
  int64_t key = 0;        ///< Its position in the primary key, from 1.
  Collation collation = Collation::binary;
  std::optional<Type> asked;  ///< `number` or `text`, if --type or --text gives one.
};
/// Empty if the table does not exist yet.
using ImportColumns = std::span<const ImportColumn>;

/// Classifies a declared type by its name. SQLite's affinity would not do: it is also numeric for
/// types that hold text, such as DATE, UUID and POINT.
ImportColumn::Type import_type(std::string_view declared);
/// `strict` is set for a STRICT table, in which ANY converts nothing.
ImportColumn::Affinity import_affinity(std::string_view declared, bool strict);

struct HeadingMatch {
  std::vector<const ImportColumn*> columns;  ///< One per cell; null if the cell names no column.
  size_t known = 0;                          ///< Cells that name a column.
  size_t unknown = 0;                        ///< Other cells that are not empty.
};

/// Matches cells to column names. An exact match wins. Otherwise ASCII case, spaces, hyphens and
/// underscores are ignored, provided that only one column then matches.
HeadingMatch match_headings(const CsvRow& row, ImportColumns columns);

}  // namespace ptwop::ctl
