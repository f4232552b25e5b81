#include "http/caller.h"

#include "base/json_text.h"
#include "rpc/reply.h"

namespace ptwop::http {
namespace {

constexpr std::string_view kId = "0";
constexpr size_t kResponseBytesUsual = 512;

}  // namespace

void Caller::call(const rpc::Method& method, const json::Value& params, Then then) {
  then_ = std::move(then);
  std::string response;
  response.reserve(kResponseBytesUsual);
  const std::shared_ptr<rpc::Caller> self(peer_.connection().shared_from_this(), this);
  if (!services_.rpc.dispatcher.start(method, params, kId, self, response))
    on_answer({.text = std::move(response)});
}

void Caller::request(std::string_view method, const json::Value& params, Then then) {
  call(*rpc::find_method(method), params, [this, then = std::move(then)](const Outcome& outcome) {
    outcome.error.empty() ? then(outcome) : peer_.respond(problem_from(outcome.error));
  });
}

engine::ChannelRef Caller::find_channel(const Target& target) const {
  const engine::Directory* directory = services_.backend.directory;
  const auto channel = directory && target.channel ? directory->find(*target.channel) : nullptr;
  if (token()->visitor) return services_.backend.openings.find(channel) ? channel : nullptr;
  return channel && token()->sees(channel->address) ? channel : nullptr;
}

void Caller::on_answer(const rpc::Answer& answer) {
  const std::string& text = answer.text;
  const std::string_view result = rpc::result_in(text, kId);
  const std::string_view error = result.empty() ? json::member_text(text, "error") : "";
  std::exchange(then_, nullptr)({result, error});
}

Response write_response(std::string_view result) {
  Response response{.type = kJson, .body = std::string(result)};
  if (const auto at = json::parse(json::member_text(result, "at"));
      at && at->is(json::Kind::string))
    response.headers += "Ptwop-At: " + at->text + "\r\n";
  return response;
}

}  // namespace ptwop::http
