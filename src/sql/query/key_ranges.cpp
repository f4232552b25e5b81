#include "sql/query/key_ranges.h"

#include <algorithm>
#include <cmath>

#include "sql/sqlite/value.h"
#include "types/doc_index.h"
#include "types/log.h"

namespace ptwop::query {
namespace {

constexpr char kLogOrderPrefix = 'o';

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
  const sql::Value given = sql::Value::of(value);
  // A number may equal several texts.
  if (!given.is_text()) return ranges.push_back({});
  if (const auto row = type.row_named(given.bytes))
    ranges.push_back(range_for(condition, {*row, *row + '\0'}, {}));
  else if (!condition.is_equality())
    ranges.push_back({});
  if (condition.may_match_numeric_text(value)) ranges.push_back({{}, Bytes(kAfterNumericText)});
}

KeyRange time_range(const Condition& condition, sqlite3_value* value) {
  if (!sql::Value::of(value).is_number()) return {};
  const auto key_at = [](double ms) {
    return types::log_key_at(static_cast<uint64_t>(std::clamp(ms, 0.0, 0x1p63)));
  };
  const double ms = sqlite3_value_double(value);
  const KeyRange equal{key_at(std::ceil(ms)), key_at(std::floor(ms) + 1)};
  // A whole batch has one time, so a strict bound can exclude many entries.
  if (condition.comparison == ">") return {equal.until, {}};
  if (condition.comparison == "<") return {{}, equal.from};
  return range_for(condition, equal, {});
}

KeyRange log_order_range(const Condition& condition, sqlite3_value* value) {
  const sql::Value given = sql::Value::of(value);
  if (!given.is_text() || given.bytes.empty()) return {};
  const auto key = from_hex(given.bytes.substr(1));
  if (!key || log_order_of(*key) != given.bytes) return {};
  return range_for(condition, {*key, *key + '\0'}, {});
}

std::string log_order_of(BytesView key) { return kLogOrderPrefix + hex(key); }

KeyRange index_range(std::string_view path, bool with_nulls) {
  KeyRange range = types::keys_with(types::doc_index_rows(path));
  if (!with_nulls) range.from = types::after_prefix(types::doc_index_key(path, {}));
  return range;
}

KeyRange numeric_text_range(std::string_view path) {
  return {types::doc_index_key(path, std::string()),
          types::doc_index_key(path, std::string(kAfterNumericText))};
}

void add_index_ranges(KeyRanges& ranges, std::string_view path, const Condition& condition,
                      sqlite3_value* value, const KeyRanges& keys) {
  const sql::Value given = sql::Value::of(value);
  if (given.is_blob()) {  // A blob is greater than the value at any path.
    if (condition.comparison.starts_with('<')) ranges.push_back(index_range(path, false));
    return;
  }
  types::Cell cell = std::string(given.bytes);
  if (given.is_integer()) cell = given.integer;
  if (given.kind == sql::Value::Kind::real) cell = given.real;
  const KeyRange equal = types::keys_with(types::doc_index_key(path, cell));
  if (condition.is_equality()) {
    for (const auto& [from, until] : keys)
      ranges.push_back({equal.from + from, until.empty() ? equal.until : equal.from + until});
  } else {
    ranges.push_back(range_for(condition, equal, index_range(path, false)));
  }
  if (condition.may_match_numeric_text(value)) ranges.push_back(numeric_text_range(path));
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
