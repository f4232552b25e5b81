// Membership, first part: taking control nodes in, and evaluating them.
#include "access/membership.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "access/admin_list.h"
#include "access/excerpt.h"
#include "access/quotes.h"
#include "base/limits.h"
#include "base/mutant.h"

namespace ptwop::access {
namespace {

/// The tag of the `compact` before these totals, which names the branch that they cover. Totals
/// without one have the tag 0, and stand for any branch.
uint64_t summed_tag(const std::vector<ControlOp>& ops, size_t index) {
  const auto* compact = index > 0 ? std::get_if<CompactOp>(&ops[index - 1]) : nullptr;
  return compact ? compact->head.tag() : 0;
}

}  // namespace

// --- taking nodes in -----------------------------------------------------------------------------

Membership Membership::anew() const {
  Membership out(manifest_);
  out.secrets_ = secrets_;
  out.seats_offered_ = seats_offered_;
  out.known_epochs_ = known_epochs_;
  out.revoked_once_ = revoked_once_;
  out.shared_once_ = shared_once_;
  out.locked_ = locked_;
  return out;
}

Result<void> Membership::apply_again(const list::Node& node, const std::vector<Bytes>& ops,
                                     const list::At& outer, const std::optional<list::At>& grant,
                                     const Identity& me) {
  const uint64_t prev_tag = node.prev ? node.prev.tag() : 0;
  Control control{node.cid,         prev_tag, node.at(), outer,
                  node.list.writer, grant,    node.time, node.seen};
  Result<void> good;
  if (auto read = read_controls(ops))
    control.ops = std::move(*read);
  else
    good = read.error();  // a void node was seen all the same
  for (const ControlOp& op : control.ops) {
    const auto* sealed = std::get_if<SealedOp>(&op);
    control.sealed.push_back(sealed ? sealed->key : Bytes());
  }
  const auto [it, fresh] = controls_.emplace(std::pair(outer, node.cid), std::move(control));
  if (!fresh) return good;
  for (size_t i = 0; i < it->second.ops.size(); ++i) {
    if (const auto* offer = std::get_if<GrantOp>(&it->second.ops[i]))
      offers_.emplace(node.at(), std::pair(offer->id, offer->role));
    if (const auto* succeed = std::get_if<SucceedOp>(&it->second.ops[i]))
      offers_.emplace(node.at(), std::pair(succeed->id, Role::admin));
    learn(node, i, it->second.ops[i], me);
  }
  return good;
}

void Membership::remember(const list::Node& node, const std::vector<Bytes>& ops,
                          const Identity& me) {
  const auto read = read_controls(ops);
  for (size_t i = 0; read && i < read->size(); ++i) {
    const ControlOp& op = (*read)[i];
    learn(node, i, op, me);
    if (std::holds_alternative<SumsOp>(op) || std::holds_alternative<SealedOp>(op))
      sums_once_.try_emplace({summed_tag(*read, i), node.cid, i}, op);
  }
}

const std::vector<std::pair<Bytes, Bytes>>* Membership::sums_once(const list::At& end) const {
  if (const auto* said = sums(end)) return said;
  for (const auto& [place, op] : sums_once_)
    if (const auto* sums = std::get_if<SumsOp>(&op);
        sums && sums->list == end.list && sums->number == end.position.number &&
        (std::get<0>(place) == end.position.tag || std::get<0>(place) == 0))
      return &sums->rows;
  return nullptr;
}

// A key that was given stays given, whether the node that gave it counts or not.
void Membership::learn(const list::Node& node, size_t index, const ControlOp& op,
                       const Identity& me) {
  const auto offer_seat = [&](const list::Node& in, const ControlOp& one) {
    const PublicKey* id = new_admin_in(one);
    if (id && std::ranges::count(seats_offered_[in.at()], *id) == 0)
      seats_offered_[in.at()].push_back(*id);
  };
  offer_seat(node, op);
  if (std::holds_alternative<SucceedOp>(op)) revoked_once_[node.list.writer][node.at()] = node.time;
  const auto note_revoked = [&](const ControlOp& one) {
    if (const auto* revoke = std::get_if<RevokeOp>(&one))
      revoked_once_[revoke->id][node.at()] = node.time;
  };
  note_revoked(op);
  if (std::holds_alternative<SealedOp>(op)) {
    ControlOp opened = op;
    open(opened);
    note_revoked(opened);
  }
  const auto try_boxes = [&](const Bytes& key, const Bytes& ephemeral, const Bytes& boxes) {
    if (secrets_.contains(key)) return;
    const auto secret = open_box({manifest_.cid, key}, ephemeral, boxes, me);
    if (!secret || public_part(*secret) != key) return;
    secrets_[key] = *secret;
    locked_ = true;
  };
  const auto learn_epoch = [&](const list::Node& in, size_t at, const EpochOp& epoch) {
    locked_ |= known_epochs_.try_emplace(in.cid, ControlPlace{in.at(), in.time, at}, epoch).second;
    for (const auto& prev : epoch.prev) shared_once_[prev.first][in.cid] = in.list.writer;
    try_boxes(epoch.key, epoch.ephemeral, epoch.boxes);
  };
  if (const auto* epoch = std::get_if<EpochOp>(&op)) {
    learn_epoch(node, index, *epoch);
  } else if (const auto* quote = std::get_if<QuoteOp>(&op)) {
    const auto quoted = read_quotable(quote->block);
    for (size_t i = 0; quoted && i < quoted->ops.size(); ++i) {
      offer_seat(quoted->node, quoted->ops[i]);
      if (const auto* its = std::get_if<EpochOp>(&quoted->ops[i]))
        learn_epoch(quoted->node, i, *its);
    }
  } else if (const auto* share = std::get_if<ShareOp>(&op)) {
    shared_once_[share->key][node.cid] = node.list.writer;
    try_boxes(share->key, share->ephemeral, share->boxes);
  }
}

// Each epoch's secret opens those before it.
void Membership::unlock() {
  if (!std::exchange(locked_, false)) return;
  std::map<BytesView, std::vector<const EpochOp*>> by_key;
  std::vector<Bytes> open;
  for (const auto& [cid, known] : known_epochs_) by_key[known.second.key].push_back(&known.second);
  for (const auto& [key, secret] : secrets_) open.push_back(key);
  while (!open.empty()) {
    const Bytes key = std::move(open.back());
    open.pop_back();
    const auto found = by_key.find(key);
    if (found == by_key.end()) continue;
    for (const EpochOp* epoch : found->second)
      for (const auto& [prev, sealed] : epoch->prev) {
        if (secrets_.contains(prev)) continue;
        const auto secret = open_prev(prev, sealed, secrets_.at(key));
        if (!secret || public_part(*secret) != prev) continue;
        secrets_[prev] = *secret;
        open.push_back(prev);
      }
  }
}

// --- evaluation ----------------------------------------------------------------------------------

void Membership::evaluate() {
  unlock();
  for (auto& [place, op] : sums_once_) open(op);
  take_seats();
  for (Grant& grant : grants_) {
    const bool is_seat = grant.role == Role::admin && !grant.undone_by;
    if (!is_seat || PTWOP_MUTANT(junior_revokes_senior))
      grant.closed_by = closing(grant, !grant.sealed.empty());
    grant.left = old_creators_.contains(grant.id);
    for (const size_t i : grant.closed_by) revocations_[i].of_reader |= reads(grant.role);
  }
  members_ = find_members();
  take_epochs();
}

// What the author of a node that counts had seen: what it names, what the author's earlier nodes
// named, the list in which the grant stands and, where `seen` has no room for all, what the author
// of the grant knew. (Else that proves nothing: of that the new admin may have heard nothing yet.)
// Never by way of nodes that may not count: those are
// not here on every replica.
void Membership::find_past(const Control& control, const Grant* seat) {
  auto& trunk = last_[control.at.list];
  // On a branch that is written again: what was known where it began, and nothing of the others.
  const bool again = control.is_again();
  const auto before =
      pasts_.find({control.at.list, {control.at.position.number - 1, control.prev_tag}});
  std::shared_ptr<const Past> last = before != pasts_.end() ? before->second
                                     : again                ? nullptr
                                                            : trunk;
  if (!last) {
    Past start;
    if (seat) start[seat->place.at.list] = {seat->place.at.position, seat->place.at.position};
    last = std::make_shared<const Past>(std::move(start));
  }
  std::optional<Past> past;
  const auto knew = [&](const list::ListId& list) { return known(past ? *past : *last, list); };
  const auto know = [&](const list::ListId& list, list::Position most, list::Position latest) {
    if (!past) past = *last;
    (*past)[list] = {most, latest};
  };
  for (const list::At& at : control.seen)
    if (const Known had = knew(at.list); had.last != at.position)
      know(at.list, had.most.number < at.position.number ? at.position : had.most, at.position);
  if (seat && control.seen.size() >= limits::kSeenMax)
    for (const auto& [list, theirs] : *pasts_.at(seat->place.at))
      if (const Known had = knew(list); had.most.number < theirs.most.number)
        know(list, theirs.most, had.last.number ? had.last : theirs.last);
  if (past) last = std::make_shared<const Past>(std::move(*past));
  pasts_[control.at] = last;
  clocks_[control.at] = &control.seen;
  if (!again) trunk = std::move(last);
}

// Is this the last node of its list, or one before, and on the same branch? What is not written
// again is on those that begin after it.
bool Membership::follows(const list::ListId& list, list::Position last,
                         const ControlPlace& what) const {
  const list::Position& at = what.at.position;
  if (last.number <= at.number)
    return last.number > at.number || (last.number == at.number && last.tag == at.tag);
  if (!what.again && !repeated_.contains({list, last})) return true;
  while (last.number > at.number && (what.again || repeated_.contains({list, last}))) {
    const auto it = before_.find({list, last});
    if (it == before_.end()) return false;
    last = {last.number - 1, it->second};
  }
  return last.number == at.number ? last.tag == at.tag : before_.contains({list, last});
}

// Is that the last node of its list, or one before, or may it be? It is not where the last one is
// known to stand on another branch.
bool Membership::may_follow(list::At last, const list::At& what) const {
  if (last.list != what.list || last.position.number < what.position.number) return false;
  while (last.position.number > what.position.number) {
    const auto it = before_.find(last);
    if (it == before_.end()) return true;
    last.position = {last.position.number - 1, it->second};
  }
  return last.position.tag == what.position.tag;
}

// Both count. Nobody has seen what is later, whatever a hostile one says: so there are no cycles.
bool Membership::seen(const ControlPlace& by, const ControlPlace& what, bool counted) const {
  if (by.at == what.at) return what.index < by.index;
  if (by.at.list == what.at.list && follows(by.at.list, by.at.position, what)) return true;
  if (by.time <= what.time) return false;
  const auto past = pasts_.find(by.at);
  if (past == pasts_.end()) return false;
  if (by.at.list != what.at.list)
    if (const Known there = known(*past->second, what.at.list);
        follows(what.at.list, there.last, what) ||
        (!counted && follows(what.at.list, there.most, what)))
      return true;
  return what.again && what.again->position.number <
                           (by.at.list == what.again->list
                                ? by.at.position.number
                                : known(*past->second, what.again->list).most.number + 1);
}

// Is this control list's node bound to the seat? None: the creator's.
bool Membership::bound(const Control& control, const Grant* seat) const {
  if (!seat) return control.writer == manifest_.creator;
  return control.writer == seat->id &&
         (control.grant == seat->place.at ||
          std::ranges::count(seat->adopt, control.counts_at.list) > 0);
}

void Membership::take_seats() {
  creator_ = manifest_.creator;
  creator_rank_ = 0;
  old_creators_.clear();
  grants_.clear();
  grants_at_.clear();
  grants_to_.clear();
  adopting_.clear();
  invites_.clear();
  kept_.reset();
  tombstones_.reset();
  upgrade_.reset();
  names_.clear();
  journal_.clear();
  purges_.clear();
  compactions_.clear();
  copies_.clear();
  sums_.clear();
  used_.clear();
  revocations_.clear();
  revocations_of_.clear();
  shares_.clear();
  counted_.clear();
  quoted_.clear();
  pasts_.clear();
  clocks_.clear();
  last_.clear();
  before_.clear();
  repeated_.clear();
  places_.clear();
  std::map<PublicKey, std::vector<Control*>> by_writer;
  for (auto& [key, control] : controls_) by_writer[control.writer].push_back(&control);
  std::vector<size_t> seats;  // of rank 1 and on: their grants
  for (size_t rank = 0; rank <= seats.size(); ++rank) {
    std::optional<Grant> seat;  // by value: grants_ grows
    if (rank) {
      Grant& grant = grants_[seats[rank - 1]];
      grant.rank = rank;  // a successor's seat moved the others on
      grant.closed_by = closing(grant, false);
      seat = grant;
    }
    for (Control* control :
         take_places(by_writer[seat ? seat->id : manifest_.creator], seat ? &*seat : nullptr)) {
      if (!counted_.emplace(control->cid, std::pair(place_of(*control, 0), rank)).second) continue;
      find_past(*control, seat ? &*seat : nullptr);
      take(*control, rank, seats);
    }
  }
}

// Those of its owner's nodes that count by this seat, in their order. Of several at one place that
// is a senior seat's, else the one that stands there, else the lowest.
std::vector<Membership::Control*> Membership::take_places(std::vector<Control*> controls,
                                                          const Grant* seat) {
  std::erase_if(controls, [&](const Control* control) {
    const list::At& at = control->counts_at;
    return !bound(*control, seat) || (seat && at.position.number > cut(at.list, seat->closed_by));
  });
  std::sort(controls.begin(), controls.end(), [](const Control* a, const Control* b) {
    return std::tie(a->time, a->at, a->counts_at) < std::tie(b->time, b->at, b->counts_at);
  });
  const auto takes_place = [this](const Control* control) {
    const list::At& at = control->at;
    return places_.try_emplace({at.list, at.position.number, control->time}, at.position.tag)
               .first->second == at.position.tag;
  };
  for (const Control* control : controls)
    if (!control->is_again()) takes_place(control);
  std::vector<Control*> out;
  for (Control* control : controls) {
    if (!takes_place(control)) continue;
    before_[control->at] = control->prev_tag;
    if (control->is_again()) repeated_.insert(control->at);
    out.push_back(control);
  }
  return out;
}

ControlPlace Membership::place_of(const Control& control, size_t index) {
  ControlPlace place{control.at, control.time, index};
  if (control.is_again()) place.again = control.counts_at;
  return place;
}

void Membership::take(Control& control, size_t rank, std::vector<size_t>& seats) {
  for (size_t i = 0; i < control.ops.size(); ++i) {
    const ControlPlace place = place_of(control, i);
    ControlOp& op = control.ops[i];
    open(op);
    if (const auto* grant = std::get_if<GrantOp>(&op)) {
      if (is_creator(grant->id)) continue;
      const size_t index = grants_.size();
      std::optional<ControlPlace> undone_by;
      if (grant->ticket) {
        const auto [first, fresh] =
            used_.try_emplace({*grant->ticket, !control.sealed[i].empty()}, index);
        if (!fresh && grants_[first->second].id != grant->id && !PTWOP_MUTANT(ticket_for_all))
          undone_by = grants_[first->second].place;
      }
      if (grant->role == Role::admin && !undone_by) seats.push_back(index);
      grants_at_.emplace(place.at, index);
      grants_to_.emplace(grant->id, index);
      for (const list::ListId& list : grant->adopt) adopting_.emplace(list, index);
      grants_.push_back({place,
                         grant->id,
                         control.writer,
                         grant->role,
                         seats.size(),
                         grant->adopt,
                         {},
                         undone_by,
                         control.sealed[i]});
    } else if (const auto* succession = std::get_if<SucceedOp>(&op)) {
      succeed(control, place, *succession, rank, seats);
    } else if (const auto* invite = std::get_if<InviteOp>(&op)) {
      invites_.try_emplace(invite->key, Invite{*invite, control.writer, place});
    } else if (const auto* keep = std::get_if<KeepOp>(&op)) {
      if (!kept_ || kept_->place.order() < place.order()) kept_ = {place, *keep};
    } else if (const auto* tombstones = std::get_if<TombstonesOp>(&op)) {
      if (!tombstones_ || tombstones_->place.order() < place.order())
        tombstones_ = {place, *tombstones};
    } else if (const auto* upgrade = std::get_if<UpgradeOp>(&op)) {
      if (!upgrade_ || upgrade_->place.order() < place.order()) upgrade_ = {place, *upgrade};
    } else if (const auto* name = std::get_if<NameOp>(&op)) {
      if (control.sealed[i].empty()) continue;
      const auto [latest, fresh] = names_.try_emplace(name->id, Setting<NameOp>{place, *name});
      if (latest->second.place.order() < place.order()) latest->second = {place, *name};
    } else if (const auto* journal = std::get_if<JournalOp>(&op)) {
      if (journal->salt() == manifest_.salt) journal_ = journal->table;
    } else if (const auto* quote = std::get_if<QuoteOp>(&op)) {
      quoted_.insert(ipld::Cid::of(quote->block));
    } else if (const auto* purge = std::get_if<PurgeOp>(&op)) {
      purges_.try_emplace(purge->before_ms, control.writer);
    } else if (const auto* compact = std::get_if<CompactOp>(&op)) {
      compactions_.emplace(
          list::list_id(manifest_.cid, compact->list),
          Compacted{*compact, place.time >> 16, control.writer, control.counts_at});
      for (const list::At& at : compact->copy)
        copies_[at.list] = std::max(copies_[at.list], at.position.number);
    } else if (auto* sums = std::get_if<SumsOp>(&op)) {
      sums_.emplace(list::At{sums->list, {sums->number, summed_tag(control.ops, i)}}, sums->rows);
    } else if (const auto* revoke = std::get_if<RevokeOp>(&op)) {
      revocations_of_[revoke->id][place.at.list][place.at.position] = revocations_.size();
      revocations_.push_back({place, *revoke, control.writer, rank, false, control.sealed[i]});
    } else if (const auto* share = std::get_if<ShareOp>(&op)) {
      auto& [first, last] =
          shares_[share->key].try_emplace(place.at.list, place, place).first->second;
      if (seen(place, last)) last = place;
      if (seen(first, place)) first = place;
    }
  }
}

// The first one counts; whoever was the creator once is not again.
void Membership::succeed(const Control& control, const ControlPlace& place, const SucceedOp& op,
                         size_t rank, std::vector<size_t>& seats) {
  if (rank != creator_rank_ || control.writer != creator_ || op.id == creator_ ||
      old_creators_.contains(op.id))
    return;
  old_creators_[creator_] = revocations_.size();
  revocations_of_[creator_][place.at.list][place.at.position] = revocations_.size();
  revocations_.push_back({place, {creator_, op.last}, creator_, rank, true});
  seats.insert(seats.begin() + static_cast<ptrdiff_t>(rank), grants_.size());
  grants_at_.emplace(place.at, grants_.size());
  grants_to_.emplace(op.id, grants_.size());
  grants_.push_back({place, op.id, creator_, Role::admin, 0, {}, {}, {}, {}, true});
  for (auto& [ticket, invite] : invites_)
    if (invite.by == creator_) invite.by = op.id;
  creator_ = op.id;
  creator_rank_ = rank + 1;
}

// What is sealed is opened once, if it ever can be.
void Membership::open(ControlOp& op) const {
  const auto* sealed = std::get_if<SealedOp>(&op);
  if (!sealed) return;
  const auto secret = secrets_.find(sealed->key);
  if (secret == secrets_.end()) return;
  auto opened = open_control(*sealed, secret->second);
  op = opened ? std::move(*opened) : ControlOp(SealedOp{});
}

// The revocations that close this grant, of those found so far: for a seat, all that can.
std::vector<size_t> Membership::closing(const Grant& grant, bool by_sealed) const {
  const auto of_them = revocations_of_.find(grant.id);
  if (of_them == revocations_of_.end() || grant.creators) return {};
  // Of each list the last one: it had seen those before, and who had seen it had seen them too.
  // (Of a forked list also those that are written again: they may be on different branches.)
  std::vector<size_t> all;
  for (const auto& [list, in_order] : of_them->second)
    for (auto it = in_order.rbegin(); it != in_order.rend(); ++it) {
      const Revocation& r = revocations_[it->second];
      if (!r.sealed.empty() && !by_sealed) continue;
      if (grant.role == Role::admin && r.rank >= grant.rank && !PTWOP_MUTANT(junior_revokes_senior))
        continue;
      if (!seen(grant.place, r.place)) all.push_back(it->second);
      if (!r.place.again) break;
    }
  std::vector<size_t> out;
  std::ranges::copy_if(all, std::back_inserter(out), [&](size_t i) {
    return std::ranges::none_of(all, [&](size_t other) {
      return other != i && seen(revocations_[other].place, revocations_[i].place);
    });
  });
  return out;
}

uint64_t Membership::cut(const list::ListId& list, const std::vector<size_t>& closed_by) const {
  uint64_t out = UINT64_MAX;
  for (const size_t i : closed_by) {
    const auto& last = revocations_[i].op.last;
    const auto it = last.find(list);
    const uint64_t unnamed = PTWOP_MUTANT(unnamed_list_stays) ? UINT64_MAX : 0;
    const uint64_t number =
        it == last.end() || PTWOP_MUTANT(last_ignored) ? unnamed : it->second.number;
    out = std::min(out, number);
  }
  return out;
}

bool Membership::is_cut_off(const PublicKey& writer, const list::At& at) const {
  return !may_write(writer) && std::ranges::none_of(revocations_, [&](const Revocation& one) {
    const auto last = one.op.last.find(at.list);
    return last != one.op.last.end() && last->second.number >= at.position.number;
  });
}

bool Membership::is_last_valid(const list::At& at) const {
  return std::ranges::any_of(revocations_, [&](const Revocation& one) {
    const auto last = one.op.last.find(at.list);
    return last != one.op.last.end() && last->second == at.position;
  });
}

// Excerpts that an admin named as copies count as that admin's own copies would.
Limit Membership::limit(const list::ListId& list, const list::ListName& name,
                        const std::optional<list::At>& grant) const {
  Limit out = limit_of_role(list, name, grant);
  if (const auto named = copies_.find(list);
      named != copies_.end() && may_carry_excerpts(name) && !PTWOP_MUTANT(named_excerpts_revoked))
    out.number = std::max(out.number, named->second);
  return out;
}

Limit Membership::limit_of_role(const list::ListId& list, const list::ListName& name,
                                const std::optional<list::At>& grant) const {
  const auto old = old_creators_.find(name.writer);
  const uint64_t last =
      old == old_creators_.end() || name.control ? UINT64_MAX : cut(list, {old->second});
  if (name.writer == manifest_.creator) return {last, last != UINT64_MAX};
  Limit out{0, false};
  const Role needed = name.control || (is_admin_list(name) && !PTWOP_MUTANT(anybodys_admin_list))
                          ? Role::admin
                          : Role::send;
  const auto take = [&](const Grant& g) {
    if (g.id != name.writer || g.role < needed) return;
    out.number = std::max(out.number, g.undone_by ? 0 : std::min(last, cut(list, g.closed_by)));
    out.revoked = out.number != UINT64_MAX;
  };
  if (grant)
    for (auto [it, end] = grants_at_.equal_range(*grant); it != end; ++it)
      take(grants_[it->second]);
  for (auto [it, end] = adopting_.equal_range(list); it != end; ++it) take(grants_[it->second]);
  if (PTWOP_MUTANT(old_list_goes_on) && !name.control && write_grant(name.writer)) return {};
  return out;
}

Result<void> Membership::admits(const list::Node& first, list::Position held) const {
  const PublicKey& writer = first.list.writer;
  if (writer == manifest_.creator) return {};
  if (!first.grant)
    return fail(Code::invalid_params,
                "a list has no grant, and its writer is not the channel's creator");
  if (first.list.control && settles(writer, first.grant)) return {};
  for (auto [it, end] = offers_.equal_range(*first.grant); it != end; ++it) {
    const auto& [id, role] = it->second;
    if ((id == writer || PTWOP_MUTANT(anybodys_grant)) && !first.list.control && role >= Role::send)
      return {};
  }
  for (auto [it, end] = adopting_.equal_range(first.id); it != end; ++it) {
    const Grant& grant = grants_[it->second];
    if (grant.id == writer &&
        (first.list.control ? grant.role == Role::admin : grant.role >= Role::send))
      return {};
  }
  // Excerpts that a compaction relies on stay valid, even if a fork has cut off their grant.
  if (copies_.contains(first.id) && may_carry_excerpts(first.list)) return {};
  if (first.grant->position.number > held.number)
    return fail(Code::no_manifest, "the grant has not arrived yet");
  return fail(Code::invalid_params, "a list whose grant does not exist");
}

bool Membership::settles(const PublicKey& writer, const std::optional<list::At>& grant) const {
  if (writer == manifest_.creator) return true;
  const auto offered = grant ? seats_offered_.find(*grant) : seats_offered_.end();
  return offered != seats_offered_.end() && std::ranges::count(offered->second, writer) > 0;
}

bool Membership::was_offered_admin(const PublicKey& id) const {
  const auto names = [&](const auto& offer) { return std::ranges::count(offer.second, id) > 0; };
  return id == manifest_.creator || std::ranges::any_of(seats_offered_, names);
}

}  // namespace ptwop::access
