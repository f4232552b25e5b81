// One request as a method sees it: its parameters, what it stands on, and where its answer goes.
#pragma once
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/json.h"
#include "base/result.h"
#include "rpc/backend.h"
#include "rpc/mailbox.h"
#include "rpc/method.h"

namespace ptwop::rpc {

inline constexpr size_t kParamsMax = 14;
/// The index of `channel` in every method that has it.
inline constexpr size_t kChannelParam = 0;

class FirstSyncQueue;
class Visit;
struct SavedCall;

/// The parameters of one request in the order of the method's row; null where absent.
using Bound = std::array<const json::Value*, kParamsMax>;

/// Sorts `params` (an object, an array, or null when there are none) into the method's row.
/// invalid_params for unknown names, too many, missing ones and wrong types. A null counts as
/// absent but for the type `value`. `positional` holds the items of an array afterwards.
Result<Bound> bind_params(const Method& method, const json::Value* params, json::Value& positional);

/// Returns the value of the parameter `name`, or null if it is absent or the method has none.
const json::Value* bound_param(const Method& method, const Bound& bound, std::string_view name);

/// Adds to a not_found error that the data may not have arrived yet.
Error during_first_sync(Error error);

/// What its user is told.
inline Error token_removed() {
  return fail(Code::not_permitted, "This token was removed, or it has expired.");
}

/// An answer that comes later, from any thread. Copies share one answer: the first call gives it.
/// When all copies are gone without it, the answer is -32000: what it was waiting for will not run
/// any more.
class Later {
 public:
  /// Sees the first error, and returns true if it takes over the request in place of that error.
  using Interceptor = std::function<bool(const Later& later, const Error& error)>;

  void result(std::string_view object) const;  ///< One JSON object.
  void fail(const Error& error) const;
  void answer(const Result<void>& outcome, std::string_view object) const;
  void answer(const Result<std::string>& object) const;
  bool answered() const;

  // Whoever waits for it, as in Caller. Not after it was given.
  bool left() const;
  std::shared_ptr<const ClientProbe> probe() const;
  bool cancelled() const;
  bool behind() const;

  /// Responds with the members that `render(json::Writer&)` writes into an open object.
  template <class Render>
  void respond(const Render& render) const {
    std::string object;
    json::Writer w(object);
    render(w.object());
    w.end_object();
    result(object);
  }

  /// A callback that renders what it is given: `render(json::Writer&, T&)` inside an open object.
  template <class T, class Render>
  std::function<void(Result<T>)> done(Render render) const {
    return [later = *this, render](Result<T> outcome) {
      if (!outcome.ok()) return later.fail(outcome.error());
      later.respond([&](json::Writer& w) { render(w, *outcome); });
    };
  }

 private:
  friend class Request;
  struct State;
  explicit Later(std::shared_ptr<State> state) : state_(std::move(state)) {}

  std::shared_ptr<State> state_;
};

/// A well-formed request for a known method, and where an immediate response goes.
struct Invocation {
  const Method& method;
  const json::Value* params;
  const std::optional<std::string>& id;  ///< Nothing for a notification.
  const std::shared_ptr<Caller>& caller;
  Tag tag;
  std::string& out;
};

/// Valid while the method's function runs. The function writes one object to `result()` and
/// returns, or takes `later()` and returns, or returns an error.
class Request {
 public:
  Request(Backend& its_backend, const Stats& its_stats, const std::shared_ptr<Mailbox>& mailbox,
          FirstSyncQueue& first_sync, const Invocation& call, const Bound& bound,
          const std::shared_ptr<Visit>& visit)
      : backend(its_backend),
        stats(its_stats),
        mailbox_(mailbox),
        first_sync_(first_sync),
        call_(call),
        bound_(bound),
        visit_(visit) {}

  Backend& backend;
  const Stats& stats;

  /// The parameter `channel`. Only for a method that requires it.
  std::string_view channel() const { return bound_[kChannelParam]->text; }
  std::string_view method() const { return call_.method.name; }
  /// Whether the caller has passed the parameter `name`. If not, its default applies.
  bool has_param(std::string_view name) const { return bound_param(call_.method, bound_, name); }
  ClientRole role() const { return call_.caller->role(); }  ///< The caller's.
  /// What the caller may see: for a user of this machine, all.
  AccessToken token() const {
    const AccessToken* its = call_.caller->token();
    return its ? *its : AccessToken{};
  }
  bool on_socket() const { return !call_.caller->token(); }  ///< Else it came by a token.
  /// Null unless the caller has no token, and uses an open channel.
  const std::shared_ptr<Visit>& visit() const { return visit_; }
  /// The thread for this caller's reads from the store.
  Backend::Reader reader() const;
  /// The caller as an operator can find it, such as "process 1234".
  std::string client() const;
  /// A nonzero hash of the write that is asked for, which all its retries share (fingerprint.cpp).
  uint64_t fingerprint() const;
  /// The same for a log.batch that adds these DAG-CBOR values, without parsing them again.
  uint64_t fingerprint_of_log_batch(const std::vector<Bytes>& values) const;
  /// See Caller::ended.
  auto ended() const { return call_.caller->ended(); }
  /// Call in a method that can stop the daemon. See Server::keep_stop_requesters_connected.
  void may_stop_daemon() const { call_.caller->set_awaits_exit(); }

  /// Whether the request names a channel whose first sync has not ended.
  bool is_in_first_sync() const;
  /// Whether the request must not take the data of `channel` as complete. See first_sync.h.
  bool awaits_first_sync(const engine::ChannelView& channel) const;
  /// Lets a read wait by failing its Later with first_sync_pending(). Call it before later().
  void allow_late_wait() { retries_ = true; }
  /// Makes a not_found error, at once or later, wait for the first sync of `channel`.
  void wait_if_absent(const engine::ChannelRef& channel);

  std::string& result();
  /// Undoes `result()`.
  void take_back() { call_.out.resize(mark_); }
  Later later(AnswerSize size = AnswerSize::small);
  /// The size given to `later`; nothing when it was not called.
  std::optional<AnswerSize> taken_later() const { return later_; }

 private:
  friend class FirstSyncQueue;
  /// Null if the request names none, continues a transaction, or the daemon is not ready.
  engine::ChannelRef named_channel() const;

  const std::shared_ptr<Mailbox>& mailbox_;
  FirstSyncQueue& first_sync_;
  const Invocation& call_;
  const Bound& bound_;
  const std::shared_ptr<Visit>& visit_;
  const size_t mark_ = call_.out.size();
  std::optional<AnswerSize> later_;
  bool retries_ = false;           ///< See allow_late_wait().
  engine::ChannelRef incomplete_;  ///< See wait_if_absent().
  /// Both are set when the request runs again after a wait.
  std::shared_ptr<const SavedCall> saved_;
  std::optional<Later> resumed_;
};

}  // namespace ptwop::rpc
