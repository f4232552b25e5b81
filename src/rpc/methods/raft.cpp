#include "types/raft.h"

#include <fmt/format.h>

#include "base/json_lazy.h"
#include "base/limits.h"
#include "ipld/dag_json.h"
#include "rpc/methods/batch.h"
#include "rpc/reply.h"
#include "types/sql.h"

namespace ptwop::rpc {
namespace {

using engine::ProposalResult;
using types::RaftStep;
using types::VersionedValue;

/// Returns the time left until `ends` on the Raft group's clock. The lock or key is guaranteed to
/// last that long, regardless of clock skew.
uint64_t left_ms(const ProposalResult& proposal, uint64_t ends) {
  return ends > proposal.group_ms ? ends - proposal.group_ms : 0;
}
uint64_t left_ms(const ProposalResult& proposal) {
  return left_ms(proposal, proposal.outcome.lock.expires_ms);
}

/// Appends `"value":…,"version":…,"time_ms":…`.
Result<void> append_value(std::string& out, const VersionedValue& entry) {
  out += R"("value":)";
  PTWOP_CHECK(ipld::append_json_from_cbor(out, entry.value));
  fmt::format_to(std::back_inserter(out), R"(,"version":{},"time_ms":{})", entry.version,
                 entry.time_ms);
  return {};
}

/// Returns a callback that responds with a proposal's error, or with its result as formatted by
/// `render(const ProposalResult&, std::string& out) -> Result<void>`.
template <class Render>
engine::Done<ProposalResult> respond_with(const Later& later, Render render) {
  return [later, render](const Result<ProposalResult>& outcome) {
    if (!outcome) return later.fail(outcome.error());
    std::string object;
    const Result<void> rendered = render(*outcome, object);
    later.answer(rendered, object);
  };
}

/// Proposes `op` to the channel's Raft group and responds through `render`. `type` is the required
/// channel type, or null for an operation that both `raft` and `sql` channels support.
template <class Render>
Result<void> submit(Request& request, const types::Type* type, Result<Bytes> op,
                    uint64_t timeout_ms, Render render) {
  request.backend.submit(
      [channel = std::string(request.channel()), type, op = std::move(op), timeout_ms,
       done = respond_with(request.later(AnswerSize::large), render)](engine::Engine& engine) {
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
    if (put[2] && !put[2]->is(json::Kind::null)) {
      if (!put[2]->is(json::Kind::integer) || put[2]->integer < 1)
        return fail(Code::invalid_params, "\"ttl_ms\" must be a positive integer.");
      out.ttl_ms = static_cast<uint64_t>(put[2]->integer);
    }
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
      return fail(parsed.error().code, fmt::format("Step {} of \"{}\": {}", out.size() + 1, branch,
                                                   parsed.error().message));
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
        fmt::format(
            "A transaction may have at most {} conditions, as many steps, and {} bytes: split it.",
            types::kRaftStepsMax, limits::kBatchBytesMax));
  return op;
}

Result<void> append_result(std::string& out, const ProposalResult& proposal, const RaftStep& step,
                           const VersionedValue& result) {
  if (step.kind == RaftStep::Kind::get && result.version == 0) {
    out += "null";
  } else if (step.kind == RaftStep::Kind::get) {
    if (result.value.empty())
      return fail(Code::too_large,
                  "This request was already applied, but the values that it read were too large to "
                  "keep for a retry. Read them again.");
    out += '{';
    PTWOP_CHECK(append_value(out, result));
    if (result.expires_ms)
      out += fmt::format(R"(,"left_ms":{})", left_ms(proposal, result.expires_ms));
    out += '}';
  } else if (step.kind == RaftStep::Kind::put) {
    out += fmt::format(R"({{"version":{}}})", result.version);
  } else {
    out += result.version ? R"({"deleted":true})" : R"({"deleted":false})";
  }
  return {};
}

/// Submits a single put or delete, which is conditional if the request has `if_version`.
template <class Params, class Render>
Result<void> submit_step(Request& request, const Params& params, RaftStep step, Render render) {
  PTWOP_CHECK(check_channel(request.channel()));
  PTWOP_CHECK(check_key(step.key));
  PTWOP_CHECK(check_request_id(params.request));
  const std::string key = step.key;
  types::RaftTxn txn;
  if (params.if_version) {
    if (*params.if_version < 0)
      return fail(Code::invalid_params,
                  "\"if_version\" must be a \"version\" from an earlier read, or 0.");
    txn.conditions.emplace_back(key, static_cast<uint64_t>(*params.if_version));
    txn.otherwise.push_back({.key = key});
  }
  txn.then.push_back(std::move(step));
  return submit(request, &types::raft_type(), txn_op(params.request.value_or(""), txn),
                params.timeout_ms,
                [key, render](const ProposalResult& proposal, std::string& out) -> Result<void> {
                  const auto& results = proposal.outcome.results;
                  if (results.empty()) return fail(Code::internal, "a step has no outcome");
                  if (!proposal.outcome.held) return other_version(key, results[0].version);
                  return render(proposal, results[0], out);
                });
}

Result<void> render_key(const types::StateReader& state, std::string_view key, std::string& out) {
  PTWOP_TRY(const auto entry, types::raft_get(state, key));
  if (!entry) return no_key(key);
  out += '{';
  PTWOP_CHECK(append_value(out, *entry));
  out += '}';
  return {};
}

Result<void> render_page(const types::StateReader& state, const Page& page, std::string& out) {
  PTWOP_TRY(const auto found,
            types::raft_list(state, page.prefix, page.after, page.limit, page.reverse));
  out += R"({"entries":[)";
  for (const auto& [key, entry] : found.entries) {
    if (out.back() == '}') out += ',';
    json::Writer(out).object().key("key").string(key).key("value");
    PTWOP_CHECK(ipld::append_json_from_cbor(out, entry.value));
    out += fmt::format(R"(,"version":{}}})", entry.version);
  }
  end_page(out, page, found.more ? std::optional(found.entries.back().first) : std::nullopt);
  return {};
}

/// Linearizable read. Waits for a read barrier, then responds with the output of `render(const
/// types::StateReader&, std::string& out) -> Result<void>`. A `point` read is first tried from
/// memory on the engine thread; everything else runs on the reader thread.
template <class Render>
void read_linearizable(Request& request, const engine::ChannelRef& channel, uint64_t timeout_ms,
                       bool point, Render render) {
  Backend& backend = request.backend;
  backend.submit([later = request.later(AnswerSize::large), channel, timeout_ms, &backend, point,
                  render](engine::Engine& engine) {
    engine.read_barrier(
        channel->address, timeout_ms, [=, &backend](const Result<std::string>& barrier) {
          if (!barrier) return later.fail(barrier.error());
          const auto read = [=, store = backend.store,
                             wall_ms = backend.clock->wall_ms()](engine::ReadMode mode) {
            std::string object;
            const engine::LatestState state(*store, *channel, wall_ms, mode);
            const Result<void> outcome = render(state, object);
            const bool more = !outcome && outcome.error().code == Code::overloaded;
            if (!more || mode == engine::ReadMode::any) later.answer(outcome, object);
            return !more;
          };
          if (!point || !read(engine::ReadMode::memory))
            backend.read([read] { read(engine::ReadMode::any); });
        });
  });
}

template <class Params>
Result<void> set_voter(Request& request, const Params& params, engine::VoterChange how) {
  PTWOP_CHECK(check_channel(request.channel()));
  // A restored daemon that adds itself forces a new group.
  const bool may_resume =
      how == engine::VoterChange::add && !params.force && params.id == request.backend.identity;
  const auto done = done_at(request.later());
  request.backend.submit([channel = std::string(request.channel()), id = std::string(params.id),
                          how, timeout_ms = params.timeout_ms, may_resume,
                          done](engine::Engine& engine) {
    if (!may_resume) return engine.set_voter(channel, id, how, timeout_ms, done);
    engine.check_resuming(channel, [=, &engine](const Result<std::optional<Loss>>& loss) {
      const auto may = loss ? refuse_loss(*loss, false) : loss.error();
      may ? engine.set_voter(channel, id, how, timeout_ms, done) : done(may.error());
    });
  });
  return {};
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
  RaftStep step{RaftStep::Kind::put, std::string(params.key), value, 0};
  if (params.ttl_ms) {
    if (*params.ttl_ms < 1)
      return fail(Code::invalid_params, "\"ttl_ms\" must be a positive integer.");
    step.ttl_ms = static_cast<uint64_t>(*params.ttl_ms);
  }
  return submit_step(
      request, params, std::move(step),
      [](const ProposalResult& proposal, const VersionedValue& put, std::string& out) {
        out = fmt::format(R"({{"version":{},"at":"{}"}})", put.version, proposal.at);
        return Result<void>();
      });
}

Result<void> raft_del(Request& request, const RaftDelParams& params) {
  const std::string key(params.key);
  return submit_step(request, params, {RaftStep::Kind::del, key, {}, 0},
                     [key](const ProposalResult& proposal, const VersionedValue& del,
                           std::string& out) -> Result<void> {
                       if (del.version == 0) return no_key(key);
                       out = fmt::format(R"({{"at":"{}"}})", proposal.at);
                       return {};
                     });
}

Result<void> raft_get(Request& request, const RaftGetParams& params) {
  const std::string_view key = params.key;
  PTWOP_CHECK(check_key(key));
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::raft_type()));
  PTWOP_CHECK(check_key_size(key));
  if (params.stale) return read_point(request, channel, key, render_key);
  read_linearizable(request, channel, params.timeout_ms, true,
                    [key = std::string(key)](const types::StateReader& state, std::string& out) {
                      return render_key(state, key, out);
                    });
  return {};
}

Result<void> raft_list(Request& request, const RaftListParams& params) {
  PTWOP_TRY(const Page page, page_to_read(request, types::raft_type(), params));
  const auto render = [page](const types::StateReader& state, std::string& out) {
    return render_page(state, page, out);
  };
  if (params.stale)
    read_scan(request, page.channel, render);
  else
    read_linearizable(request, page.channel, params.timeout_ms, false, render);
  return {};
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
      [txn = std::move(txn)](const ProposalResult& proposal, std::string& out) -> Result<void> {
        const auto& steps = proposal.outcome.held ? txn.then : txn.otherwise;
        const auto& results = proposal.outcome.results;
        out = fmt::format(R"({{"held":{},"results":[)", proposal.outcome.held);
        for (size_t i = 0; i < results.size() && i < steps.size(); ++i) {
          if (i) out += ',';
          PTWOP_CHECK(append_result(out, proposal, steps[i], results[i]));
        }
        out += fmt::format(R"(],"at":"{}"}})", proposal.at);
        return {};
      });
}

Result<void> raft_lock(Request& request, const RaftLockParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_key(params.name, "name"));
  PTWOP_CHECK(check_request_id(params.request));
  const auto render = [](const ProposalResult& proposal, std::string& out) -> Result<void> {
    const uint64_t left = left_ms(proposal);
    if (!proposal.outcome.held)
      return Error{Code::lock_held, "Another client holds the lock. Wait, or try again later.",
                   fmt::format(R"("left_ms":{})", left)};
    out = fmt::format(R"({{"token":{},"left_ms":{},"at":"{}"}})", proposal.outcome.lock.token, left,
                      proposal.at);
    return {};
  };
  request.backend.submit([channel = std::string(params.channel), name = std::string(params.name),
                          ttl_ms = static_cast<uint64_t>(params.ttl_ms),
                          wait_ms = static_cast<uint64_t>(params.wait_ms),
                          id = std::string(params.request.value_or("")),
                          timeout_ms = params.timeout_ms, later = request.later(AnswerSize::waits),
                          render](engine::Engine& engine) {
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
      params.timeout_ms, [](const ProposalResult& proposal, std::string& out) -> Result<void> {
        PTWOP_CHECK(check_lock_held(proposal));
        out = fmt::format(R"({{"left_ms":{},"at":"{}"}})", left_ms(proposal), proposal.at);
        return {};
      });
}

Result<void> raft_unlock(Request& request, const RaftUnlockParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_key(params.name, "name"));
  return submit(
      request, nullptr, types::unlock_op(params.name, static_cast<uint64_t>(params.token)),
      params.timeout_ms, [](const ProposalResult& proposal, std::string& out) -> Result<void> {
        PTWOP_CHECK(check_lock_held(proposal));
        out = fmt::format(R"({{"at":"{}"}})", proposal.at);
        return {};
      });
}

Result<void> raft_add(Request& request, const RaftAddParams& params) {
  return set_voter(request, params, engine::VoterChange::add);
}
Result<void> raft_remove(Request& request, const RaftRemoveParams& params) {
  return set_voter(request, params,
                   params.force ? engine::VoterChange::force_remove : engine::VoterChange::remove);
}

Result<void> raft_aside(Request& request, const RaftAsideParams& params) {
  const types::Type& type = type_among(request, types::sql_type(), types::raft_type());
  PTWOP_TRY(const Page page, page_to_read(request, type, params));
  request.backend.submit([page, later = request.later(AnswerSize::large)](engine::Engine& engine) {
    engine.discarded_writes(
        page.channel->address, page.after.value_or(""), page.limit,
        [page, later](const Result<engine::DiscardedWrites>& found) {
          if (!found) return later.fail(found.error());
          std::string out = R"({"entries":[)";
          Result<void> outcome;
          for (const auto& [key, value] : found->entries) {
            if (out.back() == '}') out += ',';
            json::Writer(out).object().key("key").string(key);
            if (value) out += R"(,"value":)";
            if (value && outcome) outcome = ipld::append_json_from_cbor(out, *value);
            out += '}';
          }
          end_page(out, page,
                   found->more ? std::optional(found->entries.back().first) : std::nullopt);
          later.answer(outcome, out);
        });
  });
  return {};
}

}  // namespace ptwop::rpc
