// The signed records of an `owned` channel (list/README.md, "Signed records"). A record is also the
// operation that carries it.
#pragma once
#include "access/identity.h"
#include "types/operation.h"

namespace ptwop::types {

/// The latest signed time or expiry. JSON parsers represent all earlier ones exactly.
inline constexpr uint64_t kRecordMsMax = (uint64_t{1} << 53) - 1;

/// Returns `~did:key:…/`, with which all keys of `author` begin.
inline std::string author_prefix(const list::PublicKey& author) {
  return '~' + access::did_from(author) + '/';
}
/// Returns the author that `key` belongs to, or nullopt for a key of the admins. Error:
/// invalid_params, if it begins with `~` but not with an author's prefix.
Result<std::optional<list::PublicKey>> owner_of(std::string_view key);

/// A record for an author's key. The views point into its encoding.
struct Record {
  std::string_view key;
  list::PublicKey author;
  uint64_t time_ms = 0;
  BytesView value;  ///< DAG-CBOR; empty in a deletion.
};
/// Decodes a record without checking its signature. Errors: invalid_params; not_author, for a key
/// of the admins.
Result<Record> read_record(BytesView record);

/// Error: future_time, if `signed_ms` is too far ahead of `now_ms`, the time of the carrying node.
Result<void> check_signed_time(uint64_t signed_ms, uint64_t now_ms);

/// Signs the key, value and expiry of `write` for the channel `address`. A write without a value is
/// a deletion.
Bytes sign_record(const access::Identity& author, std::string_view address, const Operation& write,
                  uint64_t time_ms);
/// True if `author` signed `record` for the channel `address`. `record` must be well-formed.
bool is_signed_by(const list::PublicKey& author, std::string_view address, BytesView record);

}  // namespace ptwop::types
