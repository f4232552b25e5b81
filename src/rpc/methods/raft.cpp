#include "types/raft.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/json_lazy.h"
#include "base/limits.h"
#include "ipld/dag_json.h"
#include "rpc/methods/batch.h"
#include "rpc/methods/reads.h"
#include "types/sql.h"

namespace ptwop::rpc {
namespace {

using engine::Engine;
using engine::ProposalResult;
using types::RaftStep;
using types::VersionedValue;

/// Returns the time left until `ends` on the Raft group's clock. The lock or key is guaranteed to
/// last that long, regardless of clock skew.
uint64_t left_ms(uint64_t ends, uint64_t group_ms) { return ends - std::min(ends, group_ms); }
uint64_t left_ms(const ProposalResult& proposal) {
  return left_ms(proposal.outcome.lock.expires_ms, proposal.group_ms);
}

Result<void> write_versioned(EntryWriter& w, const VersionedValue& entry) {
  PTWOP_CHECK(w.cbor("value", entry.value));
  w.members("version", entry.version, "time_ms", entry.time_ms);
  return {};
}

/// Returns a callback that responds with a proposal's error, or with the members that
/// `render(const ProposalResult&, EntryWriter&) -> Result<void>` writes and the position token.
template <class Render>
engine::Done<ProposalResult> respond_with(const Later& later, Render render) {
  return [later, render](const Result<ProposalResult>& proposal) {
    if (!proposal) return later.fail(proposal.error());
    later.answer(render_object([&](EntryWriter& w) -> Result<void> {
      PTWOP_CHECK(render(*proposal, w));
      w.members("at", proposal->at);
      return {};
    }));
  };
}

/// Proposes `op` to the channel's Raft group and responds through `render`. `type` is the required
/// channel type, or null for an operation that both `raft` and `sql` channels support.
template <class Render>
Result<void> submit(Request& request, const types::Type* type, Result<Bytes> op,
                    uint64_t timeout_ms, Render render) {
  request.backend.submit(
      [channel = std::string(request.channel()), type, op = std::move(op), timeout_ms,
       done = respond_with(request.later(AnswerSize::large), render)](Engine& engine) {
        engine.propose(channel, type, op, timeout_ms, done);
      });
  return {};
}

/// Parses one element of a transaction's `then` or `else` list.
Result<RaftStep> step_from(const json::Value& step) {
  PTWOP_TRY(const auto either, one_member(step, {"put", "del", "get"}));
  RaftStep out;
  if (either[0]) {
    out.kind = RaftStep::Kind::put;
    PTWOP_TRY(const auto put, members(*either[0], {"key", "value", "ttl_ms"}));
    PTWOP_TRY(out.key, op_key("key", put[0]));
    if (!put[1]) return fail(Code::invalid_params, "A \"put\" needs a \"value\".");
    PTWOP_TRY(out.value, ipld::cbor_from_json(*put[1]));
    PTWOP_TRY(out.ttl_ms, ttl_from(optional_integer(put[2])));
  } else {
    out.kind = either[1] ? RaftStep::Kind::del : RaftStep::Kind::get;
    PTWOP_TRY(const auto its, members(either[1] ? *either[1] : *either[2], {"key"}));
    PTWOP_TRY(out.key, op_key("key", its[0]));
  }
  return out;
}

Result<std::vector<RaftStep>> steps_from(std::string_view branch, const json::Value& steps) {
  std::vector<RaftStep> out;
  for (const json::Value& step : json::Items(steps)) {
    auto parsed = step_from(step);
    if (!parsed)
      return fail(parsed.error().code, "Step {} of \"{}\": {}", out.size() + 1, branch,
                  parsed.error().message);
    out.push_back(std::move(*parsed));
  }
  return out;
}

/// Encodes `txn` as an operation. Error: too_large, if a key, a value or the transaction is too
/// big.
Result<Bytes> txn_op(std::string_view request, const types::RaftTxn& txn) {
  for (const auto& [key, version] : txn.conditions) PTWOP_CHECK(check_key_size(key));
  for (const auto* steps : {&txn.then, &txn.otherwise})
    for (const RaftStep& step : *steps) {
      PTWOP_CHECK(check_key_size(step.key));
      PTWOP_CHECK(check_value_size(step.value));
    }
  Bytes op = types::raft_txn_op(request, txn);
  if (std::max({txn.then.size(), txn.otherwise.size(), txn.conditions.size()}) >
          types::kRaftStepsMax ||
      op.size() > limits::kBatchBytesMax)
    return fail(
        Code::too_large,
        "A transaction may have at most {} conditions, as many steps, and {} bytes: split it.",
        types::kRaftStepsMax, limits::kBatchBytesMax);
  return op;
}

Result<void> write_step_result(EntryWriter& w, const RaftStep& step, const VersionedValue& result,
                               uint64_t group_ms) {
  if (step.kind == RaftStep::Kind::put) {
    w.object_of("version", result.version);
  } else if (step.kind == RaftStep::Kind::del) {
    w.object_of("deleted", result.version != 0);
  } else if (result.version == 0) {
    w.null();
  } else {
    if (result.value.empty())
      return fail(Code::too_large,
                  "This request was already applied, but the values that it read were too large to "
                  "keep for a retry. Read them again.");
    w.object();
    PTWOP_CHECK(write_versioned(w, result));
    if (result.expires_ms) w.members("left_ms", left_ms(result.expires_ms, group_ms));
    w.end_object();
  }
  return {};
}

/// Submits a single put or delete, which is conditional if the request has `if_version`.
template <class Params>
Result<void> submit_step(Request& request, const Params& params, RaftStep step) {
  PTWOP_CHECK(check_channel(request.channel()));
  PTWOP_CHECK(check_key(step.key));
  PTWOP_CHECK(check_request_id(params.request));
  const std::string key = step.key;
  types::RaftTxn txn;
  if (params.if_version) {
    PTWOP_TRY(const uint64_t version, version_from(*params.if_version));
    txn.conditions.emplace_back(key, version);
    txn.otherwise.push_back({.key = key});
  }
  const auto render = [key, is_put = step.kind == RaftStep::Kind::put](
                          const ProposalResult& proposal, EntryWriter& w) -> Result<void> {
    if (proposal.outcome.results.empty()) return fail(Code::internal, "a step has no outcome");
    const uint64_t version = proposal.outcome.results[0].version;
    if (!proposal.outcome.held) return other_version(key, version);
    if (!is_put && version == 0) return no_key(key);
    if (is_put) w.members("version", version);
    return {};
  };
  txn.then.push_back(std::move(step));
  return submit(request, &types::raft_type(), txn_op(params.request.value_or(""), txn),
                params.timeout_ms, render);
}

Result<void> render_key(std::string_view key, const ReadView& view, EntryWriter& w) {
  PTWOP_TRY(const auto entry, types::raft_get(view.state, key));
  return entry ? write_versioned(w, *entry) : no_key(key);
}

Result<void> render_keys(const Page& page, const ReadView& view, EntryWriter& w) {
  PTWOP_TRY(const auto found,
            types::raft_list(view.state, page.prefix, page.after, page.limit, page.reverse));
  w.key("entries").array();
  for (const auto& [key, entry] : found.entries) {
    w.object().members("key", key);
    PTWOP_CHECK(w.cbor("value", entry.value));
    w.members("version", entry.version).end_object();
  }
  end_page(w, page, found.more ? std::optional(found.entries.back().first) : std::nullopt);
  return {};
}

Result<void> render_ttl(std::string_view key, uint64_t group_ms, const ReadView& view,
                        EntryWriter& w) {
  PTWOP_TRY(const auto entry, types::raft_get(view.state, key));
  if (!entry) return no_key(key);
  w.key("left_ms");
  entry->expires_ms ? w.number(left_ms(entry->expires_ms, group_ms)) : w.null();
  return {};
}

Result<void> render_locks(const Page& page, uint64_t group_ms, const ReadView& view,
                          EntryWriter& w) {
  PTWOP_TRY(const auto found, types::list_locks(view.state, page.after, page.limit));
  w.key("entries").array();
  for (const auto& [name, lock] : found.locks)
    w.object_of("name", name, "token", lock.token, "ttl_ms", lock.ttl_ms, "left_ms",
                left_ms(lock.expires_ms, group_ms));
  end_page(w, page, found.more ? std::optional(found.locks.back().first) : std::nullopt);
  return {};
}

Result<void> write_discarded(EntryWriter& w,
                             const std::pair<std::string, std::optional<Bytes>>& entry) {
  w.members("key", entry.first);
  return entry.second ? w.cbor("value", *entry.second) : Result<void>();
}

/// Linearizable read. Waits for a read barrier, then responds with the output of `render`. A
/// `point` read is first tried from memory on the engine thread; everything else runs on the reader
/// thread.
Result<void> read_linearizable(Request& request, const engine::ChannelRef& channel,
                               uint64_t timeout_ms, bool point, const RenderView& render) {
  Backend& backend = request.backend;
  backend.submit([=, &backend, later = request.later(AnswerSize::large)](Engine& engine) {
    engine.read_barrier(channel->address, timeout_ms, [=, &backend](const auto& barrier) {
      if (!barrier) return later.fail(barrier.error());
      const uint64_t wall_ms = backend.clock->wall_ms();
      if (point) {
        const auto read =
            render_latest(backend, *channel, wall_ms, render, engine::ReadMode::memory);
        if (read || read.error().code != Code::overloaded) return later.answer(read);
      }
      backend.read(
          [=, &backend] { later.answer(render_latest(backend, *channel, wall_ms, render)); });
    });
  });
  return {};
}

/// Reads the group's clock, then responds on the reader thread with the output of `render`, a
/// RenderView that takes that time first.
template <class Render>
Result<void> read_with_group_clock(Request& request, const engine::ChannelRef& channel,
                                   Render render) {
  Backend& backend = request.backend;
  backend.submit([=, &backend, later = request.later(AnswerSize::large)](Engine& engine) {
    engine.group_status(channel->address, [=, &backend](const Result<engine::GroupStatus>& status) {
      if (!status) return later.fail(status.error());
      backend.read([=, &backend, wall_ms = backend.clock->wall_ms(), group_ms = status->group_ms] {
        later.answer(render_latest(backend, *channel, wall_ms, std::bind_front(render, group_ms)));
      });
    });
  });
  return {};
}

/// Like page_to_read(), for a `raft` or `sql` channel.
Result<Page> group_page_to_read(const Request& request, const PageParams& params) {
  const engine::ChannelRef channel = request.backend.directory->find(request.channel());
  const bool is_sql = channel && channel->type.load() == &types::sql_type();
  return page_to_read(request, is_sql ? types::sql_type() : types::raft_type(), params);
}

template <class Params>
Result<void> set_voter(Request& request, const Params& params, engine::VoterChange how) {
  // A restored daemon that adds itself forces a new group.
  const bool may_resume =
      how == engine::VoterChange::add && !params.force && params.id == request.backend.identity;
  return with_channel(request, [id = std::string(params.id), how, timeout_ms = params.timeout_ms,
                                may_resume](Engine& engine, const ChannelCall& call) {
    const auto done = done_at(call.later);
    if (!may_resume) return engine.set_voter(call.channel, id, how, timeout_ms, done);
    engine.check_resuming(call.channel, [=, &engine](const Result<std::optional<Loss>>& loss) {
      const auto may = loss ? refuse_loss(*loss, false) : loss.error();
      may ? engine.set_voter(call.channel, id, how, timeout_ms, done) : done(may.error());
    });
  });
}

/// Fails with not_holder if the caller no longer held the lock.
Result<void> check_lock_held(const ProposalResult& proposal) {
  if (proposal.outcome.held) return {};
  return fail(
      Code::not_holder,
      "You no longer hold the lock. It expired or was released, and another client may hold it.");
}

}  // namespace

Result<void> raft_put(Request& request, const RaftPutParams& params) {
  PTWOP_TRY(const Bytes value, ipld::cbor_from_json(params.value));
  PTWOP_TRY(const uint64_t ttl_ms, ttl_from(params.ttl_ms));
  return submit_step(request, params,
                     {RaftStep::Kind::put, std::string(params.key), value, ttl_ms});
}

Result<void> raft_del(Request& request, const RaftDelParams& params) {
  return submit_step(request, params, {RaftStep::Kind::del, std::string(params.key), {}, 0});
}

Result<void> raft_get(Request& request, const RaftGetParams& params) {
  const std::string_view key = params.key;
  PTWOP_CHECK(check_key(key));
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::raft_type()));
  PTWOP_CHECK(check_key_size(key));
  if (params.stale) return read_point(request, channel, key, render_key);
  return read_linearizable(request, channel, params.timeout_ms, true,
                           std::bind_front(render_key, std::string(key)));
}

Result<void> raft_ttl(Request& request, const RaftTtlParams& params) {
  const std::string key(params.key);
  PTWOP_CHECK(check_key(key));
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::raft_type()));
  PTWOP_CHECK(check_key_size(key));
  return read_with_group_clock(request, channel, std::bind_front(render_ttl, key));
}

Result<void> raft_list(Request& request, const RaftListParams& params) {
  PTWOP_TRY(const Page page, page_to_read(request, types::raft_type(), params));
  const auto render = std::bind_front(render_keys, page);
  if (params.stale) return read_scan(request, page.channel, render);
  return read_linearizable(request, page.channel, params.timeout_ms, false, render);
}

Result<void> raft_txn(Request& request, const RaftTxnParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_request_id(params.request));
  types::RaftTxn txn;
  for (const json::Value& condition : json::Items(params.if_)) {
    PTWOP_TRY(const auto its, members(condition, {"key", "version"}));
    PTWOP_TRY(const auto key, op_key("key", its[0]));
    if (!its[1] || !its[1]->is(json::Kind::integer) || its[1]->integer < 0)
      return fail(Code::invalid_params,
                  "A condition needs a \"version\" from an earlier read, or 0.");
    txn.conditions.emplace_back(key, static_cast<uint64_t>(its[1]->integer));
  }
  PTWOP_TRY(txn.then, steps_from("then", params.then));
  if (params.else_) {
    PTWOP_TRY(txn.otherwise, steps_from("else", *params.else_));
  }
  auto op = txn_op(params.request.value_or(""), txn);
  return submit(
      request, &types::raft_type(), std::move(op), params.timeout_ms,
      [txn = std::move(txn)](const ProposalResult& proposal, EntryWriter& w) -> Result<void> {
        const auto& steps = proposal.outcome.held ? txn.then : txn.otherwise;
        const auto& results = proposal.outcome.results;
        w.members("held", proposal.outcome.held).key("results").array();
        for (size_t i = 0; i < results.size() && i < steps.size(); ++i)
          PTWOP_CHECK(write_step_result(w, steps[i], results[i], proposal.group_ms));
        w.end_array();
        return {};
      });
}

Result<void> raft_lock(Request& request, const RaftLockParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_key(params.name, "name"));
  PTWOP_CHECK(check_request_id(params.request));
  const auto render = [](const ProposalResult& proposal, EntryWriter& w) -> Result<void> {
    const uint64_t left = left_ms(proposal);
    if (!proposal.outcome.held)
      return Error{Code::lock_held, "Another client holds the lock. Wait, or try again later.",
                   fmt::format(R"("left_ms":{})", left)};
    w.members("token", proposal.outcome.lock.token, "left_ms", left);
    return {};
  };
  request.backend.submit([channel = std::string(params.channel), name = std::string(params.name),
                          ttl_ms = static_cast<uint64_t>(params.ttl_ms),
                          wait_ms = static_cast<uint64_t>(params.wait_ms),
                          id = std::string(params.request.value_or("")),
                          timeout_ms = params.timeout_ms, later = request.later(AnswerSize::waits),
                          render](Engine& engine) {
    engine.lock(channel, name, id, ttl_ms, wait_ms, timeout_ms, respond_with(later, render),
                [later] { return later.left(); });
  });
  return {};
}

Result<void> raft_renew(Request& request, const RaftRenewParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_key(params.name, "name"));
  const auto ttl_ms = static_cast<uint64_t>(params.ttl_ms.value_or(0));
  return submit(
      request, nullptr, types::renew_op(params.name, static_cast<uint64_t>(params.token), ttl_ms),
      params.timeout_ms, [](const ProposalResult& proposal, EntryWriter& w) -> Result<void> {
        PTWOP_CHECK(check_lock_held(proposal));
        w.members("left_ms", left_ms(proposal));
        return {};
      });
}

Result<void> raft_unlock(Request& request, const RaftUnlockParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_key(params.name, "name"));
  return submit(
      request, nullptr, types::unlock_op(params.name, static_cast<uint64_t>(params.token)),
      params.timeout_ms,
      [](const ProposalResult& proposal, EntryWriter&) { return check_lock_held(proposal); });
}

Result<void> raft_locks(Request& request, const RaftLocksParams& params) {
  PTWOP_TRY(const Page page, group_page_to_read(request, params));
  return read_with_group_clock(request, page.channel, std::bind_front(render_locks, page));
}

Result<void> raft_add(Request& request, const RaftAddParams& params) {
  return set_voter(request, params, engine::VoterChange::add);
}
Result<void> raft_remove(Request& request, const RaftRemoveParams& params) {
  return set_voter(request, params,
                   params.force ? engine::VoterChange::force_remove : engine::VoterChange::remove);
}

Result<void> raft_aside(Request& request, const RaftAsideParams& params) {
  PTWOP_TRY(const Page page, group_page_to_read(request, params));
  const auto respond = [page, later = request.later(AnswerSize::large)](const auto& found) {
    if (!found) return later.fail(found.error());
    const auto next = found->more ? std::optional(found->entries.back().first) : std::nullopt;
    later.answer(render_object([&](EntryWriter& w) {
      return write_page(w, page, found->entries, next, write_discarded);
    }));
  };
  request.backend.submit([page, respond](Engine& engine) {
    engine.discarded_writes(page.channel->address, page.after.value_or(""), page.limit, respond);
  });
  return {};
}

}  // namespace ptwop::rpc
