// `owned`: a key-value type in which every key has an owner (README.md). Operations (DAG-CBOR):
//   ["put", key, time_ms, value, signature]               records, signed by their author
//   ["put", key, time_ms, value, expires_ms, signature]   (record.h)
//   ["del", key, time_ms, signature]
//   ["hide", key, time_ms]            an admin hides the key's records up to that time
//   ["erased", key, time_ms, hash]    a tombstone, which ranks just below the record with that hash
//   ["block", author, time_ms]        an admin hides all records of an author...
//   ["unblock", author, time_ms]      ...or shows them again
// The type applies whatever it is given. engine/channel/authorship.h checks signatures and rights.
#pragma once
#include "types/kv.h"

namespace ptwop::types {

const CrdtType& owned_type();
const KvFormat& owned_format();

inline bool is_record(const Operation& op) { return op.word == "put" || op.word == "del"; }

Bytes owned_hide_op(std::string_view key, uint64_t time_ms);
Bytes owned_block_op(const list::PublicKey& author, bool blocked, uint64_t time_ms);

/// Returns the signed time of the operation in effect for a row (CrdtType::row_of), or 0.
Result<uint64_t> owned_time_ms(const StateReader& state, BytesView row);
Result<bool> is_blocked(const StateReader& state, const list::PublicKey& author);
/// Error: blocked.
Result<void> check_not_blocked(const StateReader& state, const list::PublicKey& author);

/// What applying a record would do.
struct Standing {
  enum class Kind : uint8_t { wins, duplicate, superseded, unseen } kind = Kind::wins;
  uint64_t time_ms = 0;  ///< The signed time that would then be in effect for its key.
  Bytes shown = {};      ///< The record whose value the key shows now, if any.
};
/// A record that would win is `unseen` if `seen_ms` is set and is not the signed time of `shown`.
Result<Standing> standing_of(const StateReader& state, BytesView record, uint64_t now_ms = 0,
                             std::optional<uint64_t> seen_ms = {});

struct BlockedAuthor {
  list::PublicKey author, admin;
  uint64_t time_ms = 0;
};
/// Returns up to `most` blocked authors in byte order of their public keys, starting after `after`.
Result<std::vector<BlockedAuthor>> blocked_authors(const StateReader& state,
                                                   const std::optional<std::string>& after,
                                                   size_t most);

}  // namespace ptwop::types
