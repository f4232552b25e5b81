#include "engine/consensus/group.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "access/body.h"
#include "access/identity.h"
#include "base/limits.h"
#include "base/log.h"
#include "engine/channel/source.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kGroupTickMs = 100, kSlowTickMs = 500, kTickMsMax = 1'000;
/// So long a leader waits to say what is committed to those who do not wait for it, and a follower
/// to store what became of it: mostly the next entries come first.
constexpr uint64_t kBringAlongMs = 3;
constexpr uint64_t kAsleepMs = 60'000;
constexpr uint64_t kRestAfterMs = 2'000, kAnnounceMs = 30'000, kRolesMs = 5'000;
constexpr size_t kAskedMax = 16;
/// What the log holds: beyond that a part of it goes, and who needs that gets a snapshot.
constexpr size_t kLogBytesMax = 4 << 20, kLogBytesKept = 1 << 20;
/// While somebody gets one it holds more; beyond that they begin anew.
constexpr size_t kLogBytesForOthers = 64 << 20;

}  // namespace

list::ListId Group::order_of(const ipld::Cid& channel) {
  const Bytes hash = ipld::sha256("ptwop/order/1" + Bytes(channel.bytes()));
  return list::ListId::from(hash);
}

// --- what is kept --------------------------------------------------------------------------------

void Group::begin() {
  group_.emplace(raft::Config{.me = world_.me.key(),
                              .persistent = {},
                              .members = {{world_.me.key()}, {}},
                              .applied = 0,
                              .log = raft::Log(),
                              .seed = read_be64(world_.ports.entropy.bytes(8))});
  group_->campaign();
  (void)group_->change(group_->members(), 0);  // so that who follows learns of them
  save();
}

void Group::begin_with(const std::vector<list::PublicKey>& voters, bool lost_log) {
  const list::PublicKey& me = world_.me.key();
  const bool votes = std::ranges::find(voters, me) != voters.end();
  raft::Config start{
      .me = me, .persistent = {}, .members = {voters, {}}, .applied = 0, .log = raft::Log()};
  std::ranges::sort(start.members.voters);
  start.seed = read_be64(world_.ports.entropy.bytes(8));
  if (votes) start.persistent = {1, voters.front()};
  start.lost_log = votes && lost_log;
  start.elected = votes && !lost_log && voters.front() == me;
  group_.emplace(std::move(start));
  time_seen_at_ms_ = world_.now_ms();
  wake();
  turn_.sync_with_commit();
  save();
}

void Group::save() {
  const raft::Core& core = *group_;
  raft::Members members = core.members();
  if (next_ && members.voters == std::vector{world_.me.key()}) members.voters = {*next_};
  ipld::CborWriter out;
  out.array(11).unsigned_integer(core.persistent().term);
  out.bytes(core.persistent().voted ? core.persistent().voted->view() : "");
  write_members(out, members);
  out.unsigned_integer(core.committed()).unsigned_integer(core.log().last_time_ms());
  out.unsigned_integer(core.log().base().term).unsigned_integer(core.log().base().index);
  out.unsigned_integer(decided_.number())
      .unsigned_integer(decided_.position().tag)
      .boolean(core.lost_log());
  turn_.txn.put(Table::meta, meta_key('g', home_.number), out.take());
}

void Group::hand_over(const list::PublicKey& next) {
  next_ = next;
  if (group_) save();
}

Result<list::Position> Group::applied_in(const StoreReader& store, uint32_t number) {
  PTWOP_TRY(const auto stored, store.get(Table::meta, meta_key('g', number)));
  if (!stored) return fail(Code::corrupt, "a partition's order is missing");
  ipld::CborReader in(*stored);
  in.array(11);
  for (int item = 0; item < 8; ++item) in.item();
  const list::Position out{in.unsigned_integer(), in.unsigned_integer()};
  return in.ok() ? Result<list::Position>(out)
                 : fail(Code::corrupt, "a partition's order is damaged");
}

Result<void> Group::load() {
  raft::Config start{
      .me = world_.me.key(), .persistent = {}, .members = {}, .applied = 0, .log = raft::Log()};
  start.seed = read_be64(world_.ports.entropy.bytes(8));
  PTWOP_TRY(const auto stored, world_.ports.store.get(Table::meta, meta_key('g', home_.number)));
  if (stored) {
    ipld::CborReader in(*stored);
    in.array(11);
    start.persistent.term = in.unsigned_integer();
    if (const BytesView voted = in.bytes(); voted.size() == raft::Id::kSize)
      start.persistent.voted = raft::Id::from(voted);
    start.members = raft::read_members(in);
    start.applied = in.unsigned_integer();
    const uint64_t time_ms = in.unsigned_integer();
    raft::Point base;
    base.term = in.unsigned_integer();
    base.index = in.unsigned_integer();
    decided_.set({in.unsigned_integer(), in.unsigned_integer()});
    start.lost_log = in.boolean();
    PTWOP_CHECK(in.finish("group", Code::corrupt));
    std::vector<raft::Entry> entries;
    bool damaged = false;
    PTWOP_CHECK(world_.ports.store.scan(
        Table::nodes, entry_key(base.index + 1), entry_key(UINT64_MAX), false,
        [&](BytesView key, BytesView value) {
          auto entry = raft::entry_from(value, base.index + entries.size() + 1);
          damaged = !entry || key != entry_key(entry->at.index);
          if (!damaged) entries.push_back(std::move(*entry));
          return !damaged;
        }));
    if (damaged) return fail(Code::corrupt, "the channel's order is damaged");
    start.log = raft::Log(base, time_ms, std::move(entries));
  }
  stored_to_ = start.log.last_index();
  group_.emplace(std::move(start));
  if (group_->members().voters == std::vector{world_.me.key()}) group_->campaign();
  time_seen_at_ms_ = world_.now_ms();
  time_seen_ms_ = group_->log().last_time_ms();
  PTWOP_CHECK(transfer_.load());
  return asked_.load();
}

void Group::begin_anew() {
  if (!group_) return;
  const raft::Core& core = *group_;
  const auto may_decide = [this](const access::Member& member) {
    return member.id != world_.me.key() && member.role != access::Role::read;
  };
  const bool others = core.members().voters.size() > 1 ||
                      (membership_ && std::ranges::any_of(membership_->members(), may_decide));
  group_.emplace(raft::Config{.me = world_.me.key(),
                              .persistent = core.persistent(),
                              .members = core.members(),
                              .applied = core.committed(),
                              .log = core.log(),
                              .seed = read_be64(world_.ports.entropy.bytes(8)),
                              .lost_log = others});
  if (!others) group_->campaign();
  save();
}

Result<void> Group::force_new_group() {
  ChannelState state = state_now();
  PTWOP_TRY(const uint64_t version, types::last_write_version(state));
  const uint64_t last = decided_.number();
  group_->commit_all();  // what else the log has may have been acknowledged
  keep(group_->take());
  apply();
  if (!membership_->readable() || decided_.number() < group_->committed()) {
    const Error error = fail(Code::no_read_key, "not all that was written can be read here yet");
    core_.break_turn(error);  // nothing of the above holds
    return error;
  }
  decided_.set({decided_.number() + types::kRestartGap, decided_.position().tag});
  const uint64_t term = group_->next_era(read_be64(world_.ports.entropy.bytes(8)));
  PTWOP_CHECK(types::record_forced_restart(state, {version, last, decided_.number(), term}));
  restore({.at = {term, decided_.number()},
           .tag = decided_.position().tag,
           .time_ms = group_ms(),
           .members = {{world_.me.key()}, {}},
           .chunks = {}});
  restored_ = false;
  group_->campaign();
  (void)group_->change(group_->members(), group_ms());  // so that who follows learns of them
  announce_at_ms_ = follow_at_ms_ = 0;
  return {};
}

void Group::keep(const raft::Output& out) {
  const raft::Log& log = group_->log();
  if (out.changed_from) {
    for (uint64_t index = log.last_index() + 1; index <= stored_to_; ++index)
      turn_.txn.erase(Table::nodes, entry_key(index));
    for (uint64_t index = std::max(*out.changed_from, log.base().index + 1);
         index <= log.last_index(); ++index)
      turn_.txn.put(Table::nodes, entry_key(index), raft::encode(log.at(index)));
    stored_to_ = log.last_index();
  }
  // A leader's entries count by the others' copies, too: these may be made meanwhile.
  early_ = early_ && is_leader() && !out.must_persist && !alone_;
  if (out.changed_from || out.must_persist)
    early_ ? turn_.sync_by_turn_end() : turn_.sync_with_commit();
  if (out.changed_from || out.must_persist || !out.committed.empty()) save();
  if (log.last_time_ms() == time_seen_ms_) return;
  time_seen_ms_ = log.last_time_ms();
  time_seen_at_ms_ = world_.now_ms();
}

/// It never goes faster than that of any leader before: what ends by it ends late rather than
/// early.
uint64_t Group::group_ms() const { return time_seen_ms_ + (world_.now_ms() - time_seen_at_ms_); }

/// What is applied need not stay for ever. Who cannot read applies nothing, and needs it no more.
void Group::trim() {
  const raft::Log& log = group_->log();
  if (log.bytes() <= kLogBytesMax) return;
  uint64_t until = membership_->readable() ? decided_.number() : group_->committed();
  if (log.bytes() < kLogBytesForOthers)
    until = std::min(until, transfer_.from().value_or(UINT64_MAX));
  while (log.bytes() > kLogBytesKept && log.base().index < until) {
    turn_.txn.erase(Table::nodes, entry_key(log.base().index + 1));
    group_->forget(log.base().index + 1);
  }
  save();
}

// --- snapshots -----------------------------------------------------------------------------------

void Group::take_snapshot(const list::PublicKey& from, BytesView block) {
  auto snapshot = snapshot_from(core_, from, block);
  if (!snapshot) return world_.refuse("malformed_message");
  const bool lacks = decided_.number() < group_->log().base().index &&
                     snapshot->at.index >= group_->log().base().index;
  if (transfer_.takes() || group_->leader().value_or(from) != from ||
      (snapshot->at.index <= group_->committed() && !lacks && !group_->outdated()))
    return;
  if (!membership_->readable()) return restore(*snapshot);  // it follows, and reads nothing
  transfer_.take(std::move(*snapshot));
}

void Group::fetch_snapshot() {
  const auto taken = transfer_.fetch();
  if (!taken) return;
  // It took a while: more may have been decided here since, or the order begun anew.
  if (taken->snapshot.at.index <= decided_.number() && !group_->outdated())
    return transfer_.drop(taken->number);
  ChannelState fresh(turn_.txn, taken->number);
  transfer_.save_discarded(fresh);
  for (const Table table : {Table::state, Table::index})
    turn_.txn.erase_prefix(table, channel_prefix(home_.state));
  if (decided_.type().has_partitions()) {
    home_.state = taken->number;
    transfer_.keep(taken->number);
  } else if (!decided_.copy(fresh)) {
    return;
  } else {
    transfer_.drop(taken->number);
  }
  ChannelState state = state_now();
  restore(taken->snapshot);
  decided_.begin_at({taken->snapshot.at.index, taken->snapshot.tag});
  const auto last = types::last_applied_time(state, world_.me.key());
  if (!last) return core_.break_turn(last.error());
  asked_.fail_as_unknown(*last);
  save();
}

void Group::restore(const Snapshot& snapshot) {
  restored_ = true;
  if (snapshot.at.index <= group_->committed() && !group_->outdated())
    return;  // it was only not readable before
  const uint64_t until = group_->log().has(snapshot.at) ? snapshot.at.index : stored_to_;
  for (uint64_t index = group_->log().base().index + 1; index <= until; ++index)
    turn_.txn.erase(Table::nodes, entry_key(index));
  stored_to_ = std::max(snapshot.at.index, until < stored_to_ ? stored_to_ : 0);
  group_->restore(snapshot.at, snapshot.time_ms, snapshot.members);
  turn_.sync_with_commit();
  save();
}

void Group::change(const list::PublicKey& id, bool add, uint64_t timeout_ms,
                   Done<std::string> done) {
  wake();
  voters_.change(*group_, id, add, timeout_ms, std::move(done));
}

void Group::send_to_leader() {
  asked_.send_to_leader(*group_, group_ms(), outgoing_);
  voters_.send_to_leader(*group_, group_ms(), outgoing_);
}

// --- what comes in -------------------------------------------------------------------------------

void Group::on_message(const list::PublicKey& from, BytesView message) {
  if (!group_ || !membership_) return;
  const access::Role role = membership_->role(from);
  if (role == access::Role::none) return world_.refuse("stranger");
  const BytesView rest = message.substr(1);
  if (message[0] != 'r') wake();
  if (message[0] == 'p') return take_node(from, rest);
  if (message[0] == 's' && role != access::Role::read) return take_snapshot(from, rest);
  if (message[0] == 'w') return transfer_.lacks(from);
  if (message[0] == 'm') return voters_.on_message(*group_, group_ms(), from, rest);
  auto decoded = raft::decode(rest);
  if (!decoded) return world_.refuse("malformed_message");
  using Kind = raft::Message::Kind;
  // Who may only read follows, and decides nothing.
  if (role == access::Role::read && decoded->kind != Kind::follow &&
      decoded->kind != Kind::read_index && decoded->kind != Kind::append_response)
    return world_.refuse("no_role");
  if (role == access::Role::read && decoded->term > group_->persistent().term) return;
  if (decoded->kind == Kind::redirect && decoded->leader && *decoded->leader != world_.me.key())
    outgoing_.emplace_back(*decoded->leader, 'r', raft::encode(group_->follow(*decoded->leader)));
  voters_.heard(from);
  decoded->from = from;
  decoded->to = world_.me.key();
  const bool rests = decoded->rest,
             answer = decoded->kind == Kind::append_response && !decoded->refused;
  // What a leader hears when it has just told all to rest is no news.
  if (!rests && !(resting_ && answer)) {
    const bool beat = decoded->kind == Kind::append && decoded->entries.empty();
    const uint64_t active = active_ms_;
    wake();
    if (beat || answer) active_ms_ = active;
  }
  const bool lost_log = group_->lost_log();
  group_->receive(std::move(*decoded));
  if (lost_log) decided_.mark_replayed_up_to(group_->log().last_index());
  if (rests && !is_leader() && idle() && group_->committed() == group_->log().last_index()) {
    group_->quiesce();
    resting_ = true;
  }
}

void Group::take_node(const list::PublicKey& from, BytesView block) {
  if (!is_leader()) return;
  const auto node = list::decode(block);
  if (!node || node->channel != record_.cid || node->list.writer != from)
    return world_.refuse("malformed_message");
  if (!membership_->may_write(from)) return world_.refuse("no_role");
  // What nobody can read would stop all that comes after it.
  if (membership_->readable() && !open_operations(*node, membership_->epochs())) return;
  if (std::exchange(taken_term_, group_->persistent().term) != group_->persistent().term)
    taken_.clear();
  uint64_t& last = taken_[from];
  if (node->time > last && group_->propose(Bytes(block), group_ms(), from)) last = node->time;
}

// --- the turn ------------------------------------------------------------------------------------

void Group::resign() {
  if (!group_ || !is_leader()) return;
  const raft::Id* next = nullptr;
  uint64_t furthest = 0;
  for (const auto& [id, peer] : group_->peers())
    if (group_->votes(id) && peer.silent < 2 && peer.match > furthest) {
      next = &id;
      furthest = peer.match;
    }
  if (next) group_->transfer_leadership(*next);
}

uint64_t Group::only_here() const {
  if (!group_ || !is_leader()) return 0;
  uint64_t there = 0;
  for (const auto& [id, peer] : group_->peers()) there = std::max(there, peer.match);
  return group_->log().last_index() - there;
}

bool Group::has_streams() const {
  const auto reached = [this](const raft::Id& id) {
    return core_.reach.lane.reaches(id, record_.cid);
  };
  return std::ranges::any_of(group_->members().voters, reached);
}

/// By the way there and back. A leader speaks as often as the nearest needs it, and who votes has
/// the patience that the farthest takes. Without streams all members hear each message: fewer,
/// then.
uint64_t Group::tick_ms() const {
  uint64_t nearest = UINT64_MAX, farthest = 0;
  for (const raft::Id& id : group_->members().voters)
    if (const auto ms = core_.reach.lane.round_trip_ms(id, record_.cid)) {
      nearest = std::min(nearest, *ms);
      farthest = std::max(farthest, *ms);
    }
  if (nearest == UINT64_MAX) return kSlowTickMs;
  return std::clamp(is_leader() ? nearest : farthest, kGroupTickMs, kTickMsMax);
}

void Group::on_disconnected(const list::PublicKey& peer) {
  if (!group_ || resting_ || group_->leader() != peer) return;
  group_->on_leader_lost();
  next_tick_ms_ = 0;
}

void Group::wake() {
  active_ms_ = world_.now_ms();
  if (std::exchange(resting_, false)) next_tick_ms_ = active_ms_;
}

bool Group::idle() const { return asked_.idle() && voters_.idle() && transfer_.idle(); }

void Group::tick() {
  const uint64_t now = world_.now_ms();
  if (!group_ || now < (resting_ ? expiry_due_ms() : next_tick_ms_)) return;
  if (resting_) {
    decided_.find_next_expiry();  // what was to end may be gone
    if (now < expiry_due_ms()) return;
    wake();
  }
  // All groups at the same time: what they say to the same daemon goes together.
  const uint64_t pause = tick_ms();
  next_tick_ms_ = now - now % pause + pause;
  group_->tick();
  maintain_voters();
  if (group_->can_quiesce() && idle() && now > active_ms_ + kRestAfterMs && now < expiry_due_ms()) {
    group_->quiesce();
    resting_ = true;
  }
  if (now < follow_at_ms_) return;
  follow_at_ms_ = now + kResendMs;
  const bool lacks = membership_ && membership_->readable() && !transfer_.takes() &&
                     decided_.number() < group_->log().base().index;
  if (lacks && group_->leader()) outgoing_.emplace_back(*group_->leader(), 'w', "");
  // A leader asks, too: others may have gone on without it, or it without them.
  if (!membership_ || (is_leader() ? now < announce_at_ms_ : group_->has_leader())) return;
  announce_at_ms_ = now + kAnnounceMs;
  // Who voted when we last heard of it; and some others, who may know who does now.
  std::set<list::PublicKey> asked(group_->members().voters.begin(), group_->members().voters.end());
  if (home_.address.empty())  // of a partition the channel's order says who does
    for (const access::Member& member : membership_->members())
      if (member.role != access::Role::read && asked.size() < kAskedMax) asked.insert(member.id);
  asked.erase(world_.me.key());
  for (const auto& [id, peer] : group_->peers()) asked.erase(id);
  for (const list::PublicKey& id : asked)
    outgoing_.emplace_back(id, 'r', raft::encode(group_->follow(id)));
}

void Group::replicate_roles(const list::At& at, Done<std::string> done) {
  const auto node = lists_.node(at.list, at.position.number);
  if (!node) return core_.break_turn(node.error());
  Bytes block = list::encode(*node);
  if (block.size() > limits::kInlineNodeBytesMax || !membership_->readable())
    return turn_.reply<std::string>(std::move(done), at.token());  // it spreads by itself
  proposals().submit(types::roles_op(block), kRolesMs,
                     [at = at.token(), done = std::move(done)](const Result<ProposalResult>& said) {
                       if (said) return done(at);
                       done(fail(Code::outcome_unknown,
                                 "it holds here, and everywhere once a majority hears of it"));
                     });
}

void Group::maintain_voters() { voters_.maintain(*group_, group_ms()); }

bool Group::asleep() const {
  return resting_ && idle() && due_ms() == UINT64_MAX && world_.now_ms() > active_ms_ + kAsleepMs;
}

/// When the next thing ends (mono). If the leader does not say so, another one is needed.
uint64_t Group::expiry_due_ms() const {
  if (decided_.next_expiry_ms() == UINT64_MAX || !membership_ || !membership_->readable())
    return UINT64_MAX;
  const uint64_t due = time_seen_at_ms_ + (decided_.next_expiry_ms() -
                                           std::min(decided_.next_expiry_ms(), time_seen_ms_));
  return is_leader() ? due : due + kRestAfterMs / 2;
}

uint64_t Group::due_ms() const {
  if (!group_) return UINT64_MAX;
  if (asked_.has_unbatched() || transfer_.makes()) return 0;
  return std::min(resting_ ? expiry_due_ms() : next_tick_ms_, soon_ms_);
}

void Group::advance() {
  if (!group_ || !membership_) return;
  asked_.batch();
  // What one voter decides alone is committed, and applied, in the turn in which it is asked.
  restored_ = false;
  alone_ = group_->members().voters.size() < 2;
  early_ = true;
  fetch_snapshot();
  put_off_ = false;
  const bool tell = world_.now_ms() >= soon_ms_;
  for (int round = 0; round < 2; ++round) {
    send_to_leader();
    let_expire();
    raft::Output out = group_->take(tell);
    keep(out);
    // The leader waits for these entries, and for nothing that was decided before.
    put_off_ |= out.changed_from && !is_leader();
    for (const raft::ReadIndex& read : out.reads) asked_.on_read_index(read);
    for (const raft::Message& message : out.messages)
      if (message.kind == raft::Message::Kind::snapshot)
        transfer_.lacks(message.to);
      else
        outgoing_.emplace_back(message.to, 'r', raft::encode(message));
    if (!put_off_) apply();
  }
  if (!put_off_ && !group_->has_unsent_commit())
    soon_ms_ = UINT64_MAX;
  else if (tell || soon_ms_ == UINT64_MAX)
    soon_ms_ = world_.now_ms() + kBringAlongMs;
  trim();
  transfer_.give(*group_, applied(), outgoing_);
  const auto why = [this] { return why_not(); };
  voters_.answer(*group_, applied(), why);
  asked_.complete_reads(applied());
  asked_.retry_locks();
  asked_.fail_timed_out(why);
  if (early_ && !turn_.broken) publish();
}

void Group::show() {
  if (group_) transfer_.begin(*group_, applied());
}

bool Group::apply_deferred() {
  if (!std::exchange(put_off_, false)) return false;
  apply();
  return true;
}

void Group::publish() {
  for (auto& [to, kind, message] : std::exchange(outgoing_, {})) send(to, kind, message);
}

void Group::send(const list::PublicKey& to, char kind, BytesView message) {
  if (!core_.reach.lane.reaches(to, record_.cid))
    core_.reach.topics.use(record_.cid, world_.now_ms());
  (void)talk_.direct(to, home_.address + kind + Bytes(message));  // what is lost is said again
}

/// A leader that reads says what has outlived its time.
void Group::let_expire() {
  if (!membership_->readable() || decided_.number() < group_->committed()) return;
  if (decided_.next_expiry_ms() == 0) decided_.find_next_expiry();
  if (!is_leader() || group_ms() < decided_.next_expiry_ms()) return;
  const auto op = types::expire_op(state_now(), group_ms());
  if (!op) return core_.break_turn(op.error());
  if (op->empty()) return decided_.find_next_expiry();
  decided_.look_again_at(group_ms() + kGroupTickMs);
  asked_.submit(*op, kResendMs, [](const Result<ProposalResult>&) {});
  asked_.batch();
  send_to_leader();
}

void Group::apply() {
  if (!membership_->readable() || restored_ || decided_.number() < group_->log().base().index)
    return;
  const uint64_t before = decided_.number();
  while (decided_.number() < group_->committed() && !turn_.broken)
    if (!decided_.apply(group_->log().at(decided_.number() + 1), asked_, alone_)) break;
  if (decided_.number() != before) save();
}

Result<bool> Group::reached(const list::At& at) const {
  if (at.position.number > decided_.number()) return false;
  const raft::Log& log = group_->log();
  if (at.position.number > log.base().index) {
    if (ipld::Cid::of(log.at(at.position.number).data).tag() == at.position.tag) return true;
    return fail(Code::unreachable, "the order has something else there");
  }
  PTWOP_TRY(const auto anew, types::last_forced_restart(state_stored()));
  if (anew && at.position.number > anew->last && at.position.number < anew->first)
    return fail(Code::unreachable, "the order was begun anew without it");
  return true;
}

GroupStatus Group::status() const {
  GroupStatus out;
  if (!group_) return out;
  const raft::Core& core = *group_;
  if (core.leader()) out.leader = access::did_from(*core.leader());
  out.term = core.persistent().term;
  out.committed = core.committed();
  out.applied = decided_.number();
  out.voters = voters_.status(core);
  out.why_not = why_not();
  out.by_topic = out.voters.size() > 1 && !has_streams();
  const auto behind = transfer_.discarded_writes("", 1);
  out.discarded_writes = behind && !behind->entries.empty();
  return out;
}

std::string Group::why_not() const {
  const raft::Core& core = *group_;
  if (core.leader()) return "";
  if (core.lost_log() && core.members().voters == std::vector{world_.me.key()})
    return "this copy is from a backup, and others may have decided since; if nobody did, raft.add "
           "with this daemon's own id lets it go on";
  if (core.members().voters.empty()) return "nobody of those who decide was heard yet";
  return fmt::format(
      "no majority of the {} who vote can be reached from here; if they are gone for good, "
      "raft.restore goes on without them",
      core.members().voters.size());
}

}  // namespace ptwop::engine
