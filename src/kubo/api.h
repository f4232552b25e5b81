// One call of Kubo's RPC API: address, authorisation, and what an answer means.
#pragma once
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "kubo/address.h"
#include "kubo/wire.h"
#include "net/http_client.h"
#include "net/once_a_minute.h"

namespace ptwop::kubo {

/// `kNeededPaths` in rpc/health/kubo_rules.cpp must cover the path of every call that is
/// `advised`.
struct Call {
  std::string path;  ///< "block/get?arg=…", below /api/v0/.
  std::vector<net::HttpPart> parts;
  uint64_t timeout_ms = 10'000;  ///< 0: none, for streams.
  bool tells_timeout = false;    ///< Kubo is to end the call itself. `path` must have a query.
  size_t body_bytes_max = 64 << 10;
  size_t error_bytes_max = kErrorBytesMax;
  bool optional = false;                        ///< The daemon works if Kubo forbids it.
  bool advised = true;                          ///< If false, `forbidden` never lists it.
  std::function<void(BytesView data)> on_data;  ///< As net::HttpRequest's.
};

/// True if the call has failed with a message that contains `words`.
inline bool error_says(const Result<Bytes>& body, std::string_view words) {
  return !body && body.error().message.find(words) != std::string::npos;
}

/// On the loop's thread.
class Api {
 public:
  /// The whole body of a good answer. Errors: kubo_offline, timed_out, too_large, not_permitted
  /// (401, 403), kubo_refused (any other answer, with Kubo's own words; timed_out when those say
  /// so).
  using Done = std::function<void(Result<Bytes> body)>;

  explicit Api(boost::asio::io_context& loop) : http_(loop) {}
  void set_address(ApiAddress address) { address_ = std::move(address); }
  /// The Authorization header's value; empty: none.
  void set_authorization(std::string value) { authorization_ = std::move(value); }
  /// Called before `done` whenever an answer (or none) says that Kubo itself may be gone or refuses
  /// us altogether.
  void set_on_trouble(std::function<void()> on_trouble) { on_trouble_ = std::move(on_trouble); }
  net::HttpClient::Id start(Call call, Done done);  ///< `done` may be null.
  void cancel(net::HttpClient::Id id) { http_.cancel(id); }
  /// The calls that Kubo has answered with 401 or 403, and whether each is required. All are
  /// forgotten once it permits one of them.
  const std::map<std::string, bool>& forbidden() const { return forbidden_; }
  void clear_forbidden() { forbidden_.clear(); }

 private:
  void tell_refusal(std::string_view call, const Error& why);

  net::HttpClient http_;
  net::OnceAMinute refusals_;
  std::map<std::string, bool> forbidden_;
  ApiAddress address_;
  std::string authorization_;
  std::function<void()> on_trouble_;
};

}  // namespace ptwop::kubo
