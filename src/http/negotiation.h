// Adapts a response to the request's Accept, Accept-Encoding and conditional headers.
#pragma once
#include "http/message.h"

namespace ptwop::http {

/// Decides on compression and completes the ETag. Turns a successful read into 406, 412 or 304 if
/// the request's headers require it. The response to a write keeps its status, because the write
/// has already happened. Without `may_compress`, the body is never compressed.
void negotiate(Response& response, const Message& to, bool may_compress);

}  // namespace ptwop::http
