#include "kubo/api.h"

#include "base/log.h"
#include "kubo/wire.h"

namespace ptwop::kubo {
namespace {

/// The time that Kubo gets to report its own timeout.
constexpr uint64_t kAnswerMarginMs = 5'000;

bool is_refusal(int status) { return status == 401 || status == 403; }

Result<Bytes> meaning_of(Result<net::HttpResponse> response, size_t error_bytes_max) {
  if (!response) return response.error();
  if (is_refusal(response->status)) {
    return fail(Code::not_permitted, "Kubo refuses this daemon (HTTP " +
                                         std::to_string(response->status) +
                                         "): use --kubo-auth-file with a secret from Kubo's "
                                         "API.Authorizations whose AllowedPaths include /api/v0");
  }
  if (response->status == 200 && response->stream_error.empty()) return std::move(response->body);
  std::string text = response->status == 200
                         ? printable(response->stream_error)
                         : error_text(response->status, response->body, error_bytes_max);
  const bool late = text.find("context deadline exceeded") != std::string::npos;
  return fail(late ? Code::timed_out : Code::kubo_refused, std::move(text));
}

}  // namespace

/// What is refused although Kubo answers otherwise, and goes on being refused until somebody
/// changes something there. Whoever asks for the version tells that one himself.
void Api::tell_refusal(std::string_view call, const Error& why) {
  const bool told = (why.code == Code::not_permitted && call != "version") ||
                    (why.code == Code::kubo_refused && call == "block/put");
  if (!told) return;
  if (const auto times = refusals_.due())
    log::warn("kubo", "Kubo rejected a request; retrying",
              {{"call", std::string(call)}, {"why", why.message}, {"times", *times}});
}

net::HttpClient::Id Api::start(Call call, Done done) {
  if (call.tells_timeout) {
    call.path += "&timeout=" + std::to_string(call.timeout_ms) + "ms";
    call.timeout_ms += kAnswerMarginMs;
  }
  net::HttpRequest request{.url = address_.url + "/api/v0/" + call.path,
                           .unix_path = address_.unix_path,
                           .parts = std::move(call.parts),
                           .total_timeout_ms = call.timeout_ms,
                           .body_bytes_max = call.body_bytes_max,
                           .on_data = std::move(call.on_data)};
  if (!authorization_.empty()) request.headers.push_back("Authorization: " + authorization_);
  request.on_done = [this, optional = call.optional, advised = call.advised,
                     error_bytes_max = call.error_bytes_max,
                     name = call.path.substr(0, call.path.find('?')),
                     done = std::move(done)](Result<net::HttpResponse> response) {
    const bool gone = !response && response.error().code != Code::too_large;
    const bool refused = response && is_refusal(response->status) && !optional;
    if ((gone || refused) && on_trouble_) on_trouble_();
    auto meaning = meaning_of(std::move(response), error_bytes_max);
    if (advised && !meaning && meaning.error().code == Code::not_permitted)
      forbidden_[name] = !optional;
    else if (!gone && forbidden_.contains(name))
      forbidden_.clear();  // The secret's paths have changed, in a restart that went unnoticed.
    if (!meaning && !optional) tell_refusal(name, meaning.error());
    if (done) done(std::move(meaning));
  };
  return http_.start(std::move(request));
}

}  // namespace ptwop::kubo
