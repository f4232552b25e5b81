#include "store/store_key.h"

#include <sodium.h>

#include <filesystem>

#include "base/files.h"
#include "base/log.h"
#include "base/spare_file.h"

namespace ptwop::store {
namespace {
constexpr const char* kKeyFile = "store.key";
constexpr size_t kBoxBytes = kStoreKeyBytes + crypto_box_SEALBYTES;

}  // namespace

std::optional<access::Secret> unseal_key(BytesView sealed, const access::Identity& identity) {
  for (size_t at = 0; at < sealed.size(); at += kBoxBytes)
    if (auto key = identity.open(sealed.substr(at, kBoxBytes));
        key && key->size() == kStoreKeyBytes)
      return key;
  return std::nullopt;
}

Result<bool> restore_store_key(const DataFolder& folder, const access::Identity& identity) {
  const auto spare = files::spare_if_damaged(folder.in(kKeyFile));
  if (!spare) return false;
  // The identity was changed under a format without spare copies.
  if (const auto sealed = files::read_all(folder.in(kKeyFile));
      sealed && unseal_key(*sealed, identity)) {
    PTWOP_CHECK(files::remove_spare(folder.in(kKeyFile)));
    return false;
  }
  if (!unseal_key(*spare, identity)) return false;
  log::error("store",
             files::is_denied(folder.in(kKeyFile))
                 ? "permission denied for a file: replacing it with its spare copy"
                 : "restoring a damaged file from its spare copy",
             {{"file", folder.in(kKeyFile)}});
  PTWOP_CHECK(folder.write(kKeyFile, *spare));
  return true;
}

Result<access::Secret> load_store_key(const DataFolder& folder, const access::Identity& identity,
                                      Entropy& entropy) {
  PTWOP_TRY(const auto sealed, folder.read(kKeyFile));
  if (sealed) {
    auto key = unseal_key(*sealed, identity);
    if (!key)
      return fail(Code::corrupt,
                  "cannot decrypt {} with this folder's identity {}: restore the matching identity "
                  "and {} files; nothing was changed",
                  folder.in(kKeyFile), identity.did(), kKeyFile);
    if (sealed->size() > kBoxBytes) {
      PTWOP_TRY(const Bytes own, access::seal(identity.key(), *key));
      PTWOP_CHECK(folder.write(kKeyFile, own));
    }
    return std::move(*key);
  }
  // A new key beside old files would make them unreadable for good.
  if (std::filesystem::exists(folder.in("rocksdb/CURRENT")))
    return fail(Code::corrupt,
                "{} is missing and the database cannot be read without it: restore it from a "
                "backup; nothing was changed",
                folder.in(kKeyFile));
  access::Secret key = access::Secret::drawn(kStoreKeyBytes, entropy);
  PTWOP_TRY(const Bytes fresh, access::seal(identity.key(), key));
  PTWOP_CHECK(folder.write(kKeyFile, fresh));
  return key;
}

Result<void> share_store_key(const DataFolder& folder, BytesView key, const list::PublicKey& now,
                             const list::PublicKey& next) {
  PTWOP_TRY(Bytes both, access::seal(now, key));
  PTWOP_TRY(const Bytes second, access::seal(next, key));
  return folder.write(kKeyFile, both += second);
}

}  // namespace ptwop::store
