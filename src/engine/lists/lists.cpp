#include "engine/lists/lists.h"

#include <algorithm>
#include <cassert>

#include "base/limits.h"
#include "base/mutant.h"
#include "engine/lists/side_list.h"

namespace ptwop::engine {
namespace {

/// Lists that a revocation left nothing of are remembered, so that their next nodes are not asked
/// for.
constexpr size_t kRevokedMax = 64;
// How many signatures of one run are checked from its end: a run with more bad ones than that is
// noise.
constexpr int kSignatureTriesMax = 4;
constexpr size_t kDecodedBytesMax = 1 << 20;

}  // namespace

bool signature_ok(const list::Node& node) {
  if (PTWOP_MUTANT(skip_signature)) return true;
  return access::verify(node.list.writer, "node", list::encode_unsigned(node), node.signature);
}

Result<void> Lists::load() {
  PTWOP_TRY(auto records, read_lists(world_.ports.store, channel_));
  for (auto& [id, record] : records) {
    holdings_[id] = {.position = record.held, .cut = record.cut, .control = record.name.control};
    to_pack_.try_emplace(id, UINT64_MAX);
    ListState& state = lists_[id];
    state.record = std::move(record);
    if (state.record.applied.number < state.record.countable()) unapplied_.insert(id);
    state.saved = feed_position(state.record);
    index_.update(id, state.record);
    if (state.record.is_gone()) index_.remove_from_present(id);
  }
  const Bytes anew = meta_key(Meta::restarted_list, channel_);
  return scan_prefix(world_.ports.store, Table::meta, anew, [&](BytesView key, BytesView number) {
    const BytesView id = key.substr(anew.size());
    if (id.size() == list::ListId::kSize && number.size() == 8)
      begun_anew_[list::ListId::from(id)] = read_be64(number);
    return true;
  });
}

void Lists::append_own(const list::Node& node, const Bytes& block, bool applied) {
  ListState& state = lists_[node.id];
  assert(node.number == state.record.held.number + 1 && node.prev == state.record.head);
  state.record.name = node.list;
  if (node.number == 1) state.record.grant = node.grant;
  hold(state, {node, block});
  if (applied) set_applied(state, node.id, node.position());
}

void Lists::hold(ListState& state, Arrived arrived) {
  const list::Node& node = arrived.node;
  world_.turn.txn.put(Table::nodes, node_key(channel_, node.id, node.number),
                      std::move(arrived.block));
  assert(node.number == state.record.held.number + 1);
  state.record.held = node.position();
  state.record.head = node.cid;
  state.record.time = node.time;
  note_changed(node.id);
  if (node.number <= state.ceiling()) {
    summary_.note_changed(node.id);
    sync::Held& held = holdings_[node.id];
    held.position = state.record.held;
    held.cut = state.record.cut;
    held.ceiling = state.ceiling();
    held.control = node.list.control;
  }
  to_pack_.try_emplace(node.id, UINT64_MAX);
  unapplied_.insert(node.id);
  events_.grown.insert(node.id);
  if (node.number <= state.record.countable()) events_.extended.insert(node.id);
  fresh_.insert_or_assign({node.id, node.number}, std::move(arrived.node));
}

void Lists::offer(list::Node node, Bytes block, const access::Membership& membership, bool more) {
  if (node.channel != cid_ && !PTWOP_MUTANT(skip_channel)) return world_.refuse("other_channel");
  const list::ListId id = node.id;
  ListState* state = find(id);
  if (state && state->record.cut && node.number >= state->record.cut &&
      node.list.writer == world_.me.key() && !PTWOP_MUTANT(no_strays))
    return take_stray({std::move(node), std::move(block)});
  if (state && node.number <= state->record.held.number)
    return compare_with_held(*state, {std::move(node), std::move(block)});
  const uint64_t number = node.number;
  if (state ? number > state->ceiling() : number > 1 && revoked_.contains(id)) return;
  Arrived arrived{std::move(node), std::move(block)};
  // Straight in order is the usual case, and so is a run of which only the end is checked; anything
  // else may be noise, so it must be signed before it may wait.
  const bool next = number == (state ? state->record.held.number : 0) + 1;
  if (Arrived* const same = waiting_.find(id, number)) {
    if (same->node.cid == arrived.node.cid) return;
    const bool early = !PTWOP_MUTANT(early_node_stays) &&
                       same->node.time_ms() > world_.wall_ms() + limits::kFutureMs;
    if (!early && verify(*same)) return;
    waiting_.drop(id, number);  // a forgery sat in its place, or a branch that may wait for years
  }
  const Arrived* const before = waiting_.find(id, number - 1);
  const bool chained = before && before->node.cid == arrived.node.prev;
  if (!next) {
    if (state && state->record.cut) return;  // what is missing before it is not asked for any more
    if (!chained && !verify(arrived)) return world_.refuse("forged");
    events_.claims.push_back({id, {number - 1, 0}});
  }
  if (!waiting_.room_for(arrived)) {
    ++world_.stats.refused["queue_full"];  // no fault of the sender's, so it is not charged for it
    return;
  }
  waiting_.add(std::move(arrived), world_.now_ms());
  if (!more || !state) drain(id, membership);
}

void Lists::offer_run(const list::ListId& id, std::vector<Arrived> run,
                      const access::Membership& membership) {
  ListState* state = find(id);
  const uint64_t held = state ? state->record.held.number : 0;
  if ((state && state->record.cut) || run.front().node.number > held + 1) return;
  const uint64_t first = run.front().node.number, last = run.back().node.number;
  for (Arrived& arrived : run) {
    const uint64_t number = arrived.node.number;
    if (number <= held) {
      compare_with_held(*state, std::move(arrived));
      continue;
    }
    if (state && number > state->ceiling()) break;
    waiting_.drop(id, number);
    waiting_.add(std::move(arrived), world_.now_ms());
  }
  drain(id, membership);
  // Far more than may wait may be left of it.
  for (uint64_t number = first; number <= last && waits(id); ++number) waiting_.drop(id, number);
}

bool Lists::awaits_grant(const list::Node& first, const access::Membership& membership) const {
  if (first.number != 1 || lists_.contains(first.id)) return false;
  const auto admitted = admits(first, membership);
  return !admitted && admitted.error().code == Code::no_manifest;
}

// We wrote this, somewhere else, and it is cut off. If we hold it as well it is known already.
void Lists::take_stray(Arrived arrived) {
  const auto held =
      world_.turn.txn.get(Table::nodes, node_key(channel_, arrived.node.id, arrived.node.number));
  if (held && *held && **held == arrived.block) return;
  if (!verify(arrived) && !PTWOP_MUTANT(strays_unsigned)) return world_.refuse("forged");
  events_.strays.push_back(std::move(arrived.node));
}

// Where a revocation ends the list in which a grant stands, before that one, it ends what was
// written under it.
access::Limit Lists::limit(const list::ListId& id, const list::ListName& name,
                           const std::optional<list::At>& grant,
                           const access::Membership& membership) const {
  access::Limit out = membership.limit(id, name, grant);
  size_t steps = lists_.size();  // a hostile admin's grants may go in a circle
  for (auto at = grant; at && out.number == 0 && !out.revoked && steps > 0; --steps) {
    const ListRecord* by = record(at->list);
    if (!by) break;
    const access::Limit end = membership.limit(at->list, by->name, by->grant);
    out.revoked = end.revoked && at->position.number > end.number;
    if (end.number) break;
    at = by->grant;
  }
  return out;
}

Result<void> Lists::set_limit(const list::ListId& id, const access::Limit& limit) {
  ListState& state = lists_.at(id);
  if (state.record.limit == limit.number && state.revoked == limit.revoked) return {};
  const uint64_t before = state.record.countable();
  state.record.limit = limit.number;
  state.revoked = limit.revoked;
  const uint64_t now = state.record.countable();
  if (now > before) events_.extended.insert(id);
  if (now > before && !PTWOP_MUTANT(cut_grant_never_again)) unapplied_.insert(id);
  if (state.record.applied.number > now && !PTWOP_MUTANT(revoked_stays_applied))
    events_.cut.insert(id);
  waiting_.drop_beyond(id, state.ceiling());
  if (!PTWOP_MUTANT(limit_not_kept)) note_changed(id);
  uint64_t& lowest = to_pack_.try_emplace(id, UINT64_MAX).first->second;
  lowest = std::min(lowest, now);
  events_.grown.insert(id);
  return tell(id, state);
}

// What a revocation leaves of a list is all that others are told of it.
Result<void> Lists::tell(const list::ListId& id, const ListState& state) {
  list::Position told = state.record.held;
  if (const uint64_t ceiling = state.ceiling();
      ceiling < told.number && !PTWOP_MUTANT(told_beyond_revocation)) {
    if (ceiling == 0) {
      holdings_.erase(id);
      summary_.note_changed(id);
      return {};
    }
    PTWOP_TRY(told, position(id, state, ceiling));
  }
  summary_.note_changed(id);
  sync::Held& held = holdings_[id];
  held.position = told;
  held.control = state.record.name.control;
  held.cut = state.record.cut;
  held.ceiling = state.ceiling();
  if (held.root_number > state.record.countable()) {
    held.root_number = 0;
    held.root = {};
  }
  return {};
}

Result<list::Position> Lists::position(const list::ListId& id, const ListState& state,
                                       uint64_t number) const {
  if (number == state.record.compacted.number) return state.record.compacted;
  PTWOP_TRY(const list::Node last, node(id, number));
  return last.position();
}

bool Lists::verify(Arrived& arrived) {
  if (!arrived.verified) arrived.verified = signature_ok(arrived.node);
  return arrived.verified;
}

void Lists::retry(const access::Membership& membership) {
  revoked_.clear();
  for (const list::ListId& id : waiting_.refresh(world_.now_ms())) drain(id, membership);
}

Result<void> Lists::admits(const list::Node& first, const access::Membership& membership) const {
  return membership.admits(
      first, first.grant ? record_or_empty(first.grant->list).applied : list::Position{});
}

// A list is remembered only after its first node was checked against a grant.
bool Lists::open_list(const list::ListId& id, const access::Membership& membership) {
  Arrived* const first = waiting_.find(id, 1);
  if (!first) return false;
  const list::Node& node = first->node;
  if (PTWOP_MUTANT(skip_grant)) return true;
  const access::Limit end = limit(id, node.list, node.grant, membership);
  if (!node.list.control && end.revoked && end.number == 0) {
    world_.refuse("revoked");
    waiting_.drop_all(id);
    if (revoked_.size() >= kRevokedMax) revoked_.clear();
    revoked_.insert(id);
    return false;
  }
  const auto admitted = admits(node, membership);
  if (admitted) return true;
  const bool lacks_grant = admitted.error().code == Code::no_manifest;
  if (lacks_grant && verify(*first)) {
    events_.claims.push_back(*node.grant);
  } else {
    world_.refuse(lacks_grant ? "forged" : "stranger");
    waiting_.drop_all(id);
  }
  return false;
}

/// A list that was not known here.
ListState& Lists::begin(const list::ListId& id, const list::ListName& name,
                        const std::optional<list::At>& grant,
                        const access::Membership& membership) {
  ListState& state = lists_[id];
  state.record.name = name;
  state.record.grant = grant;
  const access::Limit end = limit(id, name, grant, membership);
  state.record.limit = end.number;
  state.revoked = end.revoked;
  return state;
}

void Lists::drain(const list::ListId& id, const access::Membership& membership) {
  while (drain_run(id, membership)) {
  }
}

// Holds the next run of what waits; false when there is none.
bool Lists::drain_run(const list::ListId& id, const access::Membership& membership) {
  if (!waits(id)) return false;
  ListState* state = find(id);
  if (state ? state->frozen : !open_list(id, membership)) return false;
  const ListRecord before = state ? state->record : ListRecord{};
  PendingNodes::Nodes* nodes = waiting_.find(id);
  for (; nodes && nodes->begin()->first <= before.held.number; nodes = waiting_.find(id))
    waiting_.drop(id, nodes->begin()->first);
  if (!nodes) return false;

  // The run that follows what is held, linked by hashes: one signature at its end covers all of it.
  const uint64_t latest_ms = world_.wall_ms() + limits::kFutureMs;
  std::vector<Arrived*> run;
  ipld::Cid prev = before.head;
  uint64_t time = before.time;
  for (auto n = nodes->find(before.held.number + 1); n != nodes->end(); ++n) {
    const list::Node& node = n->second.node;
    if (node.number != before.held.number + 1 + run.size()) break;
    if (node.time_ms() > latest_ms && !PTWOP_MUTANT(skip_future)) {
      if (verify(n->second)) break;  // it waits for its time
      world_.refuse("forged");
      waiting_.drop(id, node.number);
      break;
    }
    if ((node.prev != prev && !PTWOP_MUTANT(skip_prev)) ||
        (node.time <= time && !PTWOP_MUTANT(skip_time))) {
      const bool genuine = verify(n->second);
      world_.refuse(!genuine ? "forged" : node.prev != prev ? "branch" : "time");
      if (genuine && node.prev != prev && run.empty() && !PTWOP_MUTANT(branch_not_asked))
        events_.branches.push_back({id, before.held});
      waiting_.drop(id, node.number);
      break;
    }
    run.push_back(&n->second);
    prev = node.cid;
    time = node.time;
  }
  for (int tries = kSignatureTriesMax; !run.empty() && !verify(*run.back());) {
    world_.refuse("forged");
    const uint64_t number = run.back()->node.number;
    run.pop_back();
    waiting_.drop(id, number);
    if (--tries > 0) continue;
    // Much noise behind what may be good: go on from the last one that is known to be, or try the
    // first.
    while (run.size() > 1 && !run.back()->verified) run.pop_back();
    tries = 1;
  }
  if (run.empty()) return false;
  if (!state) {
    const list::Node& first = run.front()->node;
    state = &begin(id, first.list, first.grant, membership);
  }
  const uint64_t last = run.back()->node.number;
  for (uint64_t number = before.held.number + 1; number <= last; ++number) {
    ++world_.stats.nodes_received;
    events_.came.insert(id);
    if (!PTWOP_MUTANT(promise_unsynced)) world_.turn.sync_before_sending();
    hold(*state, std::move(*waiting_.drop(id, number)));
  }
  waiting_.drop_beyond(id, state->ceiling());
  return true;
}

// It says it stands where we hold a node already: the same one again, or a fork.
void Lists::compare_with_held(ListState& state, Arrived arrived) {
  const list::Node& node = arrived.node;
  if (node.number <= state.record.compacted.number) return;
  if (node.number == state.record.held.number && node.cid == state.record.head) return;
  const auto held = world_.turn.txn.get(Table::nodes, node_key(channel_, node.id, node.number));
  if (held && *held && ipld::Cid::of(**held) == node.cid) return;
  if (mend(node, arrived.block)) return;
  // What the store lost or spoiled is no branch of the list.
  if (!held || !*held || !intact(state, node, **held)) return;
  if (!signature_ok(node) && !PTWOP_MUTANT(fork_unsigned)) return world_.refuse("forged");
  fork(state, arrived);
}

// What stands at this number, as the node after it says.
Result<ipld::Cid> Lists::name_of(const ListState& state, const list::ListId& id,
                                 uint64_t number) const {
  if (number == state.record.held.number) return state.record.head;
  PTWOP_TRY(const list::Node after, node(id, number + 1));
  return after.prev;
}

bool Lists::would_fork(const list::ListId& id, uint64_t number, const ipld::Cid& cid) const {
  const ListState* list = find(id);
  if (!list || !list->record.accepts(number)) return false;
  const auto held = name_of(*list, id, number);
  return held && *held != cid;
}

bool Lists::intact(const ListState& state, const list::Node& other, BytesView held) const {
  if (const auto name = name_of(state, other.id, other.number)) return *name == ipld::Cid::of(held);
  const auto node = list::decode(held);  // several in a row are spoiled
  return node && node->id == other.id && node->number == other.number && signature_ok(*node);
}

bool Lists::mend(const list::Node& node, BytesView block) {
  const ListState* state = find(node.id);
  if (!state || !state->record.stores(node.number)) return false;
  const auto name = name_of(*state, node.id, node.number);
  if (!name || *name != node.cid) return false;
  const Bytes key = node_key(channel_, node.id, node.number);
  if (const auto held = world_.turn.txn.get(Table::nodes, key);
      held && *held && ipld::Cid::of(**held) == node.cid)
    return false;
  world_.turn.txn.put(Table::nodes, key, Bytes(block));
  world_.turn.sync_before_sending();
  world_.turn.at_commit.emplace_back([&world = world_] { world.mended = true; });
  return true;
}

void Lists::fork(ListState& state, const Arrived& other) {
  const list::Node& node = other.node;
  ListRecord& record = state.record;
  if (record.cut && (record.cut <= node.number || PTWOP_MUTANT(first_fork_stays))) return;
  if (PTWOP_MUTANT(ignore_fork)) return;
  record.cut = node.number;
  waiting_.drop_all(node.id);
  note_changed(node.id);
  (void)tell(node.id, state);  // what cannot be read now is told at the next start
  to_pack_.try_emplace(node.id, UINT64_MAX);
  world_.turn.txn.put(Table::meta, meta_key(Meta::fork, channel_, node.id.view()), other.block);
  if (!PTWOP_MUTANT(promise_unsynced))
    world_.turn.sync_before_sending();  // others are given it as the proof
  events_.cut.insert(node.id);
  events_.grown.insert(node.id);
  if (node.list.writer == world_.me.key()) events_.strays.push_back(node);
  if (node.number == 1) return;
  const auto before = this->node(node.id, node.number - 1);
  if (before.ok() && before->cid != node.prev) events_.branches.push_back(before->at());
}

Result<list::Node> Lists::node(const list::ListId& list, uint64_t number) const {
  if (const auto it = fresh_.find({list, number}); it != fresh_.end()) return it->second;
  PTWOP_TRY(const auto block, world_.turn.txn.get(Table::nodes, node_key(channel_, list, number)));
  if (!block) return fail(Code::corrupt, "an expected batch is missing from the store");
  PTWOP_TRY(list::Node stored, list::decode(*block));
  if (stored.id != list || stored.number != number)
    return fail(Code::corrupt, "a batch is stored in the place of another");
  return stored;
}

Result<std::vector<Bytes>> Lists::range(const sync::Range& range, size_t bytes_max) const {
  std::vector<Bytes> out;
  const auto held = holdings_.find(range.list);
  if (held == holdings_.end()) return out;
  size_t bytes = 0;
  PTWOP_CHECK(world_.turn.txn.scan(Table::nodes, node_key(channel_, range.list, range.from),
                                   after_prefix(node_key(channel_, range.list, range.to)), false,
                                   [&](BytesView, BytesView block) {
                                     out.emplace_back(block);
                                     bytes += block.size();
                                     return bytes < bytes_max;
                                   }));
  if (const uint64_t cut = held->second.cut;
      cut && !PTWOP_MUTANT(proof_kept_back) && range.from <= cut && cut <= range.to) {
    PTWOP_TRY(const auto other,
              world_.turn.txn.get(Table::meta, meta_key(Meta::fork, channel_, range.list.view())));
    if (other) out.push_back(*other);
  }
  return out;
}

void Lists::set_applied(ListState& state, const list::ListId& id, list::Position position) {
  assert(&state == find(id));
  assert(position.number <= state.record.held.number);
  state.record.applied = position;
  note_changed(id);
  if (position.number >= state.record.countable()) unapplied_.erase(id);
}

Result<bool> Lists::is_stored(const list::At& at) const {
  const ListState* list = find(at.list);
  if (!list || !list->record.stores(at.position.number)) return false;
  PTWOP_TRY(const list::Position stored, position(at.list, *list, at.position.number));
  return stored == at.position;
}

bool Lists::met(const list::At& seen) const {
  const ListState* list = find(seen.list);
  return is_reached(seen) ||
         (list && ((list->record.cut && seen.position.number >= list->record.cut) ||
                   (list->revoked && seen.position.number > list->record.limit)));
}

void Lists::set_root(const list::ListId& id, uint64_t number, const ipld::Cid& root) {
  const auto it = holdings_.find(id);
  if (it == holdings_.end() || number > it->second.position.number) return;
  const ListRecord& record = lists_.at(id).record;
  // The store may have the root of a list that had begun to go when the daemon stopped.
  if (record.compacted.number > 0) return;
  if (number > record.countable() && !PTWOP_MUTANT(pack_beyond_cut)) return;
  it->second.root_number = number;
  it->second.root = root;
}

std::vector<ipld::Cid> Lists::roots() const {
  std::vector<ipld::Cid> out;
  for (const auto& [id, held] : holdings_)
    if (held.root) out.push_back(held.root);
  if (PTWOP_MUTANT(pin_misses_a_list) && !out.empty()) out.pop_back();
  return out;
}

std::vector<std::pair<list::ListId, uint64_t>> Lists::take_packable(
    const std::function<bool(const list::ListId&)>& later) {
  std::vector<std::pair<list::ListId, uint64_t>> out;
  for (const auto& [id, lowest] : std::exchange(to_pack_, {})) {
    if (later(id)) {
      to_pack_.emplace(id, lowest);
      continue;
    }
    const ListState* state = find(id);
    if (!state) {
      out.emplace_back(id, 0);
      continue;
    }
    const ListRecord& record = state->record;
    if (record.compacted.number > 0) {  // packs begin with the first node
      // Who comes later is not to fetch what is gone.
      summary_.note_changed(id);
      sync::Held& held = holdings_[id];
      held.root = {};
      held.root_number = 0;
      held.compacted = record.compacted.number;
      out.emplace_back(id, 0);
      continue;
    }
    if (lowest < record.countable()) out.emplace_back(id, lowest);
    out.emplace_back(id, PTWOP_MUTANT(pack_beyond_cut) ? record.held.number : record.countable());
  }
  return out;
}

void Lists::end_turn(bool is_behind) {
  size_t bytes = 0;
  std::erase_if(fresh_, [&](const auto& item) {
    const list::Node& node = item.second;
    const ListRecord& list = record_or_empty(node.id);
    return !is_behind || node.number <= list.applied.number || node.number > list.held.number ||
           (bytes += list::approximate_size(node)) > kDecodedBytesMax;
  });
}

std::vector<ListMove> Lists::save() {
  for (const list::ListId& id : dirty_) {
    ListState& state = lists_.at(id);
    const ListRecord& record = state.record;
    world_.turn.txn.put(Table::meta, meta_key(Meta::list, channel_, id.view()), encode(record));
    if (record.is_gone()) index_.remove_from_present(id);
    if (const list::Position now = feed_position(record); now != state.saved)
      moves_.push_back({id, std::exchange(state.saved, now), now});
  }
  dirty_.clear();
  return std::exchange(moves_, {});
}

}  // namespace ptwop::engine
