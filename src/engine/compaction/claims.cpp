#include "engine/compaction/claims.h"

#include <algorithm>

#include "base/mutant.h"
#include "engine/channel/entry_writer.h"
#include "engine/lists/periods.h"
#include "types/doc_cover.h"

namespace ptwop::engine {
namespace {

/// Enough for the lists of a value and of its deletion.
constexpr size_t kErasedPerClaim = 2;
/// The writer, list and number of an erased carrier.
constexpr size_t kCopyBytes = list::PublicKey::kSize + list::ListId::kSize + 8;

// Most stamps equal the time, so their XOR takes one byte.
Bytes claim_bytes(const Claim& claim) {
  ipld::CborWriter out;
  out.array(claim.size());
  for (const auto& [stamp, id, size, certain, first, first_stamp] : claim) {
    out.array(9).bytes(id.list.view()).unsigned_integer(id.number).unsigned_integer(id.time);
    out.unsigned_integer(stamp ^ id.time).boolean(certain).unsigned_integer(size);
    out.unsigned_integer(id.number - first)
        .unsigned_integer(stamp - first_stamp)
        .unsigned_integer(id.index);
  }
  return out.take();
}

Claim read_claim(ipld::CborReader& in) {
  Claim claim;
  for (size_t left = in.array(); left > 0; --left) {
    in.array(9);
    const BytesView list = in.bytes(list::ListId::kSize);
    if (!in.ok()) break;
    auto& [stamp, id, size, certain, first, first_stamp] = claim.emplace_back();
    id.list = list::ListId::from(list);
    id.number = in.unsigned_integer();
    id.time = in.unsigned_integer();
    stamp = in.unsigned_integer() ^ id.time;
    certain = in.boolean();
    size = in.unsigned_integer();
    first = id.number - in.unsigned_integer();
    first_stamp = stamp - in.unsigned_integer();
    id.index = static_cast<uint32_t>(in.unsigned_integer());
  }
  return claim;
}

/// Like CrdtType::cover, which cannot tell whose `del` hides a `log` entry that is not applied.
Result<types::Cover> cover_of(const ChannelCore& core, const types::StateReader& state,
                              const types::OpId& id, const types::Operation& op, uint64_t floor,
                              BytesView rest = {}) {
  const types::CrdtType& type = *core.type();
  PTWOP_TRY(types::Cover cover, type.cover(state, id, op, floor, rest));
  if (cover.complete || !type.has(types::Feature::sequence)) return cover;
  const types::OpId entry = types::log_deleted_entry(type, op).value_or(id);
  PTWOP_TRY(const auto del, types::log_deletion(state, entry, entry_writer(core, entry)));
  return del ? types::Cover{{*del}, true} : cover;
}

}  // namespace

Bytes encode(const NodeClaims& claims) {
  ipld::CborWriter out;
  out.array(claims.size());
  for (const auto& [index, claim] : claims)
    out.array(2).unsigned_integer(index).raw(claim_bytes(claim));
  return out.take();
}

Result<NodeClaims> decode_claims(BytesView bytes) {
  ipld::CborReader in(bytes);
  NodeClaims claims;
  for (size_t left = in.array(); left > 0 && in.ok(); --left) {
    in.array(2);
    const auto index = static_cast<uint32_t>(in.unsigned_integer());
    claims[index] = read_claim(in);
  }
  PTWOP_CHECK(in.finish("claims"));
  return claims;
}

Result<NodeClaims> Claims::of(const list::Node& node) const {
  NodeClaims claims;
  PTWOP_CHECK(turn_.txn.scan(Table::meta, key(op_id(node, 0)), key(op_id(node, UINT32_MAX)), false,
                             [&](BytesView row, BytesView value) {
                               ipld::CborReader in(value);
                               claims[read_be32(row.substr(row.size() - 4))] = read_claim(in);
                               return true;
                             }));
  return claims;
}

Result<void> Claims::add(const list::Node& node, const NodeClaims& claims) {
  for (const auto& [index, claim] : claims) PTWOP_CHECK(add(op_id(node, index), claim));
  return {};
}

Result<void> Claims::add(const types::OpId& id, Claim claim) {
  PTWOP_TRY(const auto stored, turn_.txn.get(Table::meta, key(id)));
  ipld::CborReader in(stored ? BytesView(*stored) : BytesView());
  std::ranges::copy(read_claim(in), std::back_inserter(claim));
  std::ranges::sort(claim, std::greater());
  for (const ErasedWrite& older : std::exchange(claim, {})) {
    const auto same =
        std::ranges::find(claim, older.id.list, [](const ErasedWrite& one) { return one.id.list; });
    if (same != claim.end()) {
      same->first = std::min(same->first, older.first);
      same->first_stamp = std::min(same->first_stamp, older.first_stamp);
      same->certain |= older.certain;
    } else if (claim.size() < kErasedPerClaim) {
      claim.push_back(older);
    } else {
      claim.back().certain = true;
    }
  }
  if (Bytes row = claim_bytes(claim); row != stored)
    turn_.txn.put(Table::meta, key(id), std::move(row));
  return {};
}

Result<std::vector<Bytes>> Claims::applied_ops(const Place& place) const {
  PTWOP_TRY(const auto node, core_.counted(place));
  return (node ? applier_.open_ops(*node) : std::nullopt).value_or(std::vector<Bytes>());
}

Result<void> Claims::note_erased(const list::Node& node, const std::vector<Bytes>& ops,
                                 bool from_carrier) {
  if (PTWOP_MUTANT(no_claims)) return {};
  const types::CrdtType& type = *core_.type();
  PTWOP_TRY(auto left, applied_ops(Place(node)));
  if (left.empty() && (from_carrier || again_.any(node.id)))
    turn_.txn.erase(Table::meta, copies_key(node));
  left.resize(ops.size());
  if (left == ops) return {};
  PTWOP_TRY(NodeClaims inherited, of(node));
  const auto source = applier_.make_source(nullptr);
  const uint64_t since_ms = history_start_ms(*membership_, world_.trusted_ms());
  for (uint32_t index = 0; index < ops.size(); ++index) {
    const auto op = type.read(ops[index]), rest = type.read(left[index]);
    if (!op) continue;
    const types::OpId id = op_id(node, index);
    const ErasedWrite erased{type.stamp_of(id, *op), id, ops[index].size(), from_carrier};
    if (rest && left[index].size() >= erased.size) continue;
    Claim claim = std::move(inherited[index]);
    if (!rest && !claim.empty()) turn_.txn.erase(Table::meta, key(id));
    // A claim would keep another `del` valid in place of one that never had an effect.
    if (may_be_ineffective(core_, node, *op)) continue;
    claim.push_back(erased);
    const BytesView rest_value = rest ? rest->value : "";
    PTWOP_TRY(types::Cover cover,
              cover_of(core_, applier_.state(), id, *op, erased.stamp, rest_value));
    if (types::has_documents(type)) {
      PTWOP_TRY(cover.writes,
                types::superseding_writes(applier_.state(), *source, {id, *op, rest_value},
                                          since_ms, std::move(cover.writes)));
    }
    for (const types::OpId& write : cover.writes) PTWOP_CHECK(add(write, claim));
  }
  return {};
}

// A revocation cuts off a writer's later copies first, so its first one is enough.
Result<void> Claims::note_copy(const list::Node& node, const list::Node& carrier) {
  PTWOP_TRY(auto stored, turn_.txn.get(Table::meta, copies_key(node)));
  Bytes row = std::move(stored).value_or(Bytes());
  if (row.find(carrier.list.writer.view()) != Bytes::npos) return {};
  append_be64(row.append(carrier.list.writer.view()).append(carrier.id.view()), carrier.number);
  turn_.txn.put(Table::meta, copies_key(node), std::move(row));
  return {};
}

Result<void> Claims::claim_if_copied(const Applier::Part& part) {
  PTWOP_TRY(const auto row, turn_.txn.get(Table::meta, copies_key(part.node)));
  if (!row) return {};
  turn_.txn.erase(Table::meta, copies_key(part.node));
  for (BytesView rest = *row; rest.size() >= kCopyBytes; rest.remove_prefix(kCopyBytes)) {
    const list::At carrier{list::ListId::from(rest.substr(list::PublicKey::kSize)),
                           {read_be64(rest.substr(kCopyBytes - 8)), 0}};
    if (!core_.is_cut_off(list::PublicKey::from(rest), carrier)) return claim_itself(part, true);
  }
  return {};
}

Result<void> Claims::claim_itself(const Applier::Part& part, bool certain) {
  for (uint32_t index = 0; index < part.ops.size(); ++index)
    if (const auto op = core_.type()->read(part.ops[index])) {
      const types::OpId id = op_id(part.node, index);
      PTWOP_CHECK(
          add(id, {{core_.type()->stamp_of(id, *op), id, part.ops[index].size(), certain}}));
    }
  return {};
}

// The result is stored, because the list may be forgotten later.
Result<NodeClaims> Claims::valid_of(const list::Node& node) {
  const auto is_invalid = [this](const ErasedWrite& erased) {
    const ListState* list = lists_.find(erased.id.list);
    return !erased.certain && list && list->revoked && erased.first > list->record.limit;
  };
  PTWOP_TRY(NodeClaims claims, of(node));
  for (auto& [index, claim] : claims) {
    if (std::erase_if(claim, is_invalid) == 0) continue;
    turn_.txn.erase(Table::meta, key(op_id(node, index)));
    if (!claim.empty()) PTWOP_CHECK(add(op_id(node, index), claim));
  }
  return of(node);
}

Result<std::vector<uint32_t>> Claims::unmet(const Applier::Part& part) {
  last_read_.reset();
  std::vector<uint32_t> indices;
  PTWOP_TRY(const NodeClaims claims, valid_of(part.node));
  for (const auto& [index, claim] : claims) {
    if (claim.empty() || index >= part.ops.size()) continue;
    PTWOP_TRY(const bool met, is_met(op_id(part.node, index), part.ops[index], claim));
    if (!met) indices.push_back(index);
  }
  return indices;
}

Result<bool> Claims::is_met(const types::OpId& id, BytesView bytes, const Claim& claim) {
  const auto op = core_.type()->read(bytes);
  if (!op) return true;
  const ErasedWrite& erased = claim.front();
  // If a revocation has cut off the list's last erased write, only its first is known to be valid.
  const ListState* list = lists_.find(erased.id.list);
  const bool only_first =
      list && list->revoked && !erased.certain && erased.id.number > list->record.limit;
  if (only_first && list->record.compacted.number < erased.first &&
      list->record.applied.number == list->record.limit)
    return true;
  if (last_read_ != Place(erased.id)) {
    PTWOP_TRY(last_ops_, applied_ops(Place(erased.id)));
    last_read_ = Place(erased.id);
  }
  if (erased.id.index < last_ops_.size() && last_ops_[erased.id.index].size() >= erased.size)
    return true;
  PTWOP_TRY(const types::Cover cover, cover_of(core_, applier_.state(), id, *op,
                                               only_first ? erased.first_stamp : erased.stamp));
  // A write that is left of the same batch is older if it comes earlier, unless its stamp is later.
  const auto is_remnant = [&](const types::OpId& write) {
    if (Place(write) != Place(erased.id) || write.index > erased.id.index) return false;
    if (write.index >= last_ops_.size()) return true;
    const auto rest = core_.type()->read(last_ops_[write.index]);
    return !rest || core_.type()->stamp_of(write, *rest) <= erased.stamp;
  };
  if (!cover.complete || std::ranges::any_of(cover.writes, is_remnant)) return false;
  turn_.txn.erase(Table::meta, key(id));
  for (const types::OpId& write : cover.writes) PTWOP_CHECK(add(write, claim));
  return true;
}

Result<bool> Claims::claims_itself(const Applier::Part& part) {
  PTWOP_TRY(NodeClaims claims, valid_of(part.node));
  for (uint32_t index = 0; index < part.ops.size(); ++index)
    if (core_.type()->read(part.ops[index]) &&
        (claims[index].empty() || claims[index].front().id != op_id(part.node, index)))
      return false;
  return true;
}

Result<bool> Claims::is_superseded(const Applier::Part& part) const {
  const types::CrdtType& type = *core_.type();
  for (uint32_t index = 0; index < part.ops.size(); ++index) {
    const auto op = type.read(part.ops[index]);
    if (!op) continue;
    const types::OpId id = op_id(part.node, index);
    PTWOP_TRY(const types::Cover cover,
              cover_of(core_, applier_.state(), id, *op, type.stamp_of(id, *op)));
    if (!cover.complete) return false;
  }
  return true;
}

}  // namespace ptwop::engine
