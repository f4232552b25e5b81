// Decides whether a restore brings back the access tokens and open channels of its backup. The
// backup cannot show which of them were removed or closed after it was made.
#pragma once
#include <string>
#include <string_view>

#include "store/backup.h"

namespace ptwop::app {

struct AccessChoice {
  std::string listing;  ///< One indented line for each token and open channel; empty if none.
  bool keeps = true;

  /// Returns the lines that report the choice after a restore.
  std::string report() const;
};

/// `given` is the value of --access: "keep", "drop", or empty. If it is empty and the backup has
/// any tokens or open channels, asks on the terminal. Error: invalid_params, without an answer.
Result<AccessChoice> choose_access(const store::BackupAccess& access, std::string_view given);

}  // namespace ptwop::app
