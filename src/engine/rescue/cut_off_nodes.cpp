#include "engine/rescue/cut_off_nodes.h"

#include <algorithm>

#include "access/admin_list.h"
#include "access/quotes.h"
#include "engine/compaction/summed_nodes.h"

namespace ptwop::engine {

bool CutOffNodes::has_role() const {
  const auto is_member = [this](const access::Identity& one) { return core_.is_member(one.key()); };
  return is_member(world_.me) || std::ranges::any_of(roles_.previous_keys(), is_member);
}

void CutOffNodes::note_cut(const list::ListId& id) {
  const ListRecord& list = lists_.find(id)->record;
  if (list.held.number > list.countable() && (!list.name.control || core_.type()))
    to_collect_[id] = list.held.number;
}

Result<void> CutOffNodes::collect() {
  for (const Share share = world_.budget.share();
       is_collecting() && !world_.budget.is_spent(share);) {
    auto& [id, next] = *to_collect_.begin();
    const ListState* list = lists_.find(id);
    if (list) next = std::min(next, list->record.held.number);
    if (!list || next <= list->record.countable()) {
      to_collect_.erase(to_collect_.begin());
      continue;
    }
    PTWOP_TRY(const list::Node node, lists_.node(id, next--));
    world_.budget.spend_bytes(node.body.size());
    PTWOP_CHECK(collect(*list, node));
  }
  return {};
}

Result<void> CutOffNodes::collect(const ListState& list, const list::Node& node) {
  if (node.list.control) {
    if (!core_.carries()) return {};  // The carrier that sent it to this sensor delivers it.
    // Other replicas may hold another branch of this list, or of the list with its grant. They
    // accept no node above the ceiling.
    if (list.record.cut || list.record.limit == 0 || node.number > list.ceiling())
      for (const list::Node& one : access::quotable_in(node))
        if (!membership_->is_valid_or_quoted(one.cid)) PTWOP_CHECK(put(one));
    const auto summed = read_summed_list(core_, node);
    if (!summed || summed->lacks_key) return {};
    const ListState* erased = lists_.find(summed->sums.list);
    if (!erased || erased->record.compacted != summed->compact.last()) return {};
    PTWOP_CHECK(claims_.add(node, {{0, {}}}));
    return add(node);
  }
  if (list.revoked && node.number > list.record.limit) return add(node);
  // A fork is for its writer to repair, or for `settle`. Only the claimed nodes cannot wait.
  const auto ops = applier_.open_ops(node);
  const auto parts = applier_.parts_of(node, ops.value_or(std::vector<Bytes>()));
  for (size_t i = 0; parts && i < parts->size(); ++i) {
    PTWOP_CHECK(claims_.claim_if_copied((*parts)[i]));
    PTWOP_TRY(const NodeClaims claims, claims_.of((*parts)[i].node));
    if (!claims.empty()) PTWOP_CHECK(put((*parts)[i].node));
  }
  return {};
}

Result<void> CutOffNodes::add(const list::Node& node) {
  PTWOP_TRY(const auto closed, turn_.txn.get(Table::meta, key(Meta::cut_off_end, node)));
  return closed || !has_role() ? Result<void>() : put(node);
}

Result<void> CutOffNodes::add_orphan(const list::Node& node) {
  if (auto ops = applier_.open_ops(node))
    PTWOP_CHECK(claims_.claim_itself({node, std::move(*ops)}));
  return put(node);
}

Result<void> CutOffNodes::put(const list::Node& node) {
  PTWOP_TRY(NodeClaims claims, claims_.valid_of(node));
  // No admin acts on a reader's claims, and the signature would name the reader to outsiders.
  if (!membership_->may_write(world_.me.key())) claims.clear();
  Bytes item = encode_item(node, claims, world_.me);
  PTWOP_TRY(const auto stored, turn_.txn.get(Table::meta, key(Meta::cut_off, node)));
  if (stored == item || (!stored && !signature_ok(node))) return {};
  turn_.txn.put(Table::meta, key(Meta::cut_off, node), std::move(item));
  ++version_;
  return {};
}

bool CutOffNodes::had_role(const list::PublicKey& writer, access::Role role) const {
  return writer == membership_->manifest().creator ||
         std::ranges::any_of(membership_->history(), [&](const access::MemberEvent& event) {
           return event.id == writer && event.role >= role;
         });
}

Result<bool> CutOffNodes::take(const CutOffItem& item, const list::PublicKey* from,
                               uint64_t horizon_ms) {
  // Beyond this, offers of members that cannot write are dropped.
  constexpr uint64_t kStoredBytesMax = 256 << 20;
  const list::Node& node = item.node;
  const bool needs_admin = access::is_admin_list(node.list);
  const bool is_old = node.time >= types::kTombstoneTimeEnd && node.time_ms() < horizon_ms;
  const bool vouched =
      !item.claims.empty() && (!is_old || (from && *from == item.signer)) &&
      (needs_admin ? membership_->is_admin(item.signer) : membership_->may_write(item.signer));
  const bool from_writer = from && membership_->may_write(*from);
  const Bytes all = meta_key(Meta::cut_off, core_.number);
  const bool is_plausible = needs_admin
                                ? had_role(node.list.writer, access::Role::admin)
                                : from_writer || had_role(node.list.writer, access::Role::send);
  if (node.channel != record_.cid || (!vouched && !is_plausible) ||
      (from && !from_writer &&
       world_.ports.store.bytes_in(Table::meta, all, after_prefix(all)) > kStoredBytesMax))
    return true;
  PTWOP_TRY(const auto closed, turn_.txn.get(Table::meta, key(Meta::cut_off_end, node)));
  if (closed && closed->starts_with(static_cast<char>(End::decided))) return false;
  if (will_be_summed(core_, node)) {
    PTWOP_TRY(const auto verdict, SummedNodes(core_).judge(node));
    if (verdict == SummedNodes::Verdict::included) return false;
  }
  if (vouched) PTWOP_CHECK(claims_.add(node, item.claims));
  // An admin acts on its claims itself. Admins would otherwise reopen the node for each other.
  const bool reopens = vouched && !(from && membership_->is_admin(*from));
  if (reopens || !closed) PTWOP_CHECK(put(node));
  return true;
}

void CutOffNodes::remove(const list::Node& node, End end) {
  turn_.txn.erase(Table::meta, key(Meta::cut_off, node));
  ++version_;
  if (end == End::decided || (end == End::closed && !will_be_summed(core_, node)))
    turn_.txn.put(Table::meta, key(Meta::cut_off_end, node), Bytes(1, static_cast<char>(end)));
}

Result<std::vector<Bytes>> CutOffNodes::read(Bytes& cursor, size_t bytes_max) const {
  const Bytes prefix = meta_key(Meta::cut_off, core_.number);
  const Bytes from = std::max(prefix, std::exchange(cursor, {}));
  std::vector<Bytes> items;
  size_t bytes = 0;
  PTWOP_CHECK(turn_.txn.scan(Table::meta, from, after_prefix(prefix), false,
                             [&](BytesView row, BytesView item) {
                               bytes += item.size();
                               if (bytes > bytes_max && !items.empty())
                                 cursor = row;
                               else
                                 items.emplace_back(item);
                               return cursor.empty();
                             }));
  return items;
}

bool CutOffNodes::has_undecided(const list::ListId& id) const {
  const ListRecord& list = lists_.record_or_empty(id);
  if (list.held.number <= list.limit) return false;
  // Without a role nothing is collected, but a replica that can read the copies sees them.
  if (to_collect_.contains(id)) {
    const auto is_copied = again_.has({id, list.held});
    return !is_copied || !*is_copied;
  }
  bool found = false;
  const auto scanned =
      scan_prefix(turn_.txn, Table::meta, meta_key(Meta::cut_off, core_.number, id.view()),
                  [&found](BytesView, BytesView) { return !(found = true); });
  return found || !scanned;
}

bool CutOffNodes::is_beyond_revocation(const list::Node& node) const {
  const auto remains = [this](const list::PublicKey& admin) {
    return membership_->is_admin(admin);
  };
  return !membership_->is_compacted(node.at(), remains) &&
         core_.is_cut_off(node.list.writer, node.at());
}

bool CutOffNodes::is_void(const list::ListId& id) const {
  if (!membership_ || lists_.find(id)) return false;
  bool found = false;
  for (const Meta kind : {Meta::cut_off, Meta::cut_off_end}) {
    const Bytes prefix = meta_key(kind, core_.number, id.view());
    (void)scan_prefix(turn_.txn, Table::meta, prefix, [&](BytesView, BytesView row) {
      const auto node = node_in_item(row);
      found |=
          node ? is_beyond_revocation(*node) : row.starts_with(static_cast<char>(End::decided));
      return false;
    });
  }
  return found;
}

bool CutOffNodes::is_beyond_doubt(const list::Node& node, uint64_t horizon_ms) const {
  const list::PublicKey& writer = node.list.writer;
  return core_.rules().keeps_copies && node.time_ms() >= horizon_ms &&
         !membership_->was_revoked(writer) &&
         (access::is_admin_list(node.list) ? membership_->is_admin(writer)
                                           : membership_->may_write(writer)) &&
         !lists_.record_or_empty(node.id).ends_before(node.number);
}

}  // namespace ptwop::engine
