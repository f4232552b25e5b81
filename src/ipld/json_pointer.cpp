#include "ipld/json_pointer.h"

#include "base/parsing.h"
#include "ipld/dag_cbor.h"

namespace ptwop::ipld {
namespace {

std::string unescaped(std::string_view name) {
  std::string out;
  for (size_t i = 0; i < name.size(); ++i)
    out += name[i] != '~' ? name[i] : name[++i] == '1' ? '/' : '~';
  return out;
}

/// Parses an array index (digits without a leading zero). Returns SIZE_MAX if it is invalid.
size_t index_from(std::string_view name) {
  if (name.starts_with('0') && name.size() > 1) return SIZE_MAX;
  return parse_integer<size_t>(name).value_or(SIZE_MAX);
}

}  // namespace

bool valid_pointer(std::string_view pointer) {
  if (!pointer.empty() && pointer[0] != '/') return false;
  for (size_t at = 0; (at = pointer.find('~', at)) != pointer.npos; ++at)
    if (at + 1 == pointer.size() || (pointer[at + 1] != '0' && pointer[at + 1] != '1'))
      return false;
  return true;
}

std::optional<BytesView> at_pointer(BytesView value, std::string_view pointer) {
  while (!pointer.empty()) {
    pointer.remove_prefix(1);
    const std::string_view name = pointer.substr(0, pointer.find('/'));
    pointer.remove_prefix(name.size());
    CborReader in(value);
    std::optional<BytesView> found;
    if (in.peek() == CborKind::map) {
      const std::string wanted = unescaped(name);
      for (size_t left = in.map(); left > 0 && !found; --left) {
        const bool here = in.key() == wanted;
        const BytesView item = in.item();
        if (here) found = item;
      }
    } else if (in.peek() == CborKind::array) {
      const size_t index = index_from(name), items = in.array();
      for (size_t i = 0; i <= index && index < items; ++i) found = in.item();
    }
    if (!found) return std::nullopt;
    value = *found;
  }
  return value;
}

}  // namespace ptwop::ipld
