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

  /// Returns the error response if the request's Host or Origin is not allowed.
  std::optional<Response> refuses(const Message& message) const;
  /// Returns the CORS response headers if the request comes from one of `origins`, otherwise "".
  std::string headers(const Message& message) const;
  /// Returns the response to a CORS preflight (OPTIONS) request.
  Response preflight() const;

 private:
  bool is_allowed_origin(std::string_view origin) const;
};

/// Returns the host in lower case and without its port: "[::1]" for "[::1]:80".
std::string host_name(std::string_view host);

}  // namespace ptwop::http
