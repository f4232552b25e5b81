// The owned.* methods. The kv.* methods do everything else in an `owned` channel.
#include "types/owned.h"

#include "base/json_lazy.h"
#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "rpc/methods/reads.h"
#include "rpc/visitors.h"
#include "types/owned_paths.h"
#include "types/record.h"

namespace ptwop::rpc {
namespace {

using types::Standing;

constexpr size_t kCountedPathsMax = 100;
constexpr std::string_view kStandings[] = {"stored", "duplicate", "superseded", "unseen"};

/// Reads one item. False if a request could not hold it in `levels` levels of JSON brackets.
bool fits_json(ipld::CborReader& in, size_t levels) {
  using enum ipld::CborKind;
  const ipld::CborKind kind = in.peek();
  if (kind == uint || kind == nint) return in.magnitude() <= INT64_MAX;
  const size_t own_levels = kind == bytes ? 2 : kind == link || kind == array || kind == map;
  if (own_levels > levels) return false;
  if (kind != array && kind != map) return !in.item().empty();
  for (size_t left = kind == map ? in.map() : in.array(); left > 0; --left)
    if ((kind == map && in.key() == "/") || !fits_json(in, levels - 1)) return false;
  return true;
}

/// A record may hold only what kv.put could write, so that every client can read it.
Result<void> check_expressible(BytesView value) {
  ipld::CborReader in(value);
  if (value.empty() || fits_json(in, limits::kRequestDepthMax - 2)) return {};
  return fail(Code::invalid_params,
              "The record's value cannot be expressed in JSON, so nothing was written. Avoid "
              "integers beyond 64 bits with sign, the map key \"/\" and more than 62 levels.");
}

/// One call of owned.relay.
struct RelayedRecord {
  const Backend& backend;
  engine::ChannelRef channel;
  Bytes bytes;
  std::optional<uint64_t> seen_ms;
  std::shared_ptr<Visit> visit;
  Later later;
};

Result<types::Record> verified(const RelayedRecord& call) {
  PTWOP_TRY(const types::Record record, types::read_record(call.bytes));
  if (!types::is_signed_by(record.author, call.channel->address, call.bytes))
    return fail(
        Code::not_author,
        "The record was not signed for {} by the author that its key names. Nothing was written.",
        call.channel->address);
  PTWOP_CHECK(check_expressible(record.value));
  PTWOP_CHECK(types::check_signed_time(record.time_ms, call.backend.clock->wall_ms()));
  return record;
}

/// Writes a verified record, unless it would change nothing. Engine thread only.
void relay(engine::Engine& engine, RelayedRecord call, const list::PublicKey& author,
           uint64_t time_ms) {
  const auto standing = std::make_shared<Standing>(Standing{Standing::Kind::wins, time_ms});
  const auto admit = [standing, author, &clock = *call.backend.clock, seen_ms = call.seen_ms,
                      visit = call.visit](const types::StateReader& state,
                                          std::vector<Bytes>& ops) -> Result<void> {
    PTWOP_CHECK(types::check_not_blocked(state, author));
    PTWOP_TRY(*standing, types::standing_of(state, ops.front(), clock.wall_ms(), seen_ms));
    if (standing->kind != Standing::Kind::wins)
      return fail(Code::exists, "the record changes nothing");
    return visit ? visit->spend(!standing->shown.empty()) : Result<void>();
  };
  const auto done = [standing, later = call.later,
                     seen_ms = call.seen_ms](const Result<engine::Written>& written) {
    if (!written && written.error().code != Code::exists) return later.fail(written.error());
    later.respond([&](json::Writer& w) {
      w.members("status", kStandings[static_cast<size_t>(standing->kind)]);
      w.members("time_ms", standing->time_ms);
      if (written)
        w.members("at", written->at);
      else if (seen_ms && !standing->shown.empty())
        w.members("record", base64url(standing->shown));
    });
  };
  engine.write(call.channel->address, types::owned_type(), {std::move(call.bytes)}, {}, done,
               admit);
}

/// Runs on any thread but the engine's, so that relayed records take little of its time.
void verify_and_relay(RelayedRecord call) {
  const auto record = verified(call);
  if (!record) return call.later.fail(record.error());
  const Backend& backend = call.backend;
  backend.submit([author = record->author, time_ms = record->time_ms,
                  call = std::move(call)](engine::Engine& engine) mutable {
    relay(engine, std::move(call), author, time_ms);
  });
}

Result<std::vector<types::PathRange>> ranges_to_count(const OwnedCountParams& params) {
  const Error invalid =
      fail(Code::invalid_params, "\"paths\" must be a list of 1 to {} strings.", kCountedPathsMax);
  std::vector<types::PathRange> ranges;
  for (const json::Value& path : json::Items(params.paths)) {
    if (!path.is(json::Kind::string) || ranges.size() == kCountedPathsMax) return invalid;
    PTWOP_TRY(ranges.emplace_back(), types::PathRange::of(types::owned_type(), path.text,
                                                          params.prefix.value_or(""), false));
    ranges.back().exact = params.exact;
  }
  if (ranges.empty()) return invalid;
  return ranges;
}

Result<void> write_blocked(const engine::StateStore& store, const Page& page, EntryWriter& w) {
  const auto snapshot = store.as_now();
  PTWOP_CHECK(engine::check_joined(*snapshot, page.channel->number));
  PTWOP_TRY(auto found, types::blocked_authors(engine::StateView(*snapshot, page.channel->number),
                                               page.after, page.limit + 1));
  std::optional<std::string> last;
  if (found.size() > page.limit) {
    found.pop_back();
    last = found.back().author.view();
  }
  w.key("entries").array();
  for (const types::BlockedAuthor& one : found)
    w.object_of("author", access::did_from(one.author), "writer", access::did_from(one.admin),
                "time_ms", one.time_ms);
  end_page(w, page, last);
  return {};
}

Result<void> set_blocked(Request& request, std::string_view did, bool blocked) {
  PTWOP_CHECK(check_channel(request.channel()));
  const auto author = access::parse_did(did);
  if (!author)
    return fail(
        Code::invalid_params,
        "\"author\" must be a did:key (did:key:z6Mk…), such as the \"writer\" of a record.");
  // The engine replaces the time.
  return submit_write(request, {.channel = std::string(request.channel()),
                                .type = &types::owned_type(),
                                .ops = {types::owned_block_op(*author, blocked, 1)}});
}

}  // namespace

Result<void> owned_relay(Request& request, const OwnedRelayParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  auto bytes = from_base64url(without_padding(params.record));
  if (!bytes) return fail(Code::invalid_params, "\"record\" must be base64url.");
  if (params.seen_ms.value_or(0) < 0)
    return fail(Code::invalid_params, "\"seen_ms\" must not be negative.");
  PTWOP_TRY(const engine::ChannelRef channel, joined_channel(request));
  // A member with the role `send` may relay without a read key, but not for a visitor: the engine
  // then skips `admit`, which applies the limits and `seen_ms`.
  if (params.seen_ms)
    PTWOP_CHECK(channel_to_read(request, types::owned_type()));
  else if (request.visit() || channel->type.load() != &types::owned_type())
    PTWOP_CHECK(readable_channel(request, types::owned_type()));
  if (bytes->size() > limits::kBatchBytesMax)
    return fail(Code::too_large, "The record has {} bytes, and at most {} are allowed.",
                bytes->size(), limits::kBatchBytesMax);
  RelayedRecord call{
      request.backend,   channel,
      std::move(*bytes), params.seen_ms,
      request.visit(),   request.later(params.seen_ms ? AnswerSize::large : AnswerSize::small)};
  // VisitorLoad bounds this queue. Other callers' records must stay in order with their other
  // writes.
  if (request.visit())
    request.backend.compute(request.visit()->client(), [call = std::move(call)]() mutable {
      verify_and_relay(std::move(call));
    });
  else
    verify_and_relay(std::move(call));
  return {};
}

Result<void> owned_count(Request& request, const OwnedCountParams& params) {
  const auto limit = static_cast<size_t>(params.limit);
  PTWOP_CHECK(check_range("limit", params.limit, 1, limits::kPageMax));
  if (params.prefix) PTWOP_CHECK(check_key_size(*params.prefix));
  PTWOP_TRY(const auto ranges, ranges_to_count(params));
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::owned_type()));
  const uint64_t now_ms = request.backend.clock->wall_ms();
  return read_scan(request, channel, [=](const ReadView& view, EntryWriter& w) -> Result<void> {
    w.key("counts").array();
    for (const types::PathRange& range : ranges) {
      PTWOP_TRY(const auto page, types::keys_by_path(view.state, range, {}, limit, now_ms));
      w.object_of("path", range.path, "count", page.keys.size(), "capped", page.next.has_value());
    }
    w.end_array();
    return {};
  });
}

Result<void> owned_block(Request& request, const OwnedBlockParams& params) {
  return set_blocked(request, params.author, true);
}
Result<void> owned_unblock(Request& request, const OwnedUnblockParams& params) {
  return set_blocked(request, params.author, false);
}

Result<void> owned_blocked(Request& request, const OwnedBlockedParams& params) {
  PTWOP_TRY(const Page page, page_to_read(request, types::owned_type(), params));
  const engine::StateStore& store = *request.backend.store;
  // read_scan() would omit these rows, because they show no value.
  request.backend.read([later = request.later(AnswerSize::large), &store, page] {
    later.answer(render_object([&](EntryWriter& w) { return write_blocked(store, page, w); }));
  });
  return {};
}

}  // namespace ptwop::rpc
