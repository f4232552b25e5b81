#include "rpc/wait_queues.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/json_lazy.h"
#include "base/limits.h"
#include "rpc/request.h"

namespace ptwop::rpc {
namespace {

/// For a request that has no timeout of its own.
constexpr uint64_t kParkedMsMax = 60'000;
/// What a parked request takes besides its text.
constexpr size_t kParkedOverheadBytes = 128;

bool may_wait(const Method& method) {
  return method.name.starts_with("query.") || method.name == "sql.rollback" ||
         method.name == "sql.partitions" || method.name == "system.health" ||
         std::ranges::any_of(method.params, [](const Param& param) {
           return param.name == "timeout_ms" || param.name == "wait_ms";
         });
}

}  // namespace

uint64_t patience_ms(const Method& method, const Bound& bound) {
  if (const json::Value* busy = bound_param(method, bound, "busy_timeout_ms"))
    return static_cast<uint64_t>(busy->integer);
  int64_t longest = 0;
  for (size_t i = 0; i < method.params.size(); ++i) {
    const Param& param = method.params[i];
    if (param.name != "timeout_ms" && param.name != "wait_ms") continue;
    if (bound[i])
      longest = std::max(longest, bound[i]->integer);
    else if (!param.fallback.empty())
      longest = std::max(longest, json::outline(param.fallback).integer);
  }
  return longest > 0 ? static_cast<uint64_t>(longest) : kParkedMsMax;
}

std::optional<Wait> wait_of(const Backend& backend, const json::Value& request) {
  const json::Value* const name = request.is(json::Kind::object) ? request.find("method") : nullptr;
  const Method* const method = name ? find_method(name->text) : nullptr;
  if (!method || backend.phase != Phase::ready || !may_wait(*method)) return std::nullopt;
  json::Value positional;
  const auto bound = bind_params(*method, request.find("params"), positional);
  if (!bound) return std::nullopt;
  const auto text = [&](std::string_view param, std::string_view absent = {}) {
    const json::Value* const given = bound_param(*method, *bound, param);
    return given && given->is(json::Kind::string) ? std::string_view(given->text) : absent;
  };
  const auto is = [&](std::string_view one) { return method->name == one; };
  const int holds = is("sql.begin") || is("raft.lock")                            ? 1
                    : is("sql.commit") || is("sql.rollback") || is("raft.unlock") ? -1
                                                                                  : 0;
  const auto wait = [&](std::string_view key, bool ends_wait) {
    return Wait{std::hash<std::string_view>()(key) | 1, patience_ms(*method, *bound), ends_wait,
                holds};
  };
  for (const std::string_view handle : {text("tx"), text("cursor"), text("continuation")})
    if (!handle.empty()) return wait(handle, true);

  // A database's writes share a queue, which keeps their order. Raft's reads wait for the same.
  const json::Value* const stale = bound_param(*method, *bound, "stale");
  const bool is_raft = method->name.starts_with("raft.") && method->role != ClientRole::admin;
  const std::string_view kind = stale && stale->boolean                        ? "stale"
                                : is_raft || method->role == ClientRole::write ? "write"
                                                                               : method->name;
  const engine::ChannelRef channel = backend.directory->find(text("channel"));
  return wait(
      fmt::format("{} {} {}", kind, channel ? channel->number : 0, text("partition", "main")),
      is("raft.unlock") || is("raft.renew"));
}

bool WaitQueues::has_place(size_t large_in_queue, const Wait& wait, bool crowded) const {
  constexpr size_t kFewStarted = 4 * kLargeInFlightMax;
  if (large_in_queue > 0)
    return large_in_queue < kLargeInFlightMax && large_started_ < kFewStarted && !crowded;
  return large_started_ < (crowded ? kFewStarted : limits::kInFlightMax) * (wait.ends_wait ? 2 : 1);
}

bool WaitQueues::has_place(const Wait& wait, bool crowded) const {
  const auto found = queues_.find(wait.queue);
  if (found == queues_.end()) return has_place(0, wait, crowded);
  return found->second.parked.empty() && has_place(found->second.large_started, wait, crowded);
}

void WaitQueues::park(std::string_view source, uint64_t batch, const Wait& wait) {
  queues_[wait.queue].parked.push_back({std::string(source), batch, wait, now_ms_});
  ++parked_;
  bytes_ += source.size() + kParkedOverheadBytes;
  *bytes_of_all_ += source.size() + kParkedOverheadBytes;
}

WaitQueues::Parked WaitQueues::take(Parked& request) {
  --parked_;
  bytes_ -= request.source.size() + kParkedOverheadBytes;
  *bytes_of_all_ -= request.source.size() + kParkedOverheadBytes;
  return std::move(request);
}

std::optional<WaitQueues::Parked> WaitQueues::unpark(
    bool crowded, const std::function<bool(const Parked&)>& has_room) {
  const auto next = std::ranges::find_if(queues_, [&](const auto& item) {
    const Queue& queue = item.second;
    return !queue.parked.empty() && has_room(queue.parked.front()) &&
           has_place(queue.large_started, queue.parked.front().wait, crowded);
  });
  if (next == queues_.end()) return std::nullopt;
  Parked request = take(next->second.parked.front());
  next->second.parked.pop_front();
  if (next->second.empty()) queues_.erase(next);
  return request;
}

void WaitQueues::on_started(uint64_t queue, AnswerSize size) {
  const size_t large = size == AnswerSize::large ? 1 : 0;
  ++queues_[queue].started;
  queues_[queue].large_started += large;
  ++started_;
  large_started_ += large;
}

void WaitQueues::on_answer(const Answer& answer) {
  const size_t large = answer.size == AnswerSize::large ? 1 : 0;
  Queue& queue = queues_.at(answer.tag.queue);
  --queue.started;
  queue.large_started -= large;
  --started_;
  large_started_ -= large;
  if (answer.refused != Code::timed_out && answer.refused != Code::no_majority &&
      answer.refused != Code::outcome_unknown && answer.refused != Code::not_reached)
    queue.progress_ms = now_ms_;
  if (queue.empty()) queues_.erase(answer.tag.queue);
}

std::vector<WaitQueues::Parked> WaitQueues::tick() {
  now_ms_ += kTickMs;
  std::vector<Parked> expired;
  for (auto& [key, queue] : queues_)
    for (Parked& request : std::exchange(queue.parked, {})) {
      // The first tick may come at once, so it does not count.
      if (now_ms_ - kTickMs - std::max(request.since_ms, queue.progress_ms) >=
          request.wait.timeout_ms)
        expired.push_back(take(request));
      else
        queue.parked.push_back(std::move(request));
    }
  std::erase_if(queues_, [](const auto& item) { return item.second.empty(); });
  return expired;
}

}  // namespace ptwop::rpc
