// What clients asked of a channel of one order (group.h) and have no answer to yet. It goes to the
// leader in nodes, and is answered once these are applied here.
#pragma once
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "engine/consensus/group_part.h"
#include "engine/consensus_results.h"
#include "raft/core.h"

namespace ptwop::engine {

/// To whom, of which kind (group.h), and what.
using Outgoing = std::vector<std::tuple<list::PublicKey, char, Bytes>>;

/// After which a leader that did not put it into the order is told again.
inline constexpr uint64_t kResendMs = 1'000;

/// `what` became of it: nothing, since no majority was heard. Empty `why`: not in time.
Error no_majority(const std::string& what, const std::string& why);

class Proposals : GroupPart {
 public:
  Proposals(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}
  /// Whoever waits is answered.
  ~Proposals();
  Result<void> load();

  /// `op`: of the type's. Answered once it is applied here.
  void submit(Bytes op, uint64_t timeout_ms, Done<ProposalResult> done);
  /// The lock `name`, for which to wait so long while somebody else has it.
  struct LockRequest {
    std::string name;
    Bytes request;  ///< Exactly-once id, or empty.
    uint64_t ttl_ms = 0, wait_ms = 0;
    std::function<bool()> left = nullptr;  ///< True once the client is gone; may be null.
  };
  void lock(LockRequest wanted, uint64_t timeout_ms, Done<ProposalResult> done);
  /// Answered once all is applied here that anybody was told of before: a token of that.
  void read(uint64_t timeout_ms, Done<std::string> done);

  bool idle() const {
    return asks_.empty() && nodes_.empty() && waiting_.empty() && barriers_.empty();
  }
  bool has_unbatched() const { return !asks_.empty(); }
  /// What was asked in this turn becomes a node, or several where it is much.
  void batch();
  /// To the leader, once, and again where another one leads or it seems to be lost.
  void send_to_leader(raft::Core& order, uint64_t group_ms, Outgoing& out);

  void on_read_index(const raft::ReadIndex& read);
  /// A node of ours that is on its way, without its body, and the operations in it.
  struct Own {
    list::Node node;
    std::vector<Bytes> ops;
  };
  std::optional<Own> own(BytesView block) const;
  /// A node of ours was applied, and its operations had these outcomes. `alone`: nobody else has
  /// it.
  void answer(const raft::Entry& entry, const list::Node& node, const std::string& at,
              std::vector<Result<types::CommandResult>> outcomes, bool alone);
  /// Nodes of ours up to this time that were not applied never will be: what they held is asked
  /// anew.
  void repropose(uint64_t time);
  /// What we wrote up to this time was carried out, but with what outcome is not known.
  void fail_as_unknown(uint64_t time);

  /// All up to there is applied here.
  void complete_reads(const list::At& applied);
  /// Who waits for a lock asks again when it is free, and once more at the end.
  void retry_locks();
  /// What takes too long is answered: whether it may still come is known. `why` nothing can be
  /// written now, if so.
  void fail_timed_out(const std::function<std::string()>& why);

 private:
  struct Ask {
    Bytes op;
    uint64_t since_ms = 0, until_ms = 0;  ///< mono
    Done<ProposalResult> done;
    std::optional<LockRequest> lock = {};
    uint64_t wait_until_ms = 0;  ///< For the lock.
  };
  /// Operations that went into one node.
  struct Node {
    uint64_t time = 0;
    Bytes block;
    list::Node node = {};  ///< Without its body.
    std::vector<Ask> asks;
    uint64_t told_term = 0, told_ms = 0;  ///< Of the leader that has it; 0: nobody was told.
  };
  struct Barrier {
    uint64_t number = 0;  ///< Of the question to the leader; 0: not asked yet.
    std::optional<uint64_t> index;
    uint64_t asked_ms = 0, until_ms = 0;
    Done<std::string> done;
  };

  Result<void> seal(Node& node);
  void ask_for_lock(Ask ask);
  void drop(Node& node);
  bool may_come(const Ask& ask) const;

  uint64_t last_time_ = 0;  ///< Of our nodes.
  uint64_t questions_ = 0;
  std::vector<Ask> asks_;     ///< Not in a node yet.
  std::vector<Ask> waiting_;  ///< For locks that others have.
  std::deque<Node> nodes_;
  std::vector<Barrier> barriers_;
};

}  // namespace ptwop::engine
