// Raft messages and their encoding. Sender and recipient are not encoded; the transport supplies
// them.
//
// Wire format, in strict DAG-CBOR:
//   message  [kind, term, [term, index], committed, flags, number, leader, entries]
//   entry    [term, time_ms, data] or [term, time_ms, voters, learners]
// `voters` and `learners` are concatenated public keys. Entry indices are implicit: they count up
// from the message's index + 1. Except in a redirect, the field `leader` holds the fingerprint,
// which 0.7.0 ignores.
#pragma once
#include <optional>

#include "base/result.h"
#include "ipld/dag_cbor.h"
#include "raft/entry.h"

namespace ptwop::raft {

struct Message {
  enum class Kind : uint8_t {
    /// From the leader: append `entries` after `at`. Without entries it is a heartbeat.
    append,
    /// The log matches the leader's up to `at.index`. If `refused`, `at` hints where to retry.
    append_response,
    /// `at` is the candidate's last log position.
    request_vote,
    /// Response to `request_vote`. `at` is the sender's last committed position.
    vote,
    /// Asks the leader for a read index. `number` identifies the request. With `lost_log` it is a
    /// recovery request, and the index must be that of an entry appended after the request.
    /// `at.index` is the sender's commit index, or 0.
    read_index,
    /// `at.index` is the read index for request `number`.
    read_index_response,
    /// Leadership transfer: the recipient must start an election immediately.
    timeout_now,
    /// The recipient needs a snapshot, because the leader's log is compacted up to `at`. If
    /// `refused`, the reason is that the leader lacks `at.index`, which the recipient has
    /// committed.
    snapshot,
    /// The sender, possibly a non-member, asks to be sent the entries after `at`.
    follow,
    /// A non-leader's response to `follow`. Names the `leader`, if known, and has `lost_log`.
    redirect,
  };
  Kind kind = Kind::append;
  Id from, to;
  uint64_t term = 0;
  Point at;
  uint64_t committed = 0;
  bool refused = false;
  /// The vote or vote request is a pre-vote, which changes no replica's term.
  bool pre_vote = false;
  /// The election is part of a leadership transfer.
  bool forced = false;
  /// The append only carries the commit index and needs no response.
  bool commit_only = false;
  /// The leader stops sending heartbeats until there is new work (Core::quiesce).
  bool quiesce = false;
  /// The sender may have lost entries that it acknowledged (Config::lost_log).
  bool lost_log = false;
  /// In an append and its response: the leader's read sequence. The response confirms leadership
  /// for all reads up to it. In `read_index` and its response: the request's id.
  uint64_t number = 0;
  std::optional<Id> leader;
  /// In an append and a `read_index_response`: that of the leader's log at `at.index`, if known.
  std::optional<Fingerprint> fingerprint;
  std::vector<Entry> entries;
};

Bytes encode(const Message& message);
/// Fails on any malformed input. Leaves `from` and `to` unset.
Result<Message> decode(BytesView bytes);

/// Encodes an entry for storage. The index is not included; pass it to `entry_from`.
Bytes encode(const Entry& entry);
Result<Entry> entry_from(BytesView bytes, uint64_t index);

void write_members(ipld::CborWriter& out, const Members& members);
Members read_members(ipld::CborReader& in);

}  // namespace ptwop::raft
