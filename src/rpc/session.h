// One connection's requests: JSON documents in, answers out, within the bounds of
// manual/protocol.md. What carries them, and how it cuts them, is the connection's matter.
#pragma once
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/limits.h"
#include "net/connection.h"
#include "rpc/dispatcher.h"
#include "rpc/input_budget.h"
#include "rpc/wait_queues.h"

namespace ptwop::rpc {

/// What sessions share.
struct SessionPart {
  Dispatcher& dispatcher;
  Stats& stats;
  const std::function<size_t()>& pending_of_all;  ///< Sum of pending() over the sessions.
  /// Runs a function on the event loop after WaitQueues::kTickMs.
  std::function<void(std::function<void()>)> after_tick;
  std::shared_ptr<InputBudget::State> input = std::make_shared<InputBudget::State>();
  /// Over HTTP, each waiting session takes a connection, and some must stay free for the requests
  /// that end a wait.
  std::shared_ptr<size_t> waiting_sessions = std::make_shared<size_t>(0);
  size_t waiting_sessions_max = SIZE_MAX;
};

/// A member of its connection, which a shared_ptr holds. Ask `ready` again at `on_room`.
class Session final : public Caller {
 public:
  Session(net::Connection& connection, const SessionPart& part)
      : connection_(connection), part_(part), queues_({part.input, &part.input->started}) {}

  /// Starts parked requests, and continues the last batch. True: another document may be started.
  bool ready();
  /// A request or a batch. Each answer ends with a newline.
  void start(std::string_view source);
  /// All that was started is answered.
  bool idle() const { return in_flight_ + queues_.size() == 0 && batches_.empty(); }
  /// Bytes of answers that are made and not sent, and of pages that are being made.
  size_t pending() const {
    return unread() + (large_in_flight_ + queues_.large_started()) * limits::kPageBytesMax;
  }
  size_t unread() const { return connection_.unsent() + held_.size() + kept_; }
  /// Bytes of requests that have no response yet. Small requests are not counted.
  size_t started_bytes() const { return started_bytes_ + queues_.parked_bytes(); }
  /// Bytes of a batch's requests that are not started yet.
  size_t unstarted_bytes() const { return unstarted_bytes_; }
  /// Gives one error of the protocol and ends the connection.
  void refuse(Code code, std::string message);
  /// Some requests that were received have not started yet.
  bool has_unstarted() const { return batch_left() || queues_.parked() > 0; }
  /// The client has closed its socket. Its reads and waits are abandoned; its writes complete.
  void hang_up() { hung_up_ = true; }
  bool hung_up() const { return hung_up_; }

 private:
  /// A batch under way. Its elements start in order; its answers come as they finish.
  struct Batch {
    std::vector<std::string> sources;  ///< The elements' texts. Each is parsed when it starts.
    size_t next = 0;                   ///< The first element that was not started.
    size_t waiting = 0;                ///< Started or parked, and not answered.
    std::string answers;               ///< Those not handed on yet.
    bool streaming = false;            ///< Its first answers are on their way already.
    bool exhausted() const { return next == sources.size(); }
  };
  using Batches = std::map<uint64_t, Batch>;

  void on_answer(const Answer& answer) override;
  void on_answers_end() override;
  bool left() const override { return hung_up_ || !connection_.open(); }
  bool cancelled() const override { return !connection_.open() && !hung_up_; }
  bool behind() const override { return behind_; }

  void admit(const json::Value& request, std::string_view source, uint64_t batch);
  void run(const json::Value& request, std::string_view source, Tag tag);
  void refuse(const json::Value& request, std::string_view source, uint64_t batch,
              const Error& error);
  void respond(uint64_t batch, std::string_view answer);
  void start_parked();
  void schedule_tick();
  void tick();
  /// Only the last document can be a batch of which elements are left to start.
  bool batch_left() const { return !batches_.empty() && !batches_.rbegin()->second.exhausted(); }
  void start_batch(const json::Value& document, std::string_view source);
  void start_next_of_batch();

  bool has_room() const;  ///< Not so much is unread that nothing more is to be made for it.
  bool crowded() const { return part_.pending_of_all() >= limits::kUnreadTotalBytesMax; }
  bool all_in_flight() const;
  bool too_many_wait() const;
  bool client_reads();
  bool room_for_document();
  bool room_for(const Batch& batch);
  /// Where an answer of its own goes: not into the middle of a batch's.
  std::string& answer_out() { return streaming_ != 0 ? held_ : connection_.out(); }
  void add_to_batch(Batches::iterator batch, std::string_view answer);
  void stream(Batches::iterator batch);
  void end_batch_if_done(Batches::iterator batch);
  class StartedRequest;
  std::shared_ptr<Caller> caller(size_t request_bytes);

  net::Connection& connection_;
  SessionPart part_;
  WaitQueues queues_;
  int64_t holds_ = 0;  ///< At least the number of its open transactions and locks.
  bool tick_scheduled_ = false;
  uint64_t stalled_ms_ = 0;     ///< How long too many requests have waited without any response.
  size_t in_flight_ = 0;        ///< Started requests that are in no queue.
  size_t large_in_flight_ = 0;  ///< Those of them whose answers may be large.
  std::atomic<size_t> started_bytes_ = 0;
  size_t unstarted_bytes_ = 0;
  Batches batches_;
  size_t kept_ = 0;          ///< Bytes of `answers` of all batches.
  uint64_t last_batch_ = 0;  ///< Tags of batches count from 1; 0 is a request of its own.
  uint64_t streaming_ =
      0;  ///< The batch whose array is half written; others' answers are held meanwhile.
  std::string held_;
  std::atomic<bool> behind_ = false;
  std::atomic<bool> hung_up_ = false;
};

}  // namespace ptwop::rpc
