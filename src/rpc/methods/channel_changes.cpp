// channel.changes: the change feed. The client's `at` cursor holds its whole position: how far it
// has read each list, and which expirations it has seen. The daemon keeps no state per client.
#include <fmt/format.h>

#include <algorithm>

#include "base/limits.h"
#include "engine/channel/feed_scope.h"
#include "engine/common/large_commit.h"
#include "rpc/feed_cursor.h"
#include "rpc/first_sync.h"
#include "rpc/methods/reads.h"
#include "sql/common/rows_now.h"
#include "sql/databases/databases.h"
#include "sql/tables/documents/feed.h"

namespace ptwop::rpc {
namespace {

using engine::FeedCursor;

constexpr int64_t kWaitMsMax = 60'000;
/// The least wait for the rest of a large transaction, so that a client does not spin on `more`.
constexpr uint64_t kTornMs = 100;

/// The parsed `since` parameter: absent, "now", the `at` of an earlier response, or position
/// tokens.
struct Since {
  enum class Kind : uint8_t { start, now, at, tokens } kind = Kind::start;
  Bytes at;
  list::ClockMap clock;
};

Error bad_since(std::string_view why) {
  return fail(Code::invalid_params,
              "\"since\" {}: pass the \"at\" of an earlier response, the tokens from "
              "channel.clock, or \"now\".",
              why);
}

Result<Since> since_from(const json::Value* value) {
  if (!value) return Since{};
  if (value->is(json::Kind::string)) {
    if (value->text == "now") return Since{Since::Kind::now, {}, {}};
    if (auto raw = from_base64url(value->text); raw && is_feed_cursor(*raw))
      return Since{Since::Kind::at, std::move(*raw), {}};
  }
  const auto tokens = tokens_from(*value);
  if (!tokens) return bad_since("is not valid");
  Since since{Since::Kind::tokens, {}, {}};
  for (const list::At& at : *tokens) {
    list::Position& known = since.clock[at.list];
    known = std::max(known, at.position);
  }
  return since;
}

/// A view of the channel, and the time at which the engine took it.
struct TimedView : engine::WatchView {
  uint64_t wall_ms = 0, mono_ms = 0;
};

Result<void> append(std::string& out, std::string_view word, const engine::PlaceChange& change,
                    bool records) {
  EntryWriter w(out);
  w.object().members(word, change.place);
  const bool has_record = records && !change.record.empty();
  if (has_record) w.members("record", base64url(change.record));
  if (change.part) {
    out += *change.part;
  } else if (!change.shown) {
    w.members("deleted", true);
  } else if (!has_record) {
    PTWOP_CHECK(w.cbor("value", change.shown->value));
    w.expiry(change.shown->expires_ms);
  }
  if (change.conflicts) w.members("conflicts", change.conflicts);
  if (change.writer) w.writer(*change.writer);
  if (change.time_ms) w.members("time_ms", change.time_ms);
  w.end_object();
  return {};
}

/// The state of one channel.changes call. It may wait several times before a change matches.
struct Call : std::enable_shared_from_this<Call> {
  Call(const Request& request, Later its_later, engine::ChannelRef its_channel)
      : backend(request.backend),
        read(request.reader()),
        later(std::move(its_later)),
        channel(std::move(its_channel)) {}

  Backend& backend;
  const Backend::Reader read;
  Later later;
  engine::ChannelRef channel;
  Since since;
  std::string prefix;
  std::optional<types::PathRange> range;
  bool paused = false;
  size_t limit = 0;
  bool waits = false;
  bool records = false;          ///< Report signed records in place of their values.
  uint64_t until_ms = 0;         ///< Deadline, on the monotonic clock.
  std::optional<FeedCursor> at;  ///< Set by `resume`.
  bool anew = false, behind = false, was_torn = false;
  bool awaits_first_sync = false;  ///< The whole state must not be listed yet.

  void follow(engine::WatchStart start, uint64_t wake_ms) {
    backend.submit([self = shared_from_this(), start = std::move(start),
                    wake_ms](engine::Engine& engine) mutable {
      // Followers may have been reset since the last view was taken.
      if (self->at && self->at->traceless_ms != self->channel->traceless_ms) wake_ms = 0;
      engine.follow(
          self->channel->address, std::move(start), self->prefix, wake_ms,
          [self](Result<engine::WatchView> now) {
            if (!now) return self->later.fail(now.error());
            TimedView view{std::move(*now), self->backend.clock->wall_ms(),
                           self->backend.clock->mono_ms()};
            auto task = [self, view = std::move(view)] {
              if (const auto done = self->respond_or_wait(view); !done)
                self->later.fail(done.error());
            };
            // Reading SQL rows takes bounded time, so HTTP clients need not use the throttled
            // queue.
            self->has_rows() ? void(self->backend.ask(std::move(task), false))
                             : self->read(std::move(task));
          },
          [self] { return self->later.left(); });
    });
  }

  bool has_rows() const { return channel->has(types::Feature::tables) && !channel->is_derived(); }

  /// Returns the cursor that `since` gives, if any.
  Result<std::optional<FeedCursor>> read_since(engine::FeedScope& scope) const {
    const engine::WatchView& now = scope.view();
    if (since.kind == Since::Kind::at) {
      if (!is_feed_cursor_of(since.at, channel->cid))
        return bad_since("belongs to another channel");
      if (auto known = decode_feed_cursor(since.at, now); known || !now.is_partial) return known;
      PTWOP_CHECK(scope.complete());
      return decode_feed_cursor(since.at, now);
    }
    if (since.kind != Since::Kind::tokens) return std::optional<FeedCursor>();
    PTWOP_CHECK(scope.complete());
    if (std::ranges::none_of(since.clock, [&](const auto& item) {
          return now.clock.contains(item.first) || now.dropped->contains(item.first);
        }))
      return bad_since("belongs to another channel");
    return std::optional(FeedCursor::from_tokens(since.clock));
  }

  /// Sets the cursor for this view. Sets `anew` if the client must reload the whole state.
  Result<void> resume(engine::FeedScope& scope, uint64_t wall_ms) {
    const engine::WatchView& now = scope.view();
    const bool is_first = !at;
    if (is_first) {
      PTWOP_TRY(at, read_since(scope));
    }
    PTWOP_TRY(const bool is_known, at ? scope.resume(*at) : false);
    if (is_known && is_first && since.kind == Since::Kind::at)
      behind = at->is_ahead_of(now, *channel);
    if (is_known && !at->lost(now, *channel, wall_ms)) return {};
    at = FeedCursor::nothing(now, wall_ms);
    anew = !is_first || since.kind != Since::Kind::now;
    if (!anew) at->listed.reset();
    return {};
  }

  /// Responds with the next page of changes, or waits again if there are none and time remains.
  Result<void> respond_or_wait(const TimedView& now) {
    PTWOP_TRY(engine::FeedScope scope, engine::FeedScope::open(now, channel->number));
    PTWOP_CHECK(resume(scope, now.wall_ms));
    if (anew && awaits_first_sync) return first_sync_pending(*channel);
    const uint64_t wall_ms = now.wall_ms, mono_ms = now.mono_ms;
    std::optional<sqldb::RowsNow> rows;
    if (has_rows()) rows.emplace(now.history->store(), channel->number, *backend.clock);
    engine::ChangeFeed changes(*channel, scope.view(), rows ? &*rows : nullptr, prefix, limit,
                               wall_ms);
    if (range) changes.select(*range, paused);
    // One change can wake many waiting calls. If the client is not reading its responses, send an
    // empty page with `more` set instead of buffering more data.
    const bool holds_back = waits && later.behind();
    PTWOP_TRY(const bool all, holds_back ? Result<bool>(false) : changes.tell(*at));
    PTWOP_CHECK(scope.set_relative(*at));
    std::vector<engine::PlaceChange> derived;
    if (channel->is_derived()) {
      PTWOP_TRY(const auto view,
                backend.databases->deriver(channel)->view_of(now.history->store()));
      PTWOP_TRY(derived, tables::as_row_changes(view, changes.told()));
    }
    const auto& page = channel->is_derived() ? derived : changes.told();
    // The rest of a local transaction follows, and this replica never shows only a part of it.
    PTWOP_TRY(const bool is_torn,
              channel->is_derived()
                  ? engine::is_applying_large_commit(*now.history->store(), channel->number)
                  : false);
    if (is_torn && !std::exchange(was_torn, true)) until_ms = std::max(until_ms, mono_ms + kTornMs);
    if (page.empty() && all && !anew && !behind && mono_ms < until_ms && !later.left()) {
      PTWOP_TRY(const uint64_t wake_ms, changes.next_expiry_ms(wall_ms + (until_ms - mono_ms)));
      follow(channel->type.load()->is_crdt() ? engine::WatchStart{.check = now.check}
                                             : engine::WatchStart{at->clock},
             mono_ms + (wake_ms - wall_ms));
      return {};
    }
    std::string answer = R"({"changes":[)";
    const std::string_view word = channel->type.load()->place_word();
    for (const engine::PlaceChange& change : page) {
      if (answer.back() == '}') answer += ',';
      PTWOP_CHECK(append(answer, word, change, records));
    }
    answer += fmt::format(R"(],"at":"{}","more":{},"anew":{})",
                          base64url(encode_feed_cursor(*at, channel->cid)), !all || is_torn, anew);
    if (behind) answer += R"(,"behind":true)";
    if (range && at->listed) answer += R"(,"unlisted":true)";
    later.result(answer += '}');
    return {};
  }
};

}  // namespace

Result<void> channel_changes(Request& request, const ChannelChangesParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_TRY(Since since, since_from(params.since));
  const int64_t limit = params.limit, wait_ms = params.wait_ms;
  PTWOP_CHECK(check_range("limit", limit, 1, limits::kPageMax));
  PTWOP_CHECK(check_range("wait_ms", wait_ms, 0, kWaitMsMax));
  PTWOP_TRY(const engine::ChannelRef channel, readable_channel(request));
  if (channel->is_derived() && !std::string_view("main").starts_with(params.prefix.value_or("")))
    return fail(Code::invalid_params,
                "\"prefix\" selects partitions, and a tables channel has only \"main\".");
  std::optional<types::PathRange> range;
  if (params.path) {
    PTWOP_TRY(range, types::PathRange::of(*channel->type.load(), *params.path,
                                          params.prefix.value_or(""), params.reverse));
  } else if (params.reverse || params.paused) {
    return fail(Code::invalid_params, R"("reverse" and "paused" need a "path".)");
  }
  const bool awaits_first_sync = request.awaits_first_sync(*channel);
  if (awaits_first_sync) request.allow_late_wait();
  const auto call = std::make_shared<Call>(
      request, request.later(wait_ms ? AnswerSize::waits : AnswerSize::large), channel);
  call->since = std::move(since);
  if (!channel->is_derived()) call->prefix = params.prefix.value_or("");
  call->range = std::move(range);
  call->paused = params.paused;
  call->limit = static_cast<size_t>(limit);
  call->until_ms = request.backend.clock->mono_ms() + static_cast<uint64_t>(wait_ms);
  call->waits = wait_ms > 0;
  call->records = params.records;
  call->awaits_first_sync = awaits_first_sync;
  call->follow({}, 0);
  return {};
}

}  // namespace ptwop::rpc
