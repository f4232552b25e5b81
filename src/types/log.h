// `log`: entries in the order (time, list, number, index); `del` hides an entry.
// Operations (DAG-CBOR): ["add", value], ["del", id bytes].
#pragma once
#include "types/type.h"

namespace ptwop::types {

const CrdtType& log_type();

Bytes log_add_op(BytesView value_cbor);
/// invalid_params when `id` is no entry id.
Result<Bytes> log_del_op(std::string_view id);

/// Opaque text, equal on all replicas: base64url of time, list, number, index.
std::string log_id(const OpId& id);
std::optional<OpId> log_id_from(std::string_view text);

/// Returns a key of the state that follows all entries before `time_ms`, and precedes the others.
Bytes log_key_at(uint64_t time_ms);

struct LogEntry {
  OpId id;
  list::PublicKey writer;
  Bytes value;  ///< DAG-CBOR
  uint64_t time_ms() const { return id.time >> 16; }
};

/// not_found when there is none or it is hidden.
Result<LogEntry> log_get(const StateReader& state, const OpId& id);

using LogPage = Listing<LogEntry>;
/// Visible entries strictly after `after` (in the direction of travel), at most `limit`.
/// A page also ends once its values exceed limits::kPageBytesMax.
/// Only entries from `since_ms` on and before `until_ms` are listed.
Result<LogPage> log_list(const StateReader& state, const std::optional<OpId>& after, size_t limit,
                         bool reverse, uint64_t since_ms = 0, uint64_t until_ms = UINT64_MAX);

}  // namespace ptwop::types
