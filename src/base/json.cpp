#include "base/json.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <iterator>
#include <numeric>
#include <span>

#include "base/bytes.h"
#include "base/json_text.h"

namespace ptwop::json {
namespace {

namespace ondemand = simdjson::ondemand;

// Up to here a thread keeps parser and buffer for its next document; bigger ones are rare and give
// them back.
constexpr size_t kKeptBytesMax = 64 << 10;
// Up to here comparing every name with every other is faster than sorting.
constexpr size_t kCompareAllMax = 16;
// simdjson's own limit is 1024, our enclosing array included.
constexpr size_t kDepthMax = 1000;
// Up to here an integer fits into 64 bits, and simdjson accepts any exponent.
constexpr size_t kShortScalarMax = 18;
constexpr size_t kMembersUsual = 4;  ///< Of a request's parameters.
constexpr size_t kMembersOfRow = 7;  ///< Of a whole document. Up to 1 KiB, malloc is fastest.

Error refuse(std::string message) { return fail(Code::parse_error, std::move(message)); }
Error refuse(simdjson::error_code error) {
  // simdjson's own words for it are longer, and no clearer.
  if (error == simdjson::TAPE_ERROR || error == simdjson::INCOMPLETE_ARRAY_OR_OBJECT)
    return refuse("missing or extra comma, colon, bracket or quoted name");
  if (error == simdjson::UNCLOSED_STRING) return refuse("a string is not closed");
  if (error == simdjson::UNESCAPED_CHARS)
    return refuse("newlines and other control characters in a string must be escaped with \\");
  return refuse(simdjson::error_message(error));
}

bool digit(char c) { return c >= '0' && c <= '9'; }

struct NumberForm {
  bool valid = false;
  bool integer = true;  ///< Neither fraction nor exponent.
};

/// The grammar of RFC 8259 §6 over the whole of `text`.
NumberForm number_form(std::string_view text) {
  NumberForm form;
  size_t at = 0;
  const auto digits = [&] {
    const size_t start = at;
    while (at < text.size() && digit(text[at])) ++at;
    return at > start;
  };
  if (at < text.size() && text[at] == '-') ++at;
  if (at < text.size() && text[at] == '0')
    ++at;
  else if (!digits())
    return form;
  if (at < text.size() && text[at] == '.') {
    ++at;
    form.integer = false;
    if (!digits()) return form;
  }
  if (at < text.size() && (text[at] == 'e' || text[at] == 'E')) {
    ++at;
    form.integer = false;
    if (at < text.size() && (text[at] == '+' || text[at] == '-')) ++at;
    if (!digits()) return form;
  }
  form.valid = at == text.size();
  return form;
}

/// The token without the white space that simdjson leaves behind it.
std::string_view trimmed(std::string_view token) {
  const auto blank = [](char c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r'; };
  while (!token.empty() && blank(token.back())) token.remove_suffix(1);
  return token;
}

/// The index of the first name that an earlier member has too, or `names.size()`.
size_t repeated_name(std::span<const std::string_view> names) {
  if (names.size() <= kCompareAllMax) {
    for (size_t i = 1; i < names.size(); ++i)
      for (size_t j = 0; j < i; ++j)
        if (names[i] == names[j]) return i;
    return names.size();
  }
  std::vector<uint32_t> order(names.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, {}, [&](uint32_t index) { return names[index]; });
  size_t first = names.size();
  for (size_t i = 1; i < order.size(); ++i)
    if (names[order[i - 1]] == names[order[i]]) first = std::min<size_t>(first, order[i]);
  return first;
}

/// Copies one document into Values. On-demand checks only what is read: so everything is.
class Reader {
 public:
  /// Unless `keep` is set, the document is only validated, and the Value is meaningless. `names` is
  /// scratch space.
  Reader(size_t depth_max, bool keep, std::vector<std::string_view>& names)
      : depth_max_(depth_max), keep_(keep), names_(names) {
    names_.clear();
  }

  /// Where the mistake is, unless that is where the document's iterator stands.
  const char* mistake() const { return mistake_; }

  Result<void> read(ondemand::value source, Value& out, size_t depth) {
    const std::string_view token = source.raw_json_token();
    switch (token.empty() ? '\0' : token.front()) {
      case '{':
        return read_object(source, out, depth + 1);
      case '[':
        return read_array(source, out, depth + 1);
      case '"':
        return read_string(source, token, out);
      case 't':
      case 'f':
      case 'n':
        return read_literal(trimmed(token), out);
      default:
        return read_number(source, trimmed(token), out);
    }
  }

 private:
  Result<void> read_object(ondemand::value source, Value& out, size_t depth) {
    if (depth > depth_max_) return refuse("nested too deeply");
    out.kind = Kind::object;
    ondemand::object object;
    if (auto error = source.get_object().get(object)) return refuse(error);
    const size_t outer_names = names_.size();
    for (auto field : object) {
      std::string_view name;
      if (auto error = field.unescaped_key().get(name)) return refuse(error);
      ondemand::value value;
      if (auto error = field.value().get(value)) return refuse(error);
      names_.push_back(name);
      if (!keep_) {
        PTWOP_CHECK(read(value, out, depth));
        continue;
      }
      if (out.members.empty()) out.members.reserve(depth == 1 ? kMembersOfRow : kMembersUsual);
      Member& member = out.members.emplace_back();
      member.name = name;
      PTWOP_CHECK(read(value, member.value, depth));
    }
    const size_t repeated = repeated_name(std::span(names_).subspan(outer_names));
    if (outer_names + repeated < names_.size()) return refuse_repeated(object, repeated);
    names_.resize(outer_names);
    return {};
  }

  Error refuse_repeated(ondemand::object& object, size_t index) {
    size_t left = index;
    if (!object.reset().error())
      for (auto field : object) {
        if (left-- > 0) continue;
        ondemand::raw_json_string name;
        if (!field.key().get(name)) mistake_ = name.raw() - 1;
        break;
      }
    return refuse("the object repeats this name");
  }

  Result<void> read_array(ondemand::value source, Value& out, size_t depth) {
    if (depth > depth_max_) return refuse("nested too deeply");
    out.kind = Kind::array;
    ondemand::array array;
    if (auto error = source.get_array().get(array)) return refuse(error);
    for (auto item : array) {
      ondemand::value value;
      if (auto error = item.get(value)) return refuse(error);
      PTWOP_CHECK(read(value, keep_ ? out.items.emplace_back() : out, depth));
    }
    return {};
  }

  Result<void> read_string(ondemand::value source, std::string_view token, Value& out) {
    out.kind = Kind::string;
    std::string_view text;
    if (source.get_string().get(text)) {
      mistake_ = token.data();
      return refuse("invalid escape sequence in a string");
    }
    if (keep_) out.text = text;
    return {};
  }

  static Result<void> read_literal(std::string_view token, Value& out) {
    if (token == "null") {
      out.kind = Kind::null;
    } else if (token == "true" || token == "false") {
      out.kind = Kind::boolean;
      out.boolean = token == "true";
    } else {
      return refuse("expected a value or a quoted string");
    }
    return {};
  }

  Result<void> read_number(ondemand::value source, std::string_view token, Value& out) const {
    const NumberForm form = number_form(token);
    if (!form.valid)
      return refuse(token.empty() || token.front() == ',' || token.front() == ']' ||
                            token.front() == '}'
                        ? "missing value or extra comma"
                        : "expected a value or a quoted string");
    if (!keep_) return {};
    out.text = token;
    if (form.integer) {
      const auto parsed = std::from_chars(token.data(), token.data() + token.size(), out.integer);
      out.kind = parsed.ec == std::errc() ? Kind::integer : Kind::out_of_range;
    } else {
      out.kind = source.get_double().get(out.real) ? Kind::out_of_range : Kind::real;
    }
    return {};
  }

  size_t depth_max_;
  bool keep_;
  std::vector<std::string_view>& names_;  ///< Of the members of all open objects.
  const char* mistake_ = nullptr;
};

/// The length of the well-formed UTF-8 character at the front; 0 if there is none.
size_t character_size(std::string_view text) {
  for (size_t size = 1; size <= 4 && size <= text.size(); ++size)
    if (valid_utf8(text.substr(0, size))) return size;
  return 0;
}

/// Where strings are broken so that simdjson does not begin: a character that may not stand in one,
/// else the quote that is not closed, else the first byte that is no UTF-8.
size_t broken_string(std::string_view text) {
  size_t quote = text.npos;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '"')
      quote = quote == text.npos ? i : text.npos;
    else if (quote != text.npos && text[i] == '\\')
      ++i;
    else if (quote != text.npos && static_cast<unsigned char>(text[i]) < ' ')
      return i;
  }
  if (quote != text.npos) return quote;
  size_t at = 0;
  while (const size_t size = character_size(text.substr(at))) at += size;
  return at;
}

/// What is amiss at `at`, for the person who wrote the text.
Error with_place(const Error& error, std::string_view text, size_t at, size_t first_line) {
  const std::string_view before = text.substr(0, at);
  const size_t line = first_line + static_cast<size_t>(std::ranges::count(before, '\n'));
  const auto column = std::ranges::count_if(  // characters, not bytes
      before.substr(before.rfind('\n') + 1), [](char c) { return (c & 0xc0) != 0x80; });
  return refuse("This is not valid JSON: line " + std::to_string(line) + ", column " +
                std::to_string(column + 1) + ": " + error.message + ".");
}

/// A parser and the padded copy of the text that it needs.
struct Workspace {
  ondemand::parser parser;
  std::string buffer;
  std::vector<std::string_view> names;

  Result<Value> parse(std::string_view text, size_t depth_max, size_t first_line, bool keep) {
    // Within an array of one, a document that is a single scalar, is empty, or has something after
    // it needs no rules of its own.
    buffer.clear();
    buffer.reserve(text.size() + 2 + simdjson::SIMDJSON_PADDING);
    buffer += '[';
    buffer += text;
    buffer += ']';
    const size_t size = buffer.size();
    buffer.append(simdjson::SIMDJSON_PADDING, ' ');

    ondemand::document document;
    const simdjson::padded_string_view padded(buffer.data(), size, buffer.size());
    if (auto error = parser.iterate(padded).get(document))
      return with_place(refuse(error), text, broken_string(text), first_line);
    Reader reader(depth_max, keep, names);
    auto value = read(document, reader);
    if (value) return value;
    const char* mistake = reader.mistake();
    if (!mistake && document.current_location().get(mistake)) mistake = buffer.data() + size;
    const auto at = static_cast<size_t>(std::max<ptrdiff_t>(mistake - buffer.data() - 1, 0));
    return with_place(value.error(), text, std::min(at, text.size()), first_line);
  }

 private:
  static Result<Value> read(ondemand::document& document, Reader& reader) {
    ondemand::array array;
    if (auto error = document.get_array().get(array)) return refuse(error);
    Value out;
    bool seen = false;
    for (auto item : array) {
      ondemand::value value;
      if (auto error = item.get(value)) return refuse(error);
      if (seen) return refuse("there is more than one value");
      seen = true;
      PTWOP_CHECK(reader.read(value, out, 0));
    }
    if (!seen) return refuse("there is no value");
    if (document.current_location().error() != simdjson::OUT_OF_BOUNDS)
      return refuse("unexpected text after the value");
    return out;
  }
};

/// Reads a document that is only a boolean or a short number, as most cells of a CSV file are.
/// Starting simdjson would take several times as long. Returns false for any other text.
bool read_short_scalar(std::string_view text, Value& out) {
  if (text == "true" || text == "false") {
    out.kind = Kind::boolean;
    out.boolean = text == "true";
    return true;
  }
  const NumberForm form = number_form(text);
  if (!form.valid) return false;
  const char* const end = text.data() + text.size();
  const auto parsed = form.integer ? std::from_chars(text.data(), end, out.integer)
                                   : std::from_chars(text.data(), end, out.real);
  out.kind = form.integer ? Kind::integer : Kind::real;
  out.text = text;
  return parsed.ec == std::errc();
}

Result<Value> read_document(std::string_view text, size_t depth_max, size_t first_line, bool keep) {
  if (text.size() > kKeptBytesMax) return Workspace().parse(text, depth_max, first_line, keep);
  static thread_local Workspace workspace;
  return workspace.parse(text, depth_max, first_line, keep);
}

}  // namespace

const Value* Value::find(std::string_view name) const {
  for (const auto& [member_name, value] : members)
    if (member_name == name) return &value;
  return nullptr;
}

Result<Value> parse(std::string_view text, size_t depth_max, size_t first_line) {
  if (text.size() <= kShortScalarMax)
    if (Value scalar; read_short_scalar(text, scalar)) return scalar;
  return read_document(text, std::min(depth_max, kDepthMax), first_line, true);
}

Result<void> validate(std::string_view text, size_t depth_max, size_t first_line) {
  PTWOP_CHECK(read_document(text, std::min(depth_max, kDepthMax), first_line, false));
  return {};
}

namespace {

/// True if none of the next 8 bytes needs an escape: none is `"`, `\` or below a space. One byte at
/// a time, this was a third of a read
/// (https://graphics.stanford.edu/~seander/bithacks.html#ZeroInWord).
bool plain_8(const char* bytes) {
  constexpr uint64_t kOnes = 0x0101010101010101, kHighs = 0x8080808080808080;
  uint64_t word;
  std::memcpy(&word, bytes, sizeof word);
  const auto has_zero = [](uint64_t w) { return (w - kOnes) & ~w & kHighs; };
  const uint64_t below_space = (word - kOnes * ' ') & ~word & kHighs;
  return (below_space | has_zero(word ^ kOnes * '"') | has_zero(word ^ kOnes * '\\')) == 0;
}

void append_escaped(std::string& out, std::string_view text) {
  constexpr std::string_view kSpecial = "\"\\\b\f\n\r\t", kEscapes = "\"\\bfnrt";
  size_t copied = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    while (i + 8 <= text.size() && plain_8(text.data() + i)) i += 8;
    if (i == text.size()) break;
    const auto byte = static_cast<unsigned char>(text[i]);
    if (byte >= ' ' && byte != '"' && byte != '\\') continue;
    out.append(text, copied, i - copied);
    copied = i + 1;
    out += '\\';
    if (const size_t at = kSpecial.find(text[i]); at != kSpecial.npos)
      out += kEscapes[at];
    else
      fmt::format_to(std::back_inserter(out), "u{:04x}", byte);
  }
  out.append(text, copied);
}

}  // namespace

bool valid(std::string_view text) {
  simdjson::dom::parser parser;
  const simdjson::error_code error = parser.parse(simdjson::padded_string(text)).error();
  // That parser refuses numbers that are out of range, such as SQL's infinity.
  return error == simdjson::NUMBER_ERROR ? read_document(text, kDepthMax, 1, false).ok() : !error;
}

void append_string(std::string& out, std::string_view text) {
  // Most names and many values are short, and plain ASCII.
  if (std::array<char, 32> quoted; text.size() + 2 <= quoted.size()) {
    size_t size = 0;
    quoted[size++] = '"';
    for (const char c : text) {
      if (c < ' ' || c > '~' || c == '"' || c == '\\') break;
      quoted[size++] = c;
    }
    quoted[size++] = '"';
    if (size == text.size() + 2) {
      out.append(quoted.data(), size);
      return;
    }
  }
  out += '"';
  if (valid_utf8(text)) {
    append_escaped(out, text);
  } else {
    while (!text.empty()) {
      const size_t size = character_size(text);
      append_escaped(out, size ? text.substr(0, size) : "\xEF\xBF\xBD");
      text.remove_prefix(size ? size : 1);
    }
  }
  out += '"';
}

void append_real(std::string& out, double value) {
  const size_t start = out.size();
  fmt::format_to(std::back_inserter(out), "{}", value);
  if (out.find_first_of(".e", start) == out.npos) out += ".0";
}

void append(std::string& out, const Value& value) {
  switch (value.kind) {
    case Kind::null:
      out += "null";
      break;
    case Kind::boolean:
      out += value.boolean ? "true" : "false";
      break;
    case Kind::integer:
    case Kind::real:
    case Kind::out_of_range:
      out += value.text;
      break;
    case Kind::string:
      append_string(out, value.text);
      break;
    case Kind::array:
      if (!value.text.empty()) return append_compact(out, value.text);  // folded: json_lazy.h
      Writer(out).value(value.items);
      break;
    case Kind::object: {
      if (!value.text.empty()) return append_compact(out, value.text);
      Writer writer(out);
      writer.object();
      for (const Member& member : value.members) writer.members(member.name, member.value);
      writer.end_object();
      break;
    }
  }
}

}  // namespace ptwop::json
