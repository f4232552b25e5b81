#include "http/guard.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/result.h"

namespace ptwop::http {

std::string host_name(std::string_view host) {
  const size_t from = host.starts_with('[') ? host.find(']') : 0;
  return lower(std::string(host.substr(0, host.find(':', std::min(from, host.size())))));
}

bool Guard::is_other(std::string_view origin) const {
  return std::ranges::find(origins, origin) != origins.end();
}

std::optional<Answer> Guard::refuses(const Message& message) const {
  const std::string_view host = message[Field::host], origin = message[Field::origin];
  if (!hosts.empty() && std::ranges::find(hosts, host_name(host)) == hosts.end())
    return problem(
        fail(Code::invalid_request,
             "This daemon does not go by that name: ptwopd --http-host NAME says it does."),
        421);
  if (origin.empty() || is_other(origin)) return std::nullopt;
  const bool own = origin == fmt::format("http://{}", host) ||
                   origin == fmt::format("https://{}", host);  // by way of a proxy
  if (own) return std::nullopt;
  return problem(fail(Code::not_permitted,
                      "Pages from there may not ask this daemon: ptwopd --http-origin ORIGIN lets "
                      "them."));
}

std::string Guard::headers(const Message& message) const {
  const std::string_view origin = message[Field::origin];
  if (!is_other(origin)) return {};
  return fmt::format(
      "Access-Control-Allow-Origin: {}\r\nAccess-Control-Expose-Headers: ETag, Link, Ptwop-At, "
      "Retry-After\r\n",
      origin);
}

Answer Guard::preflight() const {
  return {.status = 204,
          .headers =
              "Access-Control-Allow-Methods: GET, PUT, POST, PATCH, DELETE\r\n"
              "Access-Control-Allow-Headers: Authorization, Content-Encoding, Content-Range, "
              "Content-Type, Idempotency-Key, If-Match, If-Modified-Since, If-None-Match, "
              "If-Unmodified-Since, Last-Event-ID\r\nAccess-Control-Max-Age: 600\r\n"};
}

}  // namespace ptwop::http
