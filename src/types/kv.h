// `kv`: a last-write-wins element set by key: the latest write counts (lww.h); deletes are
// tombstones; an expired put still hides what is older. Operations (DAG-CBOR), with or without a
// stamp: ["put", key, value], ["put", key, value, expires_ms], ["del", key].
#pragma once
#include "types/type.h"

namespace ptwop::types {

const CrdtType& kv_type();

Bytes kv_put_op(std::string_view key, BytesView value_cbor, std::optional<uint64_t> expires_ms);
Bytes kv_del_op(std::string_view key);
// `admit` refuses a `del` of a key that has no value (102). It has no clock: that an expired value
// is not there is for the caller to check with `live`.

struct KvEntry {
  OpId id;
  list::PublicKey writer;
  bool deleted = false;
  uint64_t expires_ms = 0;  ///< 0: never
  Bytes value;              ///< DAG-CBOR; empty if deleted
  /// Of a signed record: its time, and what its version is derived from.
  uint64_t signed_ms = 0, record_mark = 0;
  uint64_t time_ms() const { return signed_ms ? signed_ms : id.time >> 16; }
  uint64_t version() const;
  bool live(uint64_t now_ms) const { return !deleted && (expires_ms == 0 || now_ms < expires_ms); }
};

/// The entry in a state value.
Result<KvEntry> kv_entry_from(Bytes state_value);

/// The winner first, then every concurrent loser: the last operation on the key of each other list,
/// unless a remaining one's node had seen it. Live or not: the caller filters expired ones.
Result<std::vector<KvEntry>> kv_siblings(const StateReader& state, const NodeSource& source,
                                         std::string_view key);

struct KvHistory {
  std::vector<KvEntry> entries;
  std::optional<std::string> next;  ///< For `after`, where there is more.
};
/// The writes to a key, the latest first, from the one after `after` on, also those that count no
/// more. Nothing where no operation named the key.
Result<std::optional<KvHistory>> kv_history(const StateReader& state, const NodeSource& source,
                                            std::string_view key,
                                            const std::optional<std::string>& after, size_t limit);

/// A key-value type, `kv` or `owned`, and the reads that depend on how it stores its rows.
struct KvFormat {
  const CrdtType& type;
  decltype(kv_entry_from)& entry_from;
  decltype(kv_siblings)& siblings;
  decltype(kv_history)& history;
};
const KvFormat& kv_format();

/// The winner by key, live or not; nothing when no operation named the key.
Result<std::optional<KvEntry>> kv_get(const StateReader& state, std::string_view key,
                                      const KvFormat& format = kv_format());

using KvPage = Listing<std::pair<std::string, KvEntry>>;
/// Live keys with `prefix`, strictly after `after` in the direction of travel, in byte order of
/// keys. A page also ends once its values exceed limits::kPageBytesMax.
Result<KvPage> kv_list(const StateReader& state, std::string_view prefix,
                       const std::optional<std::string>& after, size_t limit, bool reverse,
                       uint64_t now_ms, const KvFormat& format = kv_format());

}  // namespace ptwop::types
