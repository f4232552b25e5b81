// Refusals for the parts of a request that the server cannot honour and must not ignore.
// Each function returns the response, or nothing if the request may go on.
#pragma once
#include <initializer_list>
#include <optional>

#include "http/message.h"

namespace ptwop::http {

/// For every route, once the body has arrived: repeated headers, conditions on dates, partial or
/// encoded bodies, and a body on a request that takes none.
std::optional<Answer> unsupported_headers(const Message& message);

/// For a route that cannot evaluate If-Match and If-None-Match. The second is refused with 400,
/// since clients take its 412 to mean that the resource exists.
std::optional<Answer> unsupported_conditions(const Message& message);

/// 415 unless the body has one of these media types and its charset can be read as UTF-8. A body
/// without Content-Type counts as application/octet-stream.
std::optional<Answer> unsupported_body(const Message& message,
                                       std::initializer_list<std::string_view> types);

}  // namespace ptwop::http
