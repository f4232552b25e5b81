#include "engine/compaction/summed_nodes.h"

#include <algorithm>

namespace ptwop::engine {
namespace {

constexpr size_t kShortTagBytes = sizeof(uint32_t);
constexpr size_t kRecordedBytesMax = 1'000'000 * kShortTagBytes;
constexpr ptrdiff_t kStandInsMax = 1'000;  ///< Each stays in a control list for good.

list::ListName stand_in_name(const list::PublicKey& writer, const ipld::Cid& node, uint32_t piece) {
  Bytes seed(node.bytes());
  append_be32(seed, piece);
  return {writer, list::Incarnation::from(ipld::sha256(seed)), false};
}

}  // namespace

list::ListName stand_in_for(const list::Node& node, uint32_t piece) {
  return stand_in_name(node.list.writer, node.cid, piece);
}

const access::Membership::Compacted* SummedNodes::applied_compaction(const list::ListId& id) const {
  const ListState* list = lists_.find(id);
  for (auto [it, end] = membership_->compactions().equal_range(id); list && it != end; ++it)
    if (it->second.op.last() == list->record.compacted) return &it->second;
  return nullptr;
}

bool SummedNodes::has_room() const {
  const auto is_stand_in = [](const auto& one) { return one.second.op.number == 1; };
  return std::ranges::count_if(membership_->compactions(), is_stand_in) < kStandInsMax;
}

bool SummedNodes::is_last_to_ask(const list::ListId& id) const {
  const auto* applied = applied_compaction(id);
  return applied && membership_->is_admin(world_.me.key()) &&
         (applied->writer == world_.me.key() || !membership_->is_admin(applied->writer));
}

Result<void> SummedNodes::record(const list::ListId& id, const access::CompactOp& op,
                                 const std::vector<uint32_t>& tags) {
  if (!membership_->is_admin(world_.me.key())) return {};
  Bytes row;
  if (const auto* before = applied_compaction(id)) {
    PTWOP_TRY(auto earlier, turn_.txn.get(Table::meta, key(id, before->op)));
    row = std::move(earlier).value_or(Bytes());
  }
  for (const uint32_t tag : tags) append_be32(row, tag);
  size_t bytes = row.size();
  std::vector<Bytes> oldest;
  const Bytes all = meta_key(Meta::summed_tags, core_.number);
  PTWOP_CHECK(scan_prefix(turn_.txn, Table::meta, all, [&](BytesView other, BytesView its_tags) {
    if (bytes >= kRecordedBytesMax) oldest.emplace_back(other);
    bytes += its_tags.size();
    return true;
  }));
  for (Bytes& other : oldest) turn_.txn.erase(Table::meta, std::move(other));
  turn_.txn.put(Table::meta, key(id, op), std::move(row));
  return {};
}

Result<SummedNodes::Verdict> SummedNodes::judge(const list::Node& node) const {
  const auto has_stand_in = [&](const ipld::Cid& cid) {
    return membership_->compactions().contains(
        list::list_id(record_.cid, stand_in_name(node.list.writer, cid, 0)));
  };
  if (has_stand_in(node.cid)) return Verdict::included;
  const auto* applied = applied_compaction(node.id);
  if (!applied || node.number > applied->op.number) return Verdict::unknown;
  const access::CompactOp* op = &applied->op;
  if (membership_->is_compacted({node.id, {op->number + 1, 0}})) return Verdict::unknown;
  const auto compare = [&](uint64_t tag) {
    return static_cast<uint32_t>(tag ^ node.cid.tag()) ? Verdict::missing : Verdict::included;
  };
  if (node.number == op->number) return compare(op->head.tag());
  for (const list::Position& named : op->known)
    if (named.number == node.number) return compare(named.tag);
  PTWOP_TRY(const auto tags, turn_.txn.get(Table::meta, key(node.id, *op)));
  const uint64_t from_end = op->number - node.number + 1;
  // Totals that lack a node also lack the nodes that follow it.
  if (!tags || from_end > tags->size() / kShortTagBytes)
    return node.prev && has_stand_in(node.prev) ? Verdict::missing : Verdict::unknown;
  return compare(read_be32(BytesView(*tags).substr(tags->size() - from_end * kShortTagBytes)));
}

Result<std::vector<SummedList>> SummedNodes::addition_of(const Applier::Part& part) const {
  const list::Node& node = part.node;
  const access::CompactOp& original = membership_->compactions().find(node.id)->second.op;
  // A replica that holds the node must first replace its list, so this compaction is the later one.
  access::CompactOp op{.number = 1,
                       .head = ipld::Cid::of(node.cid.bytes()),
                       .time = node.time,
                       .grant = original.grant,
                       .since_ms = original.since_ms + 1,
                       .horizon_ms = 0};
  types::MemoryRows totals;
  PTWOP_CHECK(add_up(*core_.type(), node, part.ops, totals));
  std::vector<SummedList> pieces;
  for (auto& row : rows_of(totals)) {
    if (pieces.empty() || pieces.back().sums.rows.size() == access::kSumsMax) {
      op.list = stand_in_for(node, static_cast<uint32_t>(pieces.size()));
      pieces.push_back({op, {list::list_id(record_.cid, op.list), op.number, {}}});
    }
    pieces.back().sums.rows.push_back(std::move(row));
  }
  return pieces;
}

}  // namespace ptwop::engine
