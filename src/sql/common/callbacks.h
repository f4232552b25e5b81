// Lets a running statement call functions in its client. The daemon responds to the client's
// request with the calls and a continuation. The client's next request, query.resume, brings the
// result, and gets the next calls or the statement's outcome as its response.
#pragma once
#include <condition_variable>
#include <map>
#include <memory>

#include "base/mutex.h"
#include "sql/common/task.h"
#include "sql/sqlite/client_functions.h"

namespace ptwop::sqldb {

/// A request that awaits its response. The functions may be called on any thread.
struct PendingRequest {
  std::function<void(const Result<std::string>&)> respond;
  std::function<bool()> abandoned;  ///< Valid until the response.
  /// Valid after the response: whether the client is known to be gone, or the daemon is stopping.
  std::function<bool()> disconnected;
};

class Conversation;

/// The statements that are waiting for their clients. Thread-safe.
class Callbacks {
 public:
  explicit Callbacks(const SqlPorts& ports) : ports_(ports) {}

  /// Lets the statements of `task` call `functions`, and makes the task run on this replica.
  /// Replaces its `done` and `abandoned`, so that they follow the client's latest request.
  void attach(SqlTask& task, std::vector<sql::FunctionSpec> functions, const CursorOwner& owner,
              std::function<bool()> disconnected);
  /// Passes `result`, a value or the client's error, to the statement that waits for
  /// `continuation`. Responds with not_found if there is none, or it belongs to another owner.
  void resume(const CursorOwner& owner, const std::string& continuation, Result<json::Value> result,
              PendingRequest request);

 private:
  friend class Conversation;
  const SqlPorts& ports_;
  Mutex mutex_;
  std::map<std::string, Conversation*> waiting_ PTWOP_GUARDED_BY(mutex_);  ///< By continuation.
};

/// The exchange between one task and its client, over all runs of the task.
class Conversation final : public sql::FunctionHost {
 public:
  Conversation(Callbacks& all, std::vector<sql::FunctionSpec> functions, CursorOwner owner,
               PendingRequest request)
      : all_(all),
        functions_(std::move(functions)),
        owner_(std::move(owner)),
        request_(std::move(request)) {}

  const std::vector<sql::FunctionSpec>& functions() const override { return functions_; }
  uint64_t new_instance() override { return ++instances_; }
  Result<json::Value> call(std::string_view calls, const std::function<bool()>& late) override;

  /// Sets the members that the first response has besides `callback`: those of an empty result.
  void set_empty_result(std::string members) { empty_result_ = std::move(members); }
  /// Makes the statement free its slot among the queries while it waits for the client.
  void use_query_thread() { on_query_thread_ = true; }

 private:
  friend class Callbacks;
  Result<json::Value> await_result(const std::string& continuation,
                                   const std::function<bool()>& gone);
  bool abandoned();
  void finish(const Result<std::string>& outcome);

  Callbacks& all_;
  const std::vector<sql::FunctionSpec> functions_;
  const CursorOwner owner_;
  // These belong to the thread that runs the statement.
  uint64_t instances_ = 0;
  bool on_query_thread_ = false;
  std::string empty_result_ = R"("results":[])";
  /// Empty while the client evaluates calls.
  std::optional<PendingRequest> request_ PTWOP_GUARDED_BY(all_.mutex_);
  std::optional<Result<json::Value>> result_ PTWOP_GUARDED_BY(all_.mutex_);
  bool resumed_ PTWOP_GUARDED_BY(all_.mutex_) = false;
  std::condition_variable wake_;
};

}  // namespace ptwop::sqldb
