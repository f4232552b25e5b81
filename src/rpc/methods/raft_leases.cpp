// raft.locks and raft.ttl: local reads of the things that expire by a Raft group's clock.
#include <fmt/format.h>

#include <algorithm>

#include "rpc/methods/channels.h"
#include "types/raft.h"
#include "types/sql.h"

namespace ptwop::rpc {
namespace {

uint64_t remaining_ms(uint64_t expires_ms, uint64_t group_ms) {
  return expires_ms - std::min(expires_ms, group_ms);
}

/// Reads the group's clock, then responds on the reader thread with the output of `render(const
/// types::StateReader&, uint64_t group_ms, std::string& out) -> Result<void>`.
template <class Render>
void read_with_group_clock(Request& request, const engine::ChannelRef& channel, Render render) {
  Backend& backend = request.backend;
  backend.submit([later = request.later(AnswerSize::large), channel, &backend,
                  render](engine::Engine& engine) {
    engine.group_status(channel->address, [=, &backend](const Result<engine::GroupStatus>& status) {
      if (!status) return later.fail(status.error());
      backend.read([=, store = backend.store, wall_ms = backend.clock->wall_ms(),
                    group_ms = status->group_ms] {
        std::string object;
        const engine::LatestState state(*store, *channel, wall_ms);
        const Result<void> outcome = render(state, group_ms, object);
        later.answer(outcome, object);
      });
    });
  });
}

}  // namespace

Result<void> raft_locks(Request& request, const RaftLocksParams& params) {
  const types::Type& type = type_among(request, types::sql_type(), types::raft_type());
  PTWOP_TRY(const Page page, page_to_read(request, type, params));
  read_with_group_clock(
      request, page.channel,
      [page](const types::StateReader& state, uint64_t group_ms, std::string& out) -> Result<void> {
        PTWOP_TRY(const auto found, types::list_locks(state, page.after, page.limit));
        out = R"({"entries":[)";
        for (const auto& [name, lock] : found.locks) {
          if (out.back() == '}') out += ',';
          json::Writer(out).object().key("name").string(name);
          out += fmt::format(R"(,"token":{},"ttl_ms":{},"left_ms":{}}})", lock.token, lock.ttl_ms,
                             remaining_ms(lock.expires_ms, group_ms));
        }
        end_page(out, page, found.more ? std::optional(found.locks.back().first) : std::nullopt);
        return {};
      });
  return {};
}

Result<void> raft_ttl(Request& request, const RaftTtlParams& params) {
  const std::string key(params.key);
  PTWOP_CHECK(check_key(key));
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::raft_type()));
  PTWOP_CHECK(check_key_size(key));
  read_with_group_clock(
      request, channel,
      [key](const types::StateReader& state, uint64_t group_ms, std::string& out) -> Result<void> {
        PTWOP_TRY(const auto entry, types::raft_get(state, key));
        if (!entry) return no_key(key);
        out = entry->expires_ms
                  ? fmt::format(R"({{"left_ms":{}}})", remaining_ms(entry->expires_ms, group_ms))
                  : R"({"left_ms":null})";
        return {};
      });
  return {};
}

}  // namespace ptwop::rpc
