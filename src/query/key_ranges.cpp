#include "query/key_ranges.h"

#include <algorithm>

#include "sqldb/value.h"
#include "types/doc_index.h"
#include "types/keys.h"

namespace ptwop::query {
namespace {

/// Compares two upper limits, of which an empty one is the largest.
bool ends_before(const Bytes& a, const Bytes& b) { return !a.empty() && (b.empty() || a < b); }

/// Returns the part of `all` that may satisfy the condition. `equal` holds the keys that equal the
/// condition's value.
KeyRange range_for(const Condition& condition, KeyRange equal, const KeyRange& all) {
  if (condition.is_equality()) return equal;
  return condition.is_lower_bound() ? KeyRange{equal.from, all.until}
                                    : KeyRange{all.from, equal.until};
}

}  // namespace

void add_key_ranges(KeyRanges& ranges, const types::Type& type, const Condition& condition,
                    sqlite3_value* value) {
  const sqldb::Value given = sqldb::Value::of(value);
  // A number may equal several texts.
  if (given.type != SQLITE_TEXT) return ranges.push_back({});
  if (const auto row = type.row_named(given.bytes))
    ranges.push_back(range_for(condition, {*row, *row + '\0'}, {}));
  else if (!condition.is_equality())
    ranges.push_back({});
  if (condition.may_match_numeric_text(value)) ranges.push_back({{}, Bytes(kAfterNumericText)});
}

KeyRange index_range(std::string_view path) {
  const Bytes rows = types::doc_index_rows(path);
  return {rows, types::after_prefix(rows)};
}

void add_index_ranges(KeyRanges& ranges, std::string_view path, const Condition& condition,
                      sqlite3_value* value) {
  const sqldb::Value given = sqldb::Value::of(value);
  if (given.type == SQLITE_BLOB) return ranges.push_back(index_range(path));
  types::Cell cell = std::string(given.bytes);
  if (given.type == SQLITE_INTEGER) cell = given.integer;
  if (given.type == SQLITE_FLOAT) cell = given.real;
  const Bytes rows = types::doc_index_rows(path, cell);
  ranges.push_back(range_for(condition, {rows, types::after_prefix(rows)}, index_range(path)));
  if (condition.may_match_numeric_text(value))
    ranges.push_back({types::doc_index_rows(path, std::string()),
                      types::doc_index_rows(path, std::string(kAfterNumericText))});
}

KeyRanges intersection(const KeyRanges& sorted, KeyRanges others) {
  std::ranges::sort(others, {}, &KeyRange::from);
  KeyRanges out;
  for (const KeyRange& one : sorted)
    for (const KeyRange& other : others) {
      KeyRange both{std::max(one.from, other.from), std::min(one.until, other.until, ends_before)};
      if (!both.until.empty() && both.from >= both.until) continue;
      if (out.empty() || (!out.back().until.empty() && out.back().until < both.from))
        out.push_back(std::move(both));
      else if (ends_before(out.back().until, both.until))
        out.back().until = std::move(both.until);
    }
  return out;
}

}  // namespace ptwop::query
