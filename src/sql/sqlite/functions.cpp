#include "sql/sqlite/functions.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sqlite3.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <map>
#include <span>
#include <vector>

#include "sql/sqlite/statement.h"
#include "sql/sqlite/watchdog.h"

namespace ptwop::sql {
namespace {

using Arguments = std::span<sqlite3_value* const>;

constexpr unsigned kJsonSubtype = 'J';
#ifdef SQLITE_RESULT_SUBTYPE
constexpr int kSetsSubtype = SQLITE_RESULT_SUBTYPE;
#else
constexpr int kSetsSubtype = 0;
#endif
/// The built-in json_patch takes at most about 0.1 s if the product of its arguments' sizes is
/// less.
constexpr int64_t kSlowPatchProduct = 1'000'000'000;

bool is_null(sqlite3_value* value) { return sqlite3_value_type(value) == SQLITE_NULL; }
bool continues_character(char c) { return (c & 0xc0) == 0x80; }

/// The value, which must not be NULL, converted to text. Throws if SQLite is out of memory.
std::string_view text_in(sqlite3_value* value) {
  const auto* const text = reinterpret_cast<const char*>(sqlite3_value_text(value));
  if (!text) throw std::bad_alloc();
  return {text, static_cast<size_t>(sqlite3_value_bytes(value))};
}

/// Unlike string_view::find, this takes linear time.
size_t find_bytes(std::string_view text, std::string_view part) {
  if (part.size() > text.size()) return text.npos;
  const void* const found = ::memmem(text.data(), text.size(), part.data(), part.size());
  return found ? static_cast<size_t>(static_cast<const char*>(found) - text.data()) : text.npos;
}

/// Evaluates a built-in function on a connection of the calling thread where it is not replaced.
class BuiltinCall {
 public:
  /// `blobs_are_text` decodes blobs in their own database's encoding, which may be UTF-16.
  BuiltinCall(std::string_view name, Arguments args, bool blobs_are_text = false)
      : statement_(prepared(name, args.size())) {
    for (size_t i = 0; i < args.size() && code_ == SQLITE_OK; ++i) {
      const int index = static_cast<int>(i + 1);
      code_ = blobs_are_text && sqlite3_value_type(args[i]) == SQLITE_BLOB
                  ? Value::of_text(text_in(args[i])).bind(statement_, index)
                  : sqlite3_bind_value(statement_, index, args[i]);
    }
    if (code_ == SQLITE_OK) code_ = sqlite3_step(statement_);
  }
  ~BuiltinCall() {
    sqlite3_reset(statement_);
    sqlite3_clear_bindings(statement_);
  }
  BuiltinCall(const BuiltinCall&) = delete;
  BuiltinCall& operator=(const BuiltinCall&) = delete;

  /// The result; null after an error.
  sqlite3_value* value() const {
    return code_ == SQLITE_ROW ? sqlite3_column_value(statement_, 0) : nullptr;
  }

  /// Makes the result or error that of `to`.
  void pass_to(sqlite3_context* to) const {
    if (value()) return sqlite3_result_value(to, value());
    sqlite3_result_error(to, sqlite3_errmsg(sqlite3_db_handle(statement_)), -1);
    if (code_ != SQLITE_ERROR) sqlite3_result_error_code(to, code_);
  }

 private:
  static sqlite3_stmt* prepared(std::string_view name, size_t count) {
    thread_local Handle connection;
    thread_local std::map<std::pair<std::string_view, size_t>, Statement> statements;
    if (!connection) {
      Handle opened;
      if (open_database(opened, ":memory:", SQLITE_OPEN_READWRITE)) throw std::bad_alloc();
      sqlite3_limit(opened.get(), SQLITE_LIMIT_LENGTH, kTextBytesMax);
      connection = std::move(opened);
    }
    Statement& statement = statements[{name, count}];
    if (!statement) {
      auto made = prepare(connection.get(), fmt::format("SELECT {}({})", name,
                                                        fmt::join(std::vector(count, '?'), ",")));
      if (!made) throw std::bad_alloc();
      statement = std::move(*made);
    }
    return statement.get();
  }

  sqlite3_stmt* const statement_;
  int code_ = SQLITE_OK;
};

void instr_function(sqlite3_context* to, Arguments args) {
  if (is_null(args[0]) || is_null(args[1])) return;
  const auto is_blob = [&](size_t i) { return sqlite3_value_type(args[i]) == SQLITE_BLOB; };
  const bool binary = is_blob(0) && is_blob(1);
  // Converting a blob to text in place would change its type for the rest of the statement.
  std::unique_ptr<sqlite3_value, void (*)(sqlite3_value*)> copy(nullptr, sqlite3_value_free);
  const auto bytes_of = [&](size_t i) -> std::string_view {
    if (!is_blob(i)) return text_in(args[i]);
    const auto size = static_cast<size_t>(sqlite3_value_bytes(args[i]));
    if (size == 0) return "";
    if (!binary) {
      copy.reset(sqlite3_value_dup(args[i]));
      return text_in(copy.get());
    }
    const void* const blob = sqlite3_value_blob(args[i]);
    if (!blob) throw std::bad_alloc();
    return {static_cast<const char*>(blob), size};
  };
  const std::string_view text = bytes_of(0), part = bytes_of(1);
  if (text.starts_with(part)) return sqlite3_result_int(to, 1);
  // In text, a match must begin at a character.
  const size_t at = !binary && continues_character(part[0]) ? text.npos : find_bytes(text, part);
  if (at == text.npos) return sqlite3_result_int(to, 0);
  const auto skipped = binary ? 0 : std::ranges::count_if(text.substr(1, at), continues_character);
  sqlite3_result_int64(to, static_cast<int64_t>(at) + 1 - skipped);
}

void replace_function(sqlite3_context* to, Arguments args) {
  if (is_null(args[0]) || is_null(args[1])) return;
  std::string_view text = text_in(args[0]);
  const std::string_view part = text_in(args[1]);
  // The type of this result differs between versions of SQLite.
  if (part.empty() || part[0] == '\0') return BuiltinCall("replace", args).pass_to(to);
  if (is_null(args[2])) return;
  const std::string_view replacement = text_in(args[2]);
  std::string out;
  for (size_t at = find_bytes(text, part); at != text.npos; at = find_bytes(text, part)) {
    out.append(text.substr(0, at)).append(replacement);
    if (out.size() > kTextBytesMax) return sqlite3_result_error_toobig(to);
    text.remove_prefix(at + part.size());
  }
  Value::of_text(out.append(text)).set_result(to);
}

template <bool kLeft, bool kRight>
void trim_function(sqlite3_context* to, Arguments args) {
  if (is_null(args[0]) || is_null(args[1])) return;
  std::string_view text = text_in(args[0]), set = text_in(args[1]);
  set = set.substr(0, set.find('\0'));
  // The size of the first character of the set with which the text begins or ends; else 0.
  const auto match = [&](bool left) -> size_t {
    for (size_t at = 0, end = 1; at < set.size(); at = end++) {
      if (static_cast<unsigned char>(set[at]) >= 0xc0)
        while (end < set.size() && continues_character(set[end])) ++end;
      const std::string_view character = set.substr(at, end - at);
      if (left ? text.starts_with(character) : text.ends_with(character)) return character.size();
    }
    return 0;
  };
  for (const bool left : {true, false}) {
    if ((left && !kLeft) || (!left && !kRight)) continue;
    for (size_t size = match(left); size > 0; size = match(left)) {
      if (Watch::interrupted()) return sqlite3_result_error_code(to, SQLITE_INTERRUPT);
      left ? text.remove_prefix(size) : text.remove_suffix(size);
    }
  }
  Value::of_text(text).set_result(to);
}

/// The sum of the precisions of the format's `%c` conversions. SQLite repeats the character that
/// often, and continues after the result has become too large.
int64_t repeated_characters(std::string_view format, Arguments values) {
  const auto skip = [&](std::string_view any, size_t most = SIZE_MAX) {
    const size_t size = std::min({format.find_first_not_of(any), format.size(), most});
    return std::exchange(format, format.substr(size)).substr(0, size);
  };
  size_t next = 0;
  const auto number = [&]() -> int64_t {
    if (!skip("*", 1).empty())
      return next < values.size()
                 ? std::abs(int64_t{sqlite3_value_int(values[next++])}) % (1LL << 31)
                 : 0;
    uint32_t value = 0;
    for (const char digit : skip("0123456789"))
      value = value * 10 + static_cast<uint32_t>(digit - '0');
    return value & INT32_MAX;
  };
  int64_t sum = 0;
  format = format.substr(0, format.find('\0'));
  for (size_t at = format.find('%'); at != format.npos; at = format.find('%')) {
    format.remove_prefix(at + 1);
    skip("-+ #!0,");
    number();
    const int64_t precision = skip(".", 1).empty() ? 0 : number();
    skip("l", 2);
    const std::string_view conversion = skip("%ncdiuoxXprfeEgGszqQw", 1);
    if (conversion.empty()) break;  // SQLite stops here too
    if (conversion == "c") sum += precision;
    if (conversion != "%" && conversion != "n") ++next;
  }
  return sum;
}

void printf_function(sqlite3_context* to, Arguments args) {
  if (args.empty() || is_null(args[0])) return;
  // As in SQLite, a result that is too large is NULL.
  if (repeated_characters(text_in(args[0]), args.subspan(1)) > kTextBytesMax) return;
  BuiltinCall("printf", args, true).pass_to(to);
}

/// Returns the offset of the `:`, `,` or `}` that follows the key or value at `at`.
size_t end_of_json(std::string_view text, size_t at) {
  for (int depth = 0;; ++at) {
    const char c = text[at];
    if (depth == 0 && (c == ':' || c == ',' || c == '}')) return at;
    if (c == '{' || c == '[') ++depth;
    if (c == '}' || c == ']') --depth;
    if (c != '"') continue;
    for (++at; text[at] != '"'; ++at)
      if (text[at] == '\\') ++at;
  }
}

struct JsonMembers {
  std::vector<std::string_view> keys;  ///< In their order, with quotes.
  std::map<std::string_view, std::string_view> values;
};

/// A value that is not an object has no members. Returns nullopt if keys may be equal.
std::optional<JsonMembers> members_of(std::string_view json) {
  // SQLite 3.40 compares keys as they are written. Later versions may resolve escapes first.
  const bool resolves_escapes = sqlite3_libversion_number() >= 3'041'000;
  JsonMembers out;
  for (size_t at = 1; json.starts_with('{') && at + 1 < json.size();) {
    const size_t colon = end_of_json(json, at), end = end_of_json(json, colon + 1);
    const std::string_view key = out.keys.emplace_back(json.substr(at, colon - at));
    if (!out.values.emplace(key, json.substr(colon + 1, end - colon - 1)).second ||
        (resolves_escapes && key.find('\\') != key.npos))
      return std::nullopt;
    at = end + 1;
  }
  return out;
}

/// Applies a JSON merge patch (RFC 7396), with the same output as SQLite's json_patch(). SQLite
/// compares every key of the patch with every key of the target; this looks keys up.
///
/// Both arguments must be results of SQLite's json(): valid, and without white space. Returns false
/// if the calling thread's Watch is interrupted, or if an object to be merged repeats a key, for
/// which versions of SQLite give different results.
bool append_patched(std::string& out, std::string_view target, std::string_view patch) {
  if (!patch.starts_with('{')) {
    out += patch;
    return true;
  }
  if (Watch::interrupted()) return false;
  auto members = members_of(target);
  const auto changes = members_of(patch);
  if (!members || !changes) return false;
  for (const std::string_view key : changes->keys)
    if (members->values.emplace(key, "").second) members->keys.push_back(key);
  out += '{';
  const size_t first = out.size();
  for (const std::string_view key : members->keys) {
    const auto change = changes->values.find(key);
    const bool changed = change != changes->values.end();
    if (changed && change->second == "null") continue;
    out.append(out.size() > first ? "," : "").append(key).append(":");
    if (!changed)
      out += members->values[key];
    else if (!append_patched(out, members->values[key], change->second))
      return false;
  }
  out += '}';
  return true;
}

/// Returns nullopt where the built-in function is fast enough, or must decide the result.
std::optional<std::string> patch_large_json(Arguments args) {
  int64_t product = 1;
  for (sqlite3_value* const arg : args)
    product *= sqlite3_value_type(arg) == SQLITE_TEXT ? sqlite3_value_bytes(arg) : 0;
  if (product < kSlowPatchProduct) return std::nullopt;
  std::string minified[2];
  for (size_t i = 0; i < 2; ++i) {
    const BuiltinCall json("json", args.subspan(i, 1));
    if (!json.value()) return std::nullopt;
    minified[i] = text_in(json.value());
  }
  std::string out;
  if (!append_patched(out, minified[0], minified[1])) return std::nullopt;
  return out;
}

void json_patch_function(sqlite3_context* to, Arguments args) {
  const auto patched = patch_large_json(args);
  if (Watch::interrupted()) return sqlite3_result_error_code(to, SQLITE_INTERRUPT);
  if (!patched) return BuiltinCall("json_patch", args).pass_to(to);  // with its subtype
  Value::of_text(*patched).set_result(to);
  sqlite3_result_subtype(to, kJsonSubtype);
}

template <void (*kFunction)(sqlite3_context*, Arguments)>
void call_function(sqlite3_context* to, int count, sqlite3_value** args) {
  if (Watch::interrupted()) return sqlite3_result_error_code(to, SQLITE_INTERRUPT);
  try {
    kFunction(to, {args, static_cast<size_t>(count)});
  } catch (const std::bad_alloc&) {
    sqlite3_result_error_nomem(to);
  }
}

}  // namespace

Result<void> replace_slow_functions(sqlite3* connection) {
  struct Replacement {
    const char* name;
    int arguments;
    void (*call)(sqlite3_context*, int, sqlite3_value**);
    int flags = 0;
  };
  for (const Replacement& one : std::initializer_list<Replacement>{
           {"instr", 2, call_function<instr_function>},
           {"replace", 3, call_function<replace_function>},
           {"trim", 2, call_function<trim_function<true, true>>},
           {"ltrim", 2, call_function<trim_function<true, false>>},
           {"rtrim", 2, call_function<trim_function<false, true>>},
           {"printf", -1, call_function<printf_function>},
           {"format", -1, call_function<printf_function>},
           {"json_patch", 2, call_function<json_patch_function>, kSetsSubtype}})
    PTWOP_CHECK(add_function(connection, one.name, one.arguments,
                             SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS | one.flags, nullptr,
                             one.call));
  return {};
}

}  // namespace ptwop::sql
