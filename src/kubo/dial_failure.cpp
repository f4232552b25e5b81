#include "kubo/dial_failure.h"

#include <array>
#include <optional>

#include "base/multiaddr.h"

namespace ptwop::kubo {
namespace {

using DialCause = engine::DialFailure::Cause;

constexpr std::string_view kHandshake = "failed to negotiate security protocol";
/// Our own Kubo limits how often it opens connections to one IP address.
constexpr std::string_view kNotTried = "rate limit exceeded";
/// In the words of go-libp2p, the most specific first.
constexpr auto kDialCauses = std::to_array<std::pair<std::string_view, DialCause>>(
    {{"but remote key matches ", DialCause::other_peer},
     {"gater disallows connection", DialCause::filtered},
     {"CONNECTION_REFUSED (remote)", DialCause::refused},
     {"connection reset by peer", DialCause::closed},
     {"broken pipe", DialCause::closed},
     {" EOF", DialCause::closed},
     {kHandshake, DialCause::handshake},
     {"no transport for protocol", DialCause::no_transport}});

engine::DialFailure failure_at(const std::string& address, std::string_view result) {
  for (const auto& [words, cause] : kDialCauses) {
    const size_t at = result.find(words);
    if (at == std::string_view::npos) continue;
    if (cause == DialCause::closed && result.find(kHandshake) == std::string_view::npos) continue;
    if (cause != DialCause::other_peer) return {cause, address};
    const std::string_view rest = result.substr(at + words.size());
    const std::string_view peer = rest.substr(0, rest.find_first_of(" ?"));
    if (is_peer_id(peer)) return {cause, address, std::string(peer)};
  }
  return {DialCause::unreachable, address};
}

std::string_view result_at(std::string_view error, size_t at) {
  return at == std::string_view::npos ? "" : error.substr(at, error.find("* [", at) - at);
}

std::string_view result_for(const std::string& address, std::string_view error) {
  return result_at(error, error.find("[" + std::string(location_of(address)) + "]"));
}

std::string public_results(std::string_view error) {
  std::string results;
  for (size_t at = error.find("[/"); at != std::string_view::npos; at = error.find("[/", at + 1))
    if (scope_of(result_at(error, at)) == AddressScope::global) results += result_at(error, at);
  return results;
}

}  // namespace

// The best address that Kubo could try decides. A hub that is switched off also has private
// addresses, which may be filtered here or belong to another machine.
std::optional<engine::DialFailure> read_dial_failure(std::string_view error,
                                                     const std::vector<std::string>& addresses) {
  std::optional<engine::DialFailure> failure;
  for (const std::string& address : addresses) {
    std::string result(result_for(address, error));
    const bool is_name = address.starts_with("/dns");  // Kubo names only the resolved addresses.
    if (result.empty() && !is_name) continue;
    if (result.empty()) result = public_results(error);
    failure = failure_at(address, result);
    if (failure->cause == DialCause::unreachable && result.find(kNotTried) != std::string::npos)
      return std::nullopt;
    if (failure->cause != DialCause::no_transport) break;
  }
  return failure.value_or(failure_at(addresses.front(), {}));
}

}  // namespace ptwop::kubo
