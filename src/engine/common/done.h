// How the engine replies to a caller, and how it learns that the caller has gone.
#pragma once
#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "base/result.h"
#include "types/type.h"

namespace ptwop::engine {

/// Completion callback. Called exactly once, on the engine thread, at the end of the turn in which
/// the request completes.
template <class T>
using Done = std::function<void(Result<T>)>;

/// The reply to a write.
struct Written {
  std::string at;          ///< Position token of the write.
  types::OpResult result;  ///< Result of the write's first operation.
};

/// A flag that becomes true when a client connection has closed.
using ClosedFlag = std::shared_ptr<const std::atomic<bool>>;

}  // namespace ptwop::engine
