// The key of the encrypted files: random, kept in `store.key` sealed to the identity, so that the
// folder without the identity's private key opens nothing.
#pragma once
#include "access/identity.h"
#include "store/data_folder.h"

namespace ptwop::store {

inline constexpr size_t kStoreKeyBytes = 32;

/// Returns the key in the content of a `store.key`, or nothing if `identity` does not open it.
std::optional<access::Secret> unseal_key(BytesView sealed, const access::Identity& identity);

/// Replaces a damaged `store.key` with its spare copy, if that opens with `identity`.
/// Returns true if it did.
Result<bool> restore_store_key(const DataFolder& folder, const access::Identity& identity);

/// Reads and opens the folder's key; makes one in a folder that has no database yet.
/// Errors: `corrupt`: the file does not open with this identity, or it is missing beside a database
/// (nothing was changed); `disk_full`; `internal`.
Result<access::Secret> load_store_key(const DataFolder& folder, const access::Identity& identity,
                                      Entropy& entropy);

/// Seals it to a second identity too, which takes the place of the first: whichever of them loads
/// it next is alone again.
Result<void> share_store_key(const DataFolder& folder, BytesView key, const list::PublicKey& now,
                             const list::PublicKey& next);

}  // namespace ptwop::store
