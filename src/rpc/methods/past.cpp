#include "rpc/methods/past.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "base/limits.h"

namespace ptwop::rpc {
namespace {

constexpr int64_t kEarliestMs = 1'000'000'000'000;  ///< In 2001: a number below is in seconds.
constexpr uint64_t kLookMs = 50;                    ///< Others read on the same thread.

std::string utc(uint64_t ms) {
  return fmt::format("{:%F %T} UTC", fmt::gmtime(static_cast<std::time_t>(ms / 1000)));
}

}  // namespace

Result<std::optional<uint64_t>> moment(const Request& request, size_t index) {
  if (!request.has(index)) return std::optional<uint64_t>();
  const int64_t ms = request.integer(index);
  if (ms < kEarliestMs)
    return fail(Code::invalid_params,
                fmt::format("{} is no time: give milliseconds since 1970, like {}.", ms,
                            request.backend.clock->wall_ms()));
  const auto time_ms = static_cast<uint64_t>(ms);
  // Others' clocks may be ahead, and what they write now is of then.
  if (time_ms > request.backend.clock->wall_ms() + limits::kFutureMs)
    return fail(Code::invalid_params, fmt::format("That time is in the future: here it is {}.",
                                                  utc(request.backend.clock->wall_ms())));
  return std::optional(time_ms);
}

Result<void> check_kept(const engine::ChannelView& channel, uint64_t time_ms) {
  const uint64_t since_ms = channel.since_ms;
  if (time_ms >= since_ms) return {};
  return fail(Code::forgotten, fmt::format("The channel can be read as it was since {}, "
                                           "and not before: channel.info shows its history_ms.",
                                           utc(since_ms)));
}

// The engine's thread knows which nodes count, and their keys.
void look_at(Request& request, const engine::ChannelRef& channel, std::optional<uint64_t> as_of,
             RenderLook render) {
  Backend& backend = request.backend;
  backend.submit([later = request.later(AnswerSize::large), &backend, channel, as_of,
                  render = std::move(render)](engine::Engine& engine) mutable {
    const auto store = backend.store->as_now();
    const std::shared_ptr<types::NodeSource> source = engine.source(channel, store);
    if (!source) return later.fail(fail(Code::no_channel, "The channel was left meanwhile."));
    backend.read([later, &backend, channel, as_of, store, source, render = std::move(render)] {
      const engine::StateView now(*store, channel->number);
      std::string object;
      Result<void> done;
      if (as_of) {
        const auto enough = [&clock = *backend.clock,
                             until_ms = backend.clock->mono_ms() + kLookMs] {
          return clock.mono_ms() >= until_ms;
        };
        const types::PastState then(*channel->type.load(), now, *source, *as_of, enough);
        done = check_kept(*channel, *as_of);
        if (done) done = render({then, *as_of, source.get(), &then}, object);
      } else {
        done = render({now, backend.clock->wall_ms(), source.get()}, object);
      }
      later.answer(done, object);
    });
  });
}

}  // namespace ptwop::rpc
