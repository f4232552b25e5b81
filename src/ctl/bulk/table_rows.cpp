#include "ctl/bulk/table_rows.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cmath>
#include <map>

#include "ctl/bulk/operations.h"
#include "ctl/csv/cells.h"
#include "ctl/render.h"
#include "ctl/sql/text.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "ipld/dag_json.h"

namespace ptwop::ctl {
namespace {

/// Returns {"/": {tag: value}}, the form that DAG-JSON reserves for what JSON cannot express.
json::Value tagged(std::string_view tag, json::Value value) {
  return object_value({{"/", object_value({{std::string(tag), std::move(value)}})}});
}

/// Fails if the daemon cannot bind the value. It stores an array or object as JSON text.
Result<void> check_argument(const json::Value& value) {
  if (value.is(json::Kind::out_of_range) && value.text != "9e999" && value.text != "-9e999")
    return wrong("it is outside the range of 64-bit numbers. Write it as a string.");
  if (!value.is(json::Kind::array) && !value.is(json::Kind::object)) return {};
  PTWOP_CHECK(check_depth(value));
  PTWOP_CHECK(ipld::cbor_from_json(value));
  return {};
}

std::string written_text(const json::Value& value) {
  return value.is(json::Kind::string) ? value.text : to_json(value);
}

/// One column of a primary key, in a form that is the same for all values that SQLite finds equal.
json::Value key_part(json::Value stored, const ImportColumn& column) {
  if (stored.is(json::Kind::real)) {
    const bool is_whole = std::trunc(stored.real) == stored.real && std::abs(stored.real) < 0x1p63;
    if (is_whole && column.affinity != ImportColumn::Affinity::text)
      return integer_value(static_cast<int64_t>(stored.real));
    stored.text.clear();
    json::append_real(stored.text, stored.real);
    if (column.affinity == ImportColumn::Affinity::text) stored.kind = json::Kind::string;
  }
  if (!stored.is(json::Kind::string)) return stored;
  if (column.collation == ImportColumn::Collation::nocase) stored.text = lower(stored.text);
  if (column.collation == ImportColumn::Collation::rtrim)
    stored.text.erase(stored.text.find_last_not_of(' ') + 1);
  return stored;
}

}  // namespace

bool drops_rows(std::string_view definition) {
  std::vector<sql::Token> tokens;
  while (const sql::Token token = sql::take_token(definition)) tokens.push_back(token);
  for (size_t i = 3; i < tokens.size(); ++i) {
    if (!tokens[i - 2].is({"on"}) || !tokens[i - 1].is({"conflict"})) continue;
    // After NOT NULL, REPLACE keeps the row, and stores the column's default.
    if (tokens[i].is({"ignore"}) || (tokens[i].is({"replace"}) && !tokens[i - 3].is({"null"})))
      return true;
  }
  return false;
}

std::vector<ImportColumn> table_columns(const json::Value& description) {
  using Collation = ImportColumn::Collation;
  std::vector<ImportColumn> columns;
  for (const json::Value& row : member(description, "rows").items) {
    const std::string &declared = row.items[1].text, &collation = row.items[6].text;
    columns.push_back({.name = row.items[0].text,
                       .type = import_type(declared),
                       .affinity = import_affinity(declared, row.items[5].integer != 0),
                       .required = row.items[2].integer != 0,
                       .strict = row.items[3].integer != 0,
                       .key = row.items[4].integer,
                       .collation = collation == "nocase"  ? Collation::nocase
                                    : collation == "rtrim" ? Collation::rtrim
                                                           : Collation::binary});
  }
  return columns;
}

std::string key_list(ImportColumns columns) {
  std::map<int64_t, std::string> names;
  for (const ImportColumn& column : columns)
    if (column.key > 0) names[column.key] = sql_quoted_name(column.name);
  std::string out;
  for (const auto& [position, name] : names) out += (out.empty() ? "" : ",") + name;
  return out;
}

Result<void> RowInserter::match(const json::Value& row) {
  names_.cells.clear();
  for (const json::Member& field : row.members) names_.cells.push_back(field.name);
  match_ = match_headings(names_, columns_);
  std::vector<std::string> names, updates;
  for (size_t i = 0; i < names_.cells.size(); ++i) {
    const ImportColumn* const column = match_.columns[i];
    if (!column && (options_.file.ignore_extra || options_.file.is_generated(names_.cells[i])))
      continue;
    if (!column)
      return wrong(
          "{} has no column for the field {}. Rename the field, or add --ignore-extra to leave it "
          "out.",
          clean(options_.file.table), shown_cell(names_.cells[i]));
    if (std::ranges::count(match_.columns, column) > 1)
      return wrong("two fields name the column {}. Remove one.", shown_cell(column->name));
    names.push_back(sql_quoted_name(column->name));
    if (column->key == 0) updates.push_back(fmt::format("{0}=excluded.{0}", names.back()));
  }
  if (names.empty()) return wrong("none of its fields is a column of the table.");
  // OR ABORT also overrides the conflict clauses in triggers, so other tables do not get it.
  const bool aborts = options_.file.drops_rows && !options_.force;
  before_ = fmt::format("INSERT {}INTO {}({}) VALUES(", aborts ? "OR ABORT " : "",
                        sql_quoted_name(options_.file.table), fmt::join(names, ","));
  after_ = ")";
  // REPLACE would delete the old row, and with it the rows that refer to it.
  if (const std::string key = key_list(columns_); options_.replace && !key.empty())
    after_ += fmt::format(" ON CONFLICT({}) DO {}{}", key,
                          updates.empty() ? "NOTHING" : "UPDATE SET ", fmt::join(updates, ","));
  return {};
}

Result<json::Value> RowInserter::fit(const json::Value& value, const ImportColumn& column,
                                     bool is_tagged, size_t line) const {
  if (const auto valid = check_argument(value); !valid)
    return wrong("column {}: {}", shown_cell(column.name), valid.error().message);
  auto cell = fit_cell(value, column, is_tagged || options_.file.as_is);
  if (!cell)
    return wrong("{} {}", cell_in_column(written_text(value), column.name), cell.error().message);
  if (report_ && cell->doubt) report_->add(*cell->doubt, line, column.name, written_text(value));
  return std::move(cell->value);
}

Result<std::string> RowInserter::statement(const json::Value& row, size_t line) {
  if (!row.is(json::Kind::object))
    return wrong("each row must be a JSON object. Convert lines of arrays with `jq -c '.[]'`.");
  if (before_.empty() || !std::ranges::equal(row.members, names_.cells, {}, &json::Member::name))
    PTWOP_CHECK(match(row));
  std::string sql = before_, args;
  const auto in_key = [](const ImportColumn& column) { return column.key > 0; };
  json::Value key{.kind = json::Kind::array};
  key.items.resize(static_cast<size_t>(std::ranges::count_if(columns_, in_key)));
  const ImportColumn* key_column = nullptr;
  for (size_t i = 0; i < row.members.size(); ++i) {
    const ImportColumn* const column = match_.columns[i];
    if (!column) continue;
    const json::Value& given = row.members[i].value;
    const json::Value& tags = member(given, "/");
    const json::Value *const text = tags.find("text"), *const exact = tags.find("value");
    PTWOP_TRY(json::Value value, fit(text    ? *text
                                     : exact ? *exact
                                             : given,
                                     *column, tags.is(json::Kind::object), line));
    sql.append(args.empty() ? "" : ",").append(text ? "CAST(? AS TEXT)" : "?");
    json::append(args.append(args.empty() ? "" : ","), value);
    if (!report_ || column->key <= 0 || column->key > std::ssize(key.items)) continue;
    key.items[static_cast<size_t>(column->key - 1)] = key_part(std::move(value), *column);
    key_column = column;
  }
  const auto is_null = [](const json::Value& part) { return part.is(json::Kind::null); };
  const auto is_blank = [](const json::Value& part) {
    return part.is(json::Kind::string) && trimmed_cell(part.text).empty();
  };
  if (key_column && std::ranges::all_of(key.items, is_blank))
    report_->add(Doubt::empty_key, line, key_column->name, "");
  key_.reset();
  if (key_column && std::ranges::none_of(key.items, is_null)) key_ = to_json(key);
  std::string out;
  json::Writer writer(out);
  writer.object().members("sql", sql + after_).key("args").raw('[' + args + ']').end_object();
  return within_request(std::move(out));
}

std::string shown_key(const std::string& key) {
  const auto parts = json::parse(key, kDepthMax);
  if (!parts) return key;
  std::vector<std::string> texts;
  for (const json::Value& part : parts->items) texts.push_back(written_text(part));
  return fmt::format("{}", fmt::join(texts, ", "));
}

json::Value dumped_value(const json::Value& selected) {
  if (!selected.is(json::Kind::string) && !selected.is(json::Kind::object)) return selected;
  const std::string marked = selected.is(json::Kind::string) ? selected.text : raw_text(selected);
  json::Value text = text_value(marked.substr(1));
  // As JSON, a control character takes six bytes, so that a row of them would exceed a request.
  if (selected.is(json::Kind::string) && to_json(text).size() <= 3 * marked.size() + 64)
    return text;
  json::Value bytes = json::bytes_value(text.text);
  return marked.starts_with('b') ? std::move(bytes) : tagged("text", std::move(bytes));
}

std::string dumped_csv_row(json::Value row, ImportColumns columns, CsvWriter& csv, CsvStyle style) {
  // `load` skips an empty row, and refuses one that repeats the headings.
  const bool is_unusual =
      std::ranges::all_of(row.items, [](const auto& cell) { return cell.is(json::Kind::null); }) ||
      (columns.size() > 1 &&
       std::ranges::equal(row.items, columns, [](const auto& cell, const auto& column) {
         return trimmed_cell(cell.text) == trimmed_cell(column.name);
       }));
  std::vector<bool> quoted;
  for (json::Value& cell : row.items) {
    const ImportColumn& column = columns[quoted.size()];
    const bool is_text = cell.is(json::Kind::string);
    bool is_plain = !(is_unusual && quoted.empty());
    if (cell.is(json::Kind::null))
      is_plain &= !column.required;
    else if (is_text)
      is_plain &= column.type != ImportColumn::Type::number && !is_tagged(cell.text) &&
                  cell.text.find('\0') == cell.text.npos;
    else if (!cell.is(json::Kind::object))
      is_plain &= lossless_value(cell.text, {}).has_value();
    if (!is_plain && !cell.is(json::Kind::object)) cell = tagged("value", std::move(cell));
    quoted.push_back(is_text && (cell.text.empty() || trimmed_cell(cell.text) != cell.text ||
                                 (column.type != ImportColumn::Type::text &&
                                  (lossless_value(cell.text, {}) || resembles_number(cell.text) ||
                                   resembles_amount(cell.text)))));
  }
  return csv.format_row(row, style, quoted);
}

}  // namespace ptwop::ctl
