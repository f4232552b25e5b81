// Membership, second part: the channel's keys, and what of them an admin's replica has to mend.
#include "access/membership.h"

#include <algorithm>
#include <set>

#include "base/limits.h"
#include "base/mutant.h"

namespace ptwop::access {

void Membership::take_epochs() {
  epochs_.clear();
  current_.reset();
  if (manifest_.is_public) return;  // whatever a hostile admin says
  for (const auto& [cid, known] : known_epochs_) {
    const auto& [place, op] = known;
    const auto counts = counted_.find(cid);
    Epoch epoch{cid, place, op.key, op.commitment, {}, 0, counts != counted_.end()};
    if (epoch.counts) {
      epoch.place.again = counts->second.first.again;
      epoch.rank = counts->second.second;
    }
    if (const auto secret = secrets_.find(op.key);
        secret != secrets_.end() && commitment_of(secret->second) == op.commitment)
      epoch.secret = secret->second;
    epochs_[cid] = std::move(epoch);
  }
  std::vector<const Epoch*> counting;  // the latest first: it has seen most
  for (const auto& [cid, epoch] : epochs_)
    if (epoch.counts) counting.push_back(&epoch);
  std::sort(counting.begin(), counting.end(), [](const Epoch* a, const Epoch* b) {
    return std::tie(b->place.time, b->cid) < std::tie(a->place.time, a->cid);
  });
  const Epoch* best = nullptr;
  bool best_covers = false;
  for (const Epoch* epoch : counting) {
    if (std::ranges::any_of(counting, [&](const Epoch* later) {
          return later != epoch && seen(later->place, epoch->place);
        }))
      continue;
    const bool ok = covers(*epoch);
    const bool better =
        !best || (ok != best_covers ? ok
                                    : std::tie(epoch->rank, epoch->place.time, epoch->cid) <
                                          std::tie(best->rank, best->place.time, best->cid));
    if (!better) continue;
    best = epoch;
    best_covers = ok;
  }
  if (best) current_ = best->cid;
}

// The keys that whoever made this one had: it gives those that no other one of them gives. What is
// sealed under another they may have held, but not read.
std::set<BytesView> Membership::had(const Epoch& epoch) const {
  std::map<BytesView, const EpochOp*> by_key;
  for (const auto& [cid, known] : known_epochs_) by_key.emplace(known.second.key, &known.second);
  std::set<BytesView> out{BytesView(), epoch.key};
  std::vector<BytesView> next{epoch.key};
  while (!next.empty()) {
    const auto known = by_key.find(next.back());
    next.pop_back();
    if (known == by_key.end()) continue;
    for (const auto& [prev, sealed] : known->second->prev)
      if (out.insert(prev).second) next.push_back(prev);
  }
  return out;
}

// Did whoever made it know of all revocations of readers, and of all who read?
bool Membership::covers(const Epoch& epoch) const {
  if (PTWOP_MUTANT(any_key_covers)) return true;
  const auto knew = [this, had_keys = had(epoch)](const Bytes& sealed) {
    return had_keys.contains(sealed) ||
           std::ranges::none_of(epochs_, [&](const auto& item) {  // nobody can hand that one on
             return item.second.key == sealed && !item.second.secret.empty();
           });
  };
  // Also nobody handed it on who did not know: while a fork had cut the revocation off.
  const auto shares = shares_.find(epoch.key);
  const bool revoked = std::ranges::all_of(revocations_, [&](const Revocation& r) {
    return !r.of_reader ||
           (seen(epoch.place, r.place) && knew(r.sealed) &&
            (shares == shares_.end() || std::ranges::all_of(shares->second, [&](const auto& share) {
               return seen(share.second.first, r.place);
             })));
  });
  return revoked && std::ranges::all_of(grants_, [&](const Grant& g) {
           if (!reads(g.role)) return true;
           if (g.active()) return knew(g.sealed) || !seen(epoch.place, g.place);
           return !g.undone_by || (seen(epoch.place, g.place) && seen(epoch.place, *g.undone_by));
         });
}

// Did whoever gave a key there give it to them? Not if they took them for revoked, by what counts
// no more: by then it did, where the node names it.
bool Membership::gave(const ControlPlace& there, const Grant& grant) const {
  if (!seen(there, grant.place, true)) return false;
  const auto revoked = revoked_once_.find(grant.id);
  const auto knew = clocks_.find(there.at);
  if (revoked == revoked_once_.end() || knew == clocks_.end()) return true;
  // The grant may have counted as revoked until a node before it was re-appended after a fork.
  // That node can have a later time than the grant, if the clock was set back in between.
  const auto past = pasts_.find(grant.place.at);
  const auto is_named = [&](const list::At& at) {
    return past != pasts_.end() && at.position.number <= known(*past->second, at.list).most.number;
  };
  const auto is_unseen_link = [&](const auto& item) {
    const ControlPlace& place = item.second.first;
    return place.again && (place.time < grant.place.time || is_named(place.at)) &&
           !seen(there, place, true);
  };
  const bool names_all_lists = knew->second->size() < limits::kSeenMax;
  if (names_all_lists && !repeated_.empty() && std::ranges::any_of(counted_, is_unseen_link))
    return false;
  return std::ranges::none_of(revoked->second, [&](const auto& revocation) {
    const auto& [at, time] = revocation;
    return !pasts_.contains(at) && !seen(grant.place, {at, time, 0}) &&
           std::ranges::any_of(*knew->second,
                               [&](const list::At& last) { return may_follow(last, at); });
  });
}

bool Membership::lacks(const Grant& grant, const Epoch& epoch) const {
  if (!grant.active() || !reads(grant.role) || (epoch.counts && gave(epoch.place, grant)))
    return false;
  const auto shares = shares_.find(epoch.key);
  return shares == shares_.end() || std::ranges::none_of(shares->second, [&](const auto& share) {
           return gave(share.second.second, grant);
         });
}

bool Membership::wants_epoch() const {
  const Epoch* epoch = current_epoch();
  if (!epoch) return false;
  // A concurrent epoch or an invalid node may have passed the key to a revoked member.
  const auto may_leak = [&](const auto& share) {
    const auto& [node, writer] = share;
    return counted_.contains(node) ? node != epoch->cid && epochs_.contains(node)
                                   : !revocations_.empty() && reads(role(writer));
  };
  // The key's maker must have seen the carrier. It may have taken the original for cut off.
  const auto is_news = [&](const Revocation& one) {
    if (!one.place.again) return false;
    const auto& [list, carrier] = *one.place.again;
    const list::At& at = epoch->place.at;
    return (at.list == list ? at.position : known(*pasts_.at(at), list).most).number <
           carrier.number;
  };
  const auto shares = shared_once_.find(epoch->key);
  return !covers(*epoch) || std::ranges::any_of(revocations_, is_news) ||
         (shares != shared_once_.end() && std::ranges::any_of(shares->second, may_leak));
}

std::set<list::At> Membership::seen_by_key_givers() const {
  const Epoch* epoch = current_epoch();
  if (!epoch) return {};
  std::set<list::At> out;
  const auto add = [&](const ControlPlace& place) {
    const std::vector<list::At>& named = *clocks_.at(place.at);
    out.insert(named.begin(), named.end());
  };
  add(epoch->place);
  if (const auto shares = shares_.find(epoch->key); shares != shares_.end())
    for (const auto& [list, first_and_last] : shares->second) {
      add(first_and_last.first);
      add(first_and_last.second);
    }
  return out;
}

std::vector<PublicKey> Membership::half_revoked() const {
  std::set<PublicKey> out;
  const auto is_sealed = [this](size_t i) { return !revocations_[i].sealed.empty(); };
  for (const Grant& grant : grants_)
    if (grant.active() && grant.sealed.empty() &&
        std::ranges::any_of(closing(grant, true), is_sealed))
      out.insert(grant.id);
  return {out.begin(), out.end()};
}

std::vector<PublicKey> Membership::lacking() const {
  std::set<PublicKey> out;
  for (const Epoch* epoch : open_heads()) {
    std::set<PublicKey> without, with;
    for (const Grant& grant : grants_)
      if (grant.active() && reads(grant.role))
        (lacks(grant, *epoch) ? without : with).insert(grant.id);
    std::ranges::set_difference(without, with, std::inserter(out, out.end()));
  }
  return {out.begin(), out.end()};
}

std::vector<const Epoch*> Membership::open_heads() const {
  std::set<Bytes> given;
  // Also of those that do not count: somebody may have written under them who did not know. But
  // others may not have what hands on a key there: it may be another branch of a forked list.
  const auto open = [](const Epoch& epoch) { return !epoch.secret.empty(); };
  for (const auto& [cid, epoch] : epochs_)
    if (open(epoch) && epoch.counts)
      for (const auto& [prev, sealed] : known_epochs_.at(cid).second.prev)
        if (const auto secret = secrets_.find(prev);
            secret != secrets_.end() && open_prev(prev, sealed, epoch.secret) == secret->second)
          given.insert(prev);
  std::vector<const Epoch*> out;
  for (const auto& [cid, epoch] : epochs_)
    if (open(epoch) && !given.contains(epoch.key)) out.push_back(&epoch);
  return out;
}

const Epoch* Membership::epoch(const ipld::Cid& cid) const {
  const auto it = epochs_.find(cid);
  return it == epochs_.end() ? nullptr : &it->second;
}

uint64_t Membership::generation() const {
  return static_cast<uint64_t>(
      std::ranges::count_if(epochs_, [](const auto& item) { return item.second.counts; }));
}

size_t Membership::quoted_count() const {
  return static_cast<size_t>(std::ranges::count_if(
      quoted_, [this](const ipld::Cid& node) { return !counted_.contains(node); }));
}

bool Membership::readable() const {
  if (manifest_.is_public) return true;
  const Epoch* epoch = current_epoch();
  return epoch && !epoch->secret.empty();
}

}  // namespace ptwop::access
