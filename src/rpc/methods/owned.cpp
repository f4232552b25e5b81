// The owned.* methods. The kv.* methods do everything else in an `owned` channel.
#include "types/owned.h"

#include <fmt/format.h>

#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "rpc/methods/channels.h"
#include "rpc/visitors.h"
#include "types/record.h"

namespace ptwop::rpc {
namespace {

using types::Standing;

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

std::string relay_result(const Standing& standing, std::string_view at) {
  constexpr std::string_view kStatus[] = {"stored", "duplicate", "superseded"};
  std::string out;
  json::Writer w(out);
  w.object().key("status").string(kStatus[static_cast<size_t>(standing.kind)]);
  w.key("time_ms").number(standing.time_ms);
  if (!at.empty()) w.key("at").string(at);
  w.end_object();
  return out;
}

/// Writes a verified record, unless it would change nothing. Engine thread only.
void relay(engine::Engine& engine, const std::string& address, Bytes record,
           const list::PublicKey& author, uint64_t time_ms, const std::shared_ptr<Visit>& visit,
           const Later& later) {
  const auto standing = std::make_shared<Standing>(Standing{Standing::Kind::wins, time_ms});
  const auto admit = [standing, visit, &author](const types::StateReader& state,
                                                std::vector<Bytes>& ops) -> Result<void> {
    PTWOP_CHECK(types::check_not_blocked(state, author));
    PTWOP_TRY(*standing, types::standing_of(state, ops.front()));
    if (standing->kind == Standing::Kind::wins) return visit ? visit->spend() : Result<void>();
    return fail(Code::exists, "the record changes nothing");
  };
  const auto done = [standing, later](const Result<engine::Written>& written) {
    if (!written && written.error().code != Code::exists) return later.fail(written.error());
    later.result(relay_result(*standing, written ? std::string_view(written->at) : ""));
  };
  engine.write(address, types::owned_type(), {std::move(record)}, {}, done, admit);
}

Result<void> set_blocked(Request& request, std::string_view did, bool blocked) {
  const std::string_view channel = request.channel();
  PTWOP_CHECK(check_channel(channel));
  const auto author = access::parse_did(did);
  if (!author)
    return fail(
        Code::invalid_params,
        "\"author\" must be a did:key (did:key:z6Mk…), such as the \"writer\" of a record.");
  // The engine replaces the time.
  return submit_write(request, {.channel = std::string(channel),
                                .type = &types::owned_type(),
                                .ops = {types::owned_block_op(*author, blocked, 1)}});
}

}  // namespace

// The signature is verified here, so that relayed records take little of the engine's time.
Result<void> owned_relay(Request& request, const OwnedRelayParams& params) {
  const std::string_view name = params.channel;
  PTWOP_CHECK(check_channel(name));
  auto bytes = from_base64url(params.record);
  if (!bytes) return fail(Code::invalid_params, "\"record\" must be base64url without padding.");
  const engine::ChannelRef channel = request.backend.directory->find(name);
  if (!channel) return no_channel(name);
  // A member with the role `send` may relay without a read key, but not for a visitor: the engine
  // then skips `admit`, which applies the limits.
  if (request.visit() || channel->type.load() != &types::owned_type())
    PTWOP_CHECK(channel_to_read(request, types::owned_type()));
  if (bytes->size() > limits::kBatchBytesMax)
    return fail(Code::too_large, fmt::format("The record has {} bytes, and at most {} are allowed.",
                                             bytes->size(), limits::kBatchBytesMax));
  PTWOP_TRY(const types::Record record, types::read_record(*bytes));
  if (!types::is_signed_by(record.author, channel->address, *bytes))
    return fail(Code::not_author,
                fmt::format("The record was not signed for {} by the author that its key names. "
                            "Nothing was written.",
                            channel->address));
  PTWOP_CHECK(check_expressible(record.value));
  PTWOP_CHECK(types::check_signed_time(record.time_ms, request.backend.clock->wall_ms()));
  request.backend.submit([channel, author = record.author, time_ms = record.time_ms,
                          bytes = std::move(*bytes), visit = request.visit(),
                          later = request.later()](engine::Engine& engine) mutable {
    relay(engine, channel->address, std::move(bytes), author, time_ms, visit, later);
  });
  return {};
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
    const auto snapshot = store.as_now();
    if (const auto joined = engine::check_joined(*snapshot, page.channel->number); !joined)
      return later.fail(joined.error());
    auto found = types::blocked_authors(engine::StateView(*snapshot, page.channel->number),
                                        page.after, page.limit + 1);
    if (!found) return later.fail(found.error());
    std::optional<std::string> last;
    if (found->size() > page.limit) {
      found->pop_back();
      last = found->back().author.view();
    }
    std::string out = R"({"entries":[)";
    for (const types::BlockedAuthor& one : *found)
      out += fmt::format(R"({}{{"author":"{}","writer":"{}","time_ms":{}}})",
                         out.back() == '}' ? "," : "", access::did_from(one.author),
                         access::did_from(one.admin), one.time_ms);
    end_page(out, page, last);
    later.result(out);
  });
  return {};
}

}  // namespace ptwop::rpc
