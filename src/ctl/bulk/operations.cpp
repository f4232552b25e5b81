#include "ctl/bulk/operations.h"

#include <algorithm>

#include "base/json_lazy.h"
#include "base/limits.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "ipld/dag_json.h"

namespace ptwop::ctl {
namespace {

/// The request, its parameters, the list, the operation and its arguments enclose each value.
constexpr size_t kBatchValueDepthMax = limits::kRequestDepthMax - 5;
/// A batch delays the daemon's other writes while it is applied. As DAG-CBOR, it is at most 2.25
/// times as large, and so within the daemon's limit. A larger row is a batch of its own.
constexpr size_t kLoadBatchRows = 2000, kLoadBatchBytes = 256 << 10;
/// A statement of sql.exec names the columns up to three times, and a `tables` channel only once.
constexpr size_t kTableBatchRows = 1000, kTableBatchBytes = 768 << 10;
/// Leaves room for the rest of the request.
constexpr size_t kOperationBytesMax = limits::kRequestBytesMax - 1024;

size_t nesting_depth(const json::Value& value) {
  if (!value.is(json::Kind::array) && !value.is(json::Kind::object)) return 0;
  size_t below = 0;
  for (const json::Value& item : json::Items(value)) below = std::max(below, nesting_depth(item));
  for (const json::Member& field : json::Members(value))
    below = std::max(below, nesting_depth(field.value));
  return below + 1;
}

Result<std::string> key_of_row(const json::Value& row, const std::string& field) {
  const json::Value* const key = find_field(row, field);
  if (!key || key->is(json::Kind::null) || (key->is(json::Kind::string) && key->text.empty()))
    return wrong("the key in {} is missing or empty.", shown_cell(field));
  if (key->is(json::Kind::string) || key->is(json::Kind::integer)) return key->text;
  if (!key->members.empty())
    return wrong("the key in {} is an object. Choose a field of it, as in --key {}.",
                 shown_cell(field), shell_quoted(clean(field + '.' + key->members[0].name)));
  return wrong("the key in {} is not a string or a 64-bit integer.", shown_cell(field));
}

/// `row` has the field names of a dump. Returns those of its fields that are the user's data, and
/// that an entry has no place for.
std::vector<json::Member> fields_left_out(const json::Value& row, const RowForm& form) {
  if (is_dumped_writer(member_text(row, "writer")) &&
      (form.key || member(row, "id").is(json::Kind::string)))
    return {};
  std::vector<json::Member> fields;
  for (const json::Member& field : row.members)
    if (field.name != form.key && field.name != "value" && field.name != "expires_ms" &&
        !field.value.is(json::Kind::null))
      fields.push_back(field);
  return fields;
}

}  // namespace

Result<RowEntry> entry_of_row(json::Value&& row, const RowForm& form) {
  RowEntry entry;
  if ((form.key || form.value) && !row.is(json::Kind::object))
    return wrong("it is not a JSON object.");
  if (form.key) {
    PTWOP_TRY(entry.key, key_of_row(row, *form.key));
  }
  if (form.dumped) {
    if (!is_dumped_row(row, form))
      return wrong(
          "the first row has the fields of a dump, and this one does not. Correct it, or add "
          "--whole-row if the file is not a dump.");
    const json::Value& expiry = member(row, "expires_ms");
    const bool is_time = expiry.is(json::Kind::integer) && expiry.integer > 0 &&
                         static_cast<uint64_t>(expiry.integer) < limits::kNumberMax;
    if (!expiry.is(json::Kind::null) && !is_time)
      return wrong("expires_ms must be a Unix time in milliseconds.");
    entry.expires_ms = expiry.integer;
    entry.left_out = fields_left_out(row, form);
  }
  if (!form.value) {
    if (form.key) take_field(row, *form.key);
    entry.value = std::move(row);
    return entry;
  }
  auto value = take_field(row, *form.value);
  if (!value) return wrong("it has no field {}.", shown_cell(*form.value));
  if (form.adds && !value->is(json::Kind::integer))
    return wrong("the amount to add in {} must be a 64-bit integer.", shown_cell(*form.value));
  entry.value = std::move(*value);
  return entry;
}

Result<void> check_entry(const RowEntry& entry, ChannelKind kind, bool from_csv) {
  if (entry.key.size() > limits::kKeyBytesMax)
    return wrong("the key is longer than the limit of 1 KiB.");
  PTWOP_CHECK(check_depth(entry.value));
  const auto encoded = ipld::cbor_from_json(entry.value);
  if (!encoded)
    return wrong(encoded.error().message +
                 (from_csv ? " --type COLUMN=text stores a column's JSON as text." : ""));
  if (kind == ChannelKind::doc && (!entry.value.is(json::Kind::object) || entry.value.find("/")))
    return wrong("a document must be an object, and cannot be bytes or a link.");
  if (encoded->size() > limits::kValueBytesMax)
    return wrong("the value is larger than the limit of 900 KiB.");
  return {};
}

void report_rounded(const RowEntry& entry, size_t line, CellReport& report) {
  const auto check = [&](const std::string& name, const json::Value& value) {
    if (const auto number = find_rounded(value)) report.add(Doubt::rounded, line, name, *number);
  };
  if (!entry.value.is(json::Kind::object)) return check("value", entry.value);
  for (const json::Member& field : json::Members(entry.value)) check(field.name, field.value);
}

void report_left_out(const RowEntry& entry, size_t line, CellReport& report) {
  for (const json::Member& field : entry.left_out)
    report.add(Doubt::left_out, line, field.name,
               field.value.is(json::Kind::string) ? field.value.text : to_json(field.value));
}

Result<std::string> operation_text(const RowEntry& entry, ChannelKind kind) {
  std::string out;
  out.reserve(256);
  out += adds_rows(kind) ? R"({"add":{)" : R"({"put":{)";
  json::Writer writer(out);
  if (kind != ChannelKind::log) writer.key(key_member(kind)).string(entry.key);
  if (entry.expires_ms != 0) writer.key("expires_ms").number(entry.expires_ms);
  writer.key(kind == ChannelKind::count ? "by" : "value");
  json::append(out, entry.value);
  out += "}}";
  return within_request(std::move(out));
}

Result<std::string> within_request(std::string op) {
  if (op.size() > kOperationBytesMax) return wrong("the row is larger than 4 MiB as JSON.");
  return op;
}

Result<void> check_depth(const json::Value& value) {
  if (nesting_depth(value) <= kBatchValueDepthMax) return {};
  return wrong("the value has more than {} levels.", kBatchValueDepthMax);
}

bool fits_in_batch(size_t rows, size_t bytes, std::string_view op, ChannelKind kind) {
  if (kind == ChannelKind::table)
    return rows == 0 || (rows < kTableBatchRows && bytes + op.size() <= kTableBatchBytes);
  return rows == 0 || (rows < kLoadBatchRows && bytes + op.size() <= kLoadBatchBytes);
}

}  // namespace ptwop::ctl
