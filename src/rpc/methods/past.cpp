#include "rpc/methods/past.h"

#include <fmt/format.h>

#include "base/limits.h"
#include "base/phrases.h"

namespace ptwop::rpc {
namespace {

/// A time in 2001. A smaller timestamp was probably given in seconds.
constexpr int64_t kEarliestMs = 1'000'000'000'000;
/// Time budget of one point-in-time read, because other reads share its thread.
constexpr uint64_t kBudgetMs = 50;

}  // namespace

Result<std::optional<uint64_t>> time_bound(const Request& request, std::optional<int64_t> given) {
  if (!given) return std::optional<uint64_t>();
  const int64_t ms = *given;
  if (ms < kEarliestMs)
    return fail(Code::invalid_params,
                fmt::format("{} is not a valid time: give milliseconds since 1970, such as {}.", ms,
                            request.backend.clock->wall_ms()));
  return std::optional(static_cast<uint64_t>(ms));
}

Result<std::optional<uint64_t>> moment(const Request& request, std::optional<int64_t> given) {
  PTWOP_TRY(const auto time_ms, time_bound(request, given));
  // Allow for clock skew: a writer whose clock is ahead gives its writes future timestamps.
  if (time_ms > request.backend.clock->wall_ms() + limits::kFutureMs)
    return fail(Code::invalid_params,
                fmt::format("That time is in the future. The daemon's clock shows {}.",
                            utc_time(request.backend.clock->wall_ms())));
  return time_ms;
}

Result<void> check_retained(const engine::ChannelView& channel, uint64_t time_ms) {
  const uint64_t since_ms = channel.since_ms;
  if (time_ms >= since_ms) return {};
  return fail(Code::forgotten, fmt::format("The channel's history is only retained since {}. "
                                           "channel.info shows its retention (history_ms).",
                                           utc_time(since_ms)));
}

// Starts on the engine thread, which knows which nodes are valid and has their decryption keys.
void read_with_history(Request& request, const engine::ChannelRef& channel,
                       std::optional<uint64_t> as_of, RenderView render) {
  Backend& backend = request.backend;
  backend.submit([later = request.later(AnswerSize::large), &backend, read = request.reader(),
                  channel, as_of, render = std::move(render)](engine::Engine& engine) mutable {
    const auto store = backend.store->as_now();
    const std::shared_ptr<types::NodeSource> source = engine.source(channel, store);
    if (!source)
      return later.fail(
          fail(Code::no_channel, "This replica left the channel during the request."));
    read([later, &backend, channel, as_of, store, source, render = std::move(render)] {
      engine::StateView now(*store, channel->number);
      std::string object;
      Result<void> done;
      if (as_of) {
        const auto enough = [&clock = *backend.clock,
                             until_ms = backend.clock->mono_ms() + kBudgetMs] {
          return clock.mono_ms() >= until_ms;
        };
        const types::PastState then(*channel->type.load(), now, *source, *as_of, enough);
        done = check_retained(*channel, *as_of);
        if (done) done = render({then, *as_of, source.get(), &then}, object);
      } else {
        const uint64_t wall_ms = backend.clock->wall_ms();
        now.omit_gone(*channel->type.load(), wall_ms);
        done = render({now, wall_ms, source.get()}, object);
      }
      later.answer(done, object);
    });
  });
}

}  // namespace ptwop::rpc
