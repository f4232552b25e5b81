#include "types/record.h"

#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "types/owned.h"

namespace ptwop::types {
namespace {

constexpr std::string_view kRecordKind = "record";
/// A record ends with its signature, which has a CBOR head of two bytes.
constexpr size_t kSignatureItemBytes = 2 + list::Signature::kSize;

/// `unsigned_part` is a record up to its signature, whose place the address takes.
Bytes text_to_sign(BytesView unsigned_part, std::string_view address) {
  return Bytes(unsigned_part).append(ipld::CborWriter().text(address).out());
}

}  // namespace

Result<std::optional<list::PublicKey>> owner_of(std::string_view key) {
  if (!key.starts_with('~')) return std::optional<list::PublicKey>();
  if (const size_t slash = key.find('/'); slash != std::string_view::npos)
    if (const auto owner = access::parse_did(key.substr(1, slash - 1))) return owner;
  return fail(Code::invalid_params,
              "A key that begins with \"~\" must continue with its author's did:key and a slash, "
              "as in ~did:key:z6Mk…/name. Nothing was written.");
}

Result<Record> read_record(BytesView record) {
  const auto op = owned_type().read(record);
  if (!op || !is_record(*op) || op->time_ms > kRecordMsMax)
    return fail(Code::invalid_params,
                "This is not a well-formed record, so nothing was written. A record is strict "
                "DAG-CBOR with a key of at most 1 KiB and a value of at most 900 KiB.");
  PTWOP_TRY(const auto owner, owner_of(op->key));
  if (!owner)
    return fail(Code::not_author,
                "The record's key does not begin with \"~\", so it belongs to the channel's admins "
                "and cannot be relayed. Nothing was written.");
  return Record{op->key, *owner, op->signed_ms, op->value};
}

Result<void> check_signed_time(uint64_t signed_ms, uint64_t now_ms) {
  if (signed_ms <= now_ms + limits::kFutureMs) return {};
  return Error{Code::future_time,
               "The signed time is more than 5 minutes ahead of the daemon's clock, so nothing was "
               "written. Correct the clock that is wrong, or try again later.",
               R"("now_ms":)" + std::to_string(now_ms)};
}

Bytes sign_record(const access::Identity& author, std::string_view address, const Operation& write,
                  uint64_t time_ms) {
  const bool is_put = !write.value.empty();
  ipld::CborWriter out;
  out.array(4 + is_put + (write.time_ms > 0)).text(is_put ? "put" : "del");
  out.text(write.key).unsigned_integer(time_ms);
  if (is_put) out.raw(write.value);
  if (write.time_ms) out.unsigned_integer(std::min(write.time_ms, kRecordMsMax));
  return out.bytes(author.sign(kRecordKind, text_to_sign(out.out(), address)).view()).take();
}

bool is_signed_by(const list::PublicKey& author, std::string_view address, BytesView record) {
  const BytesView unsigned_part = record.substr(0, record.size() - kSignatureItemBytes);
  const BytesView signature = record.substr(record.size() - list::Signature::kSize);
  return access::verify(author, kRecordKind, text_to_sign(unsigned_part, address),
                        list::Signature::from(signature));
}

}  // namespace ptwop::types
