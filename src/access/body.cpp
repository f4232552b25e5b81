#include "access/body.h"

#include <sodium.h>
#include <zstd.h>

#include <memory>

#include "base/limits.h"
#include "ipld/dag_cbor.h"

namespace ptwop::access {
namespace {

constexpr char kPlain = 0, kZstd = 1;
constexpr size_t kCompressFrom = 256;
constexpr size_t kKeyBytes = crypto_aead_xchacha20poly1305_ietf_KEYBYTES;
constexpr int kZstdLevel = 1;

Error void_body(const char* why) { return fail(Code::invalid_params, why); }

Result<Bytes> unframe(BytesView framed) {
  if (framed.empty()) return void_body("an empty body");
  const BytesView data = framed.substr(1);
  if (framed[0] == kPlain) return Bytes(data);
  if (framed[0] != kZstd) return void_body("unknown body encoding");
  const auto size = ZSTD_getFrameContentSize(data.data(), data.size());
  if (size == ZSTD_CONTENTSIZE_UNKNOWN || size == ZSTD_CONTENTSIZE_ERROR ||
      size > limits::kBodyPlainBytesMax ||
      ZSTD_findFrameCompressedSize(data.data(), data.size()) != data.size())
    return void_body("a compressed body is not one bounded frame");
  Bytes plain(size, '\0');
  if (ZSTD_decompress(plain.data(), plain.size(), data.data(), data.size()) != size)
    return void_body("a compressed body does not decompress");
  return plain;
}

Secret send_key(const list::Node& node, BytesView epoch_key, const Secret& shared) {
  Bytes text("ptwop/send/1\0", 13);
  text += node.channel.bytes();
  text += epoch_key;
  text += node.key;
  return Secret::derived(kKeyBytes, text, shared);
}

}  // namespace

Secret body_key(BytesView epoch_secret) {
  return Secret::derived(kKeyBytes, "ptwop/body-key/1", epoch_secret);
}

std::optional<Secret> body_key(const list::Node& node, BytesView epoch_key,
                               BytesView epoch_secret) {
  if (node.key.empty()) return body_key(epoch_secret);
  Secret shared(crypto_scalarmult_BYTES);
  if (crypto_scalarmult(shared.data(), u8(epoch_secret), u8(BytesView(node.key))) != 0)
    return std::nullopt;
  return send_key(node, epoch_key, shared);
}

Secret make_body_key(list::Node& node, BytesView epoch_key, Entropy& entropy) {
  const Secret secret = Secret::drawn(crypto_scalarmult_SCALARBYTES, entropy);
  node.key.resize(crypto_scalarmult_BYTES);
  crypto_scalarmult_base(u8(node.key), secret.data());
  Secret shared(crypto_scalarmult_BYTES);
  if (crypto_scalarmult(shared.data(), secret.data(), u8(epoch_key)) != 0)
    entropy.fill(shared.data(), shared.size());
  return send_key(node, epoch_key, shared);
}

Bytes nonce_for(BytesView framed, const Secret& key) {
  Bytes out(kNonceBytes, '\0');
  crypto_generichash(u8(out), out.size(), u8(framed), framed.size(), key.data(), key.size());
  return out;
}

Bytes frame_ops(const std::vector<Bytes>& ops, bool may_compress) {
  ipld::CborWriter w;
  w.array(ops.size());
  for (const Bytes& op : ops) w.raw(op);
  const Bytes& plain = w.out();
  if (may_compress && plain.size() >= kCompressFrom) {
    Bytes compressed(1 + ZSTD_compressBound(plain.size()), kZstd);
    // Creating a context takes longer than compressing a small body.
    thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(
        ZSTD_createCCtx(), ZSTD_freeCCtx);
    const size_t size =
        ZSTD_compressCCtx(context.get(), compressed.data() + 1, compressed.size() - 1, plain.data(),
                          plain.size(), kZstdLevel);
    if (!ZSTD_isError(size) && size < plain.size() - plain.size() / 16) {
      compressed.resize(1 + size);
      return compressed;
    }
  }
  return Bytes(1, kPlain) + plain;
}

Result<std::vector<Bytes>> unframe_ops(BytesView framed) {
  PTWOP_TRY(const Bytes plain, unframe(framed));
  ipld::CborReader r(plain);
  std::vector<Bytes> ops;
  const size_t count = r.array();
  if (count > limits::kNodeOpsMax)
    return void_body("a body with more operations than the format allows");
  ops.reserve(count);
  for (size_t i = 0; i < count && r.ok(); ++i) ops.emplace_back(r.item());
  PTWOP_CHECK(r.finish("body"));
  if (ops.empty()) return void_body("a body without operations");
  return ops;
}

Bytes seal_body(const list::Node& node, BytesView framed, const Secret& key) {
  const Bytes clear = list::encode_clear(node);
  Bytes out(framed.size() + crypto_aead_xchacha20poly1305_ietf_ABYTES, '\0');
  crypto_aead_xchacha20poly1305_ietf_encrypt(u8(out), nullptr, u8(framed), framed.size(),
                                             u8(BytesView(clear)), clear.size(), nullptr,
                                             u8(BytesView(node.nonce)), key.data());
  return out;
}

Result<Bytes> open_body(const list::Node& node, const Secret& key) {
  constexpr size_t kMac = crypto_aead_xchacha20poly1305_ietf_ABYTES;
  if (node.body.size() < kMac) return void_body("a sealed body is too short");
  const Bytes clear = list::encode_clear(node);
  Bytes out(node.body.size() - kMac, '\0');
  if (crypto_aead_xchacha20poly1305_ietf_decrypt(
          u8(out), nullptr, nullptr, u8(BytesView(node.body)), node.body.size(),
          u8(BytesView(clear)), clear.size(), u8(BytesView(node.nonce)), key.data()) != 0)
    return void_body("a body does not decrypt");
  return out;
}

Result<Bytes> open_body(const list::Node& node, BytesView epoch_key, BytesView epoch_secret) {
  const auto key = body_key(node, epoch_key, epoch_secret);
  return key ? open_body(node, *key) : Result<Bytes>(void_body("the body's key is invalid"));
}

}  // namespace ptwop::access
