// Any bytes as a signed record, an operation, a key or a stored row of an `owned` channel.
#include "types/record.h"

#include "fuzz.h"
#include "ipld/dag_cbor.h"
#include "types/owned_row.h"

using namespace ptwop;

namespace {

/// The seeds are signed for this address.
constexpr std::string_view kAddress = "/ptwop/seeds";

void check_key(BytesView key) {
  const auto owner = types::owner_of(key);
  if (!key.starts_with('~')) return fuzz::expect(owner && !*owner, "other keys are the admins'");
  if (!owner) return;
  fuzz::expect(*owner && key.starts_with(types::author_prefix(**owner)),
               "an author has only one prefix");
}

void check_record(BytesView bytes, const types::Operation& op) {
  static const auto author = std::move(*access::Identity::from_seed(Bytes(32, 'm')));
  fuzz::reached("a signed record");
  if (const auto record = types::read_record(bytes)) {
    fuzz::expect(record->key.starts_with(types::author_prefix(record->author)),
                 "the key names the author");
    fuzz::expect(!types::is_signed_by(record->author, "/ptwop/other", bytes),
                 "a record is not valid in another channel");
  }
  if (op.time_ms > types::kRecordMsMax) return;
  const Bytes signed_again = types::sign_record(author, kAddress, op, op.signed_ms);
  const size_t unsigned_bytes = bytes.size() - list::Signature::kSize;
  fuzz::expect(signed_again.size() == bytes.size() &&
                   signed_again.starts_with(bytes.substr(0, unsigned_bytes)),
               "a record has only one encoding");
  fuzz::expect(types::is_signed_by(author.key(), kAddress, bytes) == (signed_again == bytes),
               "only the author's own signature verifies");
}

}  // namespace

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const BytesView bytes = fuzz::view(data, size);
  check_key(bytes);
  (void)types::OwnedRow::from(bytes);
  const auto op = types::owned_type().read(bytes);
  if (!op || !types::is_record(*op))
    fuzz::expect(!types::read_record(bytes), "only a put or a deletion is a record");
  if (!op) return 0;
  fuzz::expect(ipld::check_dag_cbor(bytes).ok(), "an operation is strict DAG-CBOR");
  fuzz::expect(op->signed_ms >= 1 && op->signed_ms <= types::kRecordMsMax, "its time is in range");
  check_key(op->key);
  if (types::is_record(*op)) check_record(bytes, *op);
  const Bytes stored = types::OwnedRow::of({{1, {}, 1, 0}, {}}, *op, bytes).bytes();
  const auto row = types::OwnedRow::from(stored);
  fuzz::expect(row && row->encoded == bytes && row->bytes() == stored, "a row reads back");
  return 0;
}
