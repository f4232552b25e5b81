#include "ctl/decode.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>

#include "base/bytes.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

struct Mark {
  std::string_view bytes;
  const char* encoding;
};

/// UTF-32LE comes before UTF-16LE, whose mark is the start of its own.
constexpr std::array kMarks = {Mark{kByteOrderMark, "UTF-8"}, Mark{{"\xff\xfe\0\0", 4}, "UTF-32LE"},
                               Mark{{"\0\0\xfe\xff", 4}, "UTF-32BE"}, Mark{"\xff\xfe", "UTF-16LE"},
                               Mark{"\xfe\xff", "UTF-16BE"}};

const Mark* find_mark(std::string_view bytes) {
  const auto* const mark =
      std::ranges::find_if(kMarks, [&](const Mark& one) { return bytes.starts_with(one.bytes); });
  return mark == kMarks.end() ? nullptr : mark;
}

/// Whether the input so far is a mark, or the start of one.
bool may_become_mark(std::string_view bytes) {
  return std::ranges::any_of(kMarks,
                             [&](const Mark& mark) { return mark.bytes.starts_with(bytes); });
}

/// For the name of an encoding that has two byte orders, returns the name to which LE or BE is
/// added.
std::optional<std::string_view> without_byte_order(const std::string& encoding) {
  std::string name = lower(encoding);
  std::erase(name, '-');
  if (name == "utf16" || name == "ucs2" || name == "unicode" || name == "csunicode")
    return "UTF-16";
  if (name == "utf32" || name == "ucs4") return "UTF-32";
  return std::nullopt;
}

}  // namespace

bool needs_encoding(std::string_view bytes) {
  // In UTF-16LE, the zero byte of a line end comes after it.
  const size_t line_end = std::min(bytes.find_first_of("\r\n"), bytes.size());
  return !find_mark(bytes) && bytes.substr(0, line_end + 2).find('\0') != bytes.npos;
}

Result<void> Decoder::set_encoding(const std::string& encoding) {
  // "" would mean the locale's encoding, and a suffix such as //IGNORE would drop characters.
  if (!encoding.empty() && encoding.find('/') == encoding.npos) {
    iconv_t handle = ::iconv_open("UTF-8", encoding.c_str());
    if (reinterpret_cast<intptr_t>(handle) != -1) {
      converter_.reset(handle);
      encoding_ = encoding;
      return {};
    }
  }
  return wrong("The encoding \"{}\" is unknown. `iconv -l` lists the known ones.", clean(encoding));
}

Result<void> Decoder::add(std::string_view piece, std::string& out) {
  rest_ += piece;
  return decode(false, out);
}

Result<void> Decoder::finish(std::string& out) {
  PTWOP_CHECK(decode(true, out));
  if (converter_) PTWOP_CHECK(convert(true, out));
  if (return_) out += '\r';
  return_ = false;
  return {};
}

Result<void> Decoder::decode(bool at_end, std::string& out) {
  if (!started_) {
    if (!at_end && may_become_mark(rest_)) return {};
    PTWOP_CHECK(take_mark());
    started_ = true;
  }
  if (converter_) return convert(false, out);
  if (mode_ == Mode::lines && in_first_line_) PTWOP_CHECK(check_first_line());
  append(out, rest_);
  rest_.clear();
  return {};
}

Result<void> Decoder::check_first_line() {
  if (needs_encoding(rest_))
    return wrong(
        "The first line has a zero byte. If the text is in UTF-16, save it with a byte-order mark, "
        "or as UTF-8.");
  in_first_line_ = rest_.find_first_of("\r\n") == rest_.npos;
  return {};
}

Result<void> Decoder::take_mark() {
  const Mark* const mark = find_mark(rest_);
  if (const auto family = without_byte_order(encoding_); family && !mark)
    return wrong(
        "The text has no byte-order mark, and {0} does not name a byte order. Use --encoding {1}LE "
        "or --encoding {1}BE.",
        clean(encoding_), *family);
  // A UTF-16 byte-order mark with nothing after it is more likely binary data than empty text.
  if (!mark || (rest_ == mark->bytes && rest_ != kByteOrderMark)) return {};
  if (converter_ && !lower(encoding_).starts_with("utf"))
    return wrong(
        "The text begins with a Unicode byte-order mark, so it is not in {}. Leave out --encoding.",
        clean(encoding_));
  rest_.erase(0, mark->bytes.size());
  converter_.reset();
  return mark->bytes == kByteOrderMark ? Result<void>() : set_encoding(mark->encoding);
}

Result<void> Decoder::convert(bool flush, std::string& out) {
  char* from = rest_.data();
  size_t left = rest_.size();
  std::array<char, 4096> buffer;
  for (int error = E2BIG; error == E2BIG;) {
    char* to = buffer.data();
    size_t room = buffer.size();
    const size_t result = ::iconv(converter_.get(), flush ? nullptr : &from, &left, &to, &room);
    error = result == SIZE_MAX ? errno : 0;
    append(out, {buffer.data(), to});
    if (error == EILSEQ || (flush && !rest_.empty()))
      return wrong("The text is not valid {}.", clean(encoding_));
  }
  rest_.erase(0, rest_.size() - left);
  return {};
}

void Decoder::append(std::string& out, std::string_view text) {
  if (mode_ == Mode::verbatim) {
    out += text;
    return;
  }
  for (size_t at = 0; at < text.size();) {
    if (return_ && text[at] != '\n') out += '\r';
    const size_t end = std::min(text.find('\r', at), text.size());
    out += text.substr(at, end - at);
    return_ = end < text.size();
    at = end + 1;
  }
}

}  // namespace ptwop::ctl
