#include "ipld/cid.h"

#ifdef PTWOP_OPENSSL
#include <openssl/evp.h>
#endif
#include <sodium.h>

#include <algorithm>
#include <cstdlib>

#include "ipld/multibase.h"

namespace ptwop::ipld {
namespace {

// CIDv1, dag-cbor, sha2-256, 32 bytes of digest (https://github.com/multiformats/multicodec).
constexpr std::array<uint8_t, 4> kOwnPrefix = {0x01, 0x71, 0x12, 0x20};
// sha2-256, 32 bytes of digest: all that a CIDv0 can be.
constexpr std::string_view kV0Prefix = "\x12\x20";
constexpr size_t kV0Bytes = 34;
constexpr size_t kV0TextChars = 46;

bool is_v0(BytesView bytes) { return bytes.size() == kV0Bytes && bytes.starts_with(kV0Prefix); }

Error no_cid() { return fail(Code::invalid_params, "This is not a CID."); }

}  // namespace

struct Sha256::State {
#ifdef PTWOP_OPENSSL
  // It uses the processor's instructions for it, which makes it five times as fast as libsodium's.
  std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> openssl{EVP_MD_CTX_new(),
                                                                  EVP_MD_CTX_free};
#endif
  crypto_hash_sha256_state sodium;

  State() {
#ifdef PTWOP_OPENSSL
    static const EVP_MD* const kind = EVP_MD_fetch(nullptr, "SHA256", nullptr);
    if (kind && openssl && EVP_DigestInit_ex(openssl.get(), kind, nullptr) == 1) return;
    openssl.reset();
#endif
    crypto_hash_sha256_init(&sodium);
  }

  void add(BytesView bytes) {
#ifdef PTWOP_OPENSSL
    if (openssl) return check(EVP_DigestUpdate(openssl.get(), bytes.data(), bytes.size()));
#endif
    crypto_hash_sha256_update(&sodium, u8(bytes), bytes.size());
  }

  void finish(unsigned char* out) {
#ifdef PTWOP_OPENSSL
    if (openssl) return check(EVP_DigestFinal_ex(openssl.get(), out, nullptr));
#endif
    crypto_hash_sha256_final(&sodium, out);
  }

  static void check(int done) {
    if (done != 1) std::abort();  // once it has begun there is nothing that could fail
  }
};

Sha256::Sha256() : state_(std::make_unique<State>()) {}
Sha256::~Sha256() = default;
void Sha256::add(BytesView bytes) { state_->add(bytes); }

Bytes Sha256::finish() {
  Bytes digest(crypto_hash_sha256_BYTES, '\0');
  state_->finish(u8(digest));
  return digest;
}

Bytes sha256(BytesView bytes) {
  Bytes digest(crypto_hash_sha256_BYTES, '\0');
  Sha256::State hash;
  hash.add(bytes);
  hash.finish(u8(digest));
  return digest;
}

Cid Cid::of(BytesView block) {
  Cid cid;
  std::copy(kOwnPrefix.begin(), kOwnPrefix.end(), cid.raw_.begin());
  Sha256::State hash;
  hash.add(block);
  hash.finish(cid.raw_.data() + kOwnPrefix.size());
  return cid;
}

Result<Cid> Cid::from_bytes(BytesView bytes) {
  if (bytes.size() != kSize || !std::equal(kOwnPrefix.begin(), kOwnPrefix.end(), u8(bytes)))
    return fail(Code::invalid_params, "Unsupported kind of CID: expected v1, dag-cbor, sha2-256.");
  Cid cid;
  std::copy_n(u8(bytes), kSize, cid.raw_.begin());
  return cid;
}

Result<Cid> Cid::from_text(std::string_view text) {
  // One form only: what names a channel is compared as text as well.
  const auto bytes = text.starts_with('b') ? from_base32(text.substr(1)) : std::nullopt;
  if (!bytes || std::any_of(text.begin(), text.end(), [](char c) { return c >= 'A' && c <= 'Z'; }))
    return no_cid();
  return from_bytes(*bytes);
}

std::string Cid::text() const { return 'b' + to_base32(bytes()); }

uint64_t Cid::tag() const { return read_be64(bytes().substr(kOwnPrefix.size())); }

std::optional<size_t> cid_size(BytesView bytes) {
  if (is_v0(bytes.substr(0, kV0Bytes))) return kV0Bytes;
  BytesView rest = bytes;
  if (read_varint(rest) != 1U) return std::nullopt;                   // version
  if (!read_varint(rest) || !read_varint(rest)) return std::nullopt;  // codec, hash
  const auto digest_bytes = read_varint(rest);
  if (!digest_bytes || *digest_bytes > rest.size()) return std::nullopt;
  return bytes.size() - rest.size() + static_cast<size_t>(*digest_bytes);
}

Result<Bytes> cid_bytes_from_text(std::string_view text) {
  const bool v0 = text.size() == kV0TextChars && text.starts_with("Qm");
  auto bytes = v0 ? from_base58(text) : from_multibase(text);
  // A v0 has no multibase form, so each text means one thing.
  if (!bytes || is_v0(*bytes) != v0 || !valid_cid_bytes(*bytes)) return no_cid();
  return std::move(*bytes);
}

Result<std::string> cid_text_from_bytes(BytesView bytes) {
  if (!valid_cid_bytes(bytes)) return no_cid();
  return is_v0(bytes) ? to_base58(bytes) : 'b' + to_base32(bytes);
}

}  // namespace ptwop::ipld
