#include "engine/compaction/liveness_scan.h"

#include <algorithm>

#include "access/excerpt.h"
#include "base/mutant.h"

namespace ptwop::engine {
namespace {

/// In one slice: operations, of which a read of the store costs as much as so many; and their
/// bytes.
constexpr size_t kWeighedAtOnce = 2 * kSliceOps, kReadCost = 8, kWeighedBytes = 2 * kSliceBytes;
constexpr size_t kAsideOpsMax = 512;  ///< Of a node that is weighed on the other thread.
constexpr size_t kAfterMax = 1'000;   ///< Lists that one `compact` names.
/// Of a node beside its body, about, and for each list that it names.
constexpr size_t kClearBytes = 400, kSeenBytes = 30;

/// About what an excerpt with these operations takes, to be held against the node's body.
size_t excerpt_bytes(const list::Node& node, const std::vector<Bytes>& ops,
                     const std::vector<uint32_t>& indices) {
  size_t all = 0, kept = access::kLeftOut.size() * (std::ranges::max(indices) + 1 - indices.size());
  for (const Bytes& op : ops) all += op.size();
  for (const uint32_t index : indices) kept += ops[index].size();
  return node.body.size() * kept / all + kClearBytes + kSeenBytes * node.seen.size();
}

}  // namespace

Result<std::optional<std::vector<Bytes>>> open_in_parts(const Applier& applier,
                                                        const list::Node& node,
                                                        Applier::Opened& opened) {
  if (!applier.open(node, opened)) return std::optional<std::vector<Bytes>>();
  auto ops = std::exchange(opened, {}).ops;
  if (!ops) return fail(Code::no_read_key, "a decryption key is missing");
  return ops;
}

Result<std::vector<access::Repeated>> parts_of(ChannelCore& core, const Applier& applier,
                                               const list::Node& node,
                                               const std::vector<Bytes>& ops) {
  std::vector<access::Repeated> out;
  if (!access::is_again(ops)) {
    out.push_back({node, list::encode(node)});
    return out;
  }
  auto inner = applier.repeated(node, ops);
  if (!inner) return out;  // it is void
  for (access::Repeated& one : *inner) {
    // What counts where it stands needs nobody to write it again, unless it is to go from there.
    const ListState* list = core.lists.find(one.node.id);
    if (list && one.node.number > list->record.compacted.number &&
        one.node.number <= list->record.applied.number &&
        !core.membership->is_compacted(one.node.at())) {
      PTWOP_TRY(const list::Node held, core.lists.node(one.node.id, one.node.number));
      if (held.cid == one.node.cid) continue;
    }
    out.push_back(std::move(one));
  }
  return out;
}

LivenessScan::LivenessScan(ChannelCore& core, const Applier& applier, Prefetcher& ahead,
                           const ListRecord& list, types::RetentionWindow kept, size_t most)
    : ChannelPart(core),
      applier_(applier),
      ahead_(ahead),
      type_(*core_.type()),
      id_(kept.end.list),
      first_(list.compacted.number + 1),
      most_(most),
      kept_(std::move(kept)),
      source_(applier.make_source(nullptr)),
      next_(list.held.number) {
  ahead_.begin(type_.is_sum() ? nullptr : make_scan());
}

Prefetcher::Scan LivenessScan::make_scan() const {
  return [kept = std::make_shared<types::RetentionWindow>(kept_), channel = core_.number,
          type = &type_](const std::shared_ptr<const StoreReader>& now,
                         std::vector<Prefetcher::Read>& nodes) {
    const StateView state(*now, channel);
    const DecryptingSource source(load_from(now, channel), {});
    for (Prefetcher::Read& read : nodes) {
      if (!read.opened.ops || read.opened.ops->size() > kAsideOpsMax) continue;
      const list::Node& node = read.node;
      Prefetcher::Replacements weighed(read.opened.ops->size());
      for (auto index = static_cast<uint32_t>(weighed.size()); index-- > 0;) {
        const types::OpContext at{{node.time, node.id, node.number, index}, node.list.writer};
        const auto gone = type->superseded_by(state, source, at, (*read.opened.ops)[index], *kept);
        if (!gone) return;  // the engine looks, and says why not
        weighed[index] = *gone;
      }
      read.weighed = std::move(weighed);
    }
  };
}

Result<bool> LivenessScan::advance() {
  const size_t until = weight_.bytes + kWeighedBytes;
  for (size_t left = kWeighedAtOnce; next_ >= first_ && weight_.least <= most_;) {
    if (left == 0 || weight_.bytes >= until) return false;
    PTWOP_TRY(const auto nodes, ahead_.from(id_, next_));
    if (nodes.empty()) return false;
    PTWOP_CHECK(type_.is_sum() ? add_up(nodes.front(), left) : weigh(nodes.front(), left));
  }
  ahead_.stop();
  weight_.given_up = next_ >= first_;
  for (const auto& [row, sum] : weight_.sums.all())
    weight_.least = weight_.whole += row.second.size() + sum.size();
  return true;
}

// A sum is of all of a list, also where its writer went on after it was compacted.
bool LivenessScan::begin_sums() {
  if (first_ == 1 || PTWOP_MUTANT(sum_of_the_rest)) return true;
  const auto* before = membership_->sums_once(id_, first_ - 1);
  return before && std::ranges::all_of(*before, [&](const auto& sum) {
           return type_.add_row(weight_.sums, sum.first, sum.second, false).ok();
         });
}

Result<void> LivenessScan::add_up(Prefetcher::Read& read, size_t& left) {
  PTWOP_TRY(const bool all, applier_.add_up(read.node, read.opened, weight_.sums));
  if (!all || weight_.sums.all().size() > access::kSumsMax)
    return fail(Code::no_read_key, "a decryption key is missing, or there are too many sums");
  weight_.bytes += read.node.body.size();
  --next_;
  left -= std::min(left, kReadCost);
  return {};
}

Result<void> LivenessScan::weigh(Prefetcher::Read& read, size_t& left) {
  --left;
  if (parts_.empty()) {
    PTWOP_TRY(auto ops, open_in_parts(applier_, read.node, read.opened));
    if (!ops) left = 0;
    if (!ops) return {};
    weight_.bytes += read.node.body.size();
    if (access::is_again(*ops)) {
      PTWOP_TRY(parts_, parts_of(core_, applier_, read.node, *ops));
    } else if (!ops->empty()) {
      parts_.push_back({read.node, {}});
      ops_ = std::move(*ops);
      unweighed_ = ops_.size();
    }
  }
  for (; !parts_.empty(); parts_.pop_back()) {
    PTWOP_TRY(const bool done,
              weigh_part(parts_.back().node, read.weighed ? &*read.weighed : nullptr, left));
    if (!done) left = 0;
    if (!done) return {};
    ops_.clear();
    needed_.clear();
  }
  --next_;
  return {};
}

Result<bool> LivenessScan::stays_whole(const list::Node& part) const {
  // Without a copy its writer would write it again, also once it was deleted.
  const ListState* list = lists_.find(part.id);
  if (list && list->record.cut && part.number >= list->record.cut && !PTWOP_MUTANT(fork_copies_go))
    return true;
  PTWOP_TRY(const auto counted, core_.counted(Place(part)));
  return !counted || counted->cid != part.cid;
}

Result<bool> LivenessScan::weigh_part(const list::Node& part, const Prefetcher::Replacements* known,
                                      size_t& left) {
  if (ops_.empty()) {
    if (left == 0) return false;
    PTWOP_TRY(const bool stays, stays_whole(part));
    if (stays) add();
    if (stays) return true;
    PTWOP_TRY(auto ops, open_in_parts(applier_, part, opened_));
    if (!ops) return false;
    if (!access::is_again(*ops)) ops_ = std::move(*ops);  // else it does nothing within another
    unweighed_ = ops_.size();
  }
  const ChannelState state = applier_.state();
  for (; unweighed_ > 0; --unweighed_) {
    if (left == 0) return false;
    const uint64_t reads = turn_.txn.reads();
    const auto index = static_cast<uint32_t>(unweighed_ - 1);
    const Bytes& op = ops_[index];
    std::optional<types::OpId> gone;
    if (known) {
      gone = (*known)[index];
    } else if (op == access::kLeftOut) {
      continue;
    } else if (type_.unknown(op) == types::CrdtType::Unknown::no) {  // else others may need it
      const types::OpContext at{{part.time, part.id, part.number, index}, part.list.writer};
      PTWOP_TRY(gone, type_.superseded_by(state, *source_, at, op, kept_));
    }
    bool goes = PTWOP_MUTANT(compacts_too_much);
    if (gone) {
      weight_.forgets_hiding |= Place(*gone) == Place(part) && gone->index == index;
      PTWOP_TRY(goes, note_after(*gone));
    }
    if (!goes) needed_.push_back(index);
    left -= std::min(left, (known ? 0 : 1) + kReadCost * (turn_.txn.reads() - reads));
  }
  if (!needed_.empty()) PTWOP_CHECK(take_needed(part));
  return true;
}

Result<bool> LivenessScan::note_after(const types::OpId& by) {
  if ((by.list == id_ && !again_.any(id_)) || noted_ == Place(by)) return true;
  PTWOP_TRY(auto writer, again_.writer(Place(by)));
  // While its node is here an excerpt may lack it.
  const ListState* carrier = writer ? lists_.find(writer->list) : nullptr;
  if (carrier && access::may_carry_excerpts(carrier->record.name) &&
      !lists_.went(by.list, by.number))
    writer.reset();
  const list::ListId& list = writer ? writer->list : by.list;
  if (list != id_) {
    if (weight_.after.size() == kAfterMax && !weight_.after.contains(list)) return false;
    uint64_t& after = weight_.after[list];
    after = std::max(after, writer ? writer->position.number : by.number);
  }
  noted_ = Place(by);
  return true;
}

// Only one excerpt would count in its place: where that one lacks something, no other helps.
Result<void> LivenessScan::take_needed(const list::Node& part) {
  std::optional<list::Node> other;
  if (again_.any(part.id)) {
    PTWOP_TRY(other, again_.at(Place(part), part.cid));
  }
  if (other && other->excerpt) {
    PTWOP_TRY(const bool noted, note_excerpt(*other));
    if (noted) return {};
  }
  const size_t least = excerpt_bytes(part, ops_, needed_);
  if (other || least >= whole_bytes())
    add();
  else
    add(least, part.list.writer == world_.me.key() ? needed_ : std::vector<uint32_t>());
  return {};
}

Result<bool> LivenessScan::note_excerpt(const list::Node& excerpt) {
  const auto its = applier_.open_ops(excerpt);
  const auto has = [&](uint32_t index) {
    return its && index < its->size() && (*its)[index] == ops_[index];
  };
  if (!std::ranges::all_of(needed_, has) && !PTWOP_MUTANT(excerpt_unchecked)) return false;
  PTWOP_TRY(const auto writers, again_.writers(excerpt.at()));
  for (const list::At& by : writers) {
    const ListState* list = lists_.find(by.list);
    if (!list || by.list == id_ || list->record.cut || list->record.limit != UINT64_MAX ||
        membership_->compactions().contains(by.list))
      continue;
    uint64_t& number = weight_.excerpts[by.list];
    number = std::max(number, by.position.number);
    return true;
  }
  return false;
}

// Of one that was written again all is in the body of a node of this list.
size_t LivenessScan::whole_bytes() const {
  const auto& [node, block] = parts_.back();
  return PTWOP_MUTANT(copied_for_ever) ? node.body.size()
                                       : std::max(node.body.size(), block.size());
}

void LivenessScan::add(size_t least, std::vector<uint32_t> indices) {
  if (weight_.needed.empty() || weight_.needed.front().first != next_)
    weight_.needed.emplace_front(next_, Liveness::Parts());
  weight_.needed.front().second[parts_.back().node.cid] = std::move(indices);
  weight_.whole += whole_bytes();
  weight_.least += std::min(least, whole_bytes());
}

}  // namespace ptwop::engine
