// The identity and settings of the Kubo repository in a data folder, for backups. Other members
// know a machine by its Kubo's peer ID and port. Blocks are left out: a restored daemon stores its
// own again.
#pragma once
#include <map>
#include <optional>
#include <string>

#include "access/secret.h"
#include "store/data_folder.h"

namespace ptwop::store {

/// The files with which Kubo starts as the same peer, on an empty datastore.
struct KuboFiles {
  std::string peer_id;
  std::map<std::string, access::Secret> by_name;
};

/// Returns nothing if the data folder has no repository. Fails if a file is unreadable, empty or
/// larger than 1 MiB, if a required one is missing, or if the configuration has no identity.
Result<std::optional<KuboFiles>> read_kubo(const DataFolder& folder);

/// Encrypts the files, because they hold Kubo's private key. Equal files give equal bytes, so that
/// generations share them.
Bytes encrypt_kubo(const KuboFiles& kubo, BytesView store_key);
/// Error: corrupt.
Result<KuboFiles> decrypt_kubo(BytesView encrypted, BytesView store_key);

struct KuboRestored {
  std::string peer_id;
  bool was_present = false;  ///< The folder already had this Kubo, which is unchanged.
  std::string moved_to;      ///< Where the folder's previous repository is now, if it had one.
};

/// Gives the data folder a repository with these files, unless it has one with that peer ID. Any
/// other repository is moved into `kReplaced`, and is moved back after an error. Errors: exists (a
/// Kubo is running on it), disk_full, internal.
Result<KuboRestored> restore_kubo(const DataFolder& folder, const KuboFiles& kubo);

}  // namespace ptwop::store
