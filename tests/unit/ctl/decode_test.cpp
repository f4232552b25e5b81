#include "ctl/decode.h"

#include <doctest/doctest.h>

#include <string>

using namespace ptwop;
using namespace ptwop::ctl;
using namespace std::string_literals;

namespace {

/// The text that comes of it in pieces of that size, or "refused: …".
std::string decoded(std::string_view bytes, size_t piece,
                    Decoder::Mode mode = Decoder::Mode::lines) {
  Decoder decoder(mode);
  std::string out;
  Result<void> done;
  for (size_t at = 0; at < bytes.size() && done; at += piece)
    done = decoder.add(bytes.substr(at, piece), out);
  if (done) done = decoder.finish(out);
  return done ? out : "refused: " + done.error().message;
}

std::string wide(std::u16string_view text, bool big) {
  std::string out;
  for (const char16_t unit : text) {
    const char high = static_cast<char>(unit >> 8), low = static_cast<char>(unit & 0xff);
    out += big ? high : low;
    out += big ? low : high;
  }
  return out;
}

}  // namespace

TEST_CASE("text as Windows saves it, in pieces of any size") {
  const std::u16string_view text = u"\ufeffgr\u00fc\U0001f600\r\nb\r\n";
  const std::string plain = "gr\xc3\xbc\xf0\x9f\x98\x80\nb\n";
  for (size_t piece = 1; piece < 9; ++piece) {
    CAPTURE(piece);
    CHECK(decoded(wide(text, false), piece) == plain);
    CHECK(decoded(wide(text, true), piece) == plain);
    CHECK(decoded("\xef\xbb\xbf" + plain, piece) == plain);
    CHECK(decoded("a\r\nb\r\n", piece) == "a\nb\n");
    CHECK(decoded("a\rb\r\r\nc\r", piece) == "a\rb\r\nc\r");
    for (const std::string& same : {""s, "k"s, "\n"s, "\xff\xfe"s, "\xe9t\xe9"s})
      CHECK(decoded(same, piece) == same);
  }
}

TEST_CASE("a byte-order mark names the encoding") {
  for (size_t piece = 1; piece < 9; ++piece) {
    CHECK(decoded("\xff\xfe\0\0a\0\0\0"s, piece) == "a");
    CHECK(decoded("\0\0\xfe\xff\0\0\0a"s, piece) == "a");
    CHECK(decoded(wide(u"\ufeffab", false) + "c", piece).starts_with("refused"));
    CHECK(decoded(wide(u"\ufeffa\xdc00", false), piece).starts_with("refused"));
  }
}

TEST_CASE("a zero byte in the first line is refused, and reveals no encoding") {
  for (size_t piece = 1; piece < 9; ++piece) {
    for (const std::string& bytes : {wide(u"kv put", false), wide(u"kv put", true),
                                     wide(u"\u0438\u043c\u044f a", false), "a\0b"s, "\0"s}) {
      CHECK(needs_encoding(bytes));
      CHECK(decoded(bytes, piece).find("zero byte") != std::string::npos);
      CHECK(decoded(bytes, piece, Decoder::Mode::verbatim) == bytes);
    }
    CHECK(decoded("a\nb\0"s, piece) == "a\nb\0"s);
  }
  CHECK(needs_encoding(wide(u"\r\nkv put", false)));
}

TEST_CASE("verbatim decoding keeps line ends") {
  for (size_t piece = 1; piece < 9; ++piece)
    for (const std::string& bytes : {"\xef\xbb\xbf"s + "a\r\nb\r", wide(u"\ufeffa\r\nb\r", true)})
      CHECK(decoded(bytes, piece, Decoder::Mode::verbatim) == "a\r\nb\r");
}

TEST_CASE("a named encoding is converted, in pieces of any size") {
  const auto converted = [](const std::string& encoding, std::string_view bytes, size_t piece) {
    Decoder decoder;
    REQUIRE(decoder.set_encoding(encoding));
    std::string out;
    for (size_t at = 0; at < bytes.size(); at += piece)
      if (!decoder.add(bytes.substr(at, piece), out)) return out + " refused";
    return decoder.finish(out) ? out : out + " refused";
  };
  for (const size_t piece : {1, 3, 100'000}) {
    CHECK(converted("WINDOWS-1252", "\x80 \xe9", piece) == "€ é");
    CHECK(converted("WINDOWS-1252", std::string(9000, '\xe9'), piece).size() == 18000);
    CHECK(converted("WINDOWS-1252", "a\x81z", piece) == "a refused");
    CHECK(converted("UTF-16BE", wide(u"ab", true), piece) == "ab");
    CHECK(converted("UTF-16LE", wide(u"\ufeffab", true), piece) == "ab");
    CHECK(converted("WINDOWS-1252", wide(u"\ufeffab", true), piece) == " refused");
    CHECK(converted("WINDOWS-1255", "\xe0", piece) == "א");  // held back until the end
    CHECK(converted("SHIFT_JIS", "\x93\xfa\x96\x7b", piece) == "日本");
    CHECK(converted("SHIFT_JIS", "\x93\xfa\x96", piece) == "日 refused");
  }
  for (const char* name : {"", "nonsense", "UTF-8//IGNORE"})
    CHECK_FALSE(Decoder().set_encoding(name));
}
