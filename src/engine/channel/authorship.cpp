#include "engine/channel/authorship.h"

#include <atomic>

#include "access/admin_list.h"
#include "base/mutant.h"
#include "types/owned.h"
#include "types/record.h"

namespace ptwop::engine {
namespace {

constexpr size_t kNodesMax = 2048;                        ///< In each of RecordChecker's maps.
constexpr size_t kAheadOps = 256, kAheadBytes = 1 << 20;  ///< A look-ahead stops at either.

Error needs_admin(std::string_view own_prefix) {
  return fail(Code::not_admin,
              "only the channel's admins may block authors or write keys without '~', so nothing "
              "was written; this daemon's own keys begin with {}",
              own_prefix);
}

}  // namespace

Result<void> check_rights(const list::Node& node, const types::Operation& op) {
  PTWOP_TRY(const auto owner, types::owner_of(op.key));
  if (op.time_ms > types::kRecordMsMax)
    return fail(Code::invalid_params, "the expiry is out of range: nothing was written");
  if (!(owner && types::is_record(op)) && !access::is_admin_list(node.list))
    return needs_admin(types::author_prefix(node.list.writer));
  // A tombstone's node is dated 1970, and its time is that of a record which passed this check.
  if (op.word == "erased") return {};
  return types::check_signed_time(op.signed_ms, node.time_ms());
}

bool RecordChecker::is_valid_operation(const list::Node& node, const Bytes& encoded) const {
  const auto op = types::owned_type().read(encoded);
  if (!op) return true;
  if (!check_rights(node, *op)) return PTWOP_MUTANT(rights_unchecked);
  return !types::is_record(*op) || PTWOP_MUTANT(record_unverified) ||
         types::is_signed_by(types::owner_of(op->key)->value_or(node.list.writer),
                             core_.view->address, encoded);
}

bool RecordChecker::is_valid(const list::Node& node, const std::vector<Bytes>& ops) const {
  if (const auto known = recent_.find(node.cid); known != recent_.end()) return known->second;
  if (recent_.size() >= kNodesMax) recent_.clear();
  if (auto known = ahead_.extract(node.cid)) return recent_[node.cid] = known.mapped();
  std::atomic<bool> valid = true;
  world_.ports.for_each(ops.size(), [&](size_t index) {
    if (valid && !is_valid_operation(node, ops[index])) valid = false;
  });
  return recent_[node.cid] = valid;
}

void RecordChecker::check_ahead(const list::Node& next, uint64_t last) {
  if (next.number == last || is_known(next.cid) || ahead_.size() >= kNodesMax) return;
  std::vector<OpenedNode> nodes;
  size_t count = 0, bytes = 0;
  while (count < kAheadOps && bytes < kAheadBytes && next.number + nodes.size() <= last) {
    auto node = lists_.node(next.id, next.number + nodes.size());
    if (!node) break;
    auto ops = open_operations(*node, membership_->epochs());
    if (!ops || access::is_again(*ops)) break;
    count += ops->size();
    for (const Bytes& op : *ops) bytes += op.size();
    nodes.push_back({std::move(*node), std::move(*ops)});
  }
  check_together(nodes);
}

void RecordChecker::check_ahead(const std::vector<access::Repeated>& copies) {
  if (ahead_.size() >= kNodesMax) return;
  std::vector<OpenedNode> nodes;
  for (const access::Repeated& copy : copies)
    if (auto ops = open_operations(copy.node, membership_->epochs());
        ops && !access::is_again(*ops))
      nodes.push_back({copy.node, std::move(*ops)});
  check_together(nodes);
}

void RecordChecker::check_together(const std::vector<OpenedNode>& nodes) {
  struct Check {
    const list::Node& node;
    const Bytes& op;
    bool valid = false;
  };
  std::vector<Check> checks;
  for (const auto& [node, ops] : nodes)
    if (!is_known(node.cid))
      for (const Bytes& op : ops) checks.push_back({node, op});
  world_.ports.for_each(checks.size(), [&](size_t index) {
    checks[index].valid = is_valid_operation(checks[index].node, checks[index].op);
  });
  for (const Check& check : checks)
    ahead_.try_emplace(check.node.cid, true).first->second &= check.valid;
}

Result<void> RecordSigner::complete(const types::StateReader& state, std::vector<Bytes>& ops) {
  const uint64_t now_ms = world_.wall_ms();
  if (membership_->readable()) unapplied_.clear();
  std::erase_if(unapplied_, [now_ms](const auto& entry) { return entry.second < now_ms; });
  for (Bytes& encoded : ops) {
    const auto op = types::owned_type().read(encoded);
    if (!op) {
      PTWOP_TRY(encoded, complete_draft(state, encoded));
    } else if (types::is_record(*op)) {
      PTWOP_TRY(const types::Record record, types::read_record(encoded));
      PTWOP_CHECK(types::check_not_blocked(state, record.author));
    } else if (op->key.empty()) {
      PTWOP_TRY(const uint64_t time_ms, next_time_ms(state, types::owned_type().row_of({}, *op)));
      encoded = types::owned_block_op(op->holder, op->word == "block", time_ms);
    }
  }
  return {};
}

Result<Bytes> RecordSigner::complete_draft(const types::StateReader& state, BytesView draft) {
  PTWOP_TRY(const types::Operation write, types::kv_type().read(draft));
  PTWOP_TRY(const auto owner, types::owner_of(write.key));
  const list::PublicKey& me = world_.me.key();
  const bool is_foreign = owner && *owner != me;
  if (is_foreign && !(write.value.empty() && membership_->is_admin(me)))
    return fail(Code::not_author,
                "the key belongs to another author, so nothing was written; this daemon's own keys "
                "begin with {}",
                types::author_prefix(me));
  if (owner == me) PTWOP_CHECK(types::check_not_blocked(state, me));
  PTWOP_TRY(const uint64_t time_ms, next_time_ms(state, Bytes(write.key)));
  if (!is_foreign) return types::sign_record(world_.me, core_.view->address, write, time_ms);
  // `hide` wins a tie, so it need not be later. The record may be as far ahead as is allowed.
  return types::owned_hide_op(write.key, std::max(world_.wall_ms(), time_ms - 1));
}

Result<uint64_t> RecordSigner::next_time_ms(const types::StateReader& state, const Bytes& row) {
  PTWOP_TRY(const uint64_t stored_ms, types::owned_time_ms(state, row));
  uint64_t& last_ms = unapplied_[row];
  return last_ms = std::max({world_.wall_ms(), stored_ms + 1, last_ms + 1});
}

}  // namespace ptwop::engine
