// The result of a backup, which the store produces and system.backup reports.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

namespace ptwop {

struct BackupDone {
  uint64_t files = 0, bytes = 0;                ///< Of the whole backup.
  uint64_t copied_files = 0, copied_bytes = 0;  ///< Written now; the rest was already there.
  bool identity = false;                        ///< The private key is in it.
  uint64_t keep = 1;                            ///< How many generations the folder keeps.
  std::vector<std::string> older;               ///< The lists of older generations, oldest first.
  std::vector<std::string> damaged;             ///< Those of `older` that cannot be restored.
  std::vector<std::string> aside;               ///< The lists that are kept beyond `keep`.
  uint64_t previous_ms = 0;  ///< When the folder's previous generation was made; 0 if it had none.
  std::string kubo_peer_id;  ///< Of the Kubo whose files were read; empty if there is none.
  /// Sentences on a generation that was set aside, and on what the backup lacks.
  std::vector<std::string> warnings;
};

}  // namespace ptwop
