// How answers that were made on other threads come back to the loop: collected, with one post for
// all that wait.
#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/client_probe.h"
#include "base/error.h"
#include "rpc/access_tokens.h"
#include "rpc/method.h"
#include "rpc/stats.h"

namespace boost::asio {
class io_context;
}

namespace ptwop::rpc {

/// What an answer that comes later may grow to: `large` for those that hold stored values. `waits`:
/// nothing is done for it until something happens.
enum class AnswerSize : uint8_t { small, large, waits };

/// Identifies a request to its caller. Each member is 0 if the request belongs to none.
struct Tag {
  uint64_t batch = 0, queue = 0;
};

struct Answer;

/// Whoever sent requests. Lives on the loop's thread.
class Caller {
 public:
  ClientRole role() const { return role_; }
  void set_role(ClientRole role) { role_ = role; }
  /// By which it came, and not as a user of this machine; null: it did.
  const AccessToken* token() const { return token_.get(); }
  void set_token(std::shared_ptr<const AccessToken> token) {
    role_ = token->role;
    token_ = std::move(token);
  }
  /// True if its token was removed or has expired, so that it gets no more results. Thread-safe.
  bool barred(const Clock& clock) const { return token_ && !token_->valid(clock.wall_ms()); }
  virtual ~Caller() = default;
  virtual void on_answer(const Answer& answer) = 0;
  /// After the last on_answer of a turn of the loop: send.
  virtual void on_answers_end() = 0;

  /// For what exists as long as this connection: true once it has ended.
  std::shared_ptr<const std::atomic<bool>> ended() {
    if (!ended_) ended_ = std::make_shared<std::atomic<bool>>(false);
    return ended_;
  }
  /// It has. True: somebody asked for `ended`.
  bool end() { return ended_ && !ended_->exchange(true); }
  /// The client's process, or 0 if that is unknown.
  int pid() const { return pid_; }
  void set_pid(int pid) { pid_ = pid; }
  /// Whether it has sent a request that can stop the daemon.
  bool awaits_exit() const { return awaits_exit_; }
  void set_awaits_exit() { awaits_exit_ = true; }
  /// Call before any request.
  void set_probe(std::shared_ptr<const ClientProbe> probe) { probe_ = std::move(probe); }

  // From any thread.
  virtual bool left() const = 0;  ///< Nobody reads its answers any more.
  /// Its unfinished writes may be dropped too. Implies `left`, but stays false for a client that
  /// sent its requests to the unix socket and then closed it.
  virtual bool cancelled() const { return left(); }
  /// Set over TCP, where `left` cannot tell a closed connection from a half-closed one.
  const std::shared_ptr<const ClientProbe>& probe() const { return probe_; }
  /// So much is unread that no more pages are to be made for it.
  virtual bool behind() const = 0;

 private:
  friend class Mailbox;
  ClientRole role_ = ClientRole::read;
  std::shared_ptr<const AccessToken> token_;
  int pid_ = 0;
  bool awaits_exit_ = false;
  bool answered_ = false;  ///< In this turn.
  std::shared_ptr<const ClientProbe> probe_;
  std::shared_ptr<std::atomic<bool>> ended_;
};

struct Answer {
  std::shared_ptr<Caller> caller;
  Tag tag;
  AnswerSize size = AnswerSize::small;  ///< As announced when the request started.
  std::string text;                     ///< One JSON object, or empty for a notification.
  std::optional<Code> refused;  ///< The code of an error: to be counted.
};

class Mailbox : public std::enable_shared_from_this<Mailbox> {
 public:
  Mailbox(boost::asio::io_context& loop, Stats& stats) : loop_(&loop), stats_(stats) {}

  /// From any thread. After `close` it only drops the answer.
  void put(Answer answer);
  /// What this thread puts while `answering` runs comes to the loop at once.
  void together(const std::function<void()>& answering);
  /// Runs `task` on the loop after `delay_ms`, unless the mailbox is closed first. From any thread.
  void post(uint64_t delay_ms, std::function<void()> task);
  /// On the loop's thread. Loop and counters are not touched any more.
  void close();

 private:
  void hand_over(std::vector<Answer> answers);
  void deliver();

  std::mutex mutex_;
  std::vector<Answer> waiting_;
  boost::asio::io_context* loop_;  ///< Null when closed.
  Stats& stats_;
};

}  // namespace ptwop::rpc
