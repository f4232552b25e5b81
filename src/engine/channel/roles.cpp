#include "engine/channel/roles.h"

#include <algorithm>
#include <set>

#include "base/limits.h"
#include "base/log.h"
#include "base/mutant.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kMendMs = 1'000;  // for each admin who is senior, the first time
constexpr uint32_t kMendDoublings = 12;

}  // namespace

void Roles::take_manifest(BytesView block) {
  if (membership_) return;
  if (ipld::Cid::of(block) != record_.cid && !PTWOP_MUTANT(any_manifest))
    return world_.refuse("manifest");
  auto manifest = access::read_manifest(block);
  if (!manifest) return world_.refuse("manifest");
  record_.manifest = Bytes(block);
  membership_.emplace(std::move(*manifest));
  core_.save_record();
  log::info("engine", "the manifest is here",
            {{"channel", core_.view->address}, {"type", membership_->manifest().type}});
}

void Roles::apply(const list::Node& node) {
  changed_ = grew_ = true;
  const auto ops = access::unframe_ops(node.body);
  const ListState* list = lists_.find(node.id);
  if (!ops || !membership_->apply(node, *ops, list->record.grant, world_.me))
    return world_.refuse("void");
  for (const access::Identity& old : core_.former)  // what they were given is ours to read
    membership_->remember(node, *ops, old);
}

// The keys that a control node gives are given, whether it counts or not.
void Roles::remember_keys(const list::Node& node, const std::vector<Bytes>& ops) {
  const auto remember = [this](const list::Node& one, const std::vector<Bytes>& its) {
    membership_->remember(one, its, world_.me);
    for (const access::Identity& old : core_.former) membership_->remember(one, its, old);
  };
  if (const auto repeated = access::read_again(node, ops)) {
    for (const access::Repeated& inner : *repeated)
      if (const auto its = access::unframe_ops(inner.node.body)) remember(inner.node, *its);
  } else if (!access::is_again(ops)) {
    remember(node, ops);
  }
}

// All control nodes that count, and the keys of those that are held beyond a cut.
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

// From all control nodes that count: at the start, and after some were taken back or written again.
Result<void> Roles::evaluate() {
  stale_ = false;
  if (!membership_) return {};
  PTWOP_CHECK(read_controls());
  for (const list::ListId& id : again_.lists()) {  // also of lists that are not here
    Result<void> result;
    PTWOP_CHECK(again_.each(id, [&](const list::Node& node) {
      if (!node.list.control) return;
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
  talk_.aliases().on_members();
  const access::PublicKey& me = world_.me.key();
  const bool mends = membership_->is_admin(me) &&
                     (!half_revoked().empty() ||
                      (membership_->wants_epoch() && !membership_->open_heads().empty()) ||
                      (membership_->readable() && !membership_->lacking().empty()));
  if (!mends) {
    mend_at_ms_ = UINT64_MAX;
    mended_ = 0;
  } else if (mend_at_ms_ == UINT64_MAX) {
    mend_at_ms_ = world_.now_ms() +
                  (kMendMs << std::min(mended_, kMendDoublings)) * (1 + membership_->rank(me));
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
  if (stale_)
    if (const auto read = evaluate(); !read) core_.break_turn(read.error());
  if (turn_.broken || !membership_) return false;
  if (const auto set = set_limits(); !set) core_.break_turn(set.error());
  return true;
}

// Those whom we may revoke.
std::vector<list::PublicKey> Roles::half_revoked() const {
  auto out = membership_->half_revoked();
  std::erase_if(out, [&](const list::PublicKey& id) {
    return !membership_->may_revoke(world_.me.key(), id);
  });
  return out;
}

// Is all here that other admins knew? Among what is missing may be a revocation.
bool Roles::knows_controls() {
  return std::ranges::all_of(lists_.all(), [this](const auto& item) {
    const ListRecord& record = item.second.record;
    if (!record.name.control || record.applied.number == 0) return true;
    const auto last = lists_.node(item.first, record.applied.number);
    if (!last) core_.break_turn(last.error());
    return last &&
           std::ranges::all_of(last->seen, [this](const list::At& at) { return lists_.met(at); });
  });
}

std::vector<Bytes> Roles::mend() {
  if (world_.now_ms() < mend_at_ms_ || turn_.broken || PTWOP_MUTANT(keys_never_mended)) return {};
  if (world_.now_ms() < mend_at_ms_ + limits::kSeenWaitMs && !knows_controls()) return {};
  mend_at_ms_ = UINT64_MAX;
  ++mended_;
  Result<std::vector<Bytes>> ops = std::vector<Bytes>{};
  if (const auto half = half_revoked(); !half.empty()) {
    ops = revocation_of(half[0]);  // the others follow
  } else if (membership_->wants_epoch()) {
    auto epoch = access::make_epoch(*membership_, world_.ports.entropy);
    ops = epoch ? Result<std::vector<Bytes>>({std::move(*epoch)}) : epoch.error();
  } else {
    ops = access::make_shares(*membership_, membership_->lacking(), world_.ports.entropy);
  }
  if (ops) return std::move(*ops);
  log::warn("engine", "a key cannot be sealed", {{"why", ops.error().message}});
  return {};
}

std::vector<list::ListId> Roles::limited_of(const list::PublicKey& writer, bool control) const {
  std::vector<list::ListId> out;
  for (const auto& [id, state] : lists_.all())
    if (state.record.name.writer == writer && state.record.name.control == control &&
        state.record.limit != UINT64_MAX)
      out.push_back(id);
  return out;
}

list::ClockMap Roles::accepted_of(const list::PublicKey& writer) const {
  list::ClockMap out;
  for (const auto& [id, state] : lists_.all())
    if (const uint64_t number = std::min(state.record.countable(), state.record.held.number);
        state.record.name.writer == writer && number > 0) {
      if (const auto last = lists_.position(id, state, number)) out[id] = *last;
    }
  return out;
}

Bytes Roles::written_by(const list::PublicKey& writer) const {
  ipld::CborWriter w;
  for (const auto& [list, position] : accepted_of(writer)) list::write_at(w, {list, position});
  return Bytes(ipld::sha256(w.out()));
}

Result<std::vector<Bytes>> Roles::revocation_of(const list::PublicKey& id) const {
  return access::make_revocation(*membership_, id, accepted_of(id), world_.ports.entropy);
}

}  // namespace ptwop::engine
