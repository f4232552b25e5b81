// The check that every command makes before it replaces or gives up data (manual/recover.md).
#pragma once
#include <optional>
#include <string>

#include "base/result.h"

namespace ptwop {

/// Why a command would destroy the best copy of some data that this daemon knows of.
struct Loss {
  std::string cause;   ///< Sentences that name the data, and the better copy.
  std::string remedy;  ///< Sentences that name the command which saves or uses that copy.
  /// Another code only for the refusals that are documented with it.
  Code code = Code::would_lose_data;
};

/// Fails if there is a `loss`, unless the caller has passed `force`.
inline Result<void> refuse_loss(const std::optional<Loss>& loss, bool force) {
  if (!loss || force) return {};
  return fail(loss->code, loss->cause + " Nothing was changed. " + loss->remedy +
                              " To go on regardless, pass force=true.");
}

}  // namespace ptwop
