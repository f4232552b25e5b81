#include "engine/replica/member_channel.h"

#include <algorithm>
#include <cassert>

#include "base/log.h"
#include "base/mutant.h"
#include "engine/blocks/archive.h"
#include "engine/lists/side_list.h"
#include "engine/replica/migrations.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kWaitingTickMs = 250;
constexpr uint64_t kChannelRetryMs = 250;

}  // namespace

Result<void> MemberChannel::load() {
  if (!core_.record.manifest.empty()) {
    PTWOP_TRY(auto manifest, access::read_manifest(core_.record.manifest));
    core_.membership.emplace(std::move(manifest));
  }
  PTWOP_CHECK(invitations_.load());
  PTWOP_CHECK(core_.lists.load());
  PTWOP_CHECK(feed_journal_.load());
  PTWOP_CHECK(core_.again.load());
  PTWOP_CHECK(applier_.load());
  PTWOP_TRY(const auto marks, core_.load_row(Meta::retention_marks));
  if (marks) {
    PTWOP_TRY(core_.marks, decode_marks(*marks));
  }
  for (const auto& [id, state] : core_.lists.all()) {
    stamps_.note_time(state.record.time);
    fork_recovery_.note_cut(id, state);
    cut_off_.note_cut(id);
  }
  // After a power cut, the newest node is later than the time that was last saved.
  if (const uint64_t newest_ms = stamps_.time_max() >> 16; newest_ms > core_.world.wall_ms())
    core_.world.ports.clock.note_passed(newest_ms);
  PTWOP_CHECK(roles_.evaluate());
  if (core_.membership) PTWOP_CHECK(roles_.set_limits());
  PTWOP_TRY(const auto state_version, stamps_.load());
  PTWOP_CHECK(sensor_.load());
  PTWOP_CHECK(contacts_.load());
  PTWOP_CHECK(load_left_members());
  PTWOP_CHECK(recovery_.load());
  if (core_.membership && core_.carries()) eraser_.look();
  core_.view->since_ms = eraser_.since_ms();
  PTWOP_CHECK(applier_.conflicts().load());
  PTWOP_CHECK(migrate_channel(core_, applier_, stamps_, state_version));
  applier_.set_behind(core_.membership && !core_.lists.unapplied().empty());
  show();
  return {};
}

void MemberChannel::save() {
  core_.save_record();
  stamps_.save();
}

// Maintenance decides by the state and its conflicts, and a restart would not resume an undo or a
// rebuild. So the channel is settled both before maintenance and before the commit.
void MemberChannel::apply() {
  if (core_.quarantine) return;
  writer_.close_node();
  if (core_.membership) {
    core_.bulk.advance(*core_.membership, applier_.behind());
    applier_.watch_keys();
    settle_state();
    maintain();
    settle_state();
  } else {
    recovery_.advance();
  }
  const std::vector<ListMove> moves = core_.lists.save();
  for (const ListMove& move : moves) core_.feed.note_moved(move.list, move.from);
  feed_journal_.record(moves);
  applier_.end_job();
}

void MemberChannel::settle_state() {
  apply_ready();
  for (const list::Node& copy : applier_.take_summed_copies())
    core_.break_if_failed(cut_off_.add(copy));
  core_.break_if_failed(applier_.conflicts().advance());
  assert(core_.world.turn.broken || applier_.is_settled());
}

void MemberChannel::maintain() {
  const bool has_ended = sensor_.end_if_readable();
  const bool changed = std::exchange(members_changed_, false) || has_ended;
  forget_returned_members();
  if (changed) {
    core_.break_if_failed(resume_migration(core_, applier_, stamps_));
    contacts_.on_members_changed();
    sensor_.on_members_changed();
    if (core_.carries()) eraser_.look();
    on_validity_changed();
    adoption_.look_again();
  }
  fork_recovery_.repeat(false);
  if (const auto ops = roles_.repair_keys(); !ops.empty()) writer_.write_control(ops);
  invitations_.grant();
  compact();
  sensor_.advance();
  recovery_.advance();
}

void MemberChannel::compact() {
  World& world = core_.world;
  const uint64_t began_ms = world.now_ms();
  core_.break_if_failed(cut_off_.collect());
  if (core_.carries()) {
    if (!cut_off_.is_collecting()) eraser_.advance();
    fork_recovery_.skip_erased();
  }
  if (!world.rebuilding) {
    core_.break_if_failed(adoption_.advance());
    rescue_.advance();
    if (core_.carries()) compact_lists();
  }
  world.stats.compaction_ms_max =
      std::max(world.stats.compaction_ms_max, world.now_ms() - began_ms);
}

void MemberChannel::apply_ready() {
  applier_.set_behind(false);
  while (!core_.world.turn.broken) {
    do follow_events();
    while (roles_.refresh());
    // Roles and keys must be known before data nodes are applied. A fork of this daemon's control
    // list voids grants and revocations until they are re-appended, here or by a node just
    // received.
    if (applier_.apply(true) || fork_recovery_.repeat(true) ||
        (core_.membership->readable() && applier_.apply(false)))
      on_nodes_applied();
    else if (!retry_waiting())
      break;
  }
  applier_.finish();
}

bool MemberChannel::retry_waiting() {
  const bool changed = roles_.changed();
  members_changed_ |= changed;
  if (!changed && core_.world.now_ms() < retry_at_ms_) return false;
  retry_at_ms_ = core_.world.now_ms() + kChannelRetryMs;
  const bool waited = core_.lists.waiting() > 0;
  if (!PTWOP_MUTANT(no_retry)) core_.lists.retry(*core_.membership);
  return waited;
}

void MemberChannel::follow_events() {
  const uint64_t now = core_.world.now_ms();
  sync::Replicator& replicator = core_.talk.replicator();
  Lists::Events events = core_.lists.take_events();
  for (const list::ListId& id : events.cut)
    if (ListState* state = core_.lists.find(id)) {
      applier_.undo_beyond(id, *state, state->record.countable());
      fork_recovery_.note_cut(id, *state);
      cut_off_.note_cut(id);
      applier_.forget_awaited(id, state->record);
      log::warn("engine",
                state->record.cut
                    ? "a list is forked: batches after the fork are ignored until its "
                      "writer re-appends them"
                    : "ignoring writes made under a role that is no longer valid",
                {{"channel", core_.view->address},
                 {"list", hex(id.view())},
                 {"from", state->record.countable() + 1}});
    }
  for (list::Node& stray : events.strays) {
    stamps_.note_time(stray.time);  // The node that re-appends it needs a later timestamp.
    fork_recovery_.take(std::move(stray));
  }
  writer_.note_came(events.came);
  for (const list::ListId& id : events.extended) sensor_.on_extended(id);
  if (!events.grown.empty()) core_.reach.topics.use(core_.record.cid, now);
  for (const list::ListId& id : events.grown) {
    const ListState* state = core_.lists.find(id);
    stamps_.note_time(state->record.time);
    // Control nodes after a fork have no effect, but the encryption keys in them must still be
    // collected.
    if (state->record.name.control && state->record.held.number > state->record.countable() &&
        !PTWOP_MUTANT(late_key_unseen))
      roles_.invalidate();
    replicator.on_held(id, state->record.name.writer == core_.world.me.key(), now);
    on_list_grown(state->record);
    eraser_.note_changed(id);
    if (state->revoked || state->record.name.control) cut_off_.note_cut(id);
    if (!is_side_list(state->record)) continue;
    on_validity_changed();
    adoption_.look_again();
  }
  for (const list::At& at : events.claims) replicator.on_claim(at, now);
  for (const list::At& at : events.branches) replicator.on_branch(at, now);
}

void MemberChannel::show() {
  assert(!has_open_job());
  core_.lists.end_turn(applier_.behind());
  const bool readable = core_.membership && core_.membership->readable();
  core_.view->nodes = core_.lists.count(readable);
  core_.view->since_ms = eraser_.since_ms();
  if (core_.view->has(types::Feature::files))
    core_.view->horizon_ms = eraser_.pending().horizon_ms();
  core_.view->lost_values = applier_.conflicts().count();
  core_.view->traceless_ms = applier_.traceless_ms();
  core_.view->keep_ms = core_.membership ? core_.membership->kept().keep_ms : 0;
  if (core_.membership) {
    const access::PublicKey& me = core_.world.me.key();
    core_.view->is_public = core_.membership->manifest().is_public;
    core_.view->readable = readable;
    core_.view->writable = !core_.quarantine && core_.membership->can_write(me);
    core_.view->revoked =
        !(core_.view->readable && core_.view->writable) && core_.membership->revoked(me);
    const std::string& type = core_.membership->manifest().type;
    const types::Type* known = types::find_type(type);
    core_.view->type = known ? known : types::unknown_type(type);
    roles_.show_members();
  }
}

void MemberChannel::publish() {
  assert(!has_open_job());
  for (Bytes& block : writer_.take_fresh()) core_.talk.announce(std::move(block));
  core_.talk.set_partial(core_.view->first_sync);
  core_.talk.flush(core_.membership.has_value(), [this](const list::ListId& list) {
    auto root = stored_root(core_.world.ports.store, core_.outbox.items(), core_.number,
                            core_.record.cid, list);
    return root ? std::move(*root) : Bytes{};
  });
  rescue_.publish();
  contacts_.publish();
}

uint64_t MemberChannel::due_ms() const {
  if (core_.quarantine) return UINT64_MAX;
  const uint64_t now = core_.world.now_ms();
  const uint64_t bulk_due_ms = core_.membership ? core_.bulk.due_ms() : UINT64_MAX;
  if (applier_.behind() || recovery_.is_busy() || members_changed_) return now;
  const bool waits = core_.lists.waiting() > 0 || applier_.waits(now) || fork_recovery_.waits();
  // An overdue key repair is waiting for other admins' control nodes, so poll instead of spinning.
  const uint64_t repair_due_ms =
      roles_.repair_due_ms() <= now ? now + kWaitingTickMs : roles_.repair_due_ms();
  const uint64_t compaction_due_ms =
      std::min({core_.carries() ? eraser_.due_ms() : sensor_.due_ms(), rescue_.due_ms(),
                adoption_.due_ms()});
  const uint64_t soon = std::min({waits ? now + kWaitingTickMs : UINT64_MAX, bulk_due_ms,
                                  repair_due_ms, invitations_.due_ms(), compaction_due_ms});
  if (!core_.talk.online()) return soon;
  return std::min({soon, core_.talk.replicator().next_tick_ms(), fork_recovery_.seek_due_ms()});
}

void MemberChannel::tick() {
  if (core_.quarantine) return;
  const auto fetch = [this](const list::ListId& list, const list::PublicKey& peer,
                            const ipld::Cid& root, uint64_t number) {
    return core_.is_member(peer) && core_.bulk.fetch(list, peer, root, number);
  };
  // A list that is already being fetched from Kubo does not switch to a peer stream.
  const auto reaches = [this](const list::ListId& list, const list::PublicKey& peer) {
    return !core_.bulk.fetches(list) && core_.is_member(peer) &&
           core_.reach.lane.reaches(peer, core_.record.cid);
  };
  const bool is_admin = core_.membership && core_.membership->is_admin(core_.world.me.key());
  core_.talk.tick(core_.membership.has_value(), is_admin, fetch, reaches);
  core_.bulk.forget_offers();
  if (core_.membership) fork_recovery_.seek();
  invitations_.redeem();
}

Result<std::vector<Bytes>> MemberChannel::revocation_of(const list::PublicKey& id) {
  writer_.close_node();  // Close the open node first, so that its writes stay valid.
  return roles_.revocation_of(id);
}

// A list of which a revocation has left nothing is known only from its cut-off nodes.
std::vector<list::ListId> MemberChannel::limited_of(const list::PublicKey& writer,
                                                    bool as_admin) const {
  std::vector<list::ListId> lists = roles_.limited_of(writer, as_admin);
  std::set<list::ListId> others =
      as_admin ? roles_.named_by_compactions(writer) : std::set<list::ListId>();
  const auto cut_off = adoption_.report().find(writer);
  if (cut_off != adoption_.report().end() && (as_admin || !core_.is_signed()))
    others.insert(cut_off->second.lists.begin(), cut_off->second.lists.end());
  for (const list::ListId& id : others)
    if (!core_.lists.all().contains(id) && lists.size() < access::kNamesMax) lists.push_back(id);
  std::ranges::sort(lists);
  return lists;
}

void MemberChannel::add_losses(ChannelInfo& to) const {
  to.cut_off = adoption_.report();
  to.lost = eraser_.pending().lost();
  std::erase_if(to.lost, [this](const LostList& list) { return recovery_.is_accepted(list); });
  to.rotations = invitations_.pending_rotations();
}

Imported MemberChannel::import_blocks(std::vector<Bytes> blocks) {
  const auto orphans = std::ranges::stable_partition(
      blocks, [](const Bytes& block) { return !unwrap_orphan(block); });
  const std::vector<Bytes> kept(std::make_move_iterator(orphans.begin()),
                                std::make_move_iterator(orphans.end()));
  blocks.erase(orphans.begin(), orphans.end());
  const auto keep_if_cut_off = [this](list::Node node) {
    if (!cut_off_.is_beyond_revocation(node) || !core_.is_member(core_.world.me.key())) return;
    core_.ok_or_break(cut_off_.take({std::move(node)}, nullptr, 0));
  };
  Imported out = arrivals_.import_blocks(
      std::move(blocks), [this] { apply_ready(); }, keep_if_cut_off);
  eraser_.note_imported();
  if (!kept.empty()) apply_ready();
  for (const Bytes& block : kept) out.refused += !rescue_.on_imported(*unwrap_orphan(block));
  out.behind = applier_.behind() || (!core_.quarantine && cut_off_.is_collecting());
  return out;
}

std::unique_ptr<History> MemberChannel::make_history() const {
  return std::make_unique<History>(core_.world.ports.store.as_now(), *core_.view,
                                   core_.membership ? core_.membership->epochs() : Epochs{},
                                   core_.world.me.key(),
                                   first_shown(*core_.view, core_.world.wall_ms()));
}

void MemberChannel::add_to(EngineStats& stats) const {
  Channel::add_to(stats);
  stats.awaited += applier_.awaited();
  stats.strays += fork_recovery_.strays();
}

}  // namespace ptwop::engine
