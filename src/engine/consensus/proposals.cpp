#include "engine/consensus/proposals.h"

#include <algorithm>
#include <set>

#include "access/body.h"
#include "access/identity.h"
#include "base/limits.h"
#include "base/mutant.h"
#include "engine/consensus/assessment.h"

namespace ptwop::engine {
namespace {

constexpr size_t kBatchBytes = 256 << 10;  ///< Target size of one batch.

constexpr uint64_t kSlowRequestMs = 200;
constexpr const char* kTimedOut = "no quorum was reachable in time; try again";

Error unknown(const std::optional<HealthProblem>& why) {
  return fail(Code::outcome_unknown,
              "the write may still be committed; retry with the same `request` to find out" +
                  (why ? ". It is not confirmed because " + why->text() : ""));
}

/// Builds the error of a failed read barrier. Stale reads are suggested before any other advice,
/// because they are the safest option.
Error read_failed(const std::optional<HealthProblem>& why) {
  return no_majority("cannot confirm that this replica is up to date",
                     (why ? why->cause : kTimedOut) +
                         ". raft.get, raft.list and sql.query can read possibly outdated local "
                         "data with stale=true." +
                         (why ? " " + why->advice : ""));
}

/// True if probes show that a write could not commit now. It is then held back, so that it can fail
/// with a definite outcome. Raft needs seconds to notice a lost quorum, and never a full disk.
bool cannot_commit(const ChannelCore& channel, const list::ListId& log, const raft::Core& core) {
  const auto reports = channel.world.voter_reports.find(channel.number);
  if (reports == channel.world.voter_reports.end() ||
      std::ranges::none_of(reports->second.voters, [](const auto& item) {
        return item.second.silent_since_ms || item.second.storage != Storage::writable;
      }))
    return false;
  const GroupStatus status = assess(
      channel, {.log = log, .members = core.members(), .core = &core, .needs_leader = true}, {});
  // A leader that responds may reach voters that this daemon does not.
  return status.blocker() && (core.is_leader() || status.leader.empty() ||
                              status.blocker()->kind == HealthProblem::Kind::disk_full);
}

}  // namespace

Error no_majority(const std::string& what, const std::string& why) {
  return fail(Code::no_majority, what + ": " + (why.empty() ? kTimedOut : why));
}

Error not_written(const std::optional<HealthProblem>& why) {
  Error error = no_majority("nothing was written", why ? why->text() : "");
  if (why && why->kind == HealthProblem::Kind::disk_full) error.code = Code::disk_full;
  return error;
}

Proposals::~Proposals() {
  if (idle()) return;
  const auto why = storage_problem(world_);  // a failed commit reloads the channel
  for (Node& node : nodes_) drop(node, why);
  Node rest{.requests = std::move(unbatched_)};
  std::ranges::move(lock_waiters_, std::back_inserter(rest.requests));
  drop(rest, why);
  for (Barrier& barrier : barriers_) turn_.reply(std::move(barrier.done), read_failed(why));
}

Result<void> Proposals::load() {
  PTWOP_TRY(last_time_, types::last_applied_time(state_stored(), world_.me.key()));
  return {};
}

void Proposals::submit(Bytes op, uint64_t timeout_ms, Done<ProposalResult> done) {
  if (refusal_) return turn_.reply(std::move(done), *refusal_);
  const uint64_t now = world_.now_ms();
  unbatched_.push_back({std::move(op), now, now + timeout_ms, std::move(done)});
}

void Proposals::lock(LockRequest wanted, uint64_t timeout_ms, Done<ProposalResult> done) {
  if (refusal_) return turn_.reply(std::move(done), *refusal_);
  const uint64_t wait_until = world_.now_ms() + wanted.wait_ms;
  submit_lock({.until_ms = wait_until + timeout_ms,
               .done = std::move(done),
               .lock = std::move(wanted),
               .wait_until_ms = wait_until});
}

void Proposals::submit_lock(Request pending) {
  pending.since_ms = world_.now_ms();
  const bool last = pending.since_ms >= pending.wait_until_ms;
  pending.op =
      types::lock_op(pending.lock->request, pending.lock->name, pending.lock->ttl_ms, last);
  unbatched_.push_back(std::move(pending));
}

void Proposals::retry_locks() {
  if (lock_waiters_.empty()) return;
  const ChannelState state = state_now();
  std::set<std::string> free;  // retry only one local waiter per free lock
  for (Request& pending : lock_waiters_) {
    if (pending.lock->left && pending.lock->left()) {
      turn_.reply(std::exchange(pending.done, nullptr),
                  fail(Code::lock_held, "the client disconnected while waiting for the lock"));
      continue;
    }
    const auto held = types::find_lock(state, pending.lock->name);
    if (!held) return core_.break_turn(held.error());
    if ((!*held && free.insert(pending.lock->name).second) ||
        world_.now_ms() >= pending.wait_until_ms)
      submit_lock(std::exchange(pending, {}));
  }
  std::erase_if(lock_waiters_, [](const Request& pending) { return !pending.done; });
}

void Proposals::read(uint64_t timeout_ms, Done<std::string> done) {
  if (refusal_) return turn_.reply(std::move(done), *refusal_);
  new_barrier_ = true;
  const uint64_t now = world_.now_ms();
  barriers_.push_back({.since_ms = now, .until_ms = now + timeout_ms, .done = std::move(done)});
}

// --- sending to the leader -----------------------------------------------------------------------

void Proposals::batch() {
  new_barrier_ = false;
  while (!unbatched_.empty()) {
    Node node;
    size_t bytes = 0, count = 0;
    while (count < unbatched_.size() &&
           (count == 0 || bytes + unbatched_[count].op.size() <= kBatchBytes))
      bytes += unbatched_[count++].op.size();
    const auto end = unbatched_.begin() + static_cast<ptrdiff_t>(count);
    std::move(unbatched_.begin(), end, std::back_inserter(node.requests));
    unbatched_.erase(unbatched_.begin(), end);
    node.time = last_time_ = std::max(last_time_ + 1, world_.wall_ms() << 16);
    if (const auto sealed = seal(node); !sealed) {
      for (Request& pending : node.requests) turn_.reply(std::move(pending.done), sealed.error());
      continue;
    }
    nodes_.push_back(std::move(node));
  }
}

Result<void> Proposals::seal(Node& made) {
  if (!membership_->readable())
    return fail(Code::no_read_key,
                "the channel's key has not arrived yet: it comes with the grant");
  list::Node& node = made.node;
  node.channel = record_.cid;
  node.list = core_.own_list(false);
  node.number = 1;
  node.time = made.time;
  std::vector<Bytes> ops;
  ops.reserve(made.requests.size());
  for (const Request& pending : made.requests) ops.push_back(pending.op);
  node.body = access::frame_ops(ops, ops.size() == 1);
  if (!membership_->manifest().is_public) {
    const access::Epoch& epoch = *membership_->current_epoch();
    node.epoch = epoch.cid;
    node.nonce = world_.ports.entropy.bytes(access::kNonceBytes);
    node.body = access::seal_body(node, node.body, access::body_key(epoch.secret));
  }
  if (node.body.size() > limits::kBodyBytesMax)  // other replicas would reject it
    return fail(Code::too_large, "the operation is too large; split it into smaller writes");
  node.signature = world_.me.sign("order", list::encode_unsigned(node));
  made.block = list::encode(node);
  node.cid = ipld::Cid::of(made.block);
  node.body = {};
  return {};
}

void Proposals::send_to_leader(raft::Core& core, uint64_t group_ms, Outgoing& out) {
  const uint64_t now = world_.now_ms(), term = core.persistent().term;
  if (!core.leader()) return;
  const bool holds_back =
      !nodes_.empty() && nodes_.back().sent_term == 0 && cannot_commit(core_, home_.order, core);
  for (Node& node : nodes_) {
    if (holds_back && node.sent_term == 0) break;
    if (node.sent_term == term && (core.is_leader() || now < node.sent_ms + kResendMs)) continue;
    if (core.is_leader()) {
      if (!core.propose(node.block, group_ms)) break;
    } else {
      out.emplace_back(*core.leader(), 'p', node.block);
    }
    node.sent_term = term;
    node.sent_ms = now;
  }
  uint64_t number = 0;
  for (Barrier& barrier : barriers_) {
    if (barrier.index || (barrier.number && now < barrier.sent_ms + kResendMs)) continue;
    if (number == 0) number = ++last_read_id_;
    if (barrier.number == 0) barrier.number = number;
    barrier.sent_ms = now;
  }
  if (number) core.read(number);
}

// --- completing requests -------------------------------------------------------------------------

std::optional<Proposals::Own> Proposals::own(BytesView block) const {
  const auto its = std::ranges::find(nodes_, block, &Node::block);
  if (its == nodes_.end()) return std::nullopt;
  Own out{its->node, {}};
  for (const Request& pending : its->requests) out.ops.push_back(pending.op);
  return out;
}

void Proposals::complete(const raft::Entry& entry, const list::Node& node, const std::string& at,
                         std::vector<Result<types::CommandResult>> outcomes, bool alone) {
  const uint64_t now = world_.now_ms();
  repropose(node.time - 1);
  if (nodes_.empty() || nodes_.front().time != node.time) return;
  Node done = std::move(nodes_.front());
  nodes_.pop_front();
  for (size_t i = 0; i < done.requests.size() && i < outcomes.size(); ++i) {
    Request& pending = done.requests[i];
    if (!pending.done) continue;
    if (pending.lock && outcomes[i] && !outcomes[i]->held &&
        pending.since_ms < pending.wait_until_ms) {
      lock_waiters_.push_back(std::move(pending));
      continue;
    }
    // An upper bound on the current group time, since the entry was stamped after submission.
    const uint64_t group_now = entry.time_ms + (now - pending.since_ms);
    if (!outcomes[i]) {
      turn_.reply(std::move(pending.done), outcomes[i].error());
      continue;
    }
    ProposalResult ordered{at, std::move(*outcomes[i]), group_now};
    turn_.replies.push_back(
        [done = std::move(pending.done), ordered = std::move(ordered), alone](const Error* failed) {
          if (!failed) return done(ordered);
          // Other voters have it even if our commit failed.
          done(alone ? *failed
                     : unknown(HealthProblem{.cause = failed->message,
                                             .advice = "Run ptwopctl doctor."}));
        });
  }
}

/// Fails the node's requests: with outcome_unknown if it was sent to a leader, else no_majority.
void Proposals::drop(Node& node, const std::optional<HealthProblem>& why) {
  for (Request& pending : node.requests)
    if (pending.done)
      turn_.reply(std::exchange(pending.done, nullptr),
                  node.sent_term ? unknown(why) : not_written(why));
}

void Proposals::refuse_all(const Error& error) {
  refusal_ = error;
  for (Node& node : std::exchange(nodes_, {})) {
    if (node.sent_term) drop(node);
    std::ranges::move(node.requests, std::back_inserter(unbatched_));
  }
  for (auto* requests : {&unbatched_, &lock_waiters_})
    for (Request& pending : std::exchange(*requests, {}))
      if (pending.done) turn_.reply(std::move(pending.done), error);
  for (Barrier& barrier : std::exchange(barriers_, {})) turn_.reply(std::move(barrier.done), error);
}

void Proposals::fail_as_unknown(uint64_t time) {
  for (; !nodes_.empty() && nodes_.front().time <= time; nodes_.pop_front()) drop(nodes_.front());
}

void Proposals::repropose(uint64_t time) {
  last_time_ = std::max(last_time_, time);
  for (; !nodes_.empty() && nodes_.front().time <= time; nodes_.pop_front())
    for (Request& pending : nodes_.front().requests)
      if (pending.done) unbatched_.push_back(std::move(pending));
}

// Any request that was sent after a barrier began will do. A round trip can outlast kResendMs.
void Proposals::on_read_index(const raft::ReadIndex& read) {
  for (Barrier& barrier : barriers_)
    if (!barrier.index && barrier.number && barrier.number <= read.number &&
        read.number <= last_read_id_)
      barrier.index = read.index;
}

void Proposals::complete_reads(const list::At& applied) {
  for (Barrier& barrier : barriers_)
    if (PTWOP_MUTANT(read_at_once) || (barrier.index && *barrier.index <= applied.position.number))
      turn_.reply(std::exchange(barrier.done, nullptr), applied.token());
  std::erase_if(barriers_, [](const Barrier& barrier) { return !barrier.done; });
}

/// True if a pending node with the same idempotency key was sent to a leader and may still commit.
bool Proposals::may_still_commit(const Request& pending) const {
  const BytesView request = types::request_id_in(pending.op);
  const auto same = [&](const Request& other) { return types::request_id_in(other.op) == request; };
  return !request.empty() && std::ranges::any_of(nodes_, [&](const Node& node) {
    return node.sent_term && std::ranges::any_of(node.requests, same);
  });
}

void Proposals::fail_timed_out(const std::function<std::optional<HealthProblem>()>& why) {
  const uint64_t now = world_.now_ms();
  // Finding the cause assesses the whole group, so it is done once for all requests.
  std::optional<HealthProblem> found;
  bool assessed = false;
  const auto cause = [&]() -> const std::optional<HealthProblem>& {
    if (!std::exchange(assessed, true)) found = why();
    return found;
  };
  if ((!barriers_.empty() && now > barriers_.front().since_ms + kSlowRequestMs) ||
      (!nodes_.empty() && now > nodes_.front().requests.front().since_ms + kSlowRequestMs))
    world_.slow_channels.insert(core_.number);
  for (Barrier& barrier : barriers_)
    if (now >= barrier.until_ms)
      turn_.reply(std::exchange(barrier.done, nullptr), read_failed(cause()));
  std::erase_if(barriers_, [](const Barrier& barrier) { return !barrier.done; });
  const auto late = [now](const Request& pending) {
    return pending.done && now >= pending.until_ms;
  };
  for (Node& node : nodes_) {
    if (std::ranges::none_of(node.requests, late)) continue;
    // Timed-out requests stay in the node, because outcomes are matched to requests by position.
    for (Request& pending : node.requests)
      if (late(pending))
        turn_.reply(
            std::exchange(pending.done, nullptr),
            node.sent_term || may_still_commit(pending) ? unknown(cause()) : not_written(cause()));
    if (node.sent_term == 0) {  // never sent: discard it and requeue the live requests
      for (Request& pending : std::exchange(node.requests, {}))
        if (pending.done) unbatched_.push_back(std::move(pending));
    }
  }
  std::erase_if(nodes_, [](const Node& node) { return node.requests.empty(); });
}

}  // namespace ptwop::engine
