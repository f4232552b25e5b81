// Where the private key rests: `identity` in the data folder (0600; access/key_file.h), or a
// systemd credential of the name `ptwop-identity`, so that the folder alone opens nothing. An
// imported one waits in `identity.next` for the next start; one that is to take over the roles of
// the present one (serve.cpp) in `identity.successor`, sealed to that.
#pragma once
#include "access/identity.h"
#include "access/key_file.h"
#include "app/passphrase.h"
#include "store/data_folder.h"

namespace ptwop::app {

/// Loads it; a fresh folder makes its key, and an imported one takes the old one's place. Errors:
/// corrupt (no key, or the credential differs from the folder's), not_permitted (wrong passphrase),
/// what `ask` says, disk_full, internal. Nothing was changed then.
Result<access::Identity> load_identity(const store::DataFolder& folder, Entropy& entropy,
                                       const AskPassphrase& ask);

/// Opens a backup's key file, or else the credential. Returns nothing if there is neither, or if
/// `ask` finds no passphrase. Errors: corrupt, not_permitted (wrong passphrase).
Result<std::optional<access::Identity>> unlock_backup_identity(const std::optional<Bytes>& key_file,
                                                               const AskPassphrase& ask);

/// Puts the folder's key under another passphrase, or (`fresh` unset) into clear. The file is
/// replaced whole. Errors: not_found (the folder has no key), and those of load_identity.
Result<void> change_passphrase(const store::DataFolder& folder, Entropy& entropy,
                               const AskPassphrase& ask, const AskNewPassphrase& fresh);

/// Writes the key to a new file (0600) outside of the folder: as it rests, under its passphrase, or
/// in clear. Errors: invalid_params (in clear was not asked for and there is no passphrase; no
/// place for it), exists (a file is there), not_found (no such folder), disk_full, internal.
/// `stored` is the folder's key file as it was loaded, so the folder may be damaged or gone.
Result<void> export_identity(const store::DataFolder& folder, const access::Identity& identity,
                             const std::optional<access::Secret>& stored, const std::string& to,
                             bool clear);
/// The same under a passphrase of its own. `folder` is a path: a daemon may use it meanwhile, since
/// its key file is only ever replaced whole. Errors: also those of load_identity.
Result<void> export_identity_under(const std::string& folder, const std::string& to,
                                   Entropy& entropy, const AskPassphrase& ask,
                                   const AskNewPassphrase& fresh);

/// A key file that may take the place of the folder's.
struct NewIdentity {
  access::Secret file;
  std::string did;
};
/// Errors: not_found, invalid_params (no key file; the identity is a credential), internal.
Result<NewIdentity> read_new_identity(const std::string& from);
/// At the folder's next start it takes the place of the one that is there, which has no channels.
/// Durable.
Result<void> keep_for_next_start(const store::DataFolder& folder, const NewIdentity& identity);

/// Makes the key that follows `identity`, durably, or finds the one that was made; gives its
/// did:key. Errors: invalid_params (the identity is a credential), disk_full, internal.
Result<std::string> make_successor(const store::DataFolder& folder,
                                   const access::Identity& identity, Entropy& entropy);
/// Nothing where there is none.
Result<std::optional<access::Identity>> read_successor(const store::DataFolder& folder,
                                                       const access::Identity& identity);
/// From now on it is the folder's identity, under that passphrase or in clear.
Result<void> put_in_place(const store::DataFolder& folder, const access::Identity& successor,
                          const std::optional<access::Secret>& passphrase, Entropy& entropy);

/// Reads a key file into locked memory. Returns nothing if there is none. An oversized file is cut
/// short, and is then no valid key.
Result<std::optional<access::Secret>> read_key(const std::string& path);

}  // namespace ptwop::app
