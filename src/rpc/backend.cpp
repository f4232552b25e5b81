#include "rpc/backend.h"

namespace ptwop::rpc {

bool Backend::is_closed_for_repair() const {
  return phase == Phase::starting && (reason == kDamagedReason || reason == kRepairingReason);
}

Error Backend::unready() const {
  if (phase == Phase::stopping) return fail(Code::shutting_down, "The daemon is stopping.");
  if (reason == kDamagedReason)
    return fail(Code::starting, "The daemon cannot serve requests: {}.", reason);
  return fail(Code::starting, "The daemon is still starting: {}. Try again in a moment.", reason);
}

}  // namespace ptwop::rpc
