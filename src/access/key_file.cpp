#include "access/key_file.h"

#include <sodium.h>

#include "access/body.h"

namespace ptwop::access {
namespace {

constexpr BytesView kMagic = "ptwopdb key 1\n";
constexpr size_t kSeed = crypto_sign_SEEDBYTES;
constexpr size_t kSalt = crypto_pwhash_argon2id_SALTBYTES;
constexpr size_t kBox = kSeed + crypto_aead_xchacha20poly1305_ietf_ABYTES;
constexpr size_t kHead = kMagic.size() + PublicKey::kSize + 4 + 4 + kSalt + kNonceBytes;
static_assert(kHead + kBox == kKeyFileBytesMax);

struct Sealed {
  PublicKey owner;
  uint32_t passes, memory_kib;
  BytesView salt, nonce;
  BytesView head, box;
};

Error damaged() {
  return fail(Code::corrupt, "this is not a private key of PtwopDB, or a damaged one");
}

Result<Sealed> parse(BytesView file) {
  if (file.size() != kHead + kBox || !file.starts_with(kMagic)) return damaged();
  Sealed sealed;
  sealed.head = file.substr(0, kHead);
  sealed.box = file.substr(kHead);
  BytesView rest = sealed.head.substr(kMagic.size());
  const auto take = [&rest](size_t size) {
    const BytesView part = rest.substr(0, size);
    rest.remove_prefix(size);
    return part;
  };
  sealed.owner = PublicKey::from(take(PublicKey::kSize));
  sealed.passes = read_be32(take(4));
  sealed.memory_kib = read_be32(take(4));
  sealed.salt = take(kSalt);
  sealed.nonce = take(kNonceBytes);
  if (sealed.passes < crypto_pwhash_argon2id_OPSLIMIT_MIN || sealed.passes > kArgonPassesMax ||
      sealed.memory_kib < crypto_pwhash_argon2id_MEMLIMIT_MIN / 1024 ||
      sealed.memory_kib > kArgonMemoryKibMax || !key_from_did(did_from(sealed.owner)))
    return damaged();
  return sealed;
}

Result<Secret> stretch(BytesView passphrase, BytesView salt, uint32_t passes, uint32_t memory_kib) {
  Secret key(crypto_aead_xchacha20poly1305_ietf_KEYBYTES);
  if (crypto_pwhash(key.data(), key.size(), passphrase.data(), passphrase.size(), u8(salt), passes,
                    size_t{memory_kib} * 1024, crypto_pwhash_ALG_ARGON2ID13) != 0)
    return fail(Code::overloaded, "not enough memory to derive a key from the passphrase");
  return key;
}

}  // namespace

bool has_passphrase(BytesView file) { return file.starts_with(kMagic) && file.size() != kSeed; }

Result<PublicKey> owner_of(BytesView file) {
  if (has_passphrase(file)) {
    PTWOP_TRY(const Sealed sealed, parse(file));
    return sealed.owner;
  }
  PTWOP_TRY(const Identity identity, open_key_file(file, {}));
  return identity.key();
}

Result<Identity> open_key_file(BytesView file, BytesView passphrase) {
  if (!has_passphrase(file)) {
    if (file.size() != kSeed) return damaged();
    return Identity::from_seed(file);
  }
  PTWOP_TRY(const Sealed sealed, parse(file));
  PTWOP_TRY(const Secret key, stretch(passphrase, sealed.salt, sealed.passes, sealed.memory_kib));
  Secret seed(kSeed);
  if (crypto_aead_xchacha20poly1305_ietf_decrypt(
          seed.data(), nullptr, nullptr, u8(sealed.box), sealed.box.size(), u8(sealed.head),
          sealed.head.size(), u8(sealed.nonce), key.data()) != 0)
    return fail(
        Code::not_permitted,
        "wrong passphrase; if you are sure of it, the key file is damaged and needs a backup");
  PTWOP_TRY(Identity identity, Identity::from_seed(seed));
  if (identity.key() != sealed.owner) return damaged();
  return identity;
}

Result<Bytes> seal_key_file(const Identity& identity, BytesView passphrase, Entropy& entropy) {
  const Bytes salt = entropy.bytes(kSalt), nonce = entropy.bytes(kNonceBytes);
  Bytes file(kMagic);
  file += identity.key().view();
  append_be32(file, kArgonPasses);
  append_be32(file, kArgonMemoryKib);
  file += salt;
  file += nonce;
  PTWOP_TRY(const Secret key, stretch(passphrase, salt, kArgonPasses, kArgonMemoryKib));
  const Secret seed = identity.seed();
  Bytes box(kBox, '\0');
  crypto_aead_xchacha20poly1305_ietf_encrypt(u8(box), nullptr, seed.data(), seed.size(),
                                             u8(BytesView(file)), file.size(), nullptr, u8(nonce),
                                             key.data());
  return file + box;
}

}  // namespace ptwop::access
