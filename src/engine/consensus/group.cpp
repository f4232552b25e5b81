#include "engine/consensus/group.h"

#include <algorithm>
#include <set>

#include "base/limits.h"
#include "engine/lists/carrier_reader.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kSlowTickMs = 500, kTickMsMax = 1'000;
/// How long a leader may delay announcing the commit index to followers that do not wait for it,
/// and a follower may delay storing what it applied. Usually the next entries arrive sooner and the
/// work is batched with them.
constexpr uint64_t kFlushDelayMs = 3;
constexpr uint64_t kAsleepMs = 60'000;
constexpr uint64_t kAnnounceMs = 30'000, kRolesMs = 5'000;
constexpr size_t kContactsMax = 16;

/// True for a heartbeat or an acknowledgement: the next one makes it obsolete.
bool is_raft_status(BytesView bytes) {
  const auto message = raft::decode(bytes);
  return message && !message->refused && !message->commit_only && message->entries.empty() &&
         (message->kind == raft::Message::Kind::append ||
          message->kind == raft::Message::Kind::append_response);
}

/// Read-only members may follow the log and request reads, but take no part in elections.
bool may_come_from_reader(raft::Message::Kind kind) {
  using Kind = raft::Message::Kind;
  return kind == Kind::follow || kind == Kind::read_index || kind == Kind::append_response;
}

}  // namespace

// --- persistence ---------------------------------------------------------------------------------

void Group::begin() {
  raft::Config start = new_config();
  start.members.voters = {start.me};
  raft_.emplace(std::move(start));
  raft_->campaign();
  (void)raft_->change(raft_->members(), 0);  // log the voters for future followers
  save();
}

void Group::begin_with(const std::vector<list::PublicKey>& voters, bool lost_log, bool creator) {
  const list::PublicKey& me = world_.me.key();
  const bool votes = std::ranges::find(voters, me) != voters.end();
  raft::Config start = new_config();
  start.members.voters = voters;
  std::ranges::sort(start.members.voters);
  if (votes) start.persistent = {1, voters.front()};
  start.lost_log = lost_log || !votes;  // `voters` may be outdated
  start.elected = creator && !start.lost_log && voters.front() == me;
  raft_.emplace(std::move(start));
  if (voters == std::vector{me}) raft_->campaign();
  wake();
  turn_.sync_with_commit();
  save();
}

void Group::save() {
  const raft::Core& core = *raft_;
  raft::Members members = core.members();
  if (next_key_ && members.voters == std::vector{world_.me.key()}) members.voters = {*next_key_};
  track_forgotten_version();
  log_store_.save_base(core.log());
  if (!core.lost_log()) store_flag(Meta::copied, is_copy_, false);
  const GroupRecord record{
      core.persistent(), std::move(members),        core.committed(), core.log().last_time_ms(),
      core.log().base(), state_machine_.position(), core.lost_log()};
  turn_.txn.put(Table::meta, row_key(Meta::group), encode(record));
}

Result<void> Group::load() {
  raft::Config start = new_config();
  PTWOP_TRY(const auto stored, world_.ports.store.get(Table::meta, row_key(Meta::group)));
  start.lost_log = true;  // without stored state: this identity may have been a voter before
  if (stored) {
    PTWOP_TRY(const GroupRecord record, decode_group(*stored));
    start.persistent = record.persistent;
    start.members = record.members;
    start.applied = record.committed;
    start.lost_log = record.lost_log;
    state_machine_.set(record.applied);
    PTWOP_TRY(start.log, log_store_.load(record));
  }
  raft_.emplace(std::move(start));
  PTWOP_CHECK(clock_.load(*raft_));
  PTWOP_CHECK(load_forgotten_version());
  if (is_sole_voter() && can_store()) raft_->campaign();
  PTWOP_TRY(const auto resumes, world_.ports.store.get(Table::meta, row_key(Meta::resumes)));
  resumes_by_itself_ = resumes.has_value();
  PTWOP_TRY(const auto copied, world_.ports.store.get(Table::meta, row_key(Meta::copied)));
  is_copy_ = copied.has_value();
  if (awaits_resume() && membership_) copies_.compare();
  PTWOP_CHECK(transfer_.load());
  return proposals_.load();
}

void Group::persist(const raft::Output& out) {
  if (out.changed_from) log_store_.save(raft_->log(), *out.changed_from);
  // A leader may send entries while it is still syncing them, so that followers write in parallel.
  send_before_sync_ = send_before_sync_ && is_leader() && !out.must_persist && !alone_;
  if (out.changed_from || out.must_persist)
    send_before_sync_ ? turn_.sync_by_turn_end() : turn_.sync_with_commit();
  if (out.changed_from || out.must_persist || !out.committed.empty()) save();
  clock_.follow(*raft_);
}

// --- incoming messages ---------------------------------------------------------------------------

void Group::on_message(const list::PublicKey& from, BytesView message) {
  if (!raft_ || !membership_ || !core_.carries()) return;
  const access::Role role = membership_->role(from);
  if (role == access::Role::none) return world_.refuse("stranger");
  // No daemon grants this role in a Raft channel, but a hostile admin can.
  if (role == access::Role::relay) return world_.refuse("no_role");
  const BytesView rest = message.substr(1);
  if (message[0] != 'r') wake();
  const bool may_send_snapshot = role != access::Role::read || (source_ && source_->id == from);
  if (message[0] == 'p') return on_proposal(from, rest);
  if (message[0] == 's' && may_send_snapshot) return on_snapshot(from, rest);
  if (message[0] == 'w') return transfer_.request_for(from);
  if (message[0] == 'm') return voters_.on_message(*raft_, group_ms(), from, rest);
  auto decoded = raft::decode(rest);
  if (!decoded) return world_.refuse("malformed_message");
  const bool from_reader = role == access::Role::read;
  if (from_reader && !may_come_from_reader(decoded->kind)) return world_.refuse("no_role");
  if (!handle_earlier_restore(*decoded)) return;
  if (from_reader && decoded->term > raft_->persistent().term) return;
  decoded->from = from;
  decoded->to = world_.me.key();
  receive(std::move(*decoded));
}

void Group::receive(raft::Message message) {
  using Kind = raft::Message::Kind;
  if (message.kind == Kind::redirect && message.leader && *message.leader != world_.me.key())
    outgoing_.emplace_back(*message.leader, 'r', raft::encode(raft_->follow(*message.leader)));
  voters_.heard(message);
  note_progress(message);
  if (message.kind == Kind::append) {
    leader_by_topic_ = !core_.reaches(message.from);
    if (message.term >= raft_->persistent().term) {
      leader_commit_ = message.committed;
      leader_commit_term_ = message.term;
    }
  }
  const bool leader_quiesces = message.quiesce;
  const raft::Id from = message.from;
  if (!leader_quiesces) wake_for(message);
  raft_->receive(std::move(message));
  if (!leader_quiesces || is_leader()) return;
  // A replica that ignores this leader must keep ticking, to ask for a snapshot or a lower term.
  const bool follows = raft_->leader() == from && !raft_->diverged();
  if (!follows) return wake();
  if (idle() && raft_->committed() == raft_->log().last_index()) quiesce();
}

void Group::wake_for(const raft::Message& message) {
  using Kind = raft::Message::Kind;
  const bool is_acknowledgement = message.kind == Kind::append_response && !message.refused;
  if (is_acknowledgement && quiesced_) return;  // It was on its way when this leader quiesced.
  const bool is_heartbeat = message.kind == Kind::append && message.entries.empty();
  const uint64_t active_ms = active_ms_;
  wake();
  // These are no activity, or the group would never quiesce.
  if (is_heartbeat || is_acknowledgement) active_ms_ = active_ms;
}

void Group::on_time(const list::PublicKey& from, BytesView payload) {
  if (!raft_ || !raft_->votes(from) || !membership_ || !membership_->may_write(from)) return;
  clock_.follow(*raft_);  // an entry stamped in this turn makes the sender's reading obsolete
  clock_.on_shared(payload);
}

void Group::on_proposal(const list::PublicKey& from, BytesView block) {
  if (!is_leader()) return;
  const auto node = list::decode(block);
  if (!node || node->channel != record_.cid || node->list.writer != from)
    return world_.refuse("malformed_message");
  if (!membership_->may_write(from)) return world_.refuse("no_role");
  // Reject proposals that cannot be decrypted: such an entry would block all later ones.
  if (membership_->readable() && !open_operations(*node, membership_->epochs())) return;
  if (std::exchange(accepted_term_, raft_->persistent().term) != raft_->persistent().term)
    last_accepted_.clear();
  uint64_t& last = last_accepted_[from];
  if (node->time > last && raft_->propose(Bytes(block), group_ms(), from)) last = node->time;
}

// --- per-turn processing -------------------------------------------------------------------------

void Group::resign() {
  if (!raft_ || !is_leader()) return;
  const raft::Id* next = nullptr;
  uint64_t furthest = 0;
  for (const auto& [id, peer] : raft_->peers())
    if (raft_->votes(id) && !peer.lost_log && peer.silent_ticks < 2 && peer.match > furthest) {
      next = &id;
      furthest = peer.match;
    }
  if (next) raft_->transfer_leadership(*next);
}

/// Returns the tick interval, based on round-trip times to the voters. A leader uses the shortest,
/// so that its heartbeats are frequent enough; a follower uses the longest, so that it does not
/// time out early. Ticks are slower if the path to the leader or to a quorum is the topic.
uint64_t Group::tick_ms() const {
  uint64_t nearest = UINT64_MAX, farthest = 0;
  size_t reached = raft_->votes(world_.me.key()) ? 1 : 0;
  for (const raft::Id& id : raft_->members().voters)
    if (const auto ms = core_.reach.lane.round_trip_ms(id, record_.cid)) {
      ++reached;
      nearest = std::min(nearest, *ms);
      farthest = std::max(farthest, *ms);
    }
  const bool by_topic = raft_->leader() && !is_leader()
                            ? leader_by_topic_
                            : 2 * reached <= raft_->members().voters.size();
  if (nearest == UINT64_MAX) return kSlowTickMs;
  // Followers with a stream tick fast, and need several heartbeats per election timeout.
  if (by_topic) return is_leader() ? kSlowTickMs / 2 : kSlowTickMs;
  return std::clamp(is_leader() ? nearest : farthest, kGroupTickMs, kTickMsMax);
}

void Group::on_connected(const list::PublicKey& peer) {
  if (!raft_ || !is_leader()) return;
  if (const auto known = raft_->peers().find(peer); known != raft_->peers().end()) {
    // An offer is not repeated over a stream, and the peer may have lost it in a restart.
    if (known->second.state == raft::Core::Peer::State::snapshot) transfer_.request_for(peer);
    return;
  }
  announce_at_ms_ = follow_at_ms_ = 0;
  wake();
}

void Group::on_disconnected(const list::PublicKey& peer) {
  leases_.on_disconnected(peer);
  if (!raft_ || raft_->leader() != peer) return;
  // An idle voter waits for the next request. The next leader would never contact a non-voter.
  if (quiesced_ && votes(world_.me.key())) return;
  wake();
  raft_->on_leader_lost();
  next_tick_ms_ = 0;
}

void Group::wake() {
  active_ms_ = world_.now_ms();
  if (std::exchange(quiesced_, false)) next_tick_ms_ = active_ms_;
}

void Group::quiesce() {
  raft_->quiesce();
  quiesced_ = true;
}

void Group::tick() {
  if (!raft_) return;
  const uint64_t now = world_.now_ms();
  const auto is_expiry_due = [&] { return now >= expiry_.due_ms(is_leader()); };
  expiry_.save_clock_if_due(quiesced_);
  if (!core_.carries()) return;
  if (quiesced_) {
    if (!is_expiry_due()) return;
    state_machine_.find_next_expiry();  // the expiring item may have been deleted
    if (!is_expiry_due()) return;
    wake();
  } else if (now < next_tick_ms_) {
    return;
  }
  // Align the ticks of all groups, so that their messages to the same daemon are batched.
  const uint64_t pause = tick_ms();
  next_tick_ms_ = now - now % pause + pause;
  for (const raft::Id& id : raft_->members().voters) core_.reach.lane.require(id);
  if (raft_->has_leader() || can_store()) raft_->tick();
  maintain_voters();
  if (membership_) {
    tick_copies();
    log_store_.renew_kept_snapshot(*raft_, outgoing_);
  }
  const bool is_inactive = idle() && now > active_ms_ + kQuiesceAfterMs;
  if (raft_->can_quiesce() && is_inactive && !is_expiry_due()) quiesce();
  if (expiry_.is_pending()) clock_.share(*raft_, quiesced_);
  if (now < follow_at_ms_) return;
  follow_at_ms_ = now + kResendMs;
  request_snapshot_if_needed();
  look_for_leader(now);
}

void Group::request_snapshot_if_needed() {
  const auto source = raft_->leader() ? raft_->leader() : raft_->contradicted_by();
  if (!source) return;
  const bool lacks_state =
      membership_ && membership_->readable() && state_machine_.number() < raft_->log().base().index;
  const bool needs_first_request = (lacks_state || raft_->diverged()) && !transfer_.receiving();
  if (needs_first_request || transfer_.take_interrupted()) outgoing_.emplace_back(*source, 'w', "");
}

// A leader also does this, less often, to discover a group that was split off by `raft.restore`.
void Group::look_for_leader(uint64_t now) {
  const bool is_due = is_leader() ? now >= announce_at_ms_ : !raft_->has_leader();
  if (!is_due || !membership_) return;
  // Voters ignore a relay, and a replica without a role, whose polls could displace its ticket on
  // the topic.
  if (membership_->role(world_.me.key()) <= access::Role::relay) return;
  announce_at_ms_ = now + kAnnounceMs;
  if (state_machine_.outdated()) resign();  // it could neither expire keys nor build snapshots
  // Contact the last known voters, and some other members that may know the current ones.
  std::set<list::PublicKey> contacts(raft_->members().voters.begin(),
                                     raft_->members().voters.end());
  if (home_.address.empty())  // a partition's voters are recorded in the main group
    for (const access::Member& member : membership_->members())
      if (access::writes(member.role) && contacts.size() < kContactsMax) contacts.insert(member.id);
  contacts.erase(world_.me.key());
  for (const auto& [id, peer] : raft_->peers()) contacts.erase(id);
  for (const list::PublicKey& id : contacts)
    outgoing_.emplace_back(id, 'r', raft::encode(raft_->follow(id)));
}

void Group::replicate_roles(const list::At& at, Done<std::string> done) {
  const auto node = lists_.node(at.list, at.position.number);
  if (!node) return core_.break_turn(node.error());
  Bytes block = list::encode(*node);
  if (block.size() > limits::kInlineNodeBytesMax || !membership_->readable())
    return turn_.reply(std::move(done), at.token());  // left to CRDT replication
  proposals().submit(
      types::roles_op(block), kRolesMs,
      [at = at.token(), done = std::move(done)](const Result<ProposalResult>& result) {
        if (result) return done(at);
        done(fail(Code::outcome_unknown,
                  "the change is in effect on this daemon but no quorum has "
                  "confirmed it yet; it will replicate when one is reachable"));
      });
}

bool Group::asleep() const {
  return quiesced_ && idle() && due_ms() == UINT64_MAX && world_.now_ms() > active_ms_ + kAsleepMs;
}

uint64_t Group::due_ms() const {
  if (!raft_ || !core_.carries()) return UINT64_MAX;
  if (proposals_.has_unbatched() || transfer_.has_work() || expiry_.can_resume(is_leader()))
    return 0;
  return std::min({quiesced_ ? expiry_.due_ms(is_leader()) : next_tick_ms_, flush_at_ms_,
                   expiry_.clock_due_ms()});
}

void Group::advance() {
  if (!raft_ || !membership_) return;
  proposals_.batch();
  // With a single voter, a proposal is committed and applied in the turn that submits it.
  alone_ = raft_->members().voters.size() < 2;
  send_before_sync_ = true;
  fetch_snapshot();
  expiry_.resume(is_leader());
  apply_deferred_ = false;
  const bool flush_commit = world_.now_ms() >= flush_at_ms_;
  for (int round = 0; round < 2; ++round) {
    send_to_leader();
    expiry_.propose(*raft_, proposals_, [this] { send_to_leader(); });
    raft::Output out = raft_->take(flush_commit);
    persist(out);
    // A follower acknowledges new entries before it applies older ones: the leader waits only for
    // the acknowledgement.
    apply_deferred_ |= out.changed_from && !is_leader();
    for (const raft::ReadIndex& read : out.reads) proposals_.on_read_index(read);
    for (const raft::Message& message : out.messages)
      if (message.kind == raft::Message::Kind::snapshot && !message.refused)
        transfer_.request_for(message.to);
      else
        outgoing_.emplace_back(message.to, 'r', raft::encode(message));
    if (!apply_deferred_) apply();
  }
  if (!apply_deferred_ && !raft_->has_unsent_commit())
    flush_at_ms_ = UINT64_MAX;
  else if (flush_commit || flush_at_ms_ == UINT64_MAX)
    flush_at_ms_ = world_.now_ms() + kFlushDelayMs;
  if (log_store_.compact(*raft_, state_machine_.number())) save();
  transfer_.send(*raft_, applied(), outgoing_);
  const auto why = [this] { return status().why_not; };
  voters_.complete(*raft_, applied(), why);
  proposals_.complete_reads(applied());
  proposals_.retry_locks();
  leases_.advance(*raft_, state_machine_.number());
  proposals_.fail_timed_out([this] { return blocker(); });
  if (send_before_sync_ && !turn_.broken) publish();
}

void Group::show() {
  state_machine_.reclaim_space();
  transfer_.erase_unused();
  if (raft_) transfer_.begin(*raft_, applied());
}

bool Group::apply_deferred() {
  if (!std::exchange(apply_deferred_, false)) return false;
  apply();
  return true;
}

void Group::publish() {
  for (const auto& [to, kind, message] : std::exchange(outgoing_, {})) {
    const bool by_topic = !core_.reaches(to);
    if (by_topic) core_.reach.topics.use(record_.cid, world_.now_ms());
    const Bytes head = home_.address + kind;
    talk_.direct({to, head + message, head, by_topic && kind == 'r' && is_raft_status(message)});
  }
}

void Group::apply() {
  if (!membership_->readable() || state_machine_.number() < raft_->log().base().index) return;
  const uint64_t before = state_machine_.number();
  while (state_machine_.number() < raft_->committed() && !turn_.broken)
    if (!state_machine_.apply(raft_->log().at(state_machine_.number() + 1), proposals_, alone_))
      break;
  if (state_machine_.number() != before) save();
}

}  // namespace ptwop::engine
