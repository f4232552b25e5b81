#include "access/boxes.h"

#include <sodium.h>

#include <algorithm>

#include "base/limits.h"

namespace ptwop::access {
namespace {

constexpr size_t kTagBytes = 8;
constexpr unsigned char kNonce[crypto_aead_chacha20poly1305_ietf_NPUBBYTES] = {};

/// A box's key, 32 bytes, and its tag.
Secret derive(const BoxName& name, BytesView ephemeral, const PublicKey& reader, BytesView shared) {
  Bytes text("ptwop/box/1\0", 12);
  text += name.channel.bytes();
  text += name.epoch;
  text += ephemeral;
  text += reader.view();
  return Secret::derived(64, text, shared);
}

BytesView tag(const Secret& key) { return BytesView(key).substr(32, kTagBytes); }

}  // namespace

Boxes::Boxes(Entropy& entropy)
    : secret_(Secret::drawn(crypto_scalarmult_SCALARBYTES, entropy)),
      public_(crypto_scalarmult_BYTES, '\0') {
  crypto_scalarmult_base(u8(public_), secret_.data());
}

Result<Bytes> Boxes::make(const BoxName& name, const PublicKey& reader, BytesView secret) const {
  unsigned char theirs[crypto_scalarmult_BYTES];
  Secret shared(crypto_scalarmult_BYTES);
  if (crypto_sign_ed25519_pk_to_curve25519(theirs, reader.raw.data()) != 0 ||
      crypto_scalarmult(shared.data(), secret_.data(), theirs) != 0)
    return fail(Code::invalid_params, "cannot encrypt to that public key");
  const Secret key = derive(name, public_, reader, shared);
  Bytes out(kBoxBytes, '\0');
  std::copy_n(tag(key).data(), kTagBytes, out.data());
  crypto_aead_chacha20poly1305_ietf_encrypt(u8(out) + kTagBytes, nullptr, u8(secret), secret.size(),
                                            nullptr, 0, nullptr, kNonce, key.data());
  return out;
}

Result<Bytes> Boxes::make(const BoxName& name, const std::vector<PublicKey>& readers,
                          BytesView secret) const {
  if (readers.size() > limits::kReadersMax)
    return fail(Code::too_large, "too many recipients for one key");
  std::vector<Bytes> boxes;
  for (const PublicKey& reader : readers)
    if (auto box = make(name, reader, secret)) boxes.push_back(std::move(*box));
  std::sort(boxes.begin(), boxes.end());
  Bytes out;
  for (const Bytes& box : boxes) out += box;
  return out;
}

std::optional<Secret> open_box(const BoxName& name, BytesView ephemeral, BytesView boxes,
                               const Identity& me) {
  const auto shared = me.agree(ephemeral);
  if (!shared || boxes.size() % kBoxBytes != 0) return std::nullopt;
  const Secret key = derive(name, ephemeral, me.key(), *shared);
  for (; !boxes.empty(); boxes.remove_prefix(kBoxBytes)) {
    if (!boxes.starts_with(tag(key))) continue;
    const BytesView sealed = boxes.substr(kTagBytes, kBoxBytes - kTagBytes);
    Secret secret(kSecretBytes);
    if (crypto_aead_chacha20poly1305_ietf_decrypt(secret.data(), nullptr, nullptr, u8(sealed),
                                                  sealed.size(), nullptr, 0, kNonce,
                                                  key.data()) == 0)
      return secret;
  }
  return std::nullopt;
}

}  // namespace ptwop::access
