// A write of one key with If-Match or If-None-Match, or a delete with an Idempotency-Key.
//
// The write always carries `if_version`, so the engine checks and writes in one step. If the
// conditions allow several versions, the current one is read first, and the write is retried when
// another write comes in between.
#include <fmt/format.h>

#include "base/json_text.h"
#include "http/caller.h"
#include "http/conditions.h"
#include "http/params.h"

namespace ptwop::http {
namespace {

constexpr int kAttemptsMax = 32;

/// kv.del and doc.del take no idempotency key, but a batch with one delete does.
bool deletes_once(const rpc::Method& method, const Message& message) {
  return !takes(method, "request") && !message["Idempotency-Key"].empty();
}

class ConditionalWrite final : public Caller {
 public:
  ConditionalWrite(Peer& peer, const Services& services, Token token, const rpc::Method& method,
                   Target target)
      : Caller(peer, services, std::move(token)), method_(method), target_(std::move(target)) {}

  void start() override {
    const Message& message = peer_.message();
    if (message.count(Field::if_match) && target_.noun != "raft")
      return peer_.respond(problem(
          fail(Code::invalid_request,
               "If-Match cannot protect a write to an eventually consistent channel. Nothing was "
               "written. Use a raft channel, or ?if_version=, which checks this replica only."),
          412));
    if (auto refusal = unsupported_body(method_, message))
      return peer_.respond(std::move(*refusal));
    if (const auto read = read_request(); !read) return peer_.respond(problem(read.error()));
    if (const auto version = conditions_.only_version()) return write(*version);
    // A retry would carry another `if_version`, and raft refuses a reused key on another request.
    if (target_.noun == "raft" && params_.find("request"))
      return peer_.respond(problem(fail(Code::invalid_params,
                                        "An idempotency key needs If-Match with one ETag, or "
                                        "If-None-Match: *. Nothing was written.")));
    read_version();
  }

 private:
  Result<void> read_request() {
    PTWOP_TRY(Params params, read_params(method_, target_, peer_.message()));
    params_ = std::move(params.call);
    const engine::ChannelRef channel = find_channel(target_);
    // Use the address, because the name could refer to another channel by the time of the write.
    if (channel) json::set(params_, "channel", json::text_value(channel->address));
    const json::Value* version = params_.find("if_version");
    PTWOP_TRY(conditions_,
              WriteConditions::of(peer_.message(), channel ? channel->cid : ipld::Cid(),
                                  version ? std::optional(version->integer) : std::nullopt));
    return {};
  }

  /// Returns the method with this verb for the same channel type.
  const rpc::Method& sibling(std::string_view verb) const {
    return *rpc::find_method(fmt::format("{}.{}", target_.noun, verb));
  }
  /// Returns the subset of the write's parameters with these names.
  json::Value only(std::initializer_list<std::string_view> names) const {
    json::Value out = json::object_value();
    for (const std::string_view name : names)
      if (const json::Value* value = params_.find(name)) json::set(out, name, *value);
    return out;
  }

  void read_version() {
    call(sibling("get"), only({"channel", key_param(method_), "timeout_ms", "stale"}),
         [this](const Outcome& read) {
           if (!read.error.empty() && code_of(read.error) != Code::not_found)
             return peer_.respond(problem_from(read.error));
           write(read.error.empty() ? version_in(read.result) : 0);
         });
  }

  /// Sends the write even if the conditions fail, with an impossible version: it may be the
  /// idempotent retry of a write that succeeded.
  void write(int64_t version) {
    json::set(params_, "if_version",
              json::integer_value(may_write(version) ? version : WriteConditions::kImpossible));
    const auto then = [this](const Outcome& outcome) { on_written(outcome); };
    if (!deletes_once(method_, peer_.message())) return call(method_, params_, then);
    json::Value ops{.kind = json::Kind::array};
    ops.items.push_back(json::object_value({{"del", only({key_param(method_), "if_version"})}}));
    json::Value batch = only({"channel", "stale"});
    json::set(batch, "ops", std::move(ops));
    json::set(batch, "request", json::text_value(std::string(peer_.message()["Idempotency-Key"])));
    call(sibling("batch"), batch, then);
  }

  /// Also refuses to delete a missing key through a batch, which would not report the error.
  bool may_write(int64_t version) const {
    return conditions_.hold_for(version) &&
           (version != 0 || !deletes_once(method_, peer_.message()));
  }

  void on_written(const Outcome& outcome) {
    if (outcome.error.empty()) return peer_.respond(write_response(outcome.result));
    if (code_of(outcome.error) != Code::other_version)
      return peer_.respond(problem_from(outcome.error));
    const int64_t version = version_in(json::member_text(outcome.error, "data"));
    if (may_write(version) && ++attempts_ < kAttemptsMax) return write(version);
    peer_.respond(problem(why_not_written(version)));
  }

  Error why_not_written(int64_t version) const {
    if (!conditions_.hold_for(version))
      return fail(
          Code::other_version, "The request's condition does not hold, so nothing was written: {}.",
          version
              ? fmt::format("the key has version {}. Read it again for its current ETag", version)
              : "the key does not exist");
    if (!may_write(version)) return fail(Code::not_found, "The key does not exist.");
    return fail(Code::overloaded,
                "Other clients keep changing this key, so nothing was written. Try again.");
  }

  static int64_t integer_in(std::string_view object, std::string_view name) {
    const auto value = json::parse(json::member_text(object, name));
    return value ? value->integer : 0;
  }
  static int64_t version_in(std::string_view object) { return integer_in(object, "version"); }
  static Code code_of(std::string_view error) {
    return static_cast<Code>(integer_in(error, "code"));
  }

  const rpc::Method& method_;
  const Target target_;
  json::Value params_;
  WriteConditions conditions_;
  int attempts_ = 0;
};

}  // namespace

bool is_conditional_write(const rpc::Method& method, const Message& message) {
  return takes(method, "if_version") &&
         (message.count(Field::if_match) || message.count(Field::if_none_match) ||
          deletes_once(method, message));
}

std::unique_ptr<Exchange> conditional_write_exchange(Peer& peer, const Services& services,
                                                     Token token, const rpc::Method& method,
                                                     Target target) {
  return std::make_unique<ConditionalWrite>(peer, services, std::move(token), method,
                                            std::move(target));
}

}  // namespace ptwop::http
