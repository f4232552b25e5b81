#include "ctl/bulk/json_rows.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "base/bytes.h"
#include "base/json_lazy.h"
#include "base/json_text.h"
#include "base/limits.h"
#include "ctl/csv/source_text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// Reads a source byte by byte as UTF-8, with bounded memory. CRLF and CR are read
/// as LF. An error ends the text early, and `status` then returns it.
class TextCursor {
 public:
  explicit TextCursor(const CsvSource& source)
      : path_(source.path), reader_(SourceText::open(source, Decoder::Mode::lines)) {}

  /// Whether there is another byte. It must have returned true before `peek` or `take` is called.
  bool more() { return at_ < text_.size() || refill(); }
  char peek() const { return text_[at_] == '\r' ? '\n' : text_[at_]; }
  char take() {
    const char c = peek();
    ++at_;
    if ((c & 0xc0) != 0x80) ++indent_;
    if (c == '\n') {
      ++line_;
      indent_ = 0;
    }
    return c;
  }

  /// Appends the next part of the line to `out`. The line end is not taken.
  void take_within_line(std::string& out) {
    constexpr size_t kSearchedMax = 512;  // A file whose lines end with CR has no LF to find.
    std::string_view rest = std::string_view(text_).substr(at_, kSearchedMax);
    rest = rest.substr(0, rest.find('\n'));
    rest = rest.substr(0, rest.find('\r'));
    out += rest;
    at_ += rest.size();
  }

  /// Skips white space, including line ends. Returns `more()`.
  bool skip_blanks() {
    while (more() && (peek() == ' ' || peek() == '\t' || peek() == '\n')) take();
    return more();
  }

  /// Skips white space, and then takes `c` if it is next.
  bool skip(char c) {
    if (!skip_blanks() || peek() != c) return false;
    take();
    return true;
  }

  Result<void> status() const {
    if (!reader_) return reader_.error();
    if (!decoded_ && text_.empty()) return csv_error(path_, line_, decoded_.error().message);
    return {};
  }

  const std::string& path() const { return path_; }
  size_t line() const { return line_; }
  /// The number of characters that `take` has taken from the current line.
  size_t indent() const { return indent_; }

 private:
  bool refill() {
    text_.clear();
    at_ = 0;
    while (text_.empty() && reader_ && !reader_->ended()) decoded_ = reader_->read(text_);
    return !text_.empty();
  }

  std::string path_;
  Result<SourceText> reader_;
  Result<void> decoded_;  ///< An error lies at the end of `text_`.
  std::string text_;
  size_t at_ = 0, line_ = 1, indent_ = 0;
};

/// The text of a row, and where it begins. The text is cut off once it is too long.
struct RowText {
  size_t line, indent;
  std::string text;

  bool too_long() const { return text.size() > limits::kRequestBytesMax; }
};

RowText take_line(TextCursor& in) {
  RowText row{in.line(), in.indent()};
  while (!row.too_long() && in.more() && in.peek() != '\n') in.take_within_line(row.text);
  return row;
}

/// Takes the text before the comma or bracket that ends an element, without validating it.
RowText take_element(TextCursor& in) {
  in.skip_blanks();
  RowText row{in.line(), in.indent()};
  int depth = 0;
  for (bool quoted = false, escaped = false; !row.too_long() && in.more(); row.text += in.take()) {
    const char c = in.peek();
    if (quoted ? c == '\n' : depth <= 0 && (c == ',' || c == ']')) break;
    if (c == '"' && !escaped) quoted = !quoted;
    escaped = quoted && !escaped && c == '\\';
    if (!quoted && (c == '[' || c == '{')) ++depth;
    if (!quoted && (c == ']' || c == '}')) --depth;
  }
  return row;
}

Result<json::Value> parse_row(const TextCursor& in, const RowText& row, std::string_view advice) {
  PTWOP_CHECK(in.status());
  if (row.too_long())
    return csv_error(in.path(), row.line,
                     fmt::format("the row does not end within 4 MiB.{}", advice));
  auto value = parse_row_text(row.text, row.line);
  if (value) return value;
  if (!valid_utf8(row.text)) advice = kEncodingAdvice;
  // On the row's first line, the parser counts columns from the start of the row.
  std::string message = value.error().message;
  const std::string label = fmt::format("JSON: line {}, column ", row.line);
  if (const size_t at = message.find(label); at != std::string::npos) {
    size_t digits = 0;
    const size_t column = std::stoul(message.substr(at + label.size()), &digits);
    message.replace(at + label.size(), digits, std::to_string(row.indent + column));
  }
  return wrong("{}: {}{}", in.path(), message, advice);
}

/// If the very first line is bad, the file is probably in another format.
std::string_view format_advice(std::string_view line) {
  if (line.starts_with('[')) return " If the input is one JSON array, leave out --jsonl.";
  if (!line.starts_with('{')) return " If the input is CSV, add --csv.";
  return line.ends_with('}') ? "" : " Each line must hold one row, as `jq -c` prints them.";
}

/// Unfolds the objects that options such as --key can look into, up to `members_left`.
void unfold_objects(json::Value& value, size_t& members_left) {
  if (!value.is(json::Kind::object)) return;
  const size_t count = json::count(value);
  if (count > members_left) return;
  members_left -= count;
  if (json::folded(value)) {
    json::Value whole = object_value();
    whole.members.reserve(count);
    for (const json::Member& field : json::Members(value)) whole.members.push_back(field);
    value = std::move(whole);
  }
  for (json::Member& field : value.members) unfold_objects(field.value, members_left);
}

}  // namespace

Result<json::Value> parse_row_text(std::string_view text, size_t line) {
  constexpr size_t kWholeBytesMax = 64 << 10;
  if (text.size() <= kWholeBytesMax) return json::parse(text, kDepthMax, line);
  PTWOP_CHECK(json::validate(text, kDepthMax, line));
  json::Value row = json::outline(text);
  // No value with more members is within the size limit.
  size_t members_left = limits::kValueBytesMax / 5;
  unfold_objects(row, members_left);
  return row;
}

JsonShape detect_json_shape(const CsvSource& source) {
  TextCursor in(source);
  if (!in.skip_blanks() || in.peek() != '[') return JsonShape::lines;
  const RowText first = take_line(in);
  if (first.too_long()) return JsonShape::array;
  if (!in.skip_blanks()) return JsonShape::either;
  return json::valid(first.text) ? JsonShape::lines : JsonShape::array;
}

Result<void> read_json_lines(const CsvSource& source, const RowVisitor& visit) {
  TextCursor in(source);
  for (bool first = true; in.skip_blanks(); first = false) {
    const RowText row = take_line(in);
    PTWOP_TRY(json::Value && value, parse_row(in, row, first ? format_advice(row.text) : ""));
    PTWOP_CHECK(visit(row.line, std::move(value)));
  }
  return in.status();
}

Result<void> read_json_array(const CsvSource& source, const RowVisitor& visit) {
  TextCursor in(source);
  in.skip('[');
  for (bool first = true; !in.skip(']'); first = false) {
    PTWOP_CHECK(in.status());
    if (!first && !in.skip(','))
      return csv_error(source.path, in.line(),
                       "the array has no closing bracket. Check whether the input is complete.");
    const RowText row = take_element(in);
    const bool extra_comma = row.text.empty() && in.more();
    PTWOP_TRY(json::Value value, parse_row(in, row, extra_comma ? " Remove the extra comma." : ""));
    PTWOP_CHECK(visit(row.line, std::move(value)));
  }
  if (!in.skip_blanks()) return in.status();
  return csv_error(source.path, in.line(),
                   "there is text after the array. Convert several arrays with `jq -c '.[]'`.");
}

}  // namespace ptwop::ctl
