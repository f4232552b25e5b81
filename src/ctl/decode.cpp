#include "ctl/decode.h"

#include <array>
#include <boost/locale/utf.hpp>
#include <cerrno>
#include <iterator>

#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

namespace utf = boost::locale::utf;
using namespace std::string_view_literals;

constexpr std::string_view kMark16le = "\xff\xfe", kMark16be = "\xfe\xff";
// The number of bytes needed to distinguish UTF-8, UTF-16 and UTF-32.
constexpr size_t kDetectBytes = 4;

Error other_encoding(std::string_view name, std::string_view iconv_name) {
  return wrong("The text is in {}. Convert it with `iconv -f {} -t UTF-8`.", name, iconv_name);
}

}  // namespace

Result<void> Decoder::add(std::string_view piece, std::string& out) {
  rest_ += piece;
  if (encoding_ == Encoding::unknown) PTWOP_CHECK(detect(false));
  if (encoding_ == Encoding::unknown) return {};
  if (encoding_ != Encoding::utf8) return take_utf16(out);
  append(out, rest_);
  rest_.clear();
  return {};
}

Result<void> Decoder::finish(std::string& out) {
  if (encoding_ == Encoding::unknown) {
    PTWOP_CHECK(detect(true));
    PTWOP_CHECK(add("", out));
  }
  if (!rest_.empty()) return wrong("The text is in UTF-16, and ends within a character.");
  if (return_) out += '\r';
  return_ = false;
  return {};
}

Result<void> Decoder::detect(bool at_end) {
  const std::string_view text = rest_;
  const char first = text.empty() ? 'x' : text.front();
  const bool may_be_marked =
      first == kByteOrderMark[0] || first == kMark16le[0] || first == kMark16be[0];
  const bool may_be_wide = text.size() < 2 || first == '\0' || text[1] == '\0';
  if (!at_end && text.size() < kDetectBytes && (may_be_marked || may_be_wide)) return {};
  if (text.starts_with("\xff\xfe\0\0"sv) || text.starts_with("\0\0\xfe\xff"sv))
    return other_encoding("UTF-32", "UTF-32");
  const auto zero = [&](size_t at) { return text[at] == '\0'; };
  if (text.size() >= kDetectBytes && zero(0) == zero(2) && zero(1) == zero(3) &&
      zero(0) != zero(1)) {
    if (mode_ == Mode::lines)
      return other_encoding("UTF-16 without a byte-order mark", zero(0) ? "UTF-16BE" : "UTF-16LE");
    encoding_ = zero(0) ? Encoding::utf16be : Encoding::utf16le;
    return {};
  }
  // A UTF-16 byte-order mark with nothing after it is more likely binary data than empty text.
  const bool marked16 = text.size() > kMark16le.size();
  encoding_ = marked16 && text.starts_with(kMark16le)   ? Encoding::utf16le
              : marked16 && text.starts_with(kMark16be) ? Encoding::utf16be
                                                        : Encoding::utf8;
  if (encoding_ != Encoding::utf8)
    rest_.erase(0, kMark16le.size());
  else if (text.starts_with(kByteOrderMark))
    rest_.erase(0, kByteOrderMark.size());
  return {};
}

Result<void> Decoder::take_utf16(std::string& out) {
  const size_t low = encoding_ == Encoding::utf16le ? 0 : 1;
  std::u16string units;
  for (size_t i = 0; i + 1 < rest_.size(); i += 2)
    units += static_cast<char16_t>(static_cast<unsigned char>(rest_[i + low]) |
                                   static_cast<unsigned char>(rest_[i + 1 - low]) << 8);
  std::string text;
  auto at = units.cbegin();
  while (at != units.cend()) {
    auto next = at;
    const utf::code_point character = utf::utf_traits<char16_t>::decode(next, units.cend());
    if (character == utf::incomplete) break;
    if (character == utf::illegal) {
      append(out, text);
      return wrong("The text begins as UTF-16, but is not valid UTF-16 here.");
    }
    utf::utf_traits<char>::encode(character, std::back_inserter(text));
    at = next;
  }
  rest_.erase(0, 2 * static_cast<size_t>(at - units.cbegin()));
  append(out, text);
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

Result<Transcoder> Transcoder::open(const std::string& encoding) {
  // "" would mean the locale's encoding, and a suffix such as //IGNORE would drop characters.
  if (!encoding.empty() && encoding.find('/') == encoding.npos) {
    iconv_t handle = ::iconv_open("UTF-8", encoding.c_str());
    if (reinterpret_cast<intptr_t>(handle) != -1) return Transcoder(handle, encoding);
  }
  return wrong("The encoding \"{}\" is unknown. `iconv -l` lists the known ones.", clean(encoding));
}

Result<void> Transcoder::add(std::string_view piece, std::string& out) {
  rest_ += piece;
  char* from = rest_.data();
  size_t left = rest_.size();
  std::array<char, 4096> buffer;
  for (int error = E2BIG; error == E2BIG;) {
    char* to = buffer.data();
    size_t room = buffer.size();
    error = ::iconv(handle_.get(), &from, &left, &to, &room) == SIZE_MAX ? errno : 0;
    out.append(buffer.data(), to);
    if (error == EILSEQ) return invalid();
  }
  rest_.erase(0, rest_.size() - left);
  return {};
}

Result<void> Transcoder::finish(std::string& out) {
  // Some encodings hold a letter back until they know whether an accent follows.
  std::array<char, 64> buffer;
  char* to = buffer.data();
  size_t room = buffer.size();
  if (!rest_.empty() || ::iconv(handle_.get(), nullptr, nullptr, &to, &room) == SIZE_MAX)
    return invalid();
  out.append(buffer.data(), to);
  return {};
}

Error Transcoder::invalid() const { return wrong("The text is not valid {}.", clean(encoding_)); }

}  // namespace ptwop::ctl
