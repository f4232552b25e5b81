// Maps each entry of the method table to the function that the dispatcher calls.
#pragma once
#include <cstdint>

#include "rpc/request.h"

namespace ptwop::rpc {

/// Returns the bit for `phase` in `MethodHandler::phases`, the mask of daemon phases in which a
/// method may be called.
constexpr uint8_t in_phase(Phase phase) {
  return static_cast<uint8_t>(1u << static_cast<uint8_t>(phase));
}

struct MethodHandler {
  Result<void> (*run)(Request& request, const Bound& bound);
  uint8_t phases;
};

/// Returns the handler of `method`. The build generates the handlers with the method table.
const MethodHandler& handler_of(const Method& method);

}  // namespace ptwop::rpc
