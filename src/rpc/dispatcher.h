// From a parsed request to its method and its answer. Knows nothing of sockets: every door uses it.
#pragma once
#include <memory>
#include <string>
#include <string_view>

#include "net/once_a_minute.h"
#include "rpc/first_sync.h"
#include "rpc/request.h"
#include "rpc/visitors.h"

namespace ptwop::rpc {

/// The id's source text: `request` is an object whose JSON text is `source`. Nothing when there is
/// no id or when it is no string, number or null.
std::optional<std::string> id_text(const json::Value& request, std::string_view source);

class Dispatcher {
 public:
  Dispatcher(Backend& backend, std::shared_ptr<Mailbox> mailbox, Stats& stats)
      : backend_(backend), mailbox_(std::move(mailbox)), stats_(stats) {}

  /// The size of a response that follows through the mailbox. Nothing if the response (for a
  /// notification none) was appended to `out`.
  using Outcome = std::optional<AnswerSize>;
  /// Starts one request; `source` is its JSON text.
  Outcome start(const json::Value& request, std::string_view source,
                const std::shared_ptr<Caller>& caller, Tag tag, std::string& out);
  /// The same for a method that is known; the answer has this id.
  Outcome start(const Method& method, const json::Value& params, std::string_view id,
                const std::shared_ptr<Caller>& caller, std::string& out);

  /// Appends an error of the protocol (id null) and counts it.
  void refuse(Code code, std::string message, std::string& out);
  /// Responds to a valid request with `error`, without running it.
  void refuse(const json::Value& request, std::string_view source, const Error& error,
              std::string& out);
  const Backend& backend() const { return backend_; }

 private:
  Outcome run(const Invocation& call);
  Result<Outcome> run_for_user(const Invocation& call);
  Result<Outcome> run_for_visitor(const Invocation& call);
  Result<Outcome> invoke(const Invocation& call, const Bound& bound,
                         const std::shared_ptr<Visit>& visit);
  Outcome refused(const Error& error, const std::optional<std::string>& id, std::string& out);
  Result<void> permitted(const Method& method, const Bound& bound, const AccessToken& token) const;

  Backend& backend_;
  std::shared_ptr<Mailbox> mailbox_;
  Stats& stats_;
  const std::shared_ptr<FirstSyncQueue> first_sync_ =
      std::make_shared<FirstSyncQueue>(backend_, stats_, mailbox_);
  net::OnceAMinute refusals_;
  const std::shared_ptr<VisitorLoad> visitor_load_ = std::make_shared<VisitorLoad>();
};

}  // namespace ptwop::rpc
