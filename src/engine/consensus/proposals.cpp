#include "engine/consensus/proposals.h"

#include <algorithm>
#include <set>

#include "access/body.h"
#include "access/identity.h"
#include "base/limits.h"
#include "base/mutant.h"
#include "engine/channel/source.h"

namespace ptwop::engine {
namespace {

constexpr size_t kGatheredBytes = 256 << 10;  ///< Operations are gathered up to here.

Error unknown() {
  return fail(Code::outcome_unknown,
              "it may still be written: ask again with the same `request` to know");
}

}  // namespace

Error no_majority(const std::string& what, const std::string& why) {
  return fail(Code::no_majority,
              what + ": " + (why.empty() ? "there was no answer in time" : why) + "; try again");
}

Proposals::~Proposals() {
  for (Node& node : nodes_) drop(node);
  Node rest;
  for (auto* asks : {&asks_, &waiting_}) std::ranges::move(*asks, std::back_inserter(rest.asks));
  drop(rest);
  for (Barrier& barrier : barriers_)
    turn_.reply<std::string>(std::move(barrier.done),
                             no_majority("nobody can say now what others wrote", ""));
}

Result<void> Proposals::load() {
  PTWOP_TRY(last_time_, types::last_applied_time(state_stored(), world_.me.key()));
  return {};
}

void Proposals::submit(Bytes op, uint64_t timeout_ms, Done<ProposalResult> done) {
  const uint64_t now = world_.now_ms();
  asks_.push_back({std::move(op), now, now + timeout_ms, std::move(done)});
}

void Proposals::lock(LockRequest wanted, uint64_t timeout_ms, Done<ProposalResult> done) {
  const uint64_t wait_until = world_.now_ms() + wanted.wait_ms;
  ask_for_lock({.until_ms = wait_until + timeout_ms,
                .done = std::move(done),
                .lock = std::move(wanted),
                .wait_until_ms = wait_until});
}

void Proposals::ask_for_lock(Ask ask) {
  ask.since_ms = world_.now_ms();
  const bool last = ask.since_ms >= ask.wait_until_ms;
  ask.op = types::lock_op(ask.lock->request, ask.lock->name, ask.lock->ttl_ms, last);
  asks_.push_back(std::move(ask));
}

void Proposals::retry_locks() {
  if (waiting_.empty()) return;
  const ChannelState state = state_now();
  std::set<std::string> free;  // one of those here is enough for each
  for (Ask& ask : waiting_) {
    if (ask.lock->left && ask.lock->left()) {
      turn_.reply<ProposalResult>(std::exchange(ask.done, nullptr),
                                  fail(Code::lock_held, "the client disconnected while it waited"));
      continue;
    }
    const auto held = types::find_lock(state, ask.lock->name);
    if (!held) return core_.break_turn(held.error());
    if ((!*held && free.insert(ask.lock->name).second) || world_.now_ms() >= ask.wait_until_ms)
      ask_for_lock(std::exchange(ask, {}));
  }
  std::erase_if(waiting_, [](const Ask& ask) { return !ask.done; });
}

void Proposals::read(uint64_t timeout_ms, Done<std::string> done) {
  barriers_.push_back({.until_ms = world_.now_ms() + timeout_ms, .done = std::move(done)});
}

// --- to the leader -------------------------------------------------------------------------------

void Proposals::batch() {
  while (!asks_.empty()) {
    Node node;
    size_t bytes = 0, count = 0;
    while (count < asks_.size() && (count == 0 || bytes + asks_[count].op.size() <= kGatheredBytes))
      bytes += asks_[count++].op.size();
    const auto end = asks_.begin() + static_cast<ptrdiff_t>(count);
    std::move(asks_.begin(), end, std::back_inserter(node.asks));
    asks_.erase(asks_.begin(), end);
    node.time = last_time_ = std::max(last_time_ + 1, world_.wall_ms() << 16);
    if (const auto sealed = seal(node); !sealed) {
      for (Ask& ask : node.asks) turn_.reply<ProposalResult>(std::move(ask.done), sealed.error());
      continue;
    }
    nodes_.push_back(std::move(node));
  }
}

Result<void> Proposals::seal(Node& made) {
  if (!membership_->readable())
    return fail(Code::no_read_key, "the channel's key is not here yet: it comes with the grant");
  list::Node& node = made.node;
  node.channel = record_.cid;
  node.list = core_.own_list(false);
  node.number = 1;
  node.time = made.time;
  std::vector<Bytes> ops;
  ops.reserve(made.asks.size());
  for (const Ask& ask : made.asks) ops.push_back(ask.op);
  node.body = access::frame_ops(ops, ops.size() == 1);
  if (!membership_->manifest().is_public) {
    const access::Epoch& epoch = *membership_->current_epoch();
    node.epoch = epoch.cid;
    node.nonce = world_.ports.entropy.bytes(access::kNonceBytes);
    node.body = access::seal_body(node, node.body, access::body_key(epoch.secret));
  }
  if (node.body.size() > limits::kBodyBytesMax)  // nobody would take it
    return fail(Code::too_large, "that is more than an operation may have: do it in steps");
  node.signature = world_.me.sign("order", list::encode_unsigned(node));
  made.block = list::encode(node);
  node.cid = ipld::Cid::of(made.block);
  node.body = {};
  return {};
}

void Proposals::send_to_leader(raft::Core& order, uint64_t group_ms, Outgoing& out) {
  const uint64_t now = world_.now_ms(), term = order.persistent().term;
  if (!order.leader()) return;
  const bool leads = order.role() == raft::Core::Role::leader;
  for (Node& node : nodes_) {
    if (node.told_term == term && (leads || now < node.told_ms + kResendMs)) continue;
    if (leads) {
      if (!order.propose(node.block, group_ms)) break;
    } else {
      out.emplace_back(*order.leader(), 'p', node.block);
    }
    node.told_term = term;
    node.told_ms = now;
  }
  uint64_t number = 0;
  for (Barrier& barrier : barriers_) {
    if (barrier.index || (barrier.number && now < barrier.asked_ms + kResendMs)) continue;
    if (number == 0) number = ++questions_;
    barrier.number = number;
    barrier.asked_ms = now;
  }
  if (number) order.read(number);
}

// --- and back ------------------------------------------------------------------------------------

std::optional<Proposals::Own> Proposals::own(BytesView block) const {
  const auto its = std::ranges::find(nodes_, block, &Node::block);
  if (its == nodes_.end()) return std::nullopt;
  Own out{its->node, {}};
  for (const Ask& ask : its->asks) out.ops.push_back(ask.op);
  return out;
}

void Proposals::answer(const raft::Entry& entry, const list::Node& node, const std::string& at,
                       std::vector<Result<types::CommandResult>> outcomes, bool alone) {
  const uint64_t now = world_.now_ms();
  repropose(node.time - 1);
  if (nodes_.empty() || nodes_.front().time != node.time) return;
  Node done = std::move(nodes_.front());
  nodes_.pop_front();
  for (size_t i = 0; i < done.asks.size() && i < outcomes.size(); ++i) {
    Ask& ask = done.asks[i];
    if (!ask.done) continue;
    if (ask.lock && outcomes[i] && !outcomes[i]->held && ask.since_ms < ask.wait_until_ms) {
      waiting_.push_back(std::move(ask));
      continue;
    }
    // It was put into the order after it was asked for.
    const uint64_t group_now = entry.time_ms + (now - ask.since_ms);
    if (!outcomes[i]) {
      turn_.reply<ProposalResult>(std::move(ask.done), outcomes[i].error());
      continue;
    }
    ProposalResult ordered{at, std::move(*outcomes[i]), group_now};
    turn_.replies.push_back(
        [done = std::move(ask.done), ordered = std::move(ordered), alone](const Error* failed) {
          if (!failed) return done(ordered);
          done(alone ? *failed : unknown());  // the others have it, whatever became of it here
        });
  }
}

/// It goes without an answer of its own.
void Proposals::drop(Node& node) {
  for (Ask& ask : node.asks)
    if (ask.done)
      turn_.reply<ProposalResult>(
          std::exchange(ask.done, nullptr),
          node.told_term ? unknown() : no_majority("nothing was written", ""));
}

void Proposals::fail_as_unknown(uint64_t time) {
  for (; !nodes_.empty() && nodes_.front().time <= time; nodes_.pop_front()) drop(nodes_.front());
}

void Proposals::repropose(uint64_t time) {
  last_time_ = std::max(last_time_, time);
  for (; !nodes_.empty() && nodes_.front().time <= time; nodes_.pop_front())
    for (Ask& ask : nodes_.front().asks)
      if (ask.done) asks_.push_back(std::move(ask));
}

void Proposals::on_read_index(const raft::ReadIndex& read) {
  for (Barrier& barrier : barriers_)
    if (barrier.number == read.number) barrier.index = read.index;
}

void Proposals::complete_reads(const list::At& applied) {
  for (Barrier& barrier : barriers_)
    if (PTWOP_MUTANT(read_at_once) || (barrier.index && *barrier.index <= applied.position.number))
      turn_.reply<std::string>(std::exchange(barrier.done, nullptr), applied.token());
  std::erase_if(barriers_, [](const Barrier& barrier) { return !barrier.done; });
}

/// Somebody was told of the same request before, and has not put it into the order yet.
bool Proposals::may_come(const Ask& ask) const {
  const BytesView request = types::request_id_in(ask.op);
  const auto same = [&](const Ask& other) { return types::request_id_in(other.op) == request; };
  return !request.empty() && std::ranges::any_of(nodes_, [&](const Node& node) {
    return node.told_term && std::ranges::any_of(node.asks, same);
  });
}

void Proposals::fail_timed_out(const std::function<std::string()>& why) {
  const uint64_t now = world_.now_ms();
  for (Barrier& barrier : barriers_)
    if (now >= barrier.until_ms)
      turn_.reply<std::string>(std::exchange(barrier.done, nullptr),
                               no_majority("nobody can say now what others wrote", why()));
  std::erase_if(barriers_, [](const Barrier& barrier) { return !barrier.done; });
  const auto late = [now](const Ask& ask) { return ask.done && now >= ask.until_ms; };
  for (Node& node : nodes_) {
    if (std::ranges::none_of(node.asks, late)) continue;
    // Each keeps its place: that is where its answer comes.
    for (Ask& ask : node.asks)
      if (late(ask))
        turn_.reply<ProposalResult>(std::exchange(ask.done, nullptr),
                                    node.told_term || may_come(ask)
                                        ? unknown()
                                        : no_majority("nothing was written", why()));
    if (node.told_term == 0) {  // nobody has it, and nobody may: the others are asked anew
      for (Ask& ask : node.asks)
        if (ask.done) asks_.push_back(std::move(ask));
      node.asks.clear();
    }
  }
  std::erase_if(nodes_, [](const Node& node) { return node.asks.empty(); });
}

}  // namespace ptwop::engine
