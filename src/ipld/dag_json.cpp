#include "ipld/dag_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cassert>
#include <charconv>
#include <cmath>
#include <iterator>

#include "base/json_lazy.h"
#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "ipld/text_encoder.h"

namespace ptwop::ipld {
namespace {

using json::Kind;
using json::Value;

constexpr std::string_view kReserved = "/";

// While an error travels up to cbor_from_json, its `data` is the JSON Pointer of the refused part.
Error refuse(std::string reason) { return fail(Code::invalid_params, std::move(reason)); }

Error inside(std::string_view name, Error error) {
  std::string step = "/";
  for (const char c : name) step += c == '/' ? "~1" : c == '~' ? "~0" : std::string(1, c);
  error.data.insert(0, step);
  return error;
}

std::string quoted_start(const std::string& text) {
  constexpr size_t kShownMax = 200;
  std::string out;
  json::append_string(out, text.size() > kShownMax ? text.substr(0, kShownMax) + "…" : text);
  return out;
}

Error reserved_name(std::string_view detail = "") {
  return refuse(
      fmt::format("the key \"/\" is reserved for links and bytes{}. If this is ordinary data, "
                  "rename the key, or put the object into a field as a string of JSON.",
                  detail));
}
Error too_deep() { return refuse("it is nested too deeply. Flatten it."); }
Error out_of_range(const Value& number) {
  return refuse("the number " + number.text.substr(0, 40) +
                " cannot be stored exactly as a 64-bit integer or float. Put it in quotes to "
                "store it as text.");
}

Result<void> write_value(CborWriter& out, const Value& value, size_t depth);

/// `{"/": …}`: a link or bytes.
Result<void> write_reserved(CborWriter& out, const Value& object) {
  if (object.members.size() != 1) return reserved_name();
  // Inside a lazily parsed document, `{"bytes": …}` may be folded.
  const Value& given = object.members[0].value;
  const Value unfolded = json::folded(given) ? json::outline(given.text) : Value();
  const Value& content = json::folded(given) ? unfolded : given;
  if (content.is(Kind::string)) {
    const auto cid = cid_bytes_from_text(content.text);
    if (!cid)
      return reserved_name(fmt::format(", and {} is not a CID", quoted_start(content.text)));
    out.link_bytes(*cid);
    return {};
  }
  if (content.is(Kind::object) && content.members.size() == 1 &&
      content.members[0].name == "bytes" && content.members[0].value.is(Kind::string)) {
    const auto bytes = from_base64(without_padding(content.members[0].value.text));
    if (!bytes) return reserved_name(", and bytes must be base64");
    out.bytes(*bytes);
    return {};
  }
  return reserved_name();
}

Result<void> write_object(CborWriter& out, const Value& object, size_t depth) {
  std::vector<const json::Member*> sorted;
  sorted.reserve(object.members.size());
  for (const auto& member : object.members) {
    if (member.name == kReserved && object.members.size() > 1) return reserved_name();
    sorted.push_back(&member);
  }
  std::sort(sorted.begin(), sorted.end(),
            [](const auto* a, const auto* b) { return key_in_order(a->name, b->name); });
  out.map(sorted.size());
  for (size_t i = 0; i < sorted.size(); ++i) {
    assert(i == 0 || sorted[i - 1]->name != sorted[i]->name);  // json::parse refuses it
    out.key(sorted[i]->name);
    if (const auto done = write_value(out, sorted[i]->value, depth); !done)
      return inside(sorted[i]->name, done.error());
  }
  return {};
}

Result<void> write_value(CborWriter& out, const Value& value, size_t depth) {
  if (json::folded(value)) {
    json::Scanner in(value.text);
    TextEncoder encoder;
    PTWOP_TRY(const BytesView encoded, encoder.encode(in, depth));
    out.raw(encoded);
    return {};
  }
  switch (value.kind) {
    case Kind::null:
      out.null();
      return {};
    case Kind::boolean:
      out.boolean(value.boolean);
      return {};
    case Kind::integer:
      out.integer(value.integer);
      return {};
    case Kind::real:
      out.real(value.real);
      return {};
    case Kind::out_of_range:
      return out_of_range(value);
    case Kind::string:
      out.text(value.text);
      return {};
    case Kind::array:
    case Kind::object:
      break;
  }
  if (value.is(Kind::object) && value.members.size() == 1 && value.members[0].name == kReserved)
    return write_reserved(out, value);
  if (depth == limits::kIpldDepthMax) return too_deep();
  if (value.is(Kind::object)) return write_object(out, value, depth + 1);
  out.array(value.items.size());
  for (size_t i = 0; i < value.items.size(); ++i)
    if (const auto done = write_value(out, value.items[i], depth + 1); !done)
      return inside(std::to_string(i), done.error());
  return {};
}

void append_integer(std::string& out, CborReader& in) {
  const bool negative = in.peek() == CborKind::nint;
  const uint64_t value = in.magnitude();
  if (!negative)
    fmt::format_to(std::back_inserter(out), "{}", value);
  else if (value == UINT64_MAX)
    out += "-18446744073709551616";
  else
    fmt::format_to(std::back_inserter(out), "-{}", value + 1);
}

void append_bytes(std::string& out, BytesView bytes) {
  out += R"({"/":{"bytes":")";
  out += base64(bytes);
  out += R"("}})";
}

void append_link(std::string& out, CborReader& in) {
  const auto text = cid_text_from_bytes(in.link());
  if (!text) return in.fail();
  out += R"({"/":")";
  out += *text;
  out += R"("})";
}

void append_item(std::string& out, CborReader& in, size_t depth);

void append_array(std::string& out, CborReader& in, size_t depth) {
  const size_t items = in.array();
  out += '[';
  for (size_t i = 0; i < items && in.ok(); ++i) {
    if (i > 0) out += ',';
    append_item(out, in, depth);
  }
  out += ']';
}

void append_map(std::string& out, CborReader& in, size_t depth) {
  const size_t pairs = in.map();
  std::string_view last;
  out += '{';
  for (size_t i = 0; i < pairs && in.ok(); ++i) {
    const std::string_view name = in.key();
    if (i > 0 && !key_in_order(last, name)) in.fail();
    last = name;
    if (i > 0) out += ',';
    json::append_string(out, name);
    out += ':';
    append_item(out, in, depth);
  }
  out += '}';
}

// Checks as it goes: what a read shows is walked once.
void append_item(std::string& out, CborReader& in, size_t depth) {
  switch (in.peek()) {
    case CborKind::uint:
    case CborKind::nint:
      return append_integer(out, in);
    case CborKind::bytes:
      return append_bytes(out, in.bytes());
    case CborKind::text:
      return json::append_string(out, in.text());
    case CborKind::link:
      return append_link(out, in);
    case CborKind::boolean:
      out += in.boolean() ? "true" : "false";
      return;
    case CborKind::null:
      in.null();
      out += "null";
      return;
    case CborKind::real:
      return json::append_real(out, in.real());
    case CborKind::array:
    case CborKind::map:
      break;
    case CborKind::end:
    case CborKind::bad:
      return in.fail();
  }
  if (depth == limits::kIpldDepthMax) return in.fail();
  if (in.peek() == CborKind::array)
    append_array(out, in, depth + 1);
  else
    append_map(out, in, depth + 1);
}

// Initial bytes (RFC 8949, 3.1).
constexpr char kUnsignedType = '\x00', kNegativeType = '\x20', kTextType = '\x60',
               kArrayType = '\x80', kMapType = '\xa0', kFalseByte = '\xf4', kTrueByte = '\xf5',
               kNullByte = '\xf6', kRealByte = '\xfb';
constexpr uint64_t kInHeadMax = 23;

/// The head of any item is that of an unsigned integer, with another major type.
void append_head(Bytes& out, char major_type, uint64_t value) {
  const size_t at = out.size();
  if (value <= kInHeadMax)
    out += static_cast<char>(value);
  else
    out += CborWriter().unsigned_integer(value).out();
  out[at] = static_cast<char>(out[at] | major_type);
}

}  // namespace

Result<BytesView> TextEncoder::encode(json::Scanner& in, size_t depth) {
  out_.clear();
  members_.clear();
  PTWOP_CHECK(append(in, depth));
  return BytesView(out_);
}

Result<void> TextEncoder::append(json::Scanner& in, size_t depth) {
  const char first = in.peek();
  if (first == '"') {
    append_text(in.value());
    return {};
  }
  if (first != '[' && first != '{') return append_literal(in.value());
  if (json::Scanner ahead = in; ahead.take('{') && ahead.more() && ahead.name() == kReserved) {
    CborWriter leaf;
    PTWOP_CHECK(write_reserved(leaf, json::outline(in.value())));
    out_ += leaf.out();
    return {};
  }
  if (depth == limits::kIpldDepthMax) return too_deep();
  in.take(first);
  return first == '[' ? append_items(in, depth + 1) : append_members(in, depth + 1);
}

BytesView TextEncoder::append_text(std::string_view literal) {
  std::string_view text = literal.substr(1, literal.size() - 2);
  std::string unescaped;
  if (text.find('\\') != text.npos) text = unescaped = json::characters(literal);
  append_head(out_, kTextType, text.size());
  out_ += text;
  return BytesView(out_).substr(out_.size() - text.size());
}

Result<void> TextEncoder::append_literal(std::string_view token) {
  if (token[0] == 't' || token[0] == 'f' || token[0] == 'n') {
    out_ += token[0] == 't' ? kTrueByte : token[0] == 'f' ? kFalseByte : kNullByte;
    return {};
  }
  const char* const end = token.data() + token.size();
  int64_t integer = 0;
  if (const auto read = std::from_chars(token.data(), end, integer);
      read.ptr == end && read.ec == std::errc()) {
    const auto bits = static_cast<uint64_t>(integer);
    append_head(out_, integer < 0 ? kNegativeType : kUnsignedType, integer < 0 ? ~bits : bits);
    return {};
  }
  PTWOP_TRY(const Value number, json::parse(token));
  if (!number.is(Kind::real)) return out_of_range(number);
  out_ += kRealByte;
  append_be64(out_, std::bit_cast<uint64_t>(number.real));
  return {};
}

Result<void> TextEncoder::append_items(json::Scanner& in, size_t depth) {
  const size_t start = out_.size();
  size_t items = 0;
  for (; in.more(); ++items)
    if (const auto done = append(in, depth); !done)
      return inside(std::to_string(items), done.error());
  insert_head(start, kArrayType, items);
  return {};
}

Result<void> TextEncoder::append_members(json::Scanner& in, size_t depth) {
  const size_t start = out_.size(), first = members_.size();
  while (in.more()) {
    const size_t at = out_.size();
    const std::string_view name = in.value();
    in.take(':');
    if (append_text(name) == kReserved) return reserved_name();
    if (const auto done = append(in, depth); !done)
      return inside(json::characters(name), done.error());
    members_.push_back({at, out_.size() - at});
  }
  sort_members(start, std::span(members_).subspan(first));
  insert_head(start, kMapType, members_.size() - first);
  members_.resize(first);
  return {};
}

// Names are unique and begin with their length, so the canonical order of the members is the byte
// order of their encodings.
void TextEncoder::sort_members(size_t start, std::span<Extent> members) {
  const auto before = [this](const Extent& a, const Extent& b) {
    const char* const all = out_.data();
    if (all[a.at] != all[b.at]) return all[a.at] < all[b.at];  // Both are from 0x60 to 0x7b.
    return BytesView(all + a.at, a.size) < BytesView(all + b.at, b.size);
  };
  if (std::is_sorted(members.begin(), members.end(), before)) return;
  std::sort(members.begin(), members.end(), before);
  unsorted_.assign(out_, start);
  char* to = out_.data() + start;
  for (const Extent& member : members) to += unsorted_.copy(to, member.size, member.at - start);
}

void TextEncoder::insert_head(size_t at, char major_type, size_t count) {
  Bytes head;
  append_head(head, major_type, count);
  out_.insert(at, head);
}

Result<Bytes> cbor_from_json(const Value& value) {
  CborWriter out;
  const auto done = write_value(out, value, 0);
  if (done) return out.take();
  const std::string& path = done.error().data;
  return refuse(fmt::format("The value is refused at {}: {}",
                            path.empty() ? "its top level" : quoted_start(path),
                            done.error().message));
}

Result<void> append_json_from_cbor(std::string& out, BytesView cbor) {
  const size_t start = out.size();
  CborReader in(cbor);
  append_item(out, in, 0);
  auto finished = in.finish("value", Code::corrupt);
  if (!finished) out.resize(start);
  return finished;
}

}  // namespace ptwop::ipld
