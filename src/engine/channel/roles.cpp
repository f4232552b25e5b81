#include "engine/channel/roles.h"

#include <algorithm>

#include "base/limits.h"
#include "base/log.h"
#include "base/mutant.h"
#include "engine/common/roster.h"

namespace ptwop::engine {
namespace {

// Initial repair delay, added once more for each more senior admin.
constexpr uint64_t kRepairMs = 1'000;
constexpr uint32_t kRepairDoublings = 12;

/// True if the current key, which `node` made, does not include a key whose epoch its author had
/// seen. The author lacked that key, whatever the shares claim, and other readers may lack it too.
Result<bool> omits_key(const access::Membership& members, const Lists& lists,
                       const list::Node& node) {
  const auto is_omitted = [&](const access::Epoch* head) {
    const list::At& made = head->place.at;
    return head->key != members.current_epoch()->key &&
           std::ranges::any_of(node.seen, [&](const list::At& at) {
             return at.list == made.list && at.position.number >= made.position.number;
           });
  };
  if (!members.readable() || std::ranges::none_of(members.open_heads(), is_omitted)) return false;
  // A node that is missing here may link the two keys, and may revoke a reader.
  for (const list::At& at : node.seen) {
    PTWOP_TRY(const bool stored, lists.is_stored(at));
    if (!stored || !lists.is_reached(at)) return false;
  }
  return true;
}

/// True if the current key was made or shared after a control node that is not here, and whose
/// author has revoked someone. That node may be on a branch without the revocation.
Result<bool> may_miss_revocation(const access::Membership& members, const Lists& lists) {
  std::set<list::PublicKey> revokers;
  for (const access::MemberEvent& event : members.history())
    if (event.role == access::Role::none) revokers.insert(event.by);
  for (const list::At& at : members.seen_by_key_givers()) {
    const ListState* list = lists.find(at.list);
    if (!list || !revokers.contains(list->record.name.writer)) continue;
    PTWOP_TRY(const bool stored, lists.is_stored(at));
    if (!stored) return true;
  }
  return false;
}

Result<bool> needs_epoch(const access::Membership& members, const Lists& lists) {
  PTWOP_TRY(const bool may_miss, may_miss_revocation(members, lists));
  if (may_miss || members.wants_epoch()) return true;
  const access::Epoch* epoch = members.current_epoch();
  if (!epoch || epoch->place.again || !lists.met(epoch->place.at)) return false;
  PTWOP_TRY(const auto node, lists.node(epoch->place.at.list, epoch->place.at.position.number));
  return omits_key(members, lists, node);
}

}  // namespace

void Roles::take_manifest(BytesView block) {
  if (membership_) return;
  if (ipld::Cid::of(block) != record_.cid && !PTWOP_MUTANT(any_manifest))
    return world_.refuse("manifest");
  auto manifest = access::read_manifest(block);
  if (!manifest) return world_.refuse("manifest");
  core_.record.manifest = Bytes(block);
  membership_.emplace(std::move(*manifest));
  core_.save_record();
  log::info("engine", "received the channel's manifest",
            {{"channel", core_.view->address}, {"type", membership_->manifest().type}});
}

void Roles::apply(const list::Node& node) {
  changed_ = grew_ = true;
  const auto ops = access::unframe_ops(node.body);
  const ListState* list = lists_.find(node.id);
  if (!ops || !membership_->apply(node, *ops, list->record.grant, world_.me))
    return world_.refuse("void");
  // Also collect keys shared with this daemon's previous identities.
  for (const access::Identity& old : previous_keys_) membership_->remember(node, *ops, old);
}

// Collects the encryption keys in a control node. They are usable even if the node is invalid.
void Roles::remember_keys(const list::Node& node, const std::vector<Bytes>& ops) {
  const auto remember = [this](const list::Node& one, const std::vector<Bytes>& its) {
    membership_->remember(one, its, world_.me);
    for (const access::Identity& old : previous_keys_) membership_->remember(one, its, old);
  };
  if (const auto repeated = access::read_again(node, ops)) {
    for (const access::Repeated& inner : *repeated)
      if (const auto its = access::unframe_ops(inner.node.body)) remember(inner.node, *its);
  } else if (!access::is_again(ops)) {
    remember(node, ops);
  }
}

// Rebuilds the membership from all applied control nodes. From stored nodes that are not applied,
// such as those after a fork, it takes only the keys.
Result<void> Roles::read_controls() {
  membership_ = membership_->anew();
  for (const auto& [id, state] : lists_.all()) {
    if (!state.record.name.control) continue;
    for (uint64_t number = 1; number <= state.record.held.number; ++number) {
      PTWOP_TRY(const list::Node node, lists_.node(id, number));
      const auto ops = access::unframe_ops(node.body);
      if (!ops) continue;
      if (number <= state.record.applied.number && !access::is_again(*ops))
        apply(node);
      else
        remember_keys(node, *ops);
    }
  }
  return {};
}

// Runs at startup, and after control nodes were undone or re-appended.
Result<void> Roles::evaluate() {
  stale_ = false;
  if (!membership_) return {};
  PTWOP_CHECK(read_controls());
  // Includes lists of which only re-appended copies exist here.
  for (const list::ListId& id : again_.lists()) {
    PTWOP_TRY(const bool control, again_.is_control(id));
    if (!control) continue;
    Result<void> result;
    PTWOP_CHECK(again_.each(id, [&](const list::Node& node) {
      const auto ops = access::unframe_ops(node.body);
      const auto writers = again_.writers(node);
      if (!writers) result = writers.error();
      if (!result.ok() || !ops || PTWOP_MUTANT(control_never_again)) return;
      for (const list::At& outer : *writers)
        if (const ListState* list = lists_.find(outer.list))
          if (!membership_->apply_again(node, *ops, outer, list->record.grant, world_.me))
            world_.refuse("void");
    }));
    if (!result) return result;
  }
  grew_ = true;
  return {};
}

Result<void> Roles::set_limits() {
  grew_ = false;
  membership_->evaluate();
  has_new_roster_ = true;
  talk_.aliases().on_members();
  const access::PublicKey& me = world_.me.key();
  bool needs_repair = false;
  if (membership_->is_admin(me)) {
    for (const auto& [ticket, holder] : membership_->redeemed_tickets())
      world_.ticket_uses[ticket] = {holder, record_.cid};
    PTWOP_TRY(const bool renews, needs_epoch(*membership_, lists_));
    needs_repair = !half_revoked().empty() || (renews && !membership_->open_heads().empty()) ||
                   (membership_->readable() && !membership_->lacking().empty());
  }
  if (!needs_repair) {
    repair_at_ms_ = UINT64_MAX;
    repairs_ = 0;
  } else if (repair_at_ms_ == UINT64_MAX) {
    repair_at_ms_ = world_.now_ms() + (kRepairMs << std::min(repairs_, kRepairDoublings)) *
                                          (1 + membership_->rank(me));
  }
  for (const auto& [id, state] : lists_.all())
    if (state.record.name.control ||
        !(PTWOP_MUTANT(cut_grant_counts) || PTWOP_MUTANT(revoked_data_counts)))
      PTWOP_CHECK(lists_.set_limit(
          id, lists_.limit(id, state.record.name, state.record.grant, *membership_)));
  return {};
}

bool Roles::refresh() {
  if (!(stale_ || grew_) || turn_.broken) return false;
  if (stale_) core_.break_if_failed(evaluate());
  if (turn_.broken || !membership_) return false;
  core_.break_if_failed(set_limits());
  return true;
}

void Roles::show_members() {
  if (!membership_ || !std::exchange(has_new_roster_, false)) return;
  core_.view->set_known_members(
      std::make_shared<const access::KnownMembers>(membership_->known_members()));
  if (!core_.view->is_derived()) return;
  Roster roster{.me = world_.me.key(), .epochs = membership_->epochs()};
  if (core_.view->has(types::Feature::own_schema)) {
    roster.requires_upgrade = membership_->requires_upgrade();
    roster.journal = membership_->journal();
  }
  for (const access::Member& member : membership_->members()) {
    if (membership_->may_write(member.id)) roster.writers.insert(member.id);
    if (membership_->is_admin(member.id)) roster.admins.insert(member.id);
  }
  const auto add_former = [&roster](const list::PublicKey& id) {
    if (!roster.writers.contains(id)) roster.admins.insert(id);
  };
  add_former(membership_->manifest().creator);
  for (const access::MemberEvent& event : membership_->history())
    if (event.role == access::Role::admin) add_former(event.id);
  core_.view->set_roster(std::make_shared<const Roster>(std::move(roster)));
}

// Returns the partly revoked members that this daemon is allowed to revoke.
std::vector<list::PublicKey> Roles::half_revoked() const {
  auto out = membership_->half_revoked();
  std::erase_if(out, [&](const list::PublicKey& id) {
    return !membership_->may_revoke(world_.me.key(), id);
  });
  return out;
}

// True if every control node that other admins had seen is applied here. A missing one could be a
// revocation.
bool Roles::knows_controls() {
  const auto is_known = [this](const list::At& at) {
    if (!lists_.is_reached(at)) return lists_.met(at);
    const auto stored = lists_.is_stored(at);
    return core_.ok_or_break(stored) && *stored;
  };
  return std::ranges::all_of(lists_.all(), [&](const auto& item) {
    const ListRecord& record = item.second.record;
    if (!record.name.control || record.applied.number == 0) return true;
    const auto last = lists_.node(item.first, record.applied.number);
    return core_.ok_or_break(last) && std::ranges::all_of(last->seen, is_known);
  });
}

std::vector<Bytes> Roles::repair_keys() {
  if (world_.now_ms() < repair_at_ms_ || turn_.broken || PTWOP_MUTANT(keys_never_mended)) return {};
  if (world_.now_ms() < repair_at_ms_ + limits::kSeenWaitMs && !knows_controls()) return {};
  repair_at_ms_ = UINT64_MAX;
  ++repairs_;
  Result<std::vector<Bytes>> ops = std::vector<Bytes>{};
  if (const auto half = half_revoked(); !half.empty()) {
    ops = revocation_of(half[0]);  // One at a time: later calls handle the rest.
  } else if (const auto renews = needs_epoch(*membership_, lists_); !renews) {
    core_.break_turn(renews.error());
  } else if (*renews) {
    auto epoch = access::make_epoch(*membership_, world_.ports.entropy);
    ops = epoch ? Result<std::vector<Bytes>>({std::move(*epoch)}) : epoch.error();
  } else {
    ops = access::make_shares(*membership_, membership_->lacking(), world_.ports.entropy);
  }
  if (ops) return std::move(*ops);
  log::warn("engine", "could not encrypt the channel's key for its members",
            {{"why", ops.error().message}});
  return {};
}

std::vector<list::ListId> Roles::limited_of(const list::PublicKey& writer, bool as_admin) const {
  std::vector<list::ListId> out;
  for (const list::ListId& id : lists_.index().of_writer(writer)) {
    const ListRecord& list = *lists_.record(id);
    if ((list.name.control && !as_admin) || list.limit == UINT64_MAX) continue;
    // A list that was opened by an admin would keep its rights under the new grant.
    if (as_admin || !core_.is_signed() || !membership_->settles(writer, list.grant))
      out.push_back(id);
  }
  return out;
}

std::set<list::ListId> Roles::named_by_compactions(const list::PublicKey& admin) const {
  const auto is_adopted = [&](const list::ListId& id) {
    return membership_->limit(id, {admin, {}, true}, std::nullopt).number == UINT64_MAX;
  };
  std::set<list::ListId> out;
  for (const auto& [id, state] : lists_.all()) {
    const ListRecord& list = state.record;
    if (!list.name.control || list.name.writer != admin) continue;
    // Nodes above the ceiling arrive only after their list is adopted.
    if (list.limit == UINT64_MAX && !is_adopted(id)) continue;
    for (uint64_t n = 1; n <= list.held.number; ++n)
      if (const auto compact = lists_.compact_in(id, n))
        for (const auto* named : {&compact->copy, &compact->after})
          for (const list::At& at : *named) out.insert(at.list);
  }
  std::erase_if(out, is_adopted);
  return out;
}

list::ClockMap Roles::accepted_of(const list::PublicKey& writer) const {
  list::ClockMap out;
  for (const list::ListId& id : lists_.index().of_writer(writer)) {
    const ListState& state = *lists_.find(id);
    const uint64_t number = std::min(state.record.countable(), state.record.held.number);
    if (number == 0) continue;
    if (const auto last = lists_.position(id, state, number)) out[id] = *last;
  }
  // A revocation that names too many lists is void. Erased lists stay valid without being named.
  for (auto at = out.begin(); at != out.end() && out.size() > access::kNamesMax;)
    at = lists_.find(at->first)->record.is_gone() ? out.erase(at) : std::next(at);
  return out;
}

Bytes Roles::written_by(const list::PublicKey& writer) const {
  ipld::CborWriter w;
  for (const auto& [list, position] : accepted_of(writer)) list::write_at(w, {list, position});
  return Bytes(ipld::sha256(w.out()));
}

}  // namespace ptwop::engine
