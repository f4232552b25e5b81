// Decides which fields of a row are an entry's key and value.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "ctl/bulk/channel_kind.h"
#include "ctl/bulk/load_options.h"

namespace ptwop::ctl {

using FieldNames = std::vector<std::string_view>;

/// Returns null if there is no such field. `path` is a field's name, or for a nested field, names
/// that are joined with dots. A field whose own name is the whole path comes first.
const json::Value* find_field(const json::Value& row, std::string_view path);
/// Removes and returns the field. Also removes the enclosing fields that this leaves empty.
std::optional<json::Value> take_field(json::Value& row, std::string_view path);

/// It holds for all rows of a file.
struct RowForm {
  std::optional<std::string> key;    ///< The field with the key; none for a log.
  std::optional<std::string> value;  ///< The field with the value; none: all fields but the key.
  bool dumped = false;               ///< Rows are entries as `dump` and the listings print them.
  bool adds = false;                 ///< The value is the amount to add to a counter.
  std::string warning;               ///< Set if the key was chosen among several fields.
};

/// Chooses by the options and the headings of a CSV file. Without `may_be_dump`, a field named
/// `value` is like any other. Errors name the remedy.
Result<RowForm> choose_row_form(const FieldNames& names, const LoadOptions& options,
                                ChannelKind kind, bool may_be_dump);
/// Chooses by the options and the first row of a JSON file. The fields may be nested.
Result<RowForm> choose_row_form(const json::Value& row, const LoadOptions& options,
                                ChannelKind kind);
/// Whether the row has the fields of a dumped entry, and no others.
bool is_dumped_row(const json::Value& row, const RowForm& form);
/// Whether a dump can have this text as an entry's `writer`.
inline bool is_dumped_writer(std::string_view writer) { return writer.starts_with("did:key:"); }

/// Returns N if `field` is `name` after N underscores, in any case. A CSV dump gives its own
/// columns more underscores than any field of the data has.
std::optional<size_t> underscores_before(std::string_view name, std::string_view field);
Error no_such_field(std::string_view name, const FieldNames& names);

}  // namespace ptwop::ctl
