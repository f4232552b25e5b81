// Adapts a response to the request's Accept, Accept-Encoding and conditional headers.
#pragma once
#include "http/message.h"

namespace ptwop::http {

/// Decides on compression and completes the ETag. A successful read becomes 406, 412 or 304 where
/// the request calls for that. The response to a write keeps its status: the write has happened.
void fit(Answer& answer, const Message& to);

}  // namespace ptwop::http
