#include "base/result.h"

namespace ptwop {

Result<void>::Result(const Error& error) : error_(std::make_shared<const Error>(error)) {}

Error fail(Code code, std::string message) { return Error{code, std::move(message), {}}; }

}  // namespace ptwop
