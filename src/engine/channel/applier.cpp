#include "engine/channel/applier.h"

#include <algorithm>
#include <set>

#include "access/excerpt.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/mutant.h"
#include "engine/channel/source.h"
#include "types/keys.h"
#include "types/lww.h"

namespace ptwop::engine {
namespace {

// Limits on the remote data applied in one turn. Local writes wait for that work, and it stays in
// memory until the commit.
constexpr size_t kApplyBytesMax = 8 << 20, kApplyOpsMax = 32'768;
constexpr size_t kAwaitedMax = 4096;
constexpr uint64_t kAwaitedTickMs = 250;

}  // namespace

bool Applier::apply(bool control) {
  bool progress = false;
  const std::set<list::ListId> ids = lists_.unapplied();
  for (const list::ListId& id : ids) {
    ListState* state = lists_.find(id);
    if (state->record.name.control != control) continue;
    while (state->record.applied.number < state->record.countable() && apply_next(id, *state)) {
      progress = true;
      behind_ = (applied_bytes_ >= kApplyBytesMax || applied_ops_ >= kApplyOpsMax) && !control;
      if (behind_) return true;
    }
    if (state->record.applied.number >= state->record.countable()) lists_.unapplied().erase(id);
  }
  return progress;
}

bool Applier::apply_next(const list::ListId& id, ListState& state) {
  // Wait until compaction has applied the sums that replace these nodes.
  if (state.record.applied.number < state.record.compacted.number) return false;
  const auto node = lists_.node(id, state.record.applied.number + 1);
  if (!node) {
    core_.break_turn(node.error());
    return false;
  }
  const size_t ops_before = core_.added_ops;
  if (!(node->list.control || dependencies_met(*node)) || !apply_node(*node, state)) return false;
  forget_awaited(id, state.record);
  applied_bytes_ += node->body.size() + kNodeBytes;
  applied_ops_ += core_.added_ops - ops_before;
  return true;
}

// True if the node's causal dependencies (`seen`) are applied or have timed out. The timeout is per
// awaited list, so a withheld node delays its dependents by ten seconds in total, not each.
bool Applier::dependencies_met(const list::Node& node) {
  if (PTWOP_MUTANT(ignore_seen)) return true;
  const uint64_t now = world_.now_ms();
  bool all_met = true;
  for (const list::At& at : node.seen) {
    if (lists_.met(at)) continue;
    // Do not wait for a list that was compacted before it arrived in full: the copies of its live
    // data may come after this node.
    const ListState* list = lists_.find(at.list);
    const bool lacking = !list || (list->record.applied == list->record.held &&
                                   !PTWOP_MUTANT(rest_of_compacted_awaited));
    if (lacking && membership_->is_compacted(at)) continue;
    talk_.replicator().on_claim(at, now);
    if (awaited_.size() >= kAwaitedMax && !awaited_.contains(at.list)) {
      std::erase_if(awaited_, [now](const auto& item) {
        return now - item.second.since_ms >= limits::kSeenWaitMs;
      });
      if (awaited_.size() >= kAwaitedMax) continue;
    }
    const auto [it, fresh] = awaited_.try_emplace(at.list, Awaited{now, at.position.number});
    it->second.number = std::max(it->second.number, at.position.number);
    if (now - it->second.since_ms < limits::kSeenWaitMs || PTWOP_MUTANT(wait_for_ever))
      all_met = false;
  }
  return all_met;
}

// Applies the next node of a list. Returns false if its decryption key is missing or the turn
// failed.
bool Applier::apply_node(const list::Node& node, ListState& state) {
  const auto ops = open_ops(node);
  if (!ops) return false;
  if (access::is_again(*ops) || again_.any(node.id))
    return apply_contested(node, state, *ops) && !turn_.broken;
  apply_ops(node, *ops);
  lists_.set_applied(state, node.id, node.position());
  return !turn_.broken;
}

std::optional<std::vector<Bytes>> Applier::open_ops(const list::Node& node) const {
  Opened all;
  open(node, all, SIZE_MAX);
  return std::move(all.ops);
}

bool Applier::open(const list::Node& node, Opened& opened, size_t most) const {
  if (opened.node != node.cid) opened = {node.cid, decrypt(node)};
  auto& ops = opened.ops;
  if (!ops || node.list.control || access::is_again(*ops)) return true;
  const types::CrdtType& type = *core_.type();
  for (; opened.checked < ops->size(); ++opened.checked) {
    if (most-- == 0) return false;
    const Bytes& op = (*ops)[opened.checked];
    if (is_sound(type, op, node.list.incarnation) ||
        type.unknown(op) == types::CrdtType::Unknown::passed_over || PTWOP_MUTANT(trust_operations))
      continue;
    world_.refuse("void");
    ops->clear();
  }
  return true;
}

// Decrypts and unframes a node. Makes every check except the validation of single operations.
std::optional<std::vector<Bytes>> Applier::decrypt(const list::Node& node) const {
  const auto void_node = [this] {
    world_.refuse("void");
    return std::vector<Bytes>{};
  };
  const types::CrdtType* type = core_.type();
  if (!node.list.control && !type) return std::nullopt;
  if (!node.list.control && static_cast<bool>(node.epoch) == membership_->manifest().is_public)
    return void_node();
  Result<Bytes> framed = node.body;
  if (node.epoch) {
    const access::Epoch* epoch = membership_->epoch(node.epoch);
    if (!epoch || epoch->secret.empty()) return std::nullopt;
    framed = access::open_body(node, epoch->key, epoch->secret);
  }
  if (!framed) return void_node();
  auto ops = access::unframe_ops(*framed);
  if (!ops) return void_node();
  const bool again = access::is_again(*ops);
  if (again && !repeated(node, *ops)) return void_node();
  const auto is_too_new = [type](const Bytes& op) {
    return type->unknown(op) == types::CrdtType::Unknown::too_new;
  };
  if (!again && !node.list.control && std::ranges::any_of(*ops, is_too_new)) {
    core_.outdated = true;  // The list stops here until the daemon is upgraded.
    return std::nullopt;
  }
  return std::move(*ops);
}

void Applier::apply_ops(const list::Node& node, const std::vector<Bytes>& ops) {
  if (ops.empty() || access::is_again(ops)) return;
  if (node.list.control) return roles_.apply(node);
  const types::CrdtType& type = *core_.type();
  ChannelState state = this->state();
  stamps_.note(ops);
  core_.note_added(ops);
  for (int times = PTWOP_MUTANT(apply_twice) ? 2 : 1; times > 0; --times)
    for (uint32_t index = 0; index < ops.size(); ++index) {
      if (type.unknown(ops[index]) != types::CrdtType::Unknown::no) continue;
      const types::OpContext at{{node.time, node.id, node.number, index}, node.list.writer};
      if (const auto ok = type.apply(state, at, ops[index]); !ok)
        return core_.break_turn(ok.error());
      core_.note_change(type, at.id, ops[index]);
    }
}

Result<bool> Applier::add_up(const list::Node& node, Opened& opened, types::State& sums) const {
  const types::CrdtType& type = *core_.type();
  open(node, opened, SIZE_MAX);
  const auto& ops = opened.ops;
  if (!ops || access::is_again(*ops)) return false;
  for (uint32_t i = 0; i < ops->size(); ++i) {
    if (type.unknown((*ops)[i]) != types::CrdtType::Unknown::no) return false;
    const types::OpContext at{{node.time, node.id, node.number, i}, node.list.writer};
    PTWOP_CHECK(type.apply(sums, at, (*ops)[i]));
  }
  return true;
}

bool Applier::has(const Indices& indices, size_t index) {
  return index / 8 < indices.size() && (static_cast<uint8_t>(indices[index / 8]) >> index % 8 & 1);
}

bool Applier::undo_ops(const list::Node& node, const std::vector<Bytes>& ops, size_t& left,
                       const Indices& stay) {
  if (access::is_again(ops) || PTWOP_MUTANT(no_undo)) return true;
  const auto is_going = [&] { return partial_undo_ && Place(partial_undo_->next) == Place(node); };
  if (is_going() && partial_undo_->stay != stay && !PTWOP_MUTANT(going_ignores_excerpt))
    reapply_undone(node, ops);
  const types::CrdtType& type = *core_.type();
  ChannelState state = this->state();
  const auto source = make_source(nullptr);
  types::OpContext at{{node.time, node.id, node.number, 0}, node.list.writer};
  const bool resumes = is_going();
  if (resumes) at.id.index = partial_undo_->next.index;
  undoing_ = &node;
  for (; at.id.index < ops.size() && left > 0 && !turn_.broken; ++at.id.index) {
    const Bytes& op = ops[at.id.index];
    if (has(stay, at.id.index) || type.unknown(op) != types::CrdtType::Unknown::no) continue;
    --left;
    const auto ok = dropping_ ? undo_dropped(at, op, *source) : type.undo(state, at, op, *source);
    if (!ok) core_.break_turn(ok.error());
    if (dropping_) continue;
    core_.note_change(type, at.id, op);
    if (const uint64_t expired_ms = type.expires_ms(op); expired_ms <= world_.wall_ms())
      note_traceless(expired_ms);
  }
  undoing_ = nullptr;
  if (turn_.broken) return false;
  const bool done = at.id.index == ops.size();
  // Only one partial undo is tracked, so cancel that of any other node.
  if (!done && !resumes) this->stay();
  if (!done || resumes)
    set_partial_undo(done ? std::nullopt : std::optional(PartialUndo{at.id, stay}));
  return done;
}

bool Applier::replace(const list::Node& node, const std::vector<Bytes>& ops,
                      const std::optional<list::Node>& other, size_t& left) {
  auto others = other ? open_ops(*other) : std::nullopt;
  if (!others || access::is_again(*others)) return undo_ops(node, ops, left);
  Indices stay(others->size() / 8 + 1, '\0');
  for (size_t index = 0; index < std::min(ops.size(), others->size()); ++index)
    if (ops[index] == (*others)[index] && !access::is_again(ops)) {
      stay[index / 8] = static_cast<char>(stay[index / 8] | 1 << index % 8);
      (*others)[index] = access::kLeftOut;
    }
  if (PTWOP_MUTANT(excerpt_never_counts)) stay.clear();
  if (!undo_ops(node, ops, left, stay)) return false;
  if (std::ranges::count(*others, access::kLeftOut) < std::ssize(*others))
    apply_ops(*other, *others);
  return true;
}

void Applier::set_partial_undo(std::optional<PartialUndo> going) {
  partial_undo_ = std::move(going);
  const Bytes key = meta_key('d', core_.number);
  if (partial_undo_)
    turn_.txn.put(Table::meta, key, types::op_id_bytes(partial_undo_->next) + partial_undo_->stay);
  else
    turn_.txn.erase(Table::meta, key);
}

Result<void> Applier::load() {
  PTWOP_TRY(const auto row, world_.ports.store.get(Table::meta, meta_key('d', core_.number)));
  if (const auto next = row ? types::op_id_from(row->substr(0, types::kOpIdBytes)) : std::nullopt)
    partial_undo_ = {*next, row->substr(types::kOpIdBytes)};
  PTWOP_TRY(const auto until, world_.ports.store.get(Table::meta, meta_key('e', core_.number)));
  if (until && until->size() == 8) traceless_ms_ = read_be64(*until);
  return {};
}

void Applier::stay() {
  if (!partial_undo_) return;
  const auto node = core_.counted(Place(partial_undo_->next));
  if (!node) return core_.break_turn(node.error());
  if (auto ops = *node ? open_ops(**node) : std::nullopt) return reapply_undone(**node, *ops);
  set_partial_undo({});
}

void Applier::reapply_undone(const list::Node& node, std::vector<Bytes> ops) {
  ops.resize(std::min<size_t>(ops.size(), partial_undo_->next.index));
  for (size_t index = 0; index < ops.size(); ++index)
    if (has(partial_undo_->stay, index) && !PTWOP_MUTANT(excerpt_applied_twice))
      ops[index] = access::kLeftOut;
  set_partial_undo({});
  apply_ops(node, ops);
}

void Applier::finish() {
  const types::CrdtType* type = core_.type();
  if (!type || turn_.broken) return;
  ChannelState state = this->state();
  const auto unfinished = type->unfinished(state);
  if (!unfinished) return core_.break_turn(unfinished.error());
  if (!*unfinished) return;
  if (const auto done = type->finish(state, *make_source(nullptr)); !done)
    core_.break_turn(done.error());
}

void Applier::forget_awaited(const list::ListId& id, const ListRecord& record) {
  const auto it = awaited_.find(id);
  if (it == awaited_.end()) return;
  const uint64_t last =
      record.cut ? std::min(it->second.number, record.cut - 1) : it->second.number;
  if (record.applied.number >= last) awaited_.erase(it);
}

bool Applier::waits(uint64_t now) const {
  return std::ranges::any_of(awaited_, [now](const auto& item) {
    return now - item.second.since_ms < limits::kSeenWaitMs + kAwaitedTickMs;
  });
}

void Applier::watch_keys() {
  const bool fetches = core_.bulk.jobs() > 0;
  if (fetches == std::exchange(fetches_, fetches)) return;
  keys_.reset();
  if (!fetches) return;
  bool empty = true;
  const auto scanned = ChannelState(turn_.txn, core_.number)
                           .scan(types::Space::state, {}, {}, false,
                                 [&](BytesView, BytesView) { return empty = false; });
  if (scanned && empty) keys_ = std::make_unique<KeyFilter>();
}

std::unique_ptr<types::NodeSource> Applier::make_source(
    std::shared_ptr<const StoreReader> store) const {
  DecryptingSource::Load load = [this](const Place& place) -> Result<std::optional<list::Node>> {
    if (undoing_ && place == Place(*undoing_)) return std::optional(*undoing_);
    return core_.counted(place);
  };
  if (store) load = load_from(std::move(store), core_.number);
  return std::make_unique<DecryptingSource>(std::move(load),
                                            membership_ ? membership_->epochs() : Epochs{});
}

Result<void> Applier::upgrade() {
  const types::CrdtType* type = core_.type();
  ChannelState state = this->state();
  if (type) PTWOP_CHECK(type->upgrade(state));
  stamps_.save();
  return PTWOP_MUTANT(void_excerpts_stay) ? Result<void>() : apply_unread_excerpts();
}

Result<void> Applier::apply_unread_excerpts() {
  for (const auto& [id, state] : lists_.all()) {
    const ListRecord& list = state.record;
    if (!access::may_carry_excerpts(list.name)) continue;
    for (uint64_t number = list.compacted.number + 1; number <= list.applied.number; ++number) {
      PTWOP_TRY(const list::Node node, lists_.node(id, number));
      if (const auto ops = open_ops(node); ops && access::is_again(*ops)) apply_again(node, *ops);
    }
  }
  finish();
  if (turn_.broken) return *std::exchange(turn_.broken, {});
  return {};
}

Result<void> Applier::apply_unread() {
  if (!membership_ || !membership_->readable()) return {};
  std::vector<list::Node> unread;
  std::set<ipld::Cid> known;
  const auto look = [&](list::Node node) {
    const auto ops = open_ops(node);
    if (ops && !access::is_again(*ops) &&
        std::ranges::any_of(*ops, [](const Bytes& op) { return types::read_stamp(op).stamp; }) &&
        known.insert(node.cid).second)
      unread.push_back(std::move(node));
  };
  for (const auto& [id, state] : lists_.all()) {
    if (state.record.name.control || !may_carry_stamps(state.record.name.incarnation)) continue;
    PTWOP_CHECK(world_.ports.store.scan(Table::nodes, node_key(core_.number, id, 1),
                                        node_key(core_.number, id, state.record.applied.number + 1),
                                        false, [&](BytesView, BytesView block) {
                                          if (auto node = list::decode(block))
                                            look(std::move(*node));
                                          return true;
                                        }));
  }
  for (const list::ListId& id : again_.lists())
    PTWOP_CHECK(again_.each(id, [&](list::Node node) {
      if (node.list.control || !may_carry_stamps(node.list.incarnation)) return;
      if (const auto counts = core_.counted(Place(node));
          counts && *counts && (*counts)->cid == node.cid)
        look(std::move(node));
    }));
  for (const list::Node& node : unread) apply_ops(node, *open_ops(node));
  finish();
  if (turn_.broken) return *std::exchange(turn_.broken, {});
  if (!unread.empty())
    log::info("engine", "applied writes that an older version had skipped",
              {{"channel", core_.view->address}, {"nodes", unread.size()}});
  return {};
}

}  // namespace ptwop::engine
