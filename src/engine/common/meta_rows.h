// The rows of Table::meta. A key begins with the byte of its kind, which is part of the format.
// row_kinds.h says what becomes of each kind when it is damaged.
#pragma once
#include "engine/common/ports.h"

namespace ptwop::engine {

/// Each comment gives the rest of the key, and the value. Sizes are in bytes. A channel and a Raft
/// group are named by their number (4, big-endian).
enum class Meta : char {
  channel = 'c',         ///< channel → ChannelRecord
  own_lists_only = 'O',  ///< channel → its confirmations: it was joined with carry=false
  first_sync = 'F',      ///< channel → nothing: its first sync has not ended
  contacts = 'h',        ///< channel → its members' addresses (channel/contacts.h)
  left_members = 'W',    ///< channel → the keys of the members that have left it
  /// channel → the last stamp that an operation carries (8), and the state's version (1)
  stamps = 's',
  /// channel → History::traceless_ms (wall clock, 8), then History::reset_ms
  traceless = 'e',
  /// channel generation(8) list → the list's number (8) and tag (8) when the generation began, and
  /// the generation's tag sum (8) (channel/feed_journal.h)
  feed_journal = 'J',
  request = 'r',     ///< channel sha256(request)[0:16] → RequestRecord
  pins = 'p',        ///< channel → CIDs of the blocks that may be pinned, newest last
  own_schema = 'T',  ///< channel → this replica's SQL schema (sql/tables/schema/own_schema.h)
  /// channel entry → an operation dated by a guess; without an entry, the correction in progress
  /// (channel/redating.h)
  guessed_date = 'G',
  list = 'l',  ///< channel list → ListRecord
  fork = 'f',  ///< channel list → the other node of the lowest known fork
  /// channel list → how far the list had been compacted before it was reset (8)
  restarted_list = 'm',
  /// channel list number(8) time(8) [rank(40)] digest(32) list number(8) → a node that the carrier
  /// named last has re-appended (lists/again.h). Only an excerpt has a rank. The value is its block
  /// or, if the carrier is in a side list, its index there (4)
  copy = 'a',
  /// channel → a node, up to format 6 (replica/migrations.cpp)
  partly_erased = 'd',
  retention_marks = 'o',  ///< channel → RetentionMarks
  scan = 'q',             ///< channel list → ScanRecord
  claim = 'C',            ///< channel operation → a claim (compaction/claims.h)
  erased_copies = 'K',    ///< channel operation → the erased copies of that operation's node
  /// channel ~time(8) list → the tags of its nodes (compaction/summed_nodes.h)
  summed_tags = 'H',
  lost_list = 'V',  ///< channel list → when it was erased without all of its copies
  /// channel list number(8) tag(8) → a cut-off node (rescue/cut_off_item.h)
  cut_off = 'X',
  cut_off_end = 'Y',  ///< the same key → how that node ended (CutOffNodes::End)
  /// channel writer key → when a cut-off write was re-appended automatically
  auto_adopted = 'A',
  loss = 'L',           ///< channel → LossRecord
  lost_state = 'Z',     ///< channel → a byte for each kind whose rows a repair may have lost
  loss_accepted = 'N',  ///< channel → when the operator last accepted a loss (wall, 8)
  /// channel list number(8) → a detached node (repair/recovery.h). An orphan has the longer key
  /// that it had as a `copy`
  detached = 'D',
  salvage = 'S',  ///< channel row → the row's hash, and a write that salvages its value
  /// number → the persistent state of a Raft group (consensus/group_record.h)
  group = 'g',
  group_clock = 'y',  ///< number → see consensus/group_clock.h
  /// number → the last version that the group may have seen before it lost its state (8)
  forgotten_version = 'z',
  copied = 'M',     ///< number → nothing: see Group::is_copy
  log_base = 'E',   ///< number → the index (8) and the fingerprint (32) of its log's base
  resumes = 'R',    ///< number → nothing: see Group::begin_anew
  partition = 't',  ///< channel name → PartitionRecord
  /// number → the descriptor of a group's kept snapshot; number CID → the size (4) of a chunk in
  /// Table::nodes (consensus/kept_snapshot.h)
  kept_snapshot = 'i',
  /// number state → nothing if that state is still arriving; "r" if a snapshot has replaced it
  spare_state = 'u',
  /// channel key → what a replaced group wrote, as in Table::state; empty for a deletion
  discarded_write = 'k',
  kept_database = 'B',     ///< channel state → the partition of a kept database (databases.h)
  corrupt_database = 'U',  ///< channel partition → why its database is corrupt (databases.h)
  boot = 'b',              ///< → the boot number (8)
  next_number = 'n',       ///< → the next number for a channel or a state (4)
  trusted_clock = 'j',     ///< → see turn/trusted_clock.h
  restored = 'v',          ///< → when the store last came from a backup or a repair (wall, 8)
  peer_address = 'w',      ///< identity → the last known address of its Kubo (talk/lane.cpp)
  unlinked_block = 'x',    ///< CID → when it became unreferenced (blocks/garbage_collector.h)
};

inline Bytes meta_key(Meta kind, BytesView rest = {}) {
  return static_cast<char>(kind) + Bytes(rest);
}
Bytes meta_key(Meta kind, uint32_t channel, BytesView rest = {});
inline bool is_meta(BytesView key, Meta kind) { return key.starts_with(static_cast<char>(kind)); }

/// Visits all rows of a kind, until `visit` returns false.
Result<void> scan_meta(const StoreReader& store, Meta kind, const StoreReader::Visit& visit);
Result<bool> has_meta(const StoreReader& store, Meta kind);

}  // namespace ptwop::engine
