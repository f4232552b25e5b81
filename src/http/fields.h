// The values of request headers: lists, media types and preferences (RFC 9110, 5.6, 8.3, 12.5).
#pragma once
#include <optional>
#include <string_view>
#include <vector>

namespace ptwop::http {

/// Compares two strings, ignoring the case of ASCII letters.
bool equals_ignore_case(std::string_view a, std::string_view b);

/// Returns the non-empty parts between separators, trimmed of whitespace. Separators inside double
/// quotes are ignored.
std::vector<std::string_view> split(std::string_view text, char separator);

/// An element without its parameters: "text/plain" for "text/plain; charset=utf-8".
std::string_view bare(std::string_view element);
/// The value of an element's parameter, without quotes.
std::optional<std::string_view> parameter(std::string_view element, std::string_view name);

/// What Accept or Accept-Encoding says about one media type or content coding.
struct Preference {
  std::optional<double> q;  ///< The q-value of the most specific matching element, if any.
  bool named = false;       ///< That element is an exact match, not a wildcard.

  bool excluded() const { return q == 0.0; }
  bool requested() const { return q > 0.0; }
  /// A sort key: an unmentioned type ranks below a requested one and above an excluded one.
  double rank() const { return excluded() ? -1 : q.value_or(0); }
};
Preference preference(std::string_view list, std::string_view name);
/// True if the client requests `offer` and ranks it above `usual`, or names it at the same rank.
bool prefers(std::string_view list, std::string_view offer, std::string_view usual);

}  // namespace ptwop::http
