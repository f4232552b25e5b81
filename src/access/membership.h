// Evaluates a channel's control lists: who has which role, which nodes are valid, and which key is
// current. The section "Rules" of access/README.md is the specification, and control.h defines the
// operations.
#pragma once
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "access/control.h"
#include "access/identity.h"
#include "access/known_members.h"
#include "access/manifest.h"
#include "list/node.h"

namespace ptwop::access {

/// A place in the control lists: a node, and which of its operations.
struct ControlPlace {
  list::At at;
  uint64_t time = 0;
  size_t index = 0;
  /// Where a node that a fork cut off is written again, that place: whoever has seen it has seen
  /// this one.
  std::optional<list::At> again{};

  /// Of several operations that set the same thing, the greatest in this order wins.
  auto order() const { return std::tie(time, at, index); }
};

struct Grant {
  ControlPlace place;
  PublicKey id, by;
  Role role = Role::none;
  size_t rank = 0;  ///< Of `admin`: the seat's.
  std::vector<list::ListId> adopt;
  std::vector<size_t> closed_by;          ///< Revocations (of those that count).
  std::optional<ControlPlace> undone_by;  ///< A grant that another one had for the same ticket.
  Bytes sealed;                           ///< The epoch's key that it is under; empty: none.
  bool creators = false;                  ///< The creator's place, handed on: nobody revokes it.
  bool left = false;                      ///< Its owner handed that on in turn.
  bool active() const { return closed_by.empty() && !undone_by && !left; }
};

/// An invitation that counts.
struct Invite {
  InviteOp op;
  PublicKey by;
  ControlPlace place;
};

struct Member {
  PublicKey id;
  Role role = Role::none;
  uint64_t since_ms = 0;
};

struct Limit {
  uint64_t number = UINT64_MAX;  ///< UINT64_MAX: all of them.
  bool revoked = false;          ///< A revocation says so; else the grant does not count.
};

/// One thing that an admin did.
struct MemberEvent {
  uint64_t time_ms = 0;
  PublicKey id, by;
  Role role = Role::none;  ///< none: a revocation
};

/// One generation of a private channel's key.
struct Epoch {
  ipld::Cid cid;  ///< The control node that opened it.
  ControlPlace place;
  Bytes key;         ///< X25519 public, 32 bytes
  Bytes commitment;  ///< 32 bytes
  Secret secret;     ///< 32 bytes, or empty: not ours to read
  size_t rank = 0;
  bool counts = false;
};

class Membership {
 public:
  explicit Membership(Manifest manifest) : manifest_(std::move(manifest)) { evaluate(); }

  const Manifest& manifest() const { return manifest_; }
  /// The same channel before any control node. What was opened once stays opened.
  Membership anew() const;

  /// One node of a control list, once, of which `ops` are the operations. `grant`: of the list in
  /// which it counts. `me` opens what is sealed to it. Error: it is void, and does nothing.
  /// evaluate() makes it count.
  Result<void> apply(const list::Node& node, const std::vector<Bytes>& ops,
                     const std::optional<list::At>& grant, const Identity& me) {
    return apply_again(node, ops, node.at(), grant, me);
  }
  /// The same for a node that `outer` writes again.
  Result<void> apply_again(const list::Node& node, const std::vector<Bytes>& ops,
                           const list::At& outer, const std::optional<list::At>& grant,
                           const Identity& me);
  void evaluate();
  /// A node that is held and does not count: the keys that it gives are given all the same.
  void remember(const list::Node& node, const std::vector<Bytes>& ops, const Identity& me);

  /// May this first node open its list? Ok; invalid_params: never; no_manifest: the grant it names
  /// is not here yet. `held`: the position held of the list that the grant stands in (number 0:
  /// none).
  Result<void> admits(const list::Node& first, list::Position held) const;
  /// May a list of `writer` under this grant settle others'? Whatever is known of it is for ever.
  bool settles(const PublicKey& writer, const std::optional<list::At>& grant) const;
  /// True for the creator, and if any known control node, valid or not, makes `id` an admin.
  bool was_offered_admin(const PublicKey& id) const;
  /// Up to which number the nodes of a list count.
  Limit limit(const list::ListId& list, const list::ListName& name,
              const std::optional<list::At>& grant) const;

  /// The best grant under which `id` may write data; nothing if none. The creator needs none.
  const Grant* write_grant(const PublicKey& id) const;
  const Grant* admin_grant(const PublicKey& id) const { return find_grant(id, Role::admin); }
  /// An active grant of exactly this role.
  const Grant* find_grant(const PublicKey& id, Role role) const;
  bool is_creator(const PublicKey& id) const { return id == creator_; }
  bool is_admin(const PublicKey& id) const { return is_creator(id) || admin_grant(id); }
  bool may_write(const PublicKey& id) const { return is_creator(id) || write_grant(id); }
  /// May `id` write here though it cannot read?
  bool sends(const PublicKey& id) const { return current_epoch() && find_grant(id, Role::send); }
  /// True if `me`, this replica, has the key that its writes need. A sender needs no read key.
  bool has_key_to_write(const PublicKey& me) const { return readable() || sends(me); }
  /// True if `me`, this replica, has both the role and the key for a write.
  bool can_write(const PublicKey& me) const { return may_write(me) && has_key_to_write(me); }
  /// Null: there is none of that key, it was revoked, or whoever made it is no admin any more.
  const Invite* invite(const PublicKey& ticket) const;
  std::vector<const Invite*> invites() const;  ///< All of these.
  /// The reusable tickets by which `member` may have joined, unless they expire before `now_ms`.
  /// A grant does not name such a ticket. So these are all that predate one of the member's grants,
  /// and offer that grant's role. The grants to its keys from before a rotation count too.
  std::vector<PublicKey> tickets_open_to(const PublicKey& member, uint64_t now_ms) const;
  /// Somebody was granted a role for this one-use ticket.
  bool used(const PublicKey& ticket) const {
    return used_.contains({ticket, false}) || used_.contains({ticket, true});
  }
  /// A revocation that counts names `id`, whatever came after it.
  bool was_revoked(const PublicKey& id) const { return revocations_of_.contains(id); }
  /// Like `limit`, for a list whose grant is not known. True if `writer` may not write, and no
  /// revocation names `at` as valid.
  bool is_cut_off(const PublicKey& writer, const list::At& at) const;
  /// True if a revocation names exactly this node as the last valid one of its list.
  bool is_last_valid(const list::At& at) const;
  /// What these operations have to be later than so that they do what they say: a grant than the
  /// revocations of its owner, a key than revocations and the keys before it, and who is given one
  /// later than the grants.
  uint64_t last_before(const std::vector<Bytes>& ops) const;
  /// May this admin revoke all that `id` was granted?
  bool may_revoke(const PublicKey& admin, const PublicKey& id) const;
  /// The creator's is 0; SIZE_MAX: no admin.
  size_t rank(const PublicKey& admin) const;
  Role role(const PublicKey& id) const;
  /// It had a role, lost it to a revocation, and was given none since.
  bool revoked(const PublicKey& id) const;
  /// Also who has no key can see that they are a member.
  bool in_sight(const PublicKey& id) const;
  /// Creator first, then by time of the first grant.
  std::vector<Member> members() const { return members_; }
  std::vector<MemberEvent> history() const;  ///< Oldest first.
  /// True if a role was ever granted to an identity other than the creator's own keys.
  bool has_had_other_members() const {
    return std::ranges::any_of(grants_, [](const Grant& grant) { return !grant.creators; });
  }

  /// The single-use tickets that were redeemed, each with the identity that keeps its role.
  std::map<PublicKey, PublicKey> redeemed_tickets() const;

  // Names (names.cpp).
  KnownMembers known_members() const;
  /// The name that the holder of this ticket gets, or an empty string.
  std::string name_of_ticket(const PublicKey& ticket) const;

  /// How long what is there stays.
  KeepOp kept() const { return kept_ ? kept_->op : KeepOp(); }
  uint64_t tombstone_ms() const { return (tombstones_ ? tombstones_->op : TombstonesOp()).keep_ms; }
  bool requires_upgrade() const { return !upgrade_ || upgrade_->op.is_required; }
  /// See JournalOp. Empty if the channel has none, or its node has not arrived.
  const std::string& journal() const { return journal_; }
  /// The time of each purge (PurgeOp::before_ms), and the admin that ordered it.
  const std::map<uint64_t, PublicKey>& purges() const { return purges_; }
  /// Entries of a `log` from before that are not shown any more.
  uint64_t entries_since_ms(uint64_t wall_ms) const {
    const uint64_t keep_ms = kept().keep_ms;
    return keep_ms && keep_ms < wall_ms ? wall_ms - keep_ms : 0;
  }
  struct Compacted {
    CompactOp op;
    uint64_t said_ms = 0;
    PublicKey writer;
    list::At at;  ///< The control node that holds `op`.
  };
  const std::multimap<list::ListId, Compacted>& compactions() const { return compactions_; }
  /// True if `holds` is true for some valid compaction of the list.
  template <std::predicate<const Compacted&> Holds>
  bool any_compaction(const list::ListId& list, Holds holds) const {
    const auto [first, last] = compactions_.equal_range(list);
    return std::any_of(first, last, [&](const auto& item) { return holds(item.second); });
  }
  /// True if a compaction by an admin for whom `by` is true goes up to this number.
  bool is_compacted(const list::At& at,
                    const std::function<bool(const PublicKey&)>& by = {}) const {
    return any_compaction(at.list, [&](const Compacted& one) {
      return one.op.number >= at.position.number && (!by || by(one.writer));
    });
  }
  /// Like `is_compacted`, but false for the end of a branch that ranks above all compacted ones.
  bool compaction_reaches(const list::At& end) const {
    return any_compaction(end.list,
                          [&](const Compacted& one) { return one.op.last() >= end.position; });
  }
  /// What that list comes to up to that node (SumsOp); null: nobody said it, or not to us.
  const std::vector<std::pair<Bytes, Bytes>>* sums(const list::At& end) const {
    auto found = sums_.find(end);
    if (found == sums_.end()) found = sums_.find({end.list, {end.position.number, 0}});
    return found == sums_.end() ? nullptr : &found->second;
  }
  /// The same; also as somebody said it whose word does not count any more.
  const std::vector<std::pair<Bytes, Bytes>>* sums_once(const list::At& end) const;

  /// Replaces a sealed operation with its content, if the key is here.
  void open(ControlOp& op) const;
  const Epoch* epoch(const ipld::Cid& cid) const;
  const std::map<ipld::Cid, Epoch>& epochs() const { return epochs_; }
  /// Null in a public channel, or before its first control node is here.
  const Epoch* current_epoch() const { return current_ ? epoch(*current_) : nullptr; }
  uint64_t generation() const;
  bool readable() const;
  /// The number of quoted nodes that are not valid themselves.
  size_t quoted_count() const;
  /// True if this control node is valid, or a valid one quotes it.
  bool is_valid_or_quoted(const ipld::Cid& node) const {
    return counted_.contains(node) || quoted_.contains(node);
  }

  // What an admin's replica has to mend after concurrent changes.
  /// True if a revoked reader may have the current key: its author may not have known of the
  /// revocation, or an invalid node or a concurrent epoch has passed the key on.
  bool wants_epoch() const;
  /// The control nodes that admins named as seen when they made or shared the current key.
  std::set<list::At> seen_by_key_givers() const;
  /// Members of whom a sealed revocation says that they are none.
  std::vector<PublicKey> half_revoked() const;
  /// Readers to whom nobody gave the keys of all open_heads().
  std::vector<PublicKey> lacking() const;
  std::vector<PublicKey> readers() const;  ///< The creator first.
  /// too_large if `id` would be one reader too many: all of them are given each new key at once.
  Result<void> room_for(const PublicKey& id, Role role) const;
  /// Epochs whose keys are here and that none of the others gives: who has these, can read all that
  /// we can.
  std::vector<const Epoch*> open_heads() const;

 private:
  /// What an author had seen of a list: the furthest node, and the one named last. That is an
  /// earlier one since a fork was found, of whose branch nobody may know all nodes.
  struct Known {
    list::Position most, last;
  };
  using Past = std::map<list::ListId, Known>;
  static Known known(const Past& past, const list::ListId& list) {
    const auto it = past.find(list);
    return it == past.end() ? Known{} : it->second;
  }
  struct Control {
    ipld::Cid cid;
    uint64_t prev_tag;   ///< Of the one before it; 0: there is none.
    list::At at;         ///< Where it stands…
    list::At counts_at;  ///< …and where it counts: there, or where it is written again.
    PublicKey writer;
    std::optional<list::At> grant;
    uint64_t time = 0;
    std::vector<list::At> seen;
    std::vector<ControlOp> ops;  ///< Opened, as far as they could be…
    std::vector<Bytes> sealed;   ///< …and the epoch's key that each was under; empty: none.
    bool is_again() const { return counts_at.list != at.list; }
  };
  struct Revocation {
    ControlPlace place;
    RevokeOp op;
    PublicKey by;
    size_t rank = 0;
    bool of_reader = false;
    Bytes sealed;
  };

  /// The grants to one identity, in the order of `grants_`.
  auto grants_to(const PublicKey& id) const {
    const auto [first, last] = grants_to_.equal_range(id);
    std::vector<std::reference_wrapper<const Grant>> grants;
    for (auto it = first; it != last; ++it) grants.emplace_back(grants_[it->second]);
    return grants;
  }
  void learn(const list::Node& node, size_t index, const ControlOp& op, const Identity& me);
  void unlock();
  void take_seats();
  std::vector<Control*> take_places(std::vector<Control*> controls, const Grant* seat);
  void find_past(const Control& control, const Grant* seat);
  static ControlPlace place_of(const Control& control, size_t index);
  void take(Control& control, size_t rank, std::vector<size_t>& seats);
  void succeed(const Control& control, const ControlPlace& place, const SucceedOp& op, size_t rank,
               std::vector<size_t>& seats);
  void take_epochs();
  std::vector<Member> find_members() const;
  bool bound(const Control& control, const Grant* seat) const;
  Limit limit_of_role(const list::ListId& list, const list::ListName& name,
                      const std::optional<list::At>& grant) const;
  uint64_t cut(const list::ListId& list, const std::vector<size_t>& closed_by) const;
  std::vector<size_t> closing(const Grant& grant, bool by_sealed) const;
  /// `counted`: and did it count there by then? Not if a fork had cut it off.
  bool seen(const ControlPlace& by, const ControlPlace& what, bool counted = false) const;
  /// True if `what` is dated earlier, or if the author of `later` had it, whatever their clocks.
  bool predates(const ControlPlace& what, const ControlPlace& later) const;
  bool may_follow(list::At last, const list::At& what) const;
  bool follows(const list::ListId& list, list::Position last, const ControlPlace& what) const;
  bool covers(const Epoch& epoch) const;
  std::set<BytesView> had(const Epoch& epoch) const;
  bool gave(const ControlPlace& there, const Grant& grant) const;
  bool lacks(const Grant& grant, const Epoch& epoch) const;

  Manifest manifest_;
  /// By where they count, and what they are.
  std::map<std::pair<list::At, ipld::Cid>, Control> controls_;
  /// Whom which node offers what, whether it counts or not.
  std::multimap<list::At, std::pair<PublicKey, Role>> offers_;
  // What is kept, come what may:
  std::map<list::At, std::vector<PublicKey>> seats_offered_;  ///< Also by nodes that are cut off.
  std::map<ipld::Cid, std::pair<ControlPlace, EpochOp>> known_epochs_;
  std::map<PublicKey, std::map<list::At, uint64_t>> revoked_once_;  ///< Where, and the time.
  std::map<Bytes, std::map<ipld::Cid, PublicKey>> shared_once_;     ///< By key: node and writer.
  /// Sums, and what may be sums, in nodes that do not count.
  std::map<std::tuple<uint64_t, ipld::Cid, size_t>, ControlOp> sums_once_;  ///< By the end's tag.
  std::map<Bytes, Secret> secrets_;  ///< By the epoch's public key: opened, and checked against it.
  bool locked_ = false;              ///< A secret or an epoch came since unlock().

  // What evaluate() finds.
  PublicKey creator_;        ///< Who is in the creator's place now…
  size_t creator_rank_ = 0;  ///< …and on which seat.
  /// Who was there before, and the revocation that ends their data lists.
  std::map<PublicKey, size_t> old_creators_;
  std::map<list::At, std::shared_ptr<const Past>> pasts_;     ///< Of the nodes that count…
  std::map<list::At, const std::vector<list::At>*> clocks_;   ///< …and what each itself names.
  std::map<list::ListId, std::shared_ptr<const Past>> last_;  ///< Of the last one in each list.
  std::map<list::At, uint64_t> before_;  ///< Of each, the tag of the one before.
  std::set<list::At> repeated_;          ///< Those that are written again.
  /// By list, number and time: the tag of the one that counts there.
  std::map<std::tuple<list::ListId, uint64_t, uint64_t>, uint64_t> places_;
  std::vector<Grant> grants_;
  std::multimap<list::At, size_t> grants_at_;
  std::multimap<PublicKey, size_t> grants_to_;
  std::vector<Member> members_;
  std::multimap<list::ListId, size_t> adopting_;
  std::map<PublicKey, Invite> invites_;  ///< By the ticket's key.
  /// The last operation of its kind.
  template <class Op>
  struct Setting {
    ControlPlace place;
    Op op;
  };
  std::optional<Setting<KeepOp>> kept_;
  std::optional<Setting<TombstonesOp>> tombstones_;
  std::optional<Setting<UpgradeOp>> upgrade_;
  std::map<PublicKey, Setting<NameOp>> names_;  ///< By identity or ticket.
  std::string journal_;
  std::map<uint64_t, PublicKey> purges_;
  std::multimap<list::ListId, Compacted> compactions_;
  std::map<list::ListId, uint64_t> copies_;  ///< Up to where these name copies.
  std::map<list::At, std::vector<std::pair<Bytes, Bytes>>> sums_;
  /// One-use tickets, and the grant that counts for each.
  std::map<std::pair<PublicKey, bool>, size_t> used_;  ///< True: sealed.
  std::vector<Revocation> revocations_;
  /// By whom they revoke, and where they stand: the last one of each node.
  std::map<PublicKey, std::map<list::ListId, std::map<list::Position, size_t>>> revocations_of_;
  /// By the epoch's key and the list, the first one and the last.
  std::map<Bytes, std::map<list::ListId, std::pair<ControlPlace, ControlPlace>>> shares_;
  std::map<ipld::Cid, Epoch> epochs_;
  /// Control nodes: where, and the rank of the seat that they count by.
  std::map<ipld::Cid, std::pair<ControlPlace, size_t>> counted_;
  std::set<ipld::Cid> quoted_;
  std::optional<ipld::Cid> current_;
};

/// A new epoch's operation, sealed to all who read now, or to all but one of them.
Result<Bytes> make_epoch(const Membership& membership, Entropy& entropy,
                         const std::optional<PublicKey>& without = {});
/// Every grant is made here, whether an admin gives it or a ticket: one with the keys of the newest
/// epochs if the role reads; one of `read` is sealed itself.
/// `ticket`: the one-use ticket that it is for. `adopt`: lists of theirs that count under it, too.
Result<std::vector<Bytes>> make_grant(const Membership& membership, const PublicKey& id, Role role,
                                      Entropy& entropy, const std::optional<PublicKey>& ticket = {},
                                      std::vector<list::ListId> adopt = {});
/// In sight of readers only, where there is a key that says so.
Bytes make_invite(const Membership& membership, const InviteOp& invite, Entropy& entropy);
Bytes make_sums(const Membership& membership, const SumsOp& sums, Entropy& entropy);
/// `next` takes the creator's place, with a new key for those who read. `last`: what counts of the
/// creator's lists.
Result<std::vector<Bytes>> make_succession(const Membership& membership, const PublicKey& next,
                                           list::ClockMap last, Entropy& entropy);
/// `last`: what counts of the lists of theirs. The operation is sealed where all that they were
/// granted is `read`. A new epoch goes along if they read.
Result<std::vector<Bytes>> make_revocation(const Membership& membership, const PublicKey& id,
                                           list::ClockMap last, Entropy& entropy);
/// Returns the sealed operation. Errors: no_read_key, because a name is never written in the clear.
Result<Bytes> make_name(const Membership& membership, const NameOp& name, Entropy& entropy);
/// Makes a ticket invalid.
Bytes make_cancellation(const Membership& membership, const PublicKey& ticket, Entropy& entropy);
/// The newest epochs' keys for more readers.
Result<std::vector<Bytes>> make_shares(const Membership& membership,
                                       const std::vector<PublicKey>& readers, Entropy& entropy);

}  // namespace ptwop::access
