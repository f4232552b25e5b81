#include "http/negotiation.h"

#include <algorithm>

#include "http/conditions.h"
#include "http/fields.h"

namespace ptwop::http {
namespace {

constexpr size_t kGzipBytesMin = 1024;
constexpr std::string_view kGzipSuffix = "-z";

/// Whether the list has this tag, with or without compression.
bool has_tag(const TagList& list, const std::string& tag, bool weak_too) {
  return list.any || std::ranges::any_of(list.tags, [&](const TagList::Tag& one) {
           std::string_view text = one.text;
           if (text.ends_with(kGzipSuffix)) text.remove_suffix(kGzipSuffix.size());
           return !tag.empty() && text == tag && (weak_too || !one.weak);
         });
}

/// Returns the 406, 412 or 400 response that must replace a successful read, if any.
std::optional<Response> read_refusal(const Response& response, const Message& to, bool encodable) {
  if (preference(to.list(Field::accept), response.type).excluded())
    return problem(
        fail(Code::invalid_request, "The response is {}, which the Accept header excludes.",
             bare(response.type)),
        406);
  if (!encodable)
    return problem(
        fail(Code::invalid_request, "Accept-Encoding must allow identity, or gzip with HTTP/1.1."),
        406);
  const auto match = tag_list(to, Field::if_match);
  if (!match) return problem(match.error());
  if (*match && !has_tag(**match, response.tag, false))
    return problem(fail(Code::other_version, "If-Match does not name the current ETag."));
  return std::nullopt;
}

/// Whether If-None-Match matches the response. A malformed header matches nothing, so the client
/// gets the full response.
bool client_has(const Response& response, const Message& to) {
  const auto known = tag_list(to, Field::if_none_match);
  return known && *known && has_tag(**known, response.tag, true);
}

}  // namespace

void negotiate(Response& response, const Message& to, bool may_compress) {
  const std::string codings = to.list(Field::accept_encoding);
  const bool plain = !preference(codings, "identity").excluded();
  const Preference gzip = preference(codings, "gzip");
  // A lone `*` allows gzip, but does not ask for it.
  const bool may_gzip = may_compress && to.version >= 11 && prefers(codings, "gzip", "identity") &&
                        (gzip.named || !plain);
  const bool read = response.status == 200 && to.reads();
  if (read)
    if (auto refusal = read_refusal(response, to, plain || may_gzip)) {
      response = std::move(*refusal);
      return;
    }
  const bool worth = !response.gzipped.empty() ||
                     (response.body.size() >= kGzipBytesMin && response.type != kBytes);
  response.use_gzip =
      may_gzip && (worth || !plain) && !response.type.empty() && to.method != Verb::head;
  const bool unchanged = read && client_has(response, to);
  if (!response.tag.empty())
    response.tag.insert(0, 1, '"').append(response.use_gzip ? kGzipSuffix : "") += '"';
  if (!unchanged) return;
  response.status = 304;
  response.type = {};
  response.use_gzip = false;
}

}  // namespace ptwop::http
