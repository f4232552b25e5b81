// Forwards requests for a partition to a daemon that holds it, which avoids fetching a copy. A
// request goes to the partition's nearest voter, then to the next if that one cannot serve it.
//
// Messages travel over peer streams only. The first byte gives the kind:
//   'q'  request: strict DAG-CBOR [number, partition, timeout_ms, request]
//   'a'  response: strict DAG-CBOR [number, kind, bytes], where `kind` is
//          0  a part of the response
//          1  the last part
//          2  the sender cannot serve it; `bytes` holds the concatenated keys of the known voters
//          3  the sender is overloaded
//        No request has the number 0. A response with that number cancels a request of its sender,
//        whose number is in `bytes` (8 bytes, big-endian).
#pragma once
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "engine/common/forwarding.h"
#include "engine/consensus/partitions.h"

namespace ptwop::engine {

class Forwarder : ChannelReader {
 public:
  Forwarder(const ChannelCore& core, Partitions& partitions)
      : ChannelReader(core), partitions_(partitions) {}
  /// Fails all pending outgoing requests and cancels the incoming ones.
  ~Forwarder();

  using Response = std::optional<ForwardResponse>;
  /// Sends the request to one of `voters` and calls `done` with the response. The response is
  /// nullopt if no daemon can serve the request or it is too large to forward. Errors: overloaded,
  /// timed_out, outcome_unknown (a write was sent but not answered).
  void ask(ForwardRequest question, const std::vector<list::PublicKey>& voters,
           Done<Response> done);
  /// Responds to an incoming request. Passing nullopt tells the requester to try another daemon.
  void answer(const IncomingRequest& call, const std::optional<Bytes>& answer);

  static bool is_for(BytesView message) {
    return !message.empty() && (message[0] == 'q' || message[0] == 'a');
  }
  void on_message(const list::PublicKey& from, BytesView message);
  /// Call when the stream to `peer` closes. Requests sent to it are retried elsewhere if that is
  /// safe, and fail otherwise. Requests received from it are cancelled.
  void on_disconnected(const list::PublicKey& peer);
  void tick();
  uint64_t due_ms() const;
  /// Sends queued response parts, as far as the streams' flow control allows.
  void publish();

 private:
  struct Pending {
    uint64_t number = 0;
    ForwardRequest question;
    uint64_t until_ms = 0;  ///< Deadline (monotonic).
    /// Deadline for a stream to a candidate to open, and the time of the next check for one or,
    /// once the request is sent, of `question.abandoned`.
    uint64_t connect_until_ms = 0, check_at_ms = 0;
    /// Daemons that may hold the partition, and those already tried.
    std::set<list::PublicKey> candidates, tried;
    /// The daemon that has the request; nullopt while waiting for a stream.
    std::optional<list::PublicKey> to;
    bool busy = false;  ///< A daemon reported that it is overloaded.
    Bytes answer;       ///< The response parts received so far.
    Done<Response> done;
  };
  enum class Kind : uint8_t { part, last, elsewhere, busy };
  struct Part {
    list::PublicKey to;
    Bytes message;
  };

  std::optional<list::PublicKey> nearest(const Pending& pending) const;
  bool try_next(Pending& pending);
  void give_up(Pending& pending);
  bool cancel_if_abandoned(Pending& pending);
  void on_request(const list::PublicKey& from, BytesView message);
  void on_response(const list::PublicKey& from, BytesView message);
  void queue(const list::PublicKey& to, uint64_t number, Kind kind, BytesView bytes);
  void redirect(const list::PublicKey& to, uint64_t number, const std::string& partition);

  Partitions& partitions_;
  uint64_t last_number_ = 0;
  std::vector<Pending> pending_;
  /// Daemons that timed out. Each is tried last until the given time.
  std::map<list::PublicKey, uint64_t> unresponsive_;
  /// Cancellation flags of the incoming requests in progress, by sender and request number.
  std::map<std::pair<list::PublicKey, uint64_t>, std::shared_ptr<std::atomic<bool>>> incoming_;
  std::vector<Part> parts_;
  std::map<list::PublicKey, size_t> parts_bytes_;  ///< Queued bytes per recipient.
};

}  // namespace ptwop::engine
