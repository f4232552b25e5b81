// Decides whether a new generation may take the place of a backup folder's newest one.
#pragma once
#include "base/loss.h"
#include "store/backup_list.h"

namespace ptwop::store {

/// Where a generation comes from, as seen from the data folder that is backed up now.
enum class Origin : uint8_t {
  own,  ///< It is an earlier state of this folder.
  /// It has the same identity, but another history: this folder began empty with an imported key,
  /// or was restored from an earlier generation.
  other_history,
};

/// Returns a loss if `previous` is the better copy, and the new generation would displace it.
/// `keep` is the number of generations that stay.
std::optional<Loss> loss_by_backup(const std::string& folder, const BackupList& previous,
                                   Origin origin, const BackupOptions& now, uint64_t keep);

}  // namespace ptwop::store
