// Any bytes as a message between replicas: what is accepted encodes to the same bytes, apart from
// unknown fields.
#include "sync/message.h"
#include "access/identity.h"
#include "fuzz.h"
#include "ipld/dag_cbor.h"
#include "sync/replicator.h"

using namespace ptwop;

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  Bytes covered;
  const auto message = sync::decode(fuzz::view(data, size), covered);
  if (!message) return 0;
  const Bytes known = sync::encode_signed(*message);
  fuzz::expect(
      ipld::check_dag_cbor(fuzz::view(data, size)).ok() && ipld::check_dag_cbor(covered).ok(),
      "a message and what its signature covers are strict");
  fuzz::expect(size - covered.size() == known.size() - sync::encode_unsigned(*message).size(),
               "the signature covers everything but itself");
  if (known.size() >= size) {
    fuzz::expect(sync::encode_unsigned(*message) == covered, "the signature covers what is there");
    fuzz::expect(known == fuzz::view(data, size), "a message has one encoding");
  }
  (void)access::verify(message->sender, "message", covered, message->signature);
  // And what a replica makes of it, had it been signed.
  const sync::Holdings nothing;
  sync::Replicator replicator(nothing, 1);
  const auto no_root = [](const list::ListId&, const list::PublicKey&, const ipld::Cid&, uint64_t) {
    return false;
  };
  const auto no_stream = [](const list::ListId&, const list::PublicKey&) { return false; };
  for (const bool member : {false, true}) {
    if (!replicator.admit(*message, member, 1'000, 1'000)) continue;
    if (std::holds_alternative<sync::ClockMessage>(message->body))
      replicator.on_clock(*message, member, 1'000, 1'000);
    for (uint64_t now = 1'000; now < 5'000; now += 500)
      (void)replicator.tick(now, true, no_root, no_stream);
    (void)replicator.missing();
    fuzz::reached("an admitted message");
  }
  return 0;
}
