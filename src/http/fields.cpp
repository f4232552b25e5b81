#include "http/fields.h"

#include <algorithm>
#include <charconv>

#include "base/bytes.h"

namespace ptwop::http {
namespace {

std::string_view trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

/// How specifically a media range such as "text/*" matches a name.
enum class Coverage : uint8_t { none, everything, type, exact };

Coverage coverage(std::string_view range, std::string_view name) {
  if (equals_ignore_case(range, name)) return Coverage::exact;
  if (range == "*" || range == "*/*") return Coverage::everything;
  if (!range.ends_with("/*")) return Coverage::none;
  range.remove_suffix(1);
  return equals_ignore_case(range, name.substr(0, range.size())) ? Coverage::type : Coverage::none;
}

/// A missing or unreadable q-value is 1.
double q_value(std::string_view element) {
  double q = 1;
  if (const auto text = parameter(element, "q"))
    std::from_chars(text->data(), text->data() + text->size(), q);
  return q >= 0 && q <= 1 ? q : 1;
}

}  // namespace

bool equals_ignore_case(std::string_view a, std::string_view b) {
  return std::ranges::equal(
      a, b, {}, [](char c) { return lower(c); }, [](char c) { return lower(c); });
}

std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  bool quoted = false;
  for (size_t from = 0, at = 0; at <= text.size(); ++at) {
    if (at < text.size() && text[at] == '"') quoted = !quoted;
    if (at < text.size() && (quoted || text[at] != separator)) continue;
    if (const auto part = trimmed(text.substr(from, at - from)); !part.empty())
      parts.push_back(part);
    from = at + 1;
  }
  return parts;
}

std::string_view bare(std::string_view element) {
  return trimmed(element.substr(0, element.find(';')));
}

std::optional<std::string_view> parameter(std::string_view element, std::string_view name) {
  element.remove_prefix(std::min(element.find(';'), element.size()));
  for (const std::string_view part : split(element, ';')) {
    const size_t equals = part.find('=');
    if (equals == part.npos || !equals_ignore_case(trimmed(part.substr(0, equals)), name)) continue;
    const std::string_view value = trimmed(part.substr(equals + 1));
    const bool quoted = value.size() >= 2 && value.front() == '"' && value.back() == '"';
    return quoted ? value.substr(1, value.size() - 2) : value;
  }
  return std::nullopt;
}

Preference preference(std::string_view list, std::string_view name) {
  Preference found;
  Coverage best = Coverage::none;
  for (const std::string_view element : split(list, ','))
    if (const Coverage its = coverage(bare(element), bare(name)); its > best) {
      best = its;
      found = {q_value(element), its == Coverage::exact};
    }
  return found;
}

bool prefers(std::string_view list, std::string_view offer, std::string_view usual) {
  const Preference offered = preference(list, offer);
  if (!offered.requested()) return false;
  const double other = preference(list, usual).rank();
  return offered.named ? offered.rank() >= other : offered.rank() > other;
}

}  // namespace ptwop::http
