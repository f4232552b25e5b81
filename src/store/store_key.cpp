#include "store/store_key.h"

#include <fmt/format.h>
#include <sodium.h>

#include <filesystem>

namespace ptwop::store {
namespace {
constexpr std::string_view kKeyFile = "store.key";
constexpr size_t kBoxBytes = kStoreKeyBytes + crypto_box_SEALBYTES;
}  // namespace

Result<access::Secret> load_store_key(const DataFolder& folder, const access::Identity& identity,
                                      Entropy& entropy) {
  PTWOP_TRY(const auto sealed, folder.read(kKeyFile));
  if (sealed) {
    std::optional<access::Secret> key;
    for (size_t at = 0; !key && at < sealed->size(); at += kBoxBytes)
      key = identity.open(BytesView(*sealed).substr(at, kBoxBytes));
    if (!key || key->size() != kStoreKeyBytes)
      return fail(Code::corrupt,
                  fmt::format("cannot decrypt {} with this folder's identity {}: restore the "
                              "matching identity and {} files; nothing was changed",
                              folder.in(kKeyFile), identity.did(), kKeyFile));
    if (sealed->size() > kBoxBytes) {
      PTWOP_TRY(const Bytes own, access::seal(identity.key(), *key));
      PTWOP_CHECK(folder.write(kKeyFile, own));
    }
    return std::move(*key);
  }
  // A new key beside old files would make them unreadable for good.
  if (std::filesystem::exists(folder.in("rocksdb/CURRENT")))
    return fail(Code::corrupt,
                fmt::format("{} is missing and the database cannot be read without it: restore it "
                            "from a backup; nothing was changed",
                            folder.in(kKeyFile)));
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
