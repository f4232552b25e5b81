#include "sql/tables/schema/row.h"

#include <fmt/format.h>

#include <bit>
#include <charconv>
#include <cmath>

#include "base/limits.h"
#include "base/parsing.h"
#include "ipld/dag_cbor.h"
#include "types/document.h"

namespace ptwop::tables {
namespace {

std::optional<int64_t> exact_integer(double real) {
  if (real < -0x1p63 || real >= 0x1p63 || real != std::trunc(real)) return std::nullopt;
  return static_cast<int64_t>(real);
}

/// Returns an empty string for NULL.
std::string key_part(BytesView cell) {
  const auto [kind, integer, real, bytes] = value_of(cell);
  if (kind == Value::Kind::null) return {};
  if (kind == Value::Kind::blob) return 'b' + hex(bytes);
  if (kind == Value::Kind::text)
    return valid_utf8(bytes) && bytes.find(kSeparator) == bytes.npos ? 't' + Bytes(bytes)
                                                                     : 'u' + hex(bytes);
  const auto whole = kind == Value::Kind::real ? exact_integer(real) : integer;
  if (!whole) return fmt::format("r{:016x}", std::bit_cast<uint64_t>(real));
  const std::string digits = fmt::format("{:x}", static_cast<uint64_t>(*whole));
  return static_cast<char>('@' + (*whole < 0 ? 0 : digits.size())) + digits;
}

/// The inverse of key_part(). It also accepts other spellings, so the caller must compare.
Bytes cell_from(std::string_view part) {
  const char tag = part.empty() ? '\0' : part.front();
  part.remove_prefix(part.empty() ? 0 : 1);
  if (tag == 't') return encode_cell(Value::of_text(part));
  if (tag == 'u') return encode_cell(Value::of_text(from_hex(part).value_or("")));
  if (tag == 'b') return encode_cell(Value::of_blob(from_hex(part).value_or("")));
  uint64_t bits = 0;
  std::from_chars(part.begin(), part.end(), bits, 16);
  if (tag != 'r') return encode_cell(Value::of_integer(static_cast<int64_t>(bits)));
  const auto real = std::bit_cast<double>(bits);
  return encode_cell(std::isnan(real) ? Value() : Value::of_real(real));
}

/// Whether a column with a numeric affinity turns `text` into a number.
bool is_number(std::string_view text) {
  constexpr std::string_view kSpaces = " \t\n\v\f\r", kDigits = "0123456789";
  const auto skip = [&text](std::string_view bytes, size_t most = SIZE_MAX) {
    const size_t count = std::min({text.find_first_not_of(bytes), text.size(), most});
    text.remove_prefix(count);
    return count > 0;
  };
  skip(kSpaces);
  skip("+-", 1);
  bool has_digits = skip(kDigits);
  if (skip(".", 1)) has_digits |= skip(kDigits);
  if (skip("eE", 1)) {
    skip("+-", 1);
    has_digits &= skip(kDigits);
  }
  skip(kSpaces);
  return has_digits && text.empty();
}

/// Whether a key column stores `value` without converting it to an unequal one. Otherwise two ids
/// could name one row, and the order of their arrival would decide its content.
bool is_storable(const Definition& table, Affinity affinity, const Value& value) {
  if (table.is_keyed_by_rowid) return value.is_integer();
  if (affinity == Affinity::blob || value.is_blob()) return true;
  if (value.is_text()) return affinity == Affinity::text || !is_number(value.bytes);
  if (affinity == Affinity::real && value.is_integer())
    return exact_integer(static_cast<double>(value.integer)) == value.integer;
  return affinity != Affinity::text;
}

}  // namespace

Result<std::string> row_id(const Definition& table, const Cells& key) {
  std::string id = table.prefix;
  for (const Bytes& cell : key) {
    if (cell == kNullCell)
      return Error{
          Code::invalid_params,
          fmt::format("The primary key of {} must not be NULL in a tables channel.", table.name()),
          R"("constraint":"not_null")"};
    if (&cell != key.data()) id += kSeparator;
    id += key_part(cell);
  }
  if (id.size() <= limits::kKeyBytesMax) return id;
  return fail(Code::too_large,
              "A primary key of {} takes {} bytes with the table's name, and at most {} are "
              "allowed. Use a shorter key, such as a hash.",
              table.name(), id.size(), limits::kKeyBytesMax);
}

std::string row_id(const Definition& table, int64_t rowid) {
  return table.prefix + key_part(encode_cell(Value::of_integer(rowid)));
}

std::string_view prefix_of(std::string_view id) {
  return id.substr(0, std::min(id.find(kSeparator), id.size()) + 1 + kKeyHashDigits);
}

std::optional<Cells> key_of(const Definition& table, std::string_view id) {
  Cells key;
  size_t at = table.prefix.size();
  for (const size_t index : table.key) {
    if (at >= id.size()) return std::nullopt;
    const std::string_view part = id.substr(at, id.find(kSeparator, at) - at);
    at += part.size() + 1;
    key.push_back(cell_from(part));
    if (part.empty() || key_part(key.back()) != part ||
        !is_storable(table, table.columns[index].affinity, *decode_cell(key.back())))
      return std::nullopt;
  }
  return at > id.size() ? std::optional(std::move(key)) : std::nullopt;
}

Cells key_in_row(const Definition& table, const Cells& row) {
  Cells key;
  key.reserve(table.key.size());
  for (const size_t index : table.key) key.push_back(row[index]);
  return key;
}

Cells cells_in(const Definition& table, const Cells& row, const std::vector<std::string>& names) {
  Cells cells;
  for (const std::string& name : names)
    if (const Column* const column = table.column_named(name))
      cells.push_back(row[table.index_of(*column)]);
  return cells;
}

Cells key_in_id(std::string_view id) {
  Cells key;
  for (id.remove_prefix(prefix_of(id).size()); !id.empty();)
    key.push_back(cell_from(take_until(id, kSeparator)));
  return key;
}

std::string describe_row(std::string_view id) {
  return stored_name(id) + ' ' + key_json(key_in_id(id));
}

Result<Cells> shown_row(sqlite3* connection, const Definition& table, std::string_view id) {
  const auto key = key_of(table, id);
  if (!key) return Cells();
  PTWOP_TRY(auto row, first_row(connection, table.select_by_key(table.column_list()), *key));
  return std::move(row).value_or(Cells());
}

Bytes object_of(const Definition& table, const Cells& row,
                const std::function<bool(size_t)>& wanted) {
  ipld::CborWriter out;
  out.map(static_cast<size_t>(std::ranges::count_if(table.member_order, wanted)));
  for (const size_t index : table.member_order)
    if (wanted(index)) out.key(table.columns[index].member).raw(row[index]);
  return out.take();
}

BytesView StoredCell::shown(const Column& column) const {
  const bool is_gap =
      strong.empty() || strong == kUnsetCell || (strong == kNullCell && column.not_null);
  if (!is_gap) return strong;
  return !weak.empty() ? weak : strong.empty() ? BytesView(column.fallback) : kNullCell;
}

std::vector<StoredCell> stored_cells(const Definition& table, BytesView object,
                                     std::string_view* unknown) {
  std::vector<StoredCell> out(table.columns.size());
  std::string_view name;
  const auto take_weak = [&](std::string_view, BytesView cell, std::optional<size_t> index) {
    if (!index) return;
    StoredCell& its = out[*index];
    if (!decode_cell(cell))
      its.erased_weak = its.erased_weak.empty() ? cell : its.erased_weak;
    else if (its.weak.empty() || its.weak == kNullCell)
      std::tie(its.weak, its.weak_name) = std::pair(cell, name);
  };
  each_cell(table, object, [&](auto member, BytesView cell, std::optional<size_t> index) {
    name = member;
    if (index && (decode_cell(cell) || (table.is_own && cell == kUnsetCell)))
      out[*index].strong = cell;
    else if (table.is_own && is_weak(member))
      each_cell(table, cell, take_weak);
    else if (unknown && !table.known_members.contains(member))
      *unknown = member;
  });
  return out;
}

Cells row_from(const Definition& table, const Cells& key, const std::vector<StoredCell>& stored) {
  Cells row(table.columns.size());
  for (size_t i = 0; i < key.size(); ++i) {
    const BytesView cell = stored[table.key[i]].strong;
    const bool fits =
        !table.is_keyed_by_rowid && !cell.empty() && key_part(cell) == key_part(key[i]);
    row[table.key[i]] = fits ? cell : BytesView(key[i]);
  }
  for (size_t i = 0; i < row.size(); ++i) {
    const Column& column = table.columns[i];
    if (column.in_key) continue;
    row[i] = stored[i].shown(column);
    if (table.is_own && column.not_null && row[i] == kNullCell)
      row[i] = column.fallback != kNullCell || column.constant.empty() ? column.fallback
                                                                       : column.constant;
  }
  return row;
}

void append_row_json(std::string& out, const Definition& table, const Cells& row) {
  for (size_t i = 0; i + table.has_hidden_key < row.size(); ++i) {
    json::append_string(out += i == 0 ? '{' : ',', table.columns[i].name);
    value_of(row[i]).append_json(out += ':');
  }
  out += '}';
}

std::string member_at(BytesView path) {
  const size_t head = types::member_path({}, "").size();
  return types::path_prefixes(path).size() == 2 ? std::string(path.substr(head)) : "";
}

Result<std::optional<Bytes>> document_of(const types::StateReader& state, std::string_view id,
                                         const std::optional<Bytes>& stored, bool has_seeds) {
  if (!stored) return std::optional<Bytes>();
  PTWOP_TRY(const types::DocRow row, types::doc_row_from(*stored));
  PTWOP_TRY(auto object, types::row_object(state, id, row, has_seeds));
  if (object && object->size() > kMergedRowBytesMax) object.reset();
  return object;
}

Result<std::optional<Bytes>> document_at(const types::StateReader& state, std::string_view id,
                                         bool has_seeds) {
  PTWOP_TRY(const auto stored, state.get(types::Space::state, id));
  return document_of(state, id, stored, has_seeds);
}

}  // namespace ptwop::tables
