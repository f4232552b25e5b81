#include "types/doc_index.h"

#include <algorithm>
#include <bit>

#include "ipld/dag_cbor.h"
#include "ipld/dag_json.h"
#include "ipld/json_pointer.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

constexpr size_t kIndexedMax = 16, kIndexedBytesMax = 255;
constexpr size_t kTextBytes = 256;  ///< Index keys truncate text to this length.
constexpr BytesView kRows("\0\x04", 2), kRowsOf("\0\x05", 2), kHasNulls("\0\x07", 2);
constexpr BytesView kPaths = kDocIndexSettings[0], kBuilding = kDocIndexSettings[1];

double rounded(const Cell& number) {
  const auto* its = std::get_if<int64_t>(&number);
  return its ? static_cast<double>(*its) : std::get<double>(number);
}

int64_t whole(const Cell& number) {
  if (const auto* its = std::get_if<int64_t>(&number)) return *its;
  const double real = std::get<double>(number);
  return real >= 0x1p63 ? INT64_MAX : real < -0x1p63 ? INT64_MIN : static_cast<int64_t>(real);
}

/// Encodes a value so that byte order matches SQLite's order: NULL, numbers, then text.
Bytes value_key(const Cell& value) {
  if (value == Cell()) return {};
  if (const auto* text = std::get_if<std::string>(&value))
    return '\x02' + text->substr(0, kTextBytes);
  const auto bits = std::bit_cast<uint64_t>(rounded(value) + 0.0);  // + 0.0 turns −0 into 0
  constexpr uint64_t kSign = uint64_t{1} << 63;
  return '\x01' + be64(bits & kSign ? ~bits : bits | kSign);
}

/// Returns the offset of the encoded value in an index key.
size_t value_at(BytesView row) {
  return kRows.size() + 1 + static_cast<uint8_t>(row[kRows.size()]);
}

double beyond_int64(BytesView integer) {
  ipld::CborReader in(integer);
  const bool negative = in.peek() == ipld::CborKind::nint;
  const auto size = static_cast<double>(in.magnitude());
  return negative ? -1 - size : size;
}

Result<std::vector<std::string>> read_list(const std::optional<Bytes>& stored, bool texts) {
  std::vector<std::string> list;
  if (!stored) return list;
  ipld::CborReader in(*stored);
  for (size_t left = in.array(); left > 0 && in.ok(); --left)
    list.emplace_back(texts ? in.text() : in.bytes());
  if (!in.finish("index")) return corrupt_state("doc");
  return list;
}

Bytes encode_paths(const std::vector<std::string>& paths) {
  ipld::CborWriter out;
  out.array(paths.size());
  for (const std::string& one : paths) out.text(one);
  return out.take();
}

}  // namespace

Result<void> doc_check_new_index(const std::vector<std::string>& paths, std::string_view path) {
  const auto refuse = [](std::string why) { return fail(Code::invalid_params, std::move(why)); };
  if (path.empty() || path.size() > kIndexedBytesMax || path.find('\0') != std::string_view::npos)
    return refuse("An indexed \"path\" must be 1 to 255 bytes long and contain no NUL byte.");
  if (paths.size() == kIndexedMax)
    return refuse("At most 16 paths of a channel can be indexed: drop an index first.");
  for (const std::string& other : paths)
    if (lower(other) == lower(std::string(path)))
      return refuse(other + " is already indexed, and SQL column names are case-insensitive.");
  return {};
}

Result<Cell> doc_cell(BytesView document, std::string_view path) {
  const auto value = ipld::at_pointer(document, path);
  if (!value) return Cell();
  ipld::CborReader in(*value);
  switch (in.peek()) {
    case ipld::CborKind::null:
      return Cell();
    case ipld::CborKind::boolean:
      return Cell(int64_t{in.boolean()});
    case ipld::CborKind::uint:
    case ipld::CborKind::nint:
      if (const int64_t number = in.integer(); in.ok()) return Cell(number);
      return Cell(beyond_int64(*value));
    case ipld::CborKind::real:
      return Cell(in.real());
    case ipld::CborKind::text:
      return Cell(std::string(in.text()));
    default:
      break;
  }
  std::string json;
  PTWOP_CHECK(ipld::append_json_from_cbor(json, *value));
  return Cell(std::move(json));
}

Result<std::vector<std::string>> doc_indexed(const StateReader& state) {
  PTWOP_TRY(const auto stored, state.get(Space::index, kPaths));
  return read_list(stored, true);
}

Result<bool> doc_indexes_have_nulls(const StateReader& state) {
  PTWOP_TRY(const auto mark, state.get(Space::index, kHasNulls));
  return mark.has_value();
}

Result<void> doc_mark_nulls_indexed(State& state) { return state.put(Space::index, kHasNulls, {}); }

std::vector<std::string> DocIndexes::all() const {
  std::vector<std::string> paths = ready;
  paths.insert(paths.end(), building.begin(), building.end());
  return paths;
}

// Every write calls this. A channel that never had an index needs only the first lookup.
Result<DocIndexes> doc_indexes(const StateReader& state) {
  DocIndexes out;
  PTWOP_TRY(const auto ready, state.get(Space::index, kPaths));
  if (!ready) return out;
  PTWOP_TRY(const auto building, state.get(Space::index, kBuilding));
  PTWOP_TRY(out.ready, read_list(ready, true));
  PTWOP_TRY(out.building, read_list(building, true));
  out.pending = building.has_value();
  return out;
}

Result<void> doc_save_indexes(State& state, const DocIndexes& indexes) {
  PTWOP_CHECK(state.put(Space::index, kPaths, encode_paths(indexes.ready)));
  if (!indexes.pending) return state.erase(Space::index, kBuilding);
  return state.put(Space::index, kBuilding, encode_paths(indexes.building));
}

Result<void> doc_reindex(State& state, const std::vector<std::string>& paths, std::string_view id,
                         BytesView document) {
  const Bytes place = Bytes(kRowsOf).append(id);
  PTWOP_TRY(const auto stored, state.get(Space::index, place));
  PTWOP_TRY(const auto before, read_list(stored, false));
  std::vector<std::string> now;
  for (const std::string& path : paths) {
    if (document.empty()) break;
    PTWOP_TRY(const Cell value, doc_cell(document, path));
    now.push_back(doc_index_key(path, value, id));
  }
  if (now == before) return {};
  for (const Bytes& row : before)
    if (std::ranges::count(now, row) == 0) PTWOP_CHECK(state.erase(Space::index, row));
  for (const Bytes& row : now)
    if (std::ranges::count(before, row) == 0) PTWOP_CHECK(state.put(Space::index, row, {}));
  if (now.empty()) return state.erase(Space::index, place);
  ipld::CborWriter out;
  out.array(now.size());
  for (const Bytes& row : now) out.bytes(row);
  return state.put(Space::index, place, out.take());
}

Bytes doc_index_rows(std::string_view path) {
  return (Bytes(kRows) + static_cast<char>(path.size())).append(path);
}

Bytes doc_index_key(std::string_view path, const Cell& value, std::string_view id) {
  return doc_index_rows(path).append(escaped(value_key(value))).append(id);
}

bool doc_index_rounds(BytesView row) {
  const size_t at = value_at(row);
  if (row[at] == '\0') return false;  // NULL
  // Text: escaping never shortens it, so this test cannot miss a truncated value.
  if (row[at] == '\x02') return row.size() - doc_index_id(row).size() - at > kTextBytes;
  // Numbers: a double is inexact from 2^53 on, where its biased exponent is at least 1076. (A
  // leading zero byte is escaped, so it is tested separately.)
  const auto top = static_cast<uint32_t>(static_cast<uint8_t>(row[at + 1]) << 8 |
                                         static_cast<uint8_t>(row[at + 2]));
  const uint32_t exponent = (top & 0x8000 ? top : ~top) >> 4 & 0x7ff;
  return exponent >= 1076 || row[at + 1] == '\0';
}

bool cell_less(const Cell& a, const Cell& b) {
  const auto is_text = [](const Cell& cell) { return std::holds_alternative<std::string>(cell); };
  if (a == Cell() || b == Cell()) return a == Cell() && b != Cell();
  if (is_text(a) || is_text(b)) return is_text(a) == is_text(b) ? a < b : is_text(b);
  const double x = rounded(a), y = rounded(b);
  if (x != y) return x < y;
  // The real number 2^63 exceeds every integer, but whole() clamps it.
  return x == 0x1p63 && a.index() != b.index() ? std::holds_alternative<int64_t>(a)
                                               : whole(a) < whole(b);
}

std::string_view doc_index_id(BytesView row) {
  size_t at = value_at(row);
  while (at + 1 < row.size() && !(row[at] == '\0' && row[at + 1] == '\x01')) at += row[at] ? 1 : 2;
  return row.substr(std::min(at + 2, row.size()));
}

}  // namespace ptwop::types
