// Pending client writes, lock requests and read barriers of one Raft group (group.h). Writes are
// batched into nodes, sent to the leader, and completed once they are applied locally.
#pragma once
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "engine/common/consensus_results.h"
#include "engine/consensus/group_part.h"
#include "raft/core.h"

namespace ptwop::engine {

/// Messages to send: recipient, kind byte (see group.h) and payload.
using Outgoing = std::vector<std::tuple<list::PublicKey, char, Bytes>>;

/// Interval at which unanswered requests are resent to the leader.
inline constexpr uint64_t kResendMs = 1'000;

/// Builds a no_majority error with the text "`what`: `why`". An empty `why` reports a timeout.
Error no_majority(const std::string& what, const std::string& why);
/// Builds the error of a write that was never sent to a leader: disk_full or no_majority.
Error not_written(const std::optional<HealthProblem>& why);

class Proposals : GroupPart {
 public:
  Proposals(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}
  /// Fails all pending requests.
  ~Proposals();
  Result<void> load();

  /// Proposes `op`, an operation of the channel's type, and calls `done` once it is applied
  /// locally. On timeout it fails with no_majority if nothing was written, otherwise with
  /// outcome_unknown.
  void submit(Bytes op, uint64_t timeout_ms, Done<ProposalResult> done);
  /// A request for the lock `name`. Waits up to `wait_ms` while another client holds it.
  struct LockRequest {
    std::string name;
    Bytes request;  ///< Idempotency key, or empty.
    uint64_t ttl_ms = 0, wait_ms = 0;
    std::function<bool()> left = nullptr;  ///< True once the client is gone; may be null.
  };
  void lock(LockRequest wanted, uint64_t timeout_ms, Done<ProposalResult> done);
  /// Linearizable read barrier. Calls `done` with a position token once every write acknowledged
  /// before this call has been applied locally. Fails with no_majority on timeout.
  void read(uint64_t timeout_ms, Done<std::string> done);

  bool idle() const {
    return unbatched_.empty() && nodes_.empty() && lock_waiters_.empty() && barriers_.empty();
  }
  /// True if a write or a read barrier was submitted since the last batch().
  bool has_unbatched() const { return !unbatched_.empty() || new_barrier_; }
  /// Packs the operations submitted in this turn into one or more signed nodes.
  void batch();
  /// Sends new nodes and read index requests to the leader. Resends a node when the term changes,
  /// and either kind if a remote leader has not responded within kResendMs.
  void send_to_leader(raft::Core& core, uint64_t group_ms, Outgoing& out);

  void on_read_index(const raft::ReadIndex& read);
  /// A pending local proposal: its node, without the body, and its plaintext operations.
  struct Own {
    list::Node node;
    std::vector<Bytes> ops;
  };
  /// Returns the pending proposal encoded as `block`, if any. This saves verifying and decrypting
  /// it.
  std::optional<Own> own(BytesView block) const;
  /// Completes the requests in the local proposal `node`, which was applied at token `at` with
  /// these `outcomes`. `alone` means there is no other voter, so a failed local commit is a
  /// definite failure rather than outcome_unknown.
  void complete(const raft::Entry& entry, const list::Node& node, const std::string& at,
                std::vector<Result<types::CommandResult>> outcomes, bool alone);
  /// Requeues the operations of pending nodes with a timestamp up to `time`. Those nodes were
  /// overtaken by a later one and can never be applied.
  void repropose(uint64_t time);
  /// Fails the pending nodes with a timestamp up to `time`. Used after a snapshot, which may
  /// include them but does not carry their results.
  void fail_as_unknown(uint64_t time);

  /// Fails all pending and future requests with `error`. Writes that were sent to a leader fail
  /// with outcome_unknown instead.
  void refuse_all(const Error& error);

  /// Completes the read barriers whose read index is at or below `applied`.
  void complete_reads(const list::At& applied);
  /// Resubmits waiting lock requests when the lock is free, and one last time when their wait ends.
  void retry_locks();
  /// Fails requests that are past their deadline: with outcome_unknown if a write may still commit,
  /// otherwise with no_majority or disk_full. `why` returns the reason the group is unavailable.
  /// Requests a health check while a request is slow, so that the reason is known by its deadline.
  void fail_timed_out(const std::function<std::optional<HealthProblem>()>& why);

 private:
  struct Request {
    Bytes op;
    uint64_t since_ms = 0, until_ms = 0;  ///< Submission time and deadline (monotonic).
    Done<ProposalResult> done;
    std::optional<LockRequest> lock = {};
    uint64_t wait_until_ms = 0;  ///< When to stop waiting for the lock.
  };
  /// A batch of operations that is proposed as one log entry.
  struct Node {
    uint64_t time = 0;
    Bytes block;
    list::Node node = {};  ///< The decoded `block`, without its body.
    std::vector<Request> requests;
    /// Term and time at which it was last sent to a leader; 0 if it was never sent.
    uint64_t sent_term = 0, sent_ms = 0;
  };
  struct Barrier {
    uint64_t number = 0;  ///< Id of its first read index request; 0 if not sent yet.
    std::optional<uint64_t> index;
    uint64_t since_ms = 0, sent_ms = 0, until_ms = 0;
    Done<std::string> done;
  };

  Result<void> seal(Node& node);
  void submit_lock(Request pending);
  void drop(Node& node, const std::optional<HealthProblem>& why = {});
  bool may_still_commit(const Request& pending) const;

  uint64_t last_time_ = 0;  ///< Timestamp of the latest local node.
  /// Starts at random, so that a late response to an earlier process does not match a new read.
  uint64_t last_read_id_ = world_.random() / 2;
  std::vector<Request> unbatched_;     ///< Not batched yet.
  std::vector<Request> lock_waiters_;  ///< Lock requests waiting for a held lock.
  std::deque<Node> nodes_;
  std::vector<Barrier> barriers_;
  bool new_barrier_ = false;
  std::optional<Error> refusal_;  ///< Set by refuse_all().
};

}  // namespace ptwop::engine
