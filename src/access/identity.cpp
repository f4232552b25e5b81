#include "access/identity.h"

#include <sodium.h>

#include <cassert>

#include "ipld/multibase.h"

namespace ptwop::access {
namespace {

// did:key: multibase base58btc of the multicodec ed25519-pub (0xed 0x01) and the key.
constexpr std::string_view kDidPrefix = "did:key:z";
constexpr std::string_view kMulticodec("\xed\x01", 2);
constexpr size_t kDidBytesMax = 80;

}  // namespace

Bytes signed_text(std::string_view kind, BytesView bytes) {
  Bytes out = "ptwop/";
  out += kind;
  out.append("/1\0", 3);
  out += bytes;
  return out;
}

std::string did_from(const PublicKey& key) {
  return std::string(kDidPrefix) + ipld::to_base58(Bytes(kMulticodec) + Bytes(key.view()));
}

// Only one text decodes to these bytes, because they do not begin with a zero.
std::optional<PublicKey> parse_did(std::string_view did) {
  if (did.size() > kDidBytesMax || !did.starts_with(kDidPrefix)) return std::nullopt;
  const auto bytes = ipld::from_base58(did.substr(kDidPrefix.size()));
  if (!bytes || bytes->size() != kMulticodec.size() + PublicKey::kSize ||
      !bytes->starts_with(kMulticodec))
    return std::nullopt;
  return PublicKey::from(BytesView(*bytes).substr(kMulticodec.size()));
}

Result<PublicKey> key_from_did(std::string_view did) {
  const auto key = parse_did(did);
  // Refuses small order and off-curve points, to which nothing could be sealed.
  unsigned char x25519[crypto_scalarmult_curve25519_BYTES];
  if (!key || crypto_sign_ed25519_pk_to_curve25519(x25519, key->raw.data()) != 0)
    return fail(Code::invalid_params, "not an Ed25519 did:key (expected did:key:z6Mk…)");
  return *key;
}

bool verify(const PublicKey& key, std::string_view kind, BytesView bytes,
            const Signature& signature) {
  const Bytes text = signed_text(kind, bytes);
  return crypto_sign_verify_detached(signature.raw.data(), u8(BytesView(text)), text.size(),
                                     key.raw.data()) == 0;
}

Identity Identity::make(Entropy& entropy) {
  auto identity = from_seed(Secret::drawn(crypto_sign_SEEDBYTES, entropy));
  assert(identity.ok());
  return std::move(*identity);
}

Result<Identity> Identity::from_seed(BytesView seed) {
  if (seed.size() != crypto_sign_SEEDBYTES)
    return fail(Code::corrupt, "an identity's private key has 32 bytes");
  Identity identity;
  crypto_sign_seed_keypair(identity.public_.raw.data(), identity.secret_.data(), u8(seed));
  return identity;
}

Identity::Identity() : secret_(crypto_sign_SECRETKEYBYTES) {}

Secret Identity::seed() const {
  Secret out(crypto_sign_SEEDBYTES);
  crypto_sign_ed25519_sk_to_seed(out.data(), secret_.data());
  return out;
}

Signature Identity::sign(std::string_view kind, BytesView bytes) const {
  const Bytes text = signed_text(kind, bytes);
  Signature signature;
  crypto_sign_detached(signature.raw.data(), nullptr, u8(BytesView(text)), text.size(),
                       secret_.data());
  return signature;
}

Secret Identity::derive(std::string_view kind, BytesView bytes) const {
  return Secret::derived(32, signed_text(kind, bytes),
                         BytesView(secret_).substr(0, crypto_sign_SEEDBYTES));
}

std::optional<Secret> Identity::open(BytesView sealed) const {
  if (sealed.size() < crypto_box_SEALBYTES) return std::nullopt;
  unsigned char public_key[crypto_box_PUBLICKEYBYTES];
  if (crypto_sign_ed25519_pk_to_curve25519(public_key, public_.raw.data()) != 0)
    return std::nullopt;
  Secret secret_key(crypto_box_SECRETKEYBYTES), out(sealed.size() - crypto_box_SEALBYTES);
  crypto_sign_ed25519_sk_to_curve25519(secret_key.data(), secret_.data());
  if (crypto_box_seal_open(out.data(), u8(sealed), sealed.size(), public_key, secret_key.data()))
    return std::nullopt;
  return out;
}

std::optional<Secret> Identity::agree(BytesView theirs) const {
  Secret secret_key(crypto_scalarmult_SCALARBYTES), shared(crypto_scalarmult_BYTES);
  crypto_sign_ed25519_sk_to_curve25519(secret_key.data(), secret_.data());
  if (theirs.size() != crypto_scalarmult_BYTES ||
      crypto_scalarmult(shared.data(), secret_key.data(), u8(theirs)) != 0)
    return std::nullopt;
  return shared;
}

Result<Bytes> seal(const PublicKey& to, BytesView secret) {
  unsigned char public_key[crypto_box_PUBLICKEYBYTES];
  if (crypto_sign_ed25519_pk_to_curve25519(public_key, to.raw.data()) != 0)
    return fail(Code::invalid_params, "cannot encrypt to that public key");
  Bytes out(secret.size() + crypto_box_SEALBYTES, '\0');
  crypto_box_seal(u8(out), u8(secret), secret.size(), public_key);
  return out;
}

}  // namespace ptwop::access
