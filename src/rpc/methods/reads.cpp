#include "rpc/methods/reads.h"

#include <unordered_map>

#include "access/identity.h"
#include "base/limits.h"
#include "base/phrases.h"
#include "ipld/dag_json.h"

namespace ptwop::rpc {
namespace {

/// A time in 2001. A smaller timestamp was probably given in seconds.
constexpr int64_t kEarliestMs = 1'000'000'000'000;
/// Time budget of one point-in-time read, because other reads share its thread.
constexpr uint64_t kBudgetMs = 50;
constexpr size_t kWritersKept = 1024;

}  // namespace

Result<std::optional<uint64_t>> time_bound(const Request& request, std::optional<int64_t> given) {
  if (!given) return std::optional<uint64_t>();
  if (*given < kEarliestMs)
    return fail(Code::invalid_params,
                "{} is not a valid time: give milliseconds since 1970, such as {}.", *given,
                request.backend.clock->wall_ms());
  return std::optional(static_cast<uint64_t>(*given));
}

Result<std::optional<uint64_t>> moment(const Request& request, std::optional<int64_t> given) {
  PTWOP_TRY(const auto time_ms, time_bound(request, given));
  // Allow for clock skew: a writer whose clock is ahead gives its writes future timestamps.
  if (time_ms > request.backend.clock->wall_ms() + limits::kFutureMs)
    return fail(Code::invalid_params, "That time is in the future. The daemon's clock shows {}.",
                utc_time(request.backend.clock->wall_ms()));
  return time_ms;
}

Result<void> check_retained(const engine::ChannelView& channel, uint64_t time_ms) {
  const uint64_t since_ms = channel.since_ms;
  if (time_ms >= since_ms) return {};
  return fail(Code::forgotten,
              "The channel's history is only retained since {}. channel.info shows its retention "
              "(history_ms).",
              utc_time(since_ms));
}

Result<void> EntryWriter::cbor(std::string_view name, BytesView value) {
  key(name).raw("");  // The value goes straight into the text.
  return ipld::append_json_from_cbor(text_, value);
}

// Cached, because base58 is slow.
json::Writer& EntryWriter::writer(const list::PublicKey& id) {
  static thread_local std::unordered_map<list::PublicKey, std::string, list::PublicKey::Hash> known;
  auto found = known.find(id);
  if (found == known.end()) {
    if (known.size() >= kWritersKept) known.clear();
    found = known.emplace(id, access::did_from(id)).first;
  }
  text_.append(R"(,"writer":")").append(found->second) += '"';
  return *this;
}

Result<std::string> render_object(const std::function<Result<void>(EntryWriter& w)>& render) {
  std::string out;
  EntryWriter w(out);
  w.object();
  PTWOP_CHECK(render(w));
  w.end_object();
  return out;
}

Result<std::string> render_latest(const Backend& backend, const engine::ChannelView& channel,
                                  uint64_t wall_ms, const RenderView& render,
                                  engine::ReadMode mode) {
  const engine::LatestState state(*backend.store, channel, wall_ms, mode);
  return render_object([&](EntryWriter& w) {
    return render({state, backend.clock->wall_ms()}, w);
  });
}

Result<void> read_scan(Request& request, const engine::ChannelRef& channel, RenderView render) {
  request.reader()([later = request.later(AnswerSize::large), &backend = request.backend, channel,
                    wall_ms = request.backend.clock->wall_ms(), render = std::move(render)] {
    later.answer(render_latest(backend, *channel, wall_ms, render));
  });
  return {};
}

// Starts on the engine thread, which knows which nodes are valid and has their decryption keys.
Result<void> read_with_history(Request& request, const engine::ChannelRef& channel,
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
      later.answer(render_object([&](EntryWriter& w) -> Result<void> {
        engine::StateView now(*store, channel->number);
        if (!as_of) {
          const uint64_t wall_ms = backend.clock->wall_ms();
          now.omit_gone(*channel->type.load(), wall_ms);
          return render({now, wall_ms, source.get()}, w);
        }
        const auto enough = [&clock = *backend.clock,
                             until_ms = backend.clock->mono_ms() + kBudgetMs] {
          return clock.mono_ms() >= until_ms;
        };
        const types::PastState then(*channel->type.load(), now, *source, *as_of, enough);
        PTWOP_CHECK(check_retained(*channel, *as_of));
        return render({then, *as_of, source.get(), &then}, w);
      }));
    });
  });
  return {};
}

}  // namespace ptwop::rpc
