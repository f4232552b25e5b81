#include "base/json_lazy.h"

namespace ptwop::json {
namespace {

/// A text up to this size without arrays is parsed whole, which is faster.
constexpr size_t kWholeBytesMax = 16 << 10;
constexpr size_t kMembersReserved = 7;  ///< Of an object that has more than one.

Value read_outline(Scanner& in, size_t levels) {
  const char first = in.peek();
  if (first != '[' && first != '{') return in.scalar();
  Value out;
  out.kind = first == '[' ? Kind::array : Kind::object;
  if (first == '{' && levels > 0) {
    const Scanner start = in;
    in.take('{');
    while (out.members.size() <= kUnfoldedMembersMax) {
      if (!in.more()) return out;
      if (out.members.size() == 1) out.members.reserve(kMembersReserved);
      out.members.push_back({in.name(), read_outline(in, levels - 1)});
    }
    out.members = {};
    in = start;
  }
  out.text = in.value();
  return out;
}

}  // namespace

Result<Value> parse_lazy(std::string_view text) {
  if (text.size() <= kWholeBytesMax && text.find('[') == text.npos) return parse(text);
  PTWOP_CHECK(validate(text));
  return outline(text);
}

Value outline(std::string_view text) {
  Scanner in(text);
  return read_outline(in, kUnfoldedLevels);
}

size_t count(const Value& value) {
  if (!folded(value)) return value.items.size() + value.members.size();
  Scanner in(value.text);
  in.take(in.peek());
  size_t elements = 0;
  for (; in.more(); ++elements) {
    in.value();
    if (in.take(':')) in.value();
  }
  return elements;
}

Value with_items(Value array) {
  if (!array.is(Kind::array) || !folded(array)) return array;
  Value out;
  out.kind = Kind::array;
  for (const std::string_view item : element_texts(array.text)) out.items.push_back(outline(item));
  return out;
}

Result<Value> parse_list(std::string_view text) {
  PTWOP_TRY(Value list, parse_lazy(text));
  return with_items(std::move(list));
}

}  // namespace ptwop::json
