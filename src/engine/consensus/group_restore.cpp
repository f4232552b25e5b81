// Group: recovery from a backup or a copied folder, and from the loss of the quorum.
#include <algorithm>

#include "engine/consensus/group.h"
#include "types/version_jump.h"

namespace ptwop::engine {
namespace {

/// A restored group overtakes only terms this close to its first one. That covers dozens of earlier
/// restores, and bounds how often a peer can make it start a new era.
constexpr uint64_t kOvertakeTermsMax = uint64_t{1} << 36;
/// How long a member may take to build the snapshot of its copy.
constexpr uint64_t kSourceMs = 120'000;

}  // namespace

void Group::begin_anew(Origin origin, bool is_complete) {
  if (!raft_) return;
  const bool is_only_copied = origin == Origin::copy && (is_copy_ || !raft_->lost_log());
  store_flag(Meta::copied, is_copy_, is_only_copied);
  const auto may_vote = [this](const access::Member& member) {
    return member.id != world_.me.key() && access::writes(member.role);
  };
  if (is_sole_voter() && membership_ && membership_->readable() &&
      std::ranges::none_of(membership_->members(), may_vote)) {
    const bool asks = !is_complete && world_.ports.has_kubo && !copies_.readers().empty();
    store_flag(Meta::resumes, resumes_by_itself_, asks);
    if (!asks) {
      core_.break_if_failed(force_new_group(is_complete));
      return;
    }
    copies_.compare();
  }
  const raft::Core& core = *raft_;
  raft_.emplace(raft::Config{.me = world_.me.key(),
                             .persistent = core.persistent(),
                             .members = core.members(),
                             .applied = core.committed(),
                             .log = core.log(),
                             .seed = world_.random(),
                             .lost_log = true});
  save();
}

void Group::store_flag(Meta kind, bool& flag, bool value) {
  if (std::exchange(flag, value) == value) return;
  const Bytes key = row_key(kind);
  value ? turn_.txn.put(Table::meta, key, {}) : turn_.txn.erase(Table::meta, key);
  turn_.sync_with_commit();
}

void Group::confirm_move(uint64_t timeout_ms) {
  if (!is_copy()) return;
  raft_->clear_lost_log();
  save();
  if (is_sole_voter()) raft_->campaign();
  confirms_until_ms_ = world_.now_ms() + timeout_ms;
  wake();
}

CopyStatus Group::own_copy() const {
  const raft::Log& log = raft_->log();
  const auto version = types::last_held_version(state_now());
  if (!version || !membership_->readable() || state_machine_.number() < log.base().index) return {};
  CopyStatus own{log.last(), *version, !is_salvaged()};
  for (uint64_t index = state_machine_.number() + 1; index <= log.last_index(); ++index)
    own.version += log.at(index).data.empty() ? 0 : 1;
  return own;
}

void Group::compare_copies() {
  copies_.compare(own_copy());
  wake();
  next_tick_ms_ = 0;
}

void Group::on_copy_notice(const list::PublicKey& from, const Notice& notice) {
  if (notice.kind == Notice::Kind::copy_report) return copies_.on_report(from, notice.payload);
  if (notice.kind == Notice::Kind::copy_query)
    return Copies::report(core_, from, home_.order, own_copy());
  // With a leader, this replica recovers without taking anyone's word.
  if (votes(from) && membership_->may_write(from) && !raft_->has_leader()) confirm_move(0);
}

void Group::fetch_copy(const list::PublicKey& member) {
  source_ = {member, world_.now_ms() + kSourceMs};
  has_fetched_copy_ = false;
}

void Group::tick_copies() {
  const uint64_t now = world_.now_ms();
  if (raft_->has_leader()) confirms_until_ms_ = 0;
  if (now < confirms_until_ms_)
    for (const list::PublicKey& id : voters())
      if (id != world_.me.key())
        Notice{Notice::Kind::move_confirmed, home_.order, {}}.send(core_, id);
  // A group that waits for its operator keeps asking, so that `doctor` can name the best copy.
  if (copies_.is_comparing() || awaits_resume()) copies_.tick();
  if (source_ && transfer_.receiving()) source_->until_ms = now + kSourceMs;
  if (source_ &&
      (now >= source_->until_ms || raft_->has_leader() || !copies_.responds(source_->id)))
    source_.reset();
  if (source_ && now >= source_->ask_at_ms) {
    source_->ask_at_ms = now + kResendMs;
    Notice{Notice::Kind::copy_query, home_.order, {}}.send(core_, source_->id);
    if (!transfer_.receiving()) outgoing_.emplace_back(source_->id, 'w', "");
  }
  if (!resumes_by_itself_ || copies_.is_comparing() || !can_store()) return;
  store_flag(Meta::resumes, resumes_by_itself_, false);
  if (!awaits_resume() || copies_.loss_by_forcing(own_copy())) return;
  core_.break_if_failed(force_new_group());
}

Result<void> Group::force_new_group(bool is_complete) {
  ChannelState state = state_now();
  PTWOP_TRY(uint64_t version, types::last_write_version(state));
  // A salvaged state vouches for no write, so the other replicas set theirs aside.
  if (is_salvaged() && !is_complete) version = 0;
  const uint64_t last = state_machine_.number();
  PTWOP_CHECK(apply_whole_log());
  PTWOP_TRY(const uint64_t first,
            types::plan_version_jump(state, state_machine_.number(), world_.wall_ms()));
  const uint64_t term = raft_->next_era(world_.random());
  PTWOP_CHECK(types::record_forced_restart(state, {version, last, first, term}));
  start_era({term, first});
  return {};
}

/// Commits and applies every local entry, because clients may have seen the uncommitted ones
/// succeed. Aborts the turn if that is impossible.
Result<void> Group::apply_whole_log() {
  raft_->commit_all();
  persist(raft_->take());
  apply();
  if (membership_->readable() && state_machine_.number() >= raft_->committed()) return {};
  const Error error = fail(Code::no_read_key,
                           "this replica cannot read all log entries yet, so nothing was changed; "
                           "retry once it has the channel's keys");
  core_.break_turn(error);
  return error;
}

/// Replaces the log with an empty one that starts after `at`, and leads it as the only voter.
void Group::start_era(const raft::Point& at) {
  state_machine_.set({at.index, state_machine_.position().tag});
  restore({.at = at,
           .tag = state_machine_.position().tag,
           .time_ms = group_ms(),
           .members = {{world_.me.key()}, {}}});
  raft_->clear_lost_log();
  raft_->campaign();
  (void)raft_->change(raft_->members(), group_ms());  // log the voters for future followers
  save();
  announce_at_ms_ = follow_at_ms_ = 0;
  wake();
}

/// Eras are drawn at random, so an earlier restore of the same copy may have drawn a later one. Its
/// log indices are lower, because they come from the clock. Following that group would take
/// versions back, and its followers cannot follow a lower term, so a sole voter moves above it. A
/// larger group yields only to that group's leader, because without one it would stop for good.
/// Returns false if the message must be ignored.
bool Group::handle_earlier_restore(const raft::Message& message) {
  const uint64_t theirs = std::max(message.term, message.at.term);
  if (theirs < raft_->next_era(0) || raft_->outdated()) return true;
  const auto restart = types::last_forced_restart(state_now());
  if (!core_.ok_or_break(restart) || !*restart || message.at.index >= (*restart)->first)
    return true;
  if (!is_leader() || !is_sole_voter() || !raft_->members().learners.empty())
    return message.kind == raft::Message::Kind::append ||
           message.kind == raft::Message::Kind::snapshot;
  if (message.at.term >= raft_->next_era(0) && theirs <= (*restart)->term + kOvertakeTermsMax &&
      apply_whole_log())
    start_era({raft::Core::era_after(theirs, world_.random()), state_machine_.number() + 1});
  return true;
}

Result<void> Group::load_forgotten_version() {
  PTWOP_TRY(const auto row, world_.ports.store.get(Table::meta, row_key(Meta::forgotten_version)));
  if (row && row->size() != 8) return fail(Code::corrupt, "the Raft state is corrupt");
  forgotten_version_ = row ? read_be64(*row) : 0;
  return {};
}

/// Keeps `forgotten_version_` current. Only a main group needs it, to start its partitions.
void Group::track_forgotten_version() {
  if (!home_.address.empty() || raft_->lost_log() == (forgotten_version_ == UINT64_MAX)) return;
  if (raft_->lost_log()) {
    forgotten_version_ = UINT64_MAX;
  } else {
    if (state_machine_.number() != raft_->committed()) return;
    const auto version = types::last_write_version(state_now());
    if (!version) return core_.break_turn(version.error());
    forgotten_version_ = *version;
  }
  turn_.txn.put(Table::meta, row_key(Meta::forgotten_version), be64(forgotten_version_));
}

}  // namespace ptwop::engine
