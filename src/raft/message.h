// What the replicas of a group tell each other. By whom it was said and to whom is for who carries
// it to know.
//
// As sent: a strict DAG-CBOR array [kind, term, [term, index], committed, flags, number, leader,
// entries]; an entry is [term, time_ms, data] or [term, time_ms, voters, joining], whose keys stand
// one after the other, and follows the one before it.
#pragma once
#include <optional>

#include "base/result.h"
#include "ipld/dag_cbor.h"
#include "raft/entry.h"

namespace ptwop::raft {

struct Message {
  enum class Kind : uint8_t {
    append,           ///< The leader's: `entries` follow the point `at`. None: a sign of life.
    append_response,  ///< All up to `at.index` is here as the leader has it; refused: look there.
    request_vote,     ///< `at` is the end of the candidate's log.
    vote,             ///< `at`: what the sender knows to be committed.
    read_index,       ///< How far must who asks be to answer a read? `number` is the asker's.
    read_index_response,  ///< There: `at.index`.
    timeout_now,          ///< Stand for election at once.
    snapshot,  ///< The log does not go back as far as is needed: the state at `at` instead.
    follow,    ///< The sender's log ends at `at`, and it wants to have what comes.
    redirect,  ///< To that, from who does not lead: ask `leader`.
  };
  Kind kind = Kind::append;
  Id from, to;
  uint64_t term = 0;
  Point at;
  uint64_t committed = 0;
  bool refused = false;
  bool pre_vote = false;  ///< Would you vote for me? Nobody's term changes by it.
  bool forced = false;  ///< The leader asked for this election.
  bool news = false;    ///< Of what is committed, and no more: nobody waits for an answer.
  bool rest = false;    ///< The same, and nobody says anything more until somebody has to.
  bool lost_log = false;  ///< The sender has less than it once said.
  uint64_t number = 0;  ///< Of reads: all that were asked for before are confirmed by an answer.
  std::optional<Id> leader;
  std::vector<Entry> entries;
};

Bytes encode(const Message& message);
/// Strict; from and to are not in it.
Result<Message> decode(BytesView bytes);

/// An entry as it is stored and sent; its index is for who holds it to know.
Bytes encode(const Entry& entry);
Result<Entry> entry_from(BytesView bytes, uint64_t index);

void write_members(ipld::CborWriter& out, const Members& members);
Members read_members(ipld::CborReader& in);

}  // namespace ptwop::raft
