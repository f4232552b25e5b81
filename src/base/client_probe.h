#pragma once
#include <functional>

namespace ptwop {

/// Finds out whether a TCP client still waits for its response, and passes that to its argument.
/// May be called on any thread. The argument runs on the loop's thread.
using ClientProbe = std::function<void(std::function<void(bool waits)>)>;

}  // namespace ptwop
