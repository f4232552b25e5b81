#include "engine/consensus/voters.h"

#include <algorithm>

#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

/// Retry interval. The leader ignores a change while another one is in progress.
constexpr uint64_t kChangeRetryMs = 100;
constexpr uint64_t kLostMs = 86'400'000;
constexpr unsigned kSilentTicks = 50;

bool is_leader(const raft::Core& core) { return core.role() == raft::Core::Role::leader; }

}  // namespace

Voters::~Voters() {
  for (Change& change : changes_)
    turn_.reply<std::string>(std::move(change.done), no_majority("nothing was changed", ""));
}

void Voters::change(raft::Core& core, const list::PublicKey& id, bool add, uint64_t timeout_ms,
                    Done<std::string> done) {
  const bool alone = core.members().voters == std::vector{id};
  if (!add && alone)
    return turn_.reply<std::string>(
        std::move(done), fail(Code::invalid_params,
                              "cannot remove the last voter; add another with raft.add first"));
  changes_.push_back(
      {.id = id, .add = add, .until_ms = world_.now_ms() + timeout_ms, .done = std::move(done)});
}

void Voters::send_to_leader(raft::Core& core, uint64_t group_ms, Outgoing& out) {
  const uint64_t now = world_.now_ms();
  if (!core.leader()) return;
  for (Change& change : changes_) {
    if (change.sent_ms && now < change.sent_ms + kChangeRetryMs) continue;
    change.sent_ms = now;
    if (is_leader(core)) {
      propose_change(core, group_ms, world_.me.key(), change.id, change.add);
    } else {
      ipld::CborWriter message;
      message.array(2).boolean(change.add).bytes(change.id.view());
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
  if (is_leader(core)) propose_change(core, group_ms, from, raft::Id::from(id), add);
}

void Voters::propose_change(raft::Core& core, uint64_t group_ms, const list::PublicKey& from,
                            const list::PublicKey& id, bool add) {
  // Any writer may change a partition's voters. Only admins may change the main group's.
  const bool may =
      home_.address.empty() ? membership_->is_admin(from) : membership_->may_write(from);
  if (!may) return world_.refuse("no_role");
  if (!add) return remove_member(core, group_ms, id);
  raft::Members next = core.members();
  if (core.votes(id) || std::ranges::binary_search(next.learners, id)) return;
  if (next.voters.size() + next.learners.size() >= raft::kMembersMax) return;
  next.learners.insert(std::ranges::upper_bound(next.learners, id), id);
  (void)core.change(std::move(next), group_ms);
}

void Voters::remove_member(raft::Core& core, uint64_t group_ms, const list::PublicKey& id) {
  raft::Members next = core.members();
  if (next.voters == std::vector{id}) return;  // never remove the last voter
  if (std::erase(next.voters, id) + std::erase(next.learners, id) > 0)
    (void)core.change(std::move(next), group_ms);
}

void Voters::maintain(raft::Core& core, uint64_t group_ms) {
  if (!is_leader(core) || !membership_) return;
  for (const raft::Id& id : core.members().voters) {
    const access::Role role = membership_->role(id);
    if (role == access::Role::none || role == access::Role::read) remove_member(core, group_ms, id);
    const auto peer = core.peers().find(id);
    if (!membership_->readable() && access::reads(role) && peer != core.peers().end() &&
        peer->second.match == core.log().last_index())
      return core.transfer_leadership(id);
  }
}

void Voters::replace_lost(raft::Core& core, uint64_t group_ms,
                          const std::function<std::vector<list::PublicKey>()>& by) {
  if (!is_leader(core)) return;
  const auto lost = [&](const list::PublicKey& id) {
    const uint64_t heard = core_.heard.try_emplace(id, world_.wall_ms()).first->second;
    const auto peer = core.peers().find(id);
    return heard + kLostMs < world_.wall_ms() && peer != core.peers().end() &&
           peer->second.silent_ticks > kSilentTicks;  // and it ignored recent heartbeats
  };
  raft::Members next = core.members();
  const bool waits = !next.learners.empty() && !lost(next.learners.front());
  const auto gone = std::ranges::find_if(next.voters, lost);
  if (waits || (gone == next.voters.end() && next.learners.empty())) return;
  const std::vector<list::PublicKey> others = by();
  const auto other = std::ranges::find_if(others, [&](const list::PublicKey& id) {
    return !core.votes(id) && std::ranges::find(next.learners, id) == next.learners.end();
  });
  if (other == others.end()) return;
  if (next.learners.empty()) next.voters.erase(gone);
  next.learners = {*other};
  (void)core.change(std::move(next), group_ms);
}

void Voters::complete(const raft::Core& core, const list::At& applied,
                      const std::function<std::string()>& why) {
  const raft::Members& members = core.members();
  for (Change& change : changes_)
    if ((core.votes(change.id) || std::ranges::binary_search(members.learners, change.id)) ==
        change.add)
      turn_.reply<std::string>(std::exchange(change.done, nullptr), applied.token());
    else if (world_.now_ms() >= change.until_ms)
      turn_.reply<std::string>(
          std::exchange(change.done, nullptr),
          change.sent_ms
              ? fail(Code::outcome_unknown, "the change may still be committed; check raft.status")
              : no_majority("nothing was changed", why()));
  std::erase_if(changes_, [](const Change& change) { return !change.done; });
}

}  // namespace ptwop::engine
