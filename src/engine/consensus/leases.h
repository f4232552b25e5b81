// Connects this daemon's request for a group's write lease to the leader's WriteQueue. The messages
// are notices, which may be lost, repeated or reordered:
//   lease_request  [ticket, wanted]: repeated as long as the daemon waits for the lease or holds it
//   lease_reply    [ticket, holder's key, holder's ticket, index, generation, others wait]
#pragma once
#include "engine/consensus/group_part.h"
#include "engine/consensus/notice.h"
#include "engine/consensus/write_queue.h"
#include "raft/core.h"

namespace ptwop::engine {

class Leases : GroupPart {
 public:
  Leases(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}
  /// Fails a pending request with `starting`.
  ~Leases();

  /// Replaces this daemon's previous request.
  void request(LeaseRequest wanted);
  void on_notice(const list::PublicKey& from, const Notice& notice);
  void on_disconnected(const list::PublicKey& peer);
  /// Call in each turn, once the log is applied up to `applied`.
  void advance(const raft::Core& core, uint64_t applied);
  bool idle() const { return !own_ && queue_.empty(); }

 private:
  struct Own {
    LeaseRequest request;
    uint64_t ticket = 0, send_at_ms = 0;
    std::optional<WriteQueue::Reply> reply = {};  ///< The current leader's latest.
    uint64_t reply_until_ms = 0;
    LeaseStatus reported = {};
  };

  void follow(const raft::Core& core);
  uint64_t expiry_for(const list::PublicKey& peer) const;
  void send_request(uint64_t ticket, bool wanted);
  void on_request(const WriteQueue::Ticket& ticket, bool wanted) {
    wanted ? queue_.request(ticket, expiry_for(ticket.daemon)) : queue_.release(ticket);
  }
  void send_reply(const WriteQueue::Reply& reply);
  void on_reply(const WriteQueue::Reply& reply);
  LeaseStatus status(uint64_t applied) const;

  uint64_t term_ = 0;
  std::optional<list::PublicKey> leader_;
  std::optional<Own> own_;
  WriteQueue queue_;
};

}  // namespace ptwop::engine
