#include "http/negotiation.h"

#include <fmt/format.h>

#include <algorithm>

#include "http/conditions.h"
#include "http/fields.h"

namespace ptwop::http {
namespace {

constexpr size_t kPackedFrom = 1024;
constexpr std::string_view kGzipSuffix = "-z";

/// Whether the list has this tag, with or without compression.
bool has_tag(const TagList& list, const std::string& tag, bool weak_too) {
  return list.any || std::ranges::any_of(list.tags, [&](const TagList::Tag& one) {
           std::string_view text = one.text;
           if (text.ends_with(kGzipSuffix)) text.remove_suffix(kGzipSuffix.size());
           return !tag.empty() && text == tag && (weak_too || !one.weak);
         });
}

/// The error that replaces a successful read, if there is one.
std::optional<Answer> read_refusal(const Answer& answer, const Message& to, bool encodable) {
  if (preference(to.list(Field::accept), answer.type).excluded())
    return problem(fail(Code::invalid_request,
                        fmt::format("The response is {}, which the Accept header excludes.",
                                    bare(answer.type))),
                   406);
  if (!encodable)
    return problem(
        fail(Code::invalid_request, "Accept-Encoding must allow identity, or gzip with HTTP/1.1."),
        406);
  const auto match = tag_list(to, Field::if_match);
  if (!match) return problem(match.error());
  if (*match && !has_tag(**match, answer.tag, false))
    return problem(fail(Code::other_version, "If-Match does not name the current ETag."));
  return std::nullopt;
}

/// A malformed If-None-Match names no tag, so the client gets the full response.
bool client_has(const Answer& answer, const Message& to) {
  const auto known = tag_list(to, Field::if_none_match);
  return known && *known && has_tag(**known, answer.tag, true);
}

}  // namespace

void fit(Answer& answer, const Message& to) {
  const std::string codings = to.list(Field::accept_encoding);
  const bool plain = !preference(codings, "identity").excluded();
  const Preference gzip = preference(codings, "gzip");
  // A lone `*` allows gzip, but does not ask for it.
  const bool may_pack =
      to.version >= 11 && prefers(codings, "gzip", "identity") && (gzip.named || !plain);
  const bool read = answer.status == 200 && to.reads();
  if (read)
    if (auto refusal = read_refusal(answer, to, plain || may_pack)) {
      answer = std::move(*refusal);
      return;
    }
  const bool worth =
      !answer.packed.empty() || (answer.body.size() >= kPackedFrom && answer.type != kBytes);
  answer.packs = may_pack && (worth || !plain) && !answer.type.empty() && to.method != Verb::head;
  const bool unchanged = read && client_has(answer, to);
  if (!answer.tag.empty())
    answer.tag = fmt::format("\"{}{}\"", answer.tag, answer.packs ? kGzipSuffix : "");
  if (!unchanged) return;
  answer.status = 304;
  answer.type = {};
  answer.packs = false;
}

}  // namespace ptwop::http
