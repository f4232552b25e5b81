// raft.restore: forces a new Raft group for a channel, for one partition, or for all of them.
// raft.dismiss: deletes what that has discarded.
// raft.confirm: lets voters continue whose data folders were only moved.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "rpc/methods/channels.h"
#include "rpc/methods/work.h"

namespace ptwop::rpc {
namespace {

struct RestoreResult {
  std::string at;         ///< The group's position token.
  bool replaced = false;  ///< False if the group had a quorum.
};

struct RestoreOptions {
  uint64_t timeout_ms = 0;
  std::optional<list::PublicKey> from;
  bool force = false;
};

/// Forces a new group, unless that would replace a better copy. Call on the engine thread.
void force_if_best(engine::Engine& engine, const engine::GroupRef& of,
                   const RestoreOptions& options, const engine::Done<RestoreResult>& done) {
  const auto force = [=, &engine](const Result<std::optional<Loss>>& loss) {
    if (const auto may = loss ? refuse_loss(*loss, options.force) : loss.error(); !may)
      return done(may.error());
    engine.force_new_group(of, [done](const Result<std::string>& at) {
      at ? done(RestoreResult{*at, true}) : done(at.error());
    });
  };
  if (options.force && !options.from) return force(std::optional<Loss>());
  engine.check_forcing(of, options.from, force);
}

/// The same, unless the old group reaches a quorum in time.
void restore_if_lost(Backend& backend, engine::Engine& engine, const engine::GroupRef& of,
                     const RestoreOptions& options, const engine::Done<RestoreResult>& done) {
  engine.read_barrier(of, options.timeout_ms, [=, &backend](const Result<std::string>& barrier) {
    if (barrier) return done(RestoreResult{*barrier, false});
    if (barrier.error().code != Code::no_majority) return done(barrier.error());
    backend.submit([=](engine::Engine& now) { force_if_best(now, of, options, done); });
  });
}

struct PartitionOutcome {
  std::string name;
  std::string_view outcome;
  std::string why;
};

PartitionOutcome outcome_of(std::string name, const Result<RestoreResult>& result) {
  if (!result) return {std::move(name), "failed", result.error().message};
  return {std::move(name), result->replaced ? "restored" : "has_quorum", ""};
}

/// A partition without a local copy is not probed, because that would fetch it.
PartitionOutcome outcome_of_remote(const engine::PartitionStatus& one) {
  if (one.reached)
    return {one.name, "remote",
            "this daemon has no copy, but is connected to one of its voters; if it cannot be "
            "written, run this command there"};
  return {one.name, "failed",
          fmt::format("this daemon has no copy and reaches none of its voters ({}); run this "
                      "command on a daemon that has a copy, or delete the partition with sql.place "
                      "drop=true",
                      fmt::join(one.voters, ", "))};
}

std::string render_outcomes(const std::string& at, const std::vector<PartitionOutcome>& outcomes) {
  std::string out;
  json::Writer w(out);
  w.object().key("at").string(at).key("ok");
  w.boolean(std::ranges::count(outcomes, "failed", &PartitionOutcome::outcome) == 0);
  w.key("partitions").array();
  for (const PartitionOutcome& one : outcomes)
    w.object_of("partition", one.name, "outcome", one.outcome, "why", json::or_null(one.why));
  w.end_array().end_object();
  return out;
}

/// Restores the main group first, because it records which partitions exist, and then all local
/// partitions in parallel. Blocks, so call it on the files thread.
Result<std::string> restore_all(Backend& backend, const std::string& channel,
                                const RestoreOptions& options) {
  const Shown shown(backend, "raft.restore");
  PTWOP_TRY(const RestoreResult main,
            ask_engine<RestoreResult>(backend, [=, &backend](engine::Engine& engine, auto done) {
              restore_if_lost(backend, engine, channel, options, done);
            }));
  PTWOP_TRY(const auto partitions,
            ask_engine<std::vector<engine::PartitionStatus>>(backend, &engine::Engine::partitions,
                                                             channel, "", SIZE_MAX));
  std::vector<std::string> local;
  for (const engine::PartitionStatus& one : partitions)
    if (one.group) local.push_back(one.name);
  const auto answers = std::make_shared<Answers<RestoreResult>>(local.size());
  backend.submit([=, &backend](engine::Engine& engine) {
    for (size_t i = 0; i < local.size(); ++i)
      restore_if_lost(backend, engine, {channel, local[i]}, options,
                      [answers, i](const Result<RestoreResult>& one) { answers->bring(i, one); });
  });
  PTWOP_TRY(const auto results, answers->wait(backend.ending));
  std::vector<PartitionOutcome> outcomes{outcome_of("main", main)};
  auto result = results.begin();
  for (const engine::PartitionStatus& one : partitions)
    outcomes.push_back(one.group ? outcome_of(one.name, **result++) : outcome_of_remote(one));
  return render_outcomes(main.at, outcomes);
}

/// Confirms all channels in parallel. Blocks, so call it on the files thread.
Result<std::string> confirm_all(Backend& backend, uint64_t timeout_ms) {
  const Shown shown(backend, "raft.confirm");
  std::vector<std::string> names;
  for (const auto& [name, channel] : backend.directory->all())
    if (channel->has(types::Feature::consensus)) names.push_back(name);
  const auto answers = std::make_shared<Answers<bool>>(names.size());
  backend.submit([=](engine::Engine& engine) {
    for (size_t i = 0; i < names.size(); ++i)
      engine.confirm_move(names[i], timeout_ms,
                          [answers, i](const Result<bool>& one) { answers->bring(i, one); });
  });
  PTWOP_TRY(const auto results, answers->wait(backend.ending));
  std::string out;
  json::Writer w(out);
  w.object().key("ok");
  w.boolean(std::ranges::all_of(results, [](const auto& one) { return one->ok(); }));
  w.key("channels").array();
  for (size_t i = 0; i < names.size(); ++i) {
    const Result<bool>& one = *results[i];
    if (one && !*one) continue;
    const std::string why = one ? "" : one.error().message;
    w.object_of("channel", names[i], "outcome", one ? std::string_view("confirmed") : "failed",
                "why", json::or_null(why));
  }
  w.end_array().end_object();
  return out;
}

}  // namespace

Result<void> raft_confirm(Request& request, const RaftConfirmParams& params) {
  return run_job(request, confirm_all, static_cast<uint64_t>(params.timeout_ms));
}

Result<void> raft_restore(Request& request, const RaftRestoreParams& params) {
  const std::string channel(params.channel);
  PTWOP_CHECK(check_channel(channel));
  Backend& backend = request.backend;
  RestoreOptions options{.timeout_ms = static_cast<uint64_t>(params.timeout_ms),
                         .force = params.force};
  if (params.from) {
    PTWOP_TRY(options.from, access::key_from_did(*params.from));
  }
  const std::string partition(params.partition == "main" ? "" : params.partition.value_or(""));
  if (partition == "*") {
    backend.work([=, &backend, later = request.later(AnswerSize::large)] {
      later.answer(restore_all(backend, channel, options));
    });
    return {};
  }
  const auto respond = [later = request.later()](const Result<RestoreResult>& result) {
    if (!result) return later.fail(result.error());
    if (!result->replaced)
      return later.fail(
          fail(Code::invalid_params,
               "The group still has a quorum and needs no restore: nothing was changed."));
    later.result(json::object_text("at", result->at));
  };
  backend.submit([=, &backend](engine::Engine& engine) {
    restore_if_lost(backend, engine, {channel, partition}, options, respond);
  });
  return {};
}

Result<void> raft_dismiss(Request& request, const RaftDismissParams&) {
  const auto render = [](json::Writer& w, bool) { w.key("dismissed").boolean(true); };
  return with_channel(request, [render](engine::Engine& engine, const ChannelCall& call) {
    engine.dismiss_discarded(call.channel, call.later.done<bool>(render));
  });
}

}  // namespace ptwop::rpc
