// How the engine replies to a caller, and how it learns that the caller has gone.
#pragma once
#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "base/result.h"
#include "types/type.h"

namespace ptwop::engine {

/// Called once, on the engine's thread, at the end of the turn that decided it (wait: of a later
/// one).
template <class T>
using Done = std::function<void(Result<T>)>;

/// The reply to a write.
struct Written {
  std::string at;          ///< token
  types::OpResult result;  ///< of the first operation
};

/// Of a connection: true once it has ended.
using ClosedFlag = std::shared_ptr<const std::atomic<bool>>;

}  // namespace ptwop::engine
