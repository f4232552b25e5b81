// Checks the Origin and Host headers. Any website can make a visitor's browser send requests to
// this server, either cross-origin or through its own host name that resolves to this address (DNS
// rebinding).
#pragma once
#include <string>
#include <vector>

#include "http/message.h"

namespace ptwop::http {

struct Guard {
  std::vector<std::string> hosts;    ///< Accepted host names and addresses. Empty accepts any.
  std::vector<std::string> origins;  ///< Allowed cross-origin sites, like https://example.org.

  /// Return the error response if the request's Host or Origin is not allowed.
  std::optional<Response> refuses_host(const Message& message) const;
  std::optional<Response> refuses_origin(const Message& message) const;
  /// Returns the CORS response headers, or "". `is_open` means that the request has no token and is
  /// for an open channel, so any origin may read the response. Otherwise only `origins` may.
  std::string headers(const Message& message, bool is_open) const;
  /// Returns the response to a CORS preflight (OPTIONS) request.
  Response preflight() const;
  /// The same for any other origin, which may use open channels, and must not send a token.
  Response open_preflight() const;

 private:
  bool is_allowed_origin(std::string_view origin) const;
};

/// Returns the host in lower case and without its port: "[::1]" for "[::1]:80".
std::string host_name(std::string_view host);

}  // namespace ptwop::http
