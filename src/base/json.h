// JSON for the socket, the CLI, Kubo's answers: a strict reader (simdjson underneath) and a writer.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "base/result.h"

namespace ptwop::json {

enum class Kind : uint8_t { null, boolean, integer, real, out_of_range, string, array, object };

struct Member;

/// One parsed value; owns all of its text. Numbers keep their source text:
/// `integer` was written without fraction or exponent and fits int64; `real` had one of them and is
/// finite; `out_of_range` is any other number (legal as a request id only).
struct Value {
  Kind kind = Kind::null;
  bool boolean = false;
  int64_t integer = 0;
  double real = 0;
  std::string text;  ///< A string's unescaped content, or a number's source text.
  std::vector<Value> items;
  std::vector<Member> members;  ///< In source order.

  bool is(Kind k) const { return kind == k; }
  /// The member of that name, or null when there is none (or this is no object).
  const Value* find(std::string_view name) const;
};

struct Member {
  std::string name;
  Value value;
};

/// Parses exactly one document. Refused with parse_error: anything that is not RFC 8259 JSON,
/// duplicate names in any object, invalid UTF-8, lone surrogates, more than `depth_max` (and ever
/// more than 1000) brackets, trailing text. The message names line and column, where the text
/// begins in `first_line`.
Result<Value> parse(std::string_view text, size_t depth_max = limits::kRequestDepthMax,
                    size_t first_line = 1);

/// Whether it is one document, as far as nobody has to read it (names may repeat).
bool valid(std::string_view text);

/// Appends `text` as a JSON string with quotes. Invalid UTF-8 is replaced by U+FFFD.
void append_string(std::string& out, std::string_view text);

/// Appends a finite number as the shortest text that reads back the same, always with a fraction or
/// an exponent.
void append_real(std::string& out, double value);

/// Appends a value in its shortest form, names in the order held, numbers as their source text.
void append(std::string& out, const Value& value);

/// Writes compact JSON by appending to a string: commas are its business, nesting the caller's.
///   Writer w(out); w.object(); w.key("at").string(at); w.end_object();
///   Writer(out).object_of("at", at, "more", true);
class Writer {
 public:
  explicit Writer(std::string& out) : out_(out) {}
  Writer& object() {
    before();
    out_ += '{';
    first_ = true;
    return *this;
  }
  Writer& end_object() {
    out_ += '}';
    first_ = false;
    return *this;
  }
  Writer& array() {
    before();
    out_ += '[';
    first_ = true;
    return *this;
  }
  Writer& end_array() {
    out_ += ']';
    first_ = false;
    return *this;
  }
  Writer& key(std::string_view name) {
    before();
    append_string(out_, name);
    out_ += ':';
    first_ = true;
    return *this;
  }
  Writer& string(std::string_view text) {
    before();
    append_string(out_, text);
    return *this;
  }
  Writer& number(int64_t value) { return raw(std::to_string(value)); }
  Writer& number(uint64_t value) { return raw(std::to_string(value)); }
  Writer& boolean(bool value) { return raw(value ? "true" : "false"); }
  Writer& null() { return raw("null"); }
  Writer& string_or_null(std::string_view text) { return text.empty() ? null() : string(text); }
  /// Text that already is one JSON value.
  Writer& raw(std::string_view text) {
    before();
    out_ += text;
    return *this;
  }

  /// Writes a bool, an integer, a string, a Value, an optional (null if it is empty) or a range (as
  /// an array).
  template <class T>
  Writer& value(const T& any) {
    if constexpr (std::is_same_v<T, bool>) {
      boolean(any);
    } else if constexpr (std::is_integral_v<T>) {
      raw(std::to_string(any));
    } else if constexpr (std::is_convertible_v<T, std::string_view>) {
      string(any);
    } else if constexpr (std::is_same_v<T, Value>) {
      before();
      append(out_, any);
    } else if constexpr (requires { any.has_value(); }) {
      any ? value(*any) : null();
    } else {
      array();
      for (const auto& item : any) value(item);
      end_array();
    }
    return *this;
  }
  /// Writes members of the open object. The arguments are names and values in turn.
  Writer& members(std::string_view name, const auto& any, const auto&... rest) {
    key(name).value(any);
    if constexpr (sizeof...(rest) > 0) members(rest...);
    return *this;
  }
  /// Writes a whole object with these members.
  Writer& object_of(const auto&... all) { return object().members(all...).end_object(); }

 private:
  void before() {
    if (!first_) out_ += ',';
    first_ = false;
  }
  std::string& out_;
  bool first_ = true;
};

/// Returns what Writer::object_of writes.
std::string object_text(const auto&... all) {
  std::string out;
  Writer(out).object_of(all...);
  return out;
}

/// Makes a Writer write null for 0 or an empty container.
template <class T>
std::optional<T> or_null(const T& value) {
  return value == T() ? std::nullopt : std::optional(value);
}

}  // namespace ptwop::json
