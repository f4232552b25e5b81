// Serves /readyz from system.health. The route needs no token, so the response names only the kinds
// of problems, and no channel or voter.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "http/caller.h"

namespace ptwop::http {
namespace {

Response readiness_of(std::string_view result) {
  const auto health = json::parse(result);
  if (!health) return unavailable("cannot write: the health check failed\n");
  if (json::member_true(*health, "can_write")) return {.type = kText, .body = "ready\n"};
  std::set<std::string_view> kinds;
  for (const json::Value& problem : json::member(*health, "problems").items)
    kinds.insert(json::member_text(problem, "kind"));
  return unavailable(fmt::format("cannot write: {}\n", fmt::join(kinds, ", ")));
}

class Readiness final : public Caller {
 public:
  Readiness(Peer& peer, const Services& services) : Caller(peer, services, nullptr) {}

  void start() override {
    call(*rpc::find_method("system.health"), *json::parse(R"({"writes_only":true})"),
         [this](const Outcome& health) { peer_.respond(readiness_of(health.result)); });
  }
};

}  // namespace

std::unique_ptr<Exchange> readiness_exchange(Peer& peer, const Services& services) {
  return std::make_unique<Readiness>(peer, services);
}

}  // namespace ptwop::http
