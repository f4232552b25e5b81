// Questions about a partition go to a member's daemon that holds it, instead of fetching all of it:
// to the nearest of those who vote there, and on to the next one where it cannot say. Over streams
// only, by the first byte:
//   'q'  strict DAG-CBOR [number, partition, timeout_ms, question]
//   'a'  strict DAG-CBOR [number, kind, bytes], of one question, by `kind`:
//        0 a part of the answer; 1 its last one; 2 the sender cannot say: who votes there, as far
//        as it knows (their keys, one after the other); 3 it has too much to do
#pragma once
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "engine/consensus/partitions.h"
#include "engine/forwarding.h"

namespace ptwop::engine {

class Forwarder : ChannelPart {
 public:
  Forwarder(ChannelCore& core, Partitions& partitions)
      : ChannelPart(core), partitions_(partitions) {}
  /// Whoever waits is answered.
  ~Forwarder();

  using Response = std::optional<ForwardResponse>;
  /// Nothing: there is nobody to ask. `voters`: of whom somebody may hold it.
  void ask(ForwardRequest question, const std::vector<list::PublicKey>& voters,
           Done<Response> done);
  /// To one that came. Nothing: another one is to be asked.
  void answer(const IncomingRequest& call, const std::optional<Bytes>& answer);

  static bool is_for(BytesView message) {
    return !message.empty() && (message[0] == 'q' || message[0] == 'a');
  }
  void on_message(const list::PublicKey& from, BytesView message);
  /// The stream to `peer` ended.
  void on_disconnected(const list::PublicKey& peer);
  void tick();
  uint64_t due_ms() const;
  /// Sends what there is room for.
  void publish();

 private:
  struct Asking {
    uint64_t number = 0;
    ForwardRequest question;
    uint64_t until_ms = 0;                ///< mono
    uint64_t meet_ms = 0, look_ms = 0;    ///< Until when a stream is awaited, and the next look.
    std::set<list::PublicKey> may, were;  ///< Who can be asked, and was.
    std::optional<list::PublicKey> to;    ///< Nothing: nobody yet.
    bool busy = false;                    ///< Somebody who was asked.
    Bytes answer;                         ///< What came of it.
    Done<Response> done;
  };
  enum class Kind : uint8_t { part, last, elsewhere, busy };
  struct Part {
    list::PublicKey to;
    Bytes message;
  };

  std::optional<list::PublicKey> nearest(const Asking& its) const;
  bool ask_next(Asking& its);
  void give_up(Asking& its);
  void take(const list::PublicKey& from, BytesView message);
  void hear(const list::PublicKey& from, BytesView message);
  void queue(const list::PublicKey& to, uint64_t number, Kind kind, BytesView bytes);
  void cannot_say(const list::PublicKey& to, uint64_t number, const std::string& partition);

  Partitions& partitions_;
  uint64_t numbers_ = 0;
  std::vector<Asking> asking_;
  std::map<list::PublicKey, uint64_t> silent_;  ///< Who did not answer: asked last until then.
  /// Others' questions, by who asks and its number.
  std::map<std::pair<list::PublicKey, uint64_t>, std::shared_ptr<std::atomic<bool>>> taken_;
  std::vector<Part> parts_;
  std::map<list::PublicKey, size_t> parts_bytes_;  ///< By whom they are for.
};

}  // namespace ptwop::engine
