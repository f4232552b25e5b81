// The ranges of a channel's store that hold every row which may satisfy a condition.
#pragma once
#include <string_view>
#include <vector>

#include "sql/query/condition.h"
#include "types/keys.h"
#include "types/type.h"

namespace ptwop::query {

using types::KeyRange;  // An empty `until` is no upper limit.
using KeyRanges = std::vector<KeyRange>;

/// Appends the ranges of the state for one value of a condition on the key column.
void add_key_ranges(KeyRanges& ranges, const types::Type& type, const Condition& condition,
                    sqlite3_value* value);
/// Returns the range of a log's state for one value of a condition on `time_ms`.
KeyRange time_range(const Condition& condition, sqlite3_value* value);
/// The same for `log_order`.
KeyRange log_order_range(const Condition& condition, sqlite3_value* value);
/// Returns the `log_order` of an entry: text that sorts like its key and never looks like a number.
std::string log_order_of(BytesView key);

/// Returns the range that covers the whole index of a path.
KeyRange index_range(std::string_view path, bool with_nulls);
/// Returns the part of that index whose texts may look like numbers.
KeyRange numeric_text_range(std::string_view path);
/// Appends the ranges of that index for one value of a condition on the path. They may omit rows
/// that are outside `keys`.
void add_index_ranges(KeyRanges& ranges, std::string_view path, const Condition& condition,
                      sqlite3_value* value, const KeyRanges& keys);

/// Returns the keys that are in both sets of ranges. `sorted` must be sorted and free of overlaps,
/// and so is the result.
KeyRanges intersection(const KeyRanges& sorted, KeyRanges others);

}  // namespace ptwop::query
