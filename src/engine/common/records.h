// How the engine's tables are laid out: keys that sort so that a prefix scan is a list or a
// channel, and the records behind them (strict DAG-CBOR). All keys of one channel start with its
// number (4 bytes, big-endian).
//
//   nodes   channel list number(8)            → the node's block; of an order: raft/message.h
//   state   channel … (the type's)            → the type's
//   index   channel … (the type's)            → the type's
//           channel "D" …                     → a derived database (derived.h)
//   outbox  channel list                      → what Kubo has of this list: its newest root, and
//                                               what stands in it (blocks/outbox.cpp)
//   meta    see meta_rows.h
#pragma once
#include <algorithm>
#include <map>
#include <optional>

#include "access/ticket.h"
#include "engine/common/done.h"
#include "engine/common/meta_rows.h"
#include "engine/common/ports.h"
#include "list/node.h"
#include "types/operation.h"
#include "types/type.h"

namespace ptwop::engine {

/// A private key that is not ours, or not any more, sealed to who we are: nobody else may know it.
struct KeptKey {
  Bytes sealed;  ///< Of 32 bytes.
  /// What a ticket is good for by which the channel was joined; none: who we were before.
  access::Role role = access::Role::none;
  uint64_t expires_ms = 0;  ///< The ticket.
};

/// Of one scan by who reads much: the store is held meanwhile.
inline constexpr size_t kPieceBytes = 1 << 20;

inline constexpr size_t kNumberBytes = 4;

/// Returns the id under which a Raft log is stored, in place of a list id. By default that is the
/// channel's main log.
list::ListId raft_log_id(const ipld::Cid& channel, std::string_view partition = {},
                         uint64_t made = 0);
/// The same for the chunks of a kept snapshot.
inline list::ListId kept_chunks_id() {
  return list::ListId::from(Bytes(list::ListId::kSize, '\xff'));
}
inline bool holds_raft_rows(const ipld::Cid& channel, const list::ListId& id) {
  return id == raft_log_id(channel) || id == kept_chunks_id();
}

/// A channel that was there when the reading began.
Error channel_left(const std::string& name);

struct ChannelRecord {
  std::string name;
  ipld::Cid cid;
  Bytes manifest;                   ///< The block; empty until it is here.
  list::Incarnation data, control;  ///< Of this replica's own lists.
  std::vector<KeptKey> kept;        ///< By which we ask for a role, until ours has it.
};
Bytes encode(const ChannelRecord& record);
Result<ChannelRecord> decode_channel(BytesView bytes);
/// Fails with channel_left(name) if the store has no such channel.
Result<ChannelRecord> read_channel_record(const StoreReader& store, uint32_t channel,
                                          const std::string& name);

struct ListRecord {
  list::ListName name;
  list::Position held;  ///< Held and checked.
  ipld::Cid head;       ///< CID of that node
  uint64_t time = 0;    ///< its time
  list::Position applied;
  uint64_t cut = 0;               ///< Lowest forked number known; 0: none.
  uint64_t limit = UINT64_MAX;    ///< Up to which number it counts, by the channel's membership.
  std::optional<list::At> grant;  ///< The one that its first node names.
  /// Up to here the store has none of its nodes: what anybody can see of them counts where it was
  /// written again (compaction/eraser.h).
  list::Position compacted;

  /// A fork or the channel's membership ends it before that node.
  bool ends_before(uint64_t number) const { return limit < number || (cut > 0 && cut <= number); }
  /// True if the store has a node with this number, on whichever branch.
  bool stores(uint64_t number) const { return number > compacted.number && number <= held.number; }
  /// True if that node is stored and valid.
  bool accepts(uint64_t number) const { return number > compacted.number && number <= countable(); }
  /// True if that node is stored and applied.
  bool applies(uint64_t number) const {
    return number > compacted.number && number <= applied.number;
  }
  bool is_gone() const { return compacted.number > 0 && compacted.number == held.number; }

  /// The number up to which nodes may count: beyond it there is nothing, a fork, or no role.
  uint64_t countable() const {
    return std::max(compacted.number, std::min({held.number, limit, cut ? cut - 1 : UINT64_MAX}));
  }
};
Bytes encode(const ListRecord& record);
Result<ListRecord> decode_list(BytesView bytes);
/// Returns no value for a list that is unknown here.
Result<std::optional<ListRecord>> read_list_record(const StoreReader& store, uint32_t channel,
                                                   const list::ListId& list);
/// All lists of a channel.
Result<std::map<list::ListId, ListRecord>> read_lists(const StoreReader& store, uint32_t channel);

/// What this replica remembers of the lists that it has erased (engine/compaction/README.md).
struct RetentionMarks {
  uint64_t skipped_ms = 0;     ///< Deletions before this time may never have arrived here.
  uint64_t dropped_stamp = 0;  ///< The latest deletion that was erased without a tombstone.
  uint64_t erased_bytes = 0;   ///< Erased since the store was last asked to rewrite its files...
  uint64_t reclaimed_ms = 0;   ///< ...which was at this time.
  uint64_t late_nodes = 0, late_seen_ms = 0;  ///< See LateWrites.
  list::PublicKey late_writer;
};
Bytes encode(const RetentionMarks& marks);
Result<RetentionMarks> decode_marks(BytesView bytes);

/// The outcome of the last scan of a list (compaction/compactor.h).
struct ScanRecord {
  uint64_t number = 0;       ///< The last node that was scanned.
  uint64_t swept_ms = 0;     ///< The cutoff of the last sweep.
  uint64_t next_ms = 0;      ///< No other scan is due before this time, except for a new cutoff.
  uint64_t interval_ms = 0;  ///< The wait that led to `next_ms`.
  std::string why;           ///< Why dead values stayed, as in RetainedList. Empty if none did.
};
Bytes encode(const ScanRecord& record);
Result<ScanRecord> decode_scan(BytesView bytes);

/// Of a partition with an order of its own; of the channel's order where its state was moved.
struct PartitionRecord {
  uint32_t number = 0, state = 0;  ///< engine/consensus/group_part.h
  uint64_t made = 0;               ///< types::Placement::made
};
Bytes encode(const PartitionRecord& record);
Result<PartitionRecord> decode_partition(BytesView bytes);

/// What a repair could not bring back (repair/recovery.h).
struct LossRecord {
  std::vector<list::At> missing;  ///< How far lists reached before. The tags are not known.
  bool uncertain = false;         ///< Writes may be lost of which there is no trace.
  bool accepted = false;          ///< The channel no longer waits for them.
  uint64_t saved_values = 0;
  uint64_t missing_when_saved = 0;  ///< In nodes.
};
Bytes encode(const LossRecord& record);
Result<LossRecord> decode_loss(BytesView bytes);
/// True if some channel lacks writes or local state after a repair.
inline Result<bool> has_loss_records(const StoreReader& store) {
  PTWOP_TRY(const bool lacks_writes, has_meta(store, Meta::loss));
  return lacks_writes ? true : has_meta(store, Meta::lost_state);
}
/// 0 if the operator has never accepted one.
Result<uint64_t> last_accepted_loss_ms(const StoreReader& store);

struct RequestRecord {
  uint64_t wall_ms = 0;  ///< When it was carried out.
  Written written;
  /// A hash of what the client asked for, which its retries share. 0 matches every request.
  uint64_t fingerprint = 0;
};
Bytes encode(const RequestRecord& record);
Result<RequestRecord> decode_request(BytesView bytes);

Bytes state_key(uint32_t channel, BytesView key);
inline Bytes channel_prefix(uint32_t channel) { return state_key(channel, {}); }
inline Bytes list_prefix(uint32_t channel, const list::ListId& list) {
  return state_key(channel, list.view());
}
inline Bytes node_key(uint32_t channel, const list::ListId& list, uint64_t number) {
  return list_prefix(channel, list) + be64(number);
}
inline Table table_of(types::Space space) {
  return space == types::Space::state ? Table::state : Table::index;
}
/// The bounds of a scan within one channel's state.
struct StateBounds {
  Bytes from, until;
  StateBounds(uint32_t channel, BytesView from_key, BytesView until_key);
};
/// The key of the RequestRecord for an idempotency key.
inline Bytes request_key(uint32_t channel, std::string_view request) {
  return meta_key(Meta::request, channel, BytesView(ipld::sha256(request)).substr(0, 16));
}
inline Bytes scan_key(uint32_t channel, const list::ListId& list) {
  return meta_key(Meta::scan, channel, list.view());
}

/// The ID of a node's operation, and the same with its writer.
inline types::OpId op_id(const list::Node& node, uint32_t index) {
  return {node.time, node.id, node.number, index};
}
inline types::OpContext op_context(const list::Node& node, uint32_t index) {
  return {op_id(node, index), node.list.writer, nullptr, !node.key.empty()};
}

/// The first key after all that start with `prefix`; empty when there is none.
Bytes after_prefix(BytesView prefix);
/// Scans the rows of a store or a transaction whose keys start with `prefix`, in order.
template <class Reader>
Result<void> scan_prefix(const Reader& reader, Table table, BytesView prefix,
                         const StoreReader::Visit& visit) {
  return reader.scan(table, prefix, after_prefix(prefix), false, visit);
}

using TryVisit = std::function<Result<void>(BytesView key, BytesView value)>;
/// Visits the rows whose keys start with `prefix` in one scan, until `visit` fails.
Result<void> try_scan(const StoreReader& store, Table table, BytesView prefix,
                      const TryVisit& visit);
/// The same in several scans, so that `visit` may write to the store.
Result<void> each_row(const StoreReader& store, Table table, BytesView prefix,
                      const TryVisit& visit);

}  // namespace ptwop::engine
