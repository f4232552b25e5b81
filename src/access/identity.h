// Who signs and who reads: an Ed25519 key, shown as a did:key
// (https://w3c-ccg.github.io/did-method-key/), whose X25519 form receives sealed channel keys.
#pragma once
#include "access/secret.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/result.h"
#include "list/node.h"

namespace ptwop::access {

using list::PublicKey;
using list::Signature;

/// `did:key:z6Mk…`
std::string did_from(const PublicKey& key);
/// Refuses any other multicodec, length, or text that is not the canonical form, and keys of small
/// order.
Result<PublicKey> key_from_did(std::string_view did);
/// Like key_from_did, but much faster, because it does not check that the key is a valid point.
/// `verify` rejects the signatures of an invalid one.
std::optional<PublicKey> parse_did(std::string_view did);

/// What is signed: `"ptwop/<kind>/1\0"` and `bytes`.
Bytes signed_text(std::string_view kind, BytesView bytes);
/// True if `signature` over that is the key's.
bool verify(const PublicKey& key, std::string_view kind, BytesView bytes,
            const Signature& signature);

/// A private key in memory, locked and wiped as a `Secret`.
class Identity {
 public:
  static Identity make(Entropy& entropy);
  static Result<Identity> from_seed(BytesView seed);  ///< 32 bytes
  const PublicKey& key() const { return public_; }
  std::string did() const { return did_from(public_); }
  Secret seed() const;  ///< The 32 bytes of which all of it follows.
  Signature sign(std::string_view kind, BytesView bytes) const;
  /// 32 bytes that only who has this private key can make, and that tell nothing of it.
  Secret derive(std::string_view kind, BytesView bytes) const;
  /// Opens what `seal` made for this identity; nothing if it was not.
  std::optional<Secret> open(BytesView sealed) const;
  /// The Diffie-Hellman value of this key's X25519 form and another X25519 key; nothing if that is
  /// none.
  std::optional<Secret> agree(BytesView theirs) const;

 private:
  Identity();
  PublicKey public_;
  Secret secret_;
};

/// Seals to a public key (libsodium's sealed box under the key's X25519 form): only its holder can
/// open it.
Result<Bytes> seal(const PublicKey& to, BytesView secret);

}  // namespace ptwop::access
