#include "access/manifest.h"

#include "ipld/dag_cbor.h"

namespace ptwop::access {
namespace {

constexpr size_t kSaltBytes = 16;
constexpr size_t kTypeBytesMax = 32;

Bytes encode(const Manifest& m, const Signature* signature) {
  ipld::CborWriter w;
  w.map(signature ? 8 : 7);
  w.key("kind").text("manifest");
  w.key("salt").bytes(m.salt);
  w.key("type").text(m.type);
  w.key("public").boolean(m.is_public);
  w.key("created").unsigned_integer(m.created_ms);
  w.key("creator").bytes(m.creator.view());
  w.key("version").unsigned_integer(1);
  if (signature) w.key("signature").bytes(signature->view());
  return w.take();
}

}  // namespace

Bytes seal_manifest(Manifest& manifest, const Identity& creator) {
  const Signature signature = creator.sign("manifest", encode(manifest, nullptr));
  Bytes block = encode(manifest, &signature);
  manifest.cid = ipld::Cid::of(block);
  return block;
}

Result<Manifest> read_manifest(BytesView block) {
  ipld::CborReader r(block);
  Manifest m;
  r.map(8);
  if (r.expect_key("kind").text() != "manifest") r.fail();
  m.salt = Bytes(r.expect_key("salt").bytes(kSaltBytes));
  m.type = std::string(r.expect_key("type").text());
  m.is_public = r.expect_key("public").boolean();
  m.created_ms = r.expect_key("created").unsigned_integer();
  m.creator = list::read_octets<PublicKey>(r.expect_key("creator"));
  if (r.expect_key("version").unsigned_integer() != 1) r.fail();
  const auto signature = list::read_octets<Signature>(r.expect_key("signature"));
  PTWOP_CHECK(r.finish("manifest"));
  if (m.type.empty() || m.type.size() > kTypeBytesMax)
    return fail(Code::invalid_params, "a manifest's type is out of bounds");
  if (!verify(m.creator, "manifest", encode(m, nullptr), signature))
    return fail(Code::invalid_params, "a manifest's signature does not verify");
  m.cid = ipld::Cid::of(block);
  return m;
}

}  // namespace ptwop::access
