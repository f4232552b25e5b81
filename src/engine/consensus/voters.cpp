#include "engine/consensus/voters.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "access/identity.h"
#include "base/limits.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

/// Retry interval. The leader ignores a change while another one is in progress.
constexpr uint64_t kChangeRetryMs = 100;
/// How long a removal waits for the remaining voters to respond.
constexpr uint64_t kPollMs = 3'000;
constexpr uint64_t kLostMs = 86'400'000;
constexpr unsigned kSilentTicks = 50;

bool is_last_voter(const raft::Core& core, const raft::Id& id) {
  return core.members().voters == std::vector{id};
}

bool has_quorum(const std::vector<raft::Id>& voters, const std::set<raft::Id>& running) {
  const auto runs = [&](const raft::Id& id) { return running.contains(id); };
  return std::ranges::count_if(voters, runs) > std::ssize(voters) / 2;
}

Error last_voter() {
  return fail(Code::invalid_params,
              "cannot remove the last voter; add another with raft.add first");
}

Error change_unknown() {
  return fail(Code::outcome_unknown, "the change may still be committed; check raft.status");
}

}  // namespace

Voters::~Voters() {
  for (Change& change : changes_)
    turn_.reply(std::move(change.done),
                change.sent ? change_unknown() : no_majority("nothing was changed", ""));
}

void Voters::change(raft::Core& core, const list::PublicKey& id, VoterChange how,
                    uint64_t timeout_ms, Done<std::string> done) {
  const bool add = how == VoterChange::add;
  const bool awaits_successor = std::ranges::count(changes_, VoterChange::add, &Change::how) > 0;
  if (!add && is_last_voter(core, id) && !awaits_successor)
    return turn_.reply(std::move(done), last_voter());
  Change& change = changes_.emplace_back(Change{
      .id = id, .how = how, .until_ms = world_.now_ms() + timeout_ms, .done = std::move(done)});
  if (!core.lost_log()) change.running.insert(world_.me.key());
}

void Voters::heard(const raft::Message& message) {
  using Kind = raft::Message::Kind;
  talk_.note_raft_heard(message.from);
  const bool can_vote = message.kind == Kind::append ||
                        (!message.lost_log &&
                         (message.kind == Kind::redirect || message.kind == Kind::append_response));
  if (can_vote)
    for (Change& change : changes_) change.running.insert(message.from);
}

/// False for an unforced removal after which the voters known to be running are no majority.
bool Voters::keeps_quorum(const raft::Core& core, const Change& change) {
  if (change.how != VoterChange::remove || !core.votes(change.id)) return true;
  std::vector<raft::Id> remaining = core.members().voters;
  std::erase(remaining, change.id);
  return has_quorum(remaining, change.running);
}

Error Voters::quorum_at_risk(const raft::Core& core, const Change& change) const {
  if (is_last_voter(core, change.id)) return last_voter();
  std::vector<std::string> missing;
  for (const raft::Id& id : core.members().voters)
    if (id != change.id && !change.running.contains(id)) missing.push_back(access::did_from(id));
  return fail(Code::invalid_params,
              "the remaining voters would have no quorum, so the voter was not removed; first "
              "start or remove those that are down or still catching up ({}){}",
              fmt::join(missing, ", "),
              home_.address.empty() ? ", or use raft.remove with force=true" : "");
}

void Voters::send_to_leader(raft::Core& core, uint64_t group_ms, Outgoing& out) {
  const uint64_t now = world_.now_ms();
  for (Change& change : changes_) {
    if (!core.leader()) change.polled_ms = 0;
    if (!core.leader() || now < change.retry_at_ms) continue;
    change.retry_at_ms = now + kChangeRetryMs;
    if (!keeps_quorum(core, change)) {  // every replica responds to `follow`
      if (change.polled_ms == 0 || is_last_voter(core, change.id)) change.polled_ms = now;
      for (const raft::Id& id : core.members().voters)
        if (id != world_.me.key() && !change.running.contains(id))
          out.emplace_back(id, 'r', raft::encode(core.follow(id)));
      continue;
    }
    change.sent = true;
    const bool add = change.how == VoterChange::add;
    if (core.is_leader()) {
      propose_change(core, group_ms, world_.me.key(), change.id, add);
    } else {
      ipld::CborWriter message;
      message.array(2).boolean(add).bytes(change.id.view());
      out.emplace_back(*core.leader(), 'm', message.take());
    }
  }
}

void Voters::on_message(raft::Core& core, uint64_t group_ms, const list::PublicKey& from,
                        BytesView message) {
  ipld::CborReader in(message);
  in.array(2);
  const bool add = in.boolean();
  const BytesView id = in.bytes(raft::Id::kSize);
  if (!in.finish("change")) return world_.refuse("malformed_message");
  if (core.is_leader()) propose_change(core, group_ms, from, raft::Id::from(id), add);
}

void Voters::propose_change(raft::Core& core, uint64_t group_ms, const list::PublicKey& from,
                            const list::PublicKey& id, bool add) {
  // Any writer may change a partition's voters. Only admins may change the main group's.
  const bool may =
      home_.address.empty() ? membership_->is_admin(from) : membership_->may_write(from);
  if (!may && (add || id != from)) return world_.refuse("no_role");
  if (!add) return remove_member(core, group_ms, id);
  raft::Members next = core.members();
  if (core.is_member(id) || membership_->role(id) == access::Role::relay) return;
  if (next.voters.size() + next.learners.size() >= limits::kVotersMax) return;
  next.learners.insert(std::ranges::upper_bound(next.learners, id), id);
  (void)core.change(std::move(next), group_ms);
}

void Voters::remove_member(raft::Core& core, uint64_t group_ms, const list::PublicKey& id) {
  raft::Members next = core.members();
  if (is_last_voter(core, id)) return;
  if (std::erase(next.voters, id) + std::erase(next.learners, id) > 0)
    (void)core.change(std::move(next), group_ms);
}

void Voters::maintain(raft::Core& core, uint64_t group_ms) {
  if (!core.is_leader() || !membership_) return;
  for (const raft::Id& id : core.members().voters) {
    const access::Role role = membership_->role(id);
    if (!access::writes(role)) remove_member(core, group_ms, id);
    const auto peer = core.peers().find(id);
    if (!membership_->readable() && access::reads(role) && peer != core.peers().end() &&
        peer->second.counted == core.log().last_index())
      return core.transfer_leadership(id);
  }
}

void Voters::replace_lost(raft::Core& core, uint64_t group_ms,
                          const std::function<std::vector<list::PublicKey>()>& by) {
  if (!core.is_leader()) return;
  const auto lost = [&](const list::PublicKey& id) {
    if (!talk_.raft_heard_ms(id)) talk_.note_raft_heard(id);
    const uint64_t heard = talk_.raft_heard_ms(id).value_or(0);
    const auto peer = core.peers().find(id);
    return heard + kLostMs < world_.trusted_ms() && peer != core.peers().end() &&
           peer->second.silent_ticks > kSilentTicks;  // and it ignored recent heartbeats
  };
  raft::Members next = core.members();
  const bool waits = !next.learners.empty() && !lost(next.learners.front());
  const auto gone = std::ranges::find_if(next.voters, lost);
  if (waits || (gone == next.voters.end() && next.learners.empty())) return;
  const std::vector<list::PublicKey> others = by();
  const auto other =
      std::ranges::find_if(others, [&](const list::PublicKey& id) { return !core.is_member(id); });
  if (other == others.end()) return;
  if (next.learners.empty()) next.voters.erase(gone);
  next.learners = {*other};
  (void)core.change(std::move(next), group_ms);
}

/// A daemon that removes itself waits until another one leads. Until then it may be the only one
/// that knows of the commit, and stopping it would leave the others waiting for its vote.
bool Voters::took_effect(const raft::Core& core, const Change& change) const {
  if (core.members().voters.empty()) return false;  // this replica knows nothing yet
  if (core.is_member(change.id)) return change.how == VoterChange::add;
  if (change.how == VoterChange::add) return false;
  return change.id != world_.me.key() || !change.sent || (core.leader() && !core.is_leader());
}

void Voters::complete(const raft::Core& core, const list::At& applied,
                      const std::function<std::string()>& why) {
  const uint64_t now = world_.now_ms();
  for (Change& change : changes_) {
    const auto reply = [&](Result<std::string> result) {
      turn_.reply(std::exchange(change.done, nullptr), std::move(result));
    };
    if (took_effect(core, change))
      reply(applied.token());
    else if (!change.sent && has_quorum(core.members().voters, change.running) &&
             change.polled_ms != 0 && !keeps_quorum(core, change) &&
             now >= std::min(change.polled_ms + kPollMs, change.until_ms))
      reply(quorum_at_risk(core, change));
    else if (now >= change.until_ms)
      reply(change.sent ? change_unknown() : no_majority("nothing was changed", why()));
  }
  std::erase_if(changes_, [](const Change& change) { return !change.done; });
}

}  // namespace ptwop::engine
