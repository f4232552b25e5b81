#include "ctl/bulk/row_form.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/bytes.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// Follows `path` through `parent`, whose name must be its beginning.
const json::Value* find_through(const json::Member& parent, std::string_view path) {
  if (!path.starts_with(parent.name + '.')) return nullptr;
  return find_field(parent.value, path.substr(parent.name.size() + 1));
}

bool has_field(const FieldNames& names, std::string_view name) {
  return std::ranges::find(names, name) != names.end();
}

FieldNames field_names(const json::Value& row) {
  FieldNames names;
  names.reserve(row.members.size());
  for (const json::Member& field : row.members) names.emplace_back(field.name);
  return names;
}

std::string listed_fields(const FieldNames& names) {
  constexpr size_t kShownMax = 10;
  std::string out;
  for (size_t i = 0; i < std::min(names.size(), kShownMax); ++i)
    out += (i == 0 ? "" : ", ") + shown_cell(names[i]);
  return names.empty() ? "none" : names.size() > kShownMax ? out + ", …" : out;
}

/// A listing's `writer` and `time_ms` come together. Alone, either is the user's data.
bool has_dumped_fields(const FieldNames& names, const std::optional<std::string>& key) {
  const bool listed = has_field(names, "writer") && has_field(names, "time_ms");
  if (!has_field(names, "value")) return false;
  if (!key) return listed && has_field(names, "id") && names.size() == 4;
  constexpr std::array<std::string_view, 4> kListed = {"writer", "time_ms", "version", "conflict"};
  return has_field(names, *key) && std::ranges::all_of(names, [&](std::string_view name) {
           return name == *key || name == "value" || name == "expires_ms" ||
                  (listed && std::ranges::find(kListed, name) != kListed.end());
         });
}

Result<std::string> default_key(const FieldNames& names, ChannelKind kind) {
  for (const std::string_view wanted : {key_member(kind), {"key"}, {"id"}}) {
    const auto best = std::ranges::max_element(
        names, {}, [&](std::string_view field) { return underscores_before(wanted, field); });
    if (best != names.end() && underscores_before(wanted, *best)) return std::string(*best);
  }
  return wrong("no field is called key or id. Choose one with --key. The fields are: {}.",
               listed_fields(names));
}

std::string key_choice_warning(FieldNames names, std::string_view chosen) {
  std::erase_if(names, [&](std::string_view name) {
    return name == chosen || !(underscores_before("key", name) || underscores_before("id", name));
  });
  if (names.empty()) return "";
  return fmt::format("the key is taken from {}, but {} could also be the key. Choose with --key.",
                     shown_cell(chosen), listed_fields(names));
}

/// `row` is the first row of a JSON file, and null for CSV.
Result<RowForm> form_of_fields(const FieldNames& names, const json::Value& row,
                               const LoadOptions& options, ChannelKind kind, bool may_be_dump) {
  RowForm form{.key = options.key, .value = options.value, .adds = kind == ChannelKind::count};
  for (const auto& name : {form.key, form.value})
    if (name && !has_field(names, *name) && !find_field(row, *name))
      return no_such_field(*name, names);
  if (!form.key && kind != ChannelKind::log) {
    PTWOP_TRY(form.key, default_key(names, kind));
    form.warning = key_choice_warning(names, *form.key);
    if (member(row, *form.key).find("$oid")) *form.key += ".$oid";  // as mongoexport writes IDs
  }
  if (form.value) return form;
  if (kind == ChannelKind::count && !has_field(names, "value"))
    return wrong(
        "no field is called value. Choose the amount to add with --value. The fields are: {}.",
        listed_fields(names));
  form.dumped = kind != ChannelKind::count && may_be_dump && !options.whole_row &&
                form.key != "value" && has_dumped_fields(names, form.key);
  if (form.dumped || kind == ChannelKind::count) form.value = "value";
  return form;
}

}  // namespace

const json::Value* find_field(const json::Value& row, std::string_view path) {
  if (const json::Value* own = row.find(path)) return own;
  for (const json::Member& parent : row.members)
    if (const json::Value* nested = find_through(parent, path)) return nested;
  return nullptr;
}

std::optional<json::Value> take_field(json::Value& row, std::string_view path) {
  if (const auto own = std::ranges::find(row.members, path, &json::Member::name);
      own != row.members.end()) {
    json::Value value = std::move(own->value);
    row.members.erase(own);
    return value;
  }
  const auto parent = std::ranges::find_if(
      row.members, [&](const json::Member& one) { return find_through(one, path) != nullptr; });
  if (parent == row.members.end()) return std::nullopt;
  auto value = take_field(parent->value, path.substr(parent->name.size() + 1));
  if (parent->value.members.empty()) row.members.erase(parent);
  return value;
}

Result<RowForm> choose_row_form(const FieldNames& names, const LoadOptions& options,
                                ChannelKind kind, bool may_be_dump) {
  return form_of_fields(names, {}, options, kind, may_be_dump);
}

Result<RowForm> choose_row_form(const json::Value& row, const LoadOptions& options,
                                ChannelKind kind) {
  if (kind != ChannelKind::log && !row.is(json::Kind::object))
    return wrong("each row must be a JSON object. Convert lines of arrays with `jq -c '.[]'`.");
  return form_of_fields(field_names(row), row, options, kind,
                        kind != ChannelKind::doc || member(row, "value").is(json::Kind::object));
}

bool is_dumped_row(const json::Value& row, const RowForm& form) {
  return has_dumped_fields(field_names(row), form.key);
}

std::optional<size_t> underscores_before(std::string_view name, std::string_view field) {
  const size_t count = std::min(field.find_first_not_of('_'), field.size());
  return lower(std::string(field.substr(count))) == name ? std::optional(count) : std::nullopt;
}

Error no_such_field(std::string_view name, const FieldNames& names) {
  return wrong("no field is called {}. The fields are: {}.{}", shown_cell(name),
               listed_fields(names),
               name.ends_with('.') ? " In a shell, put a name with $ in single quotes." : "");
}

}  // namespace ptwop::ctl
