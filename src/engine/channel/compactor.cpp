#include "engine/channel/compactor.h"

#include <algorithm>
#include <functional>

#include "base/limits.h"
#include "base/log.h"
#include "base/mutant.h"
#include "engine/directory.h"

namespace ptwop::engine {
namespace {

/// Until a list is looked for again: a tenth of the time that history is kept.
constexpr uint64_t kIdleMsMin = 5'000, kIdleMsMax = 3'600'000;
constexpr uint64_t kEachAdminMs = 600'000;         ///< So long each lets those before it do it.
constexpr uint64_t kEndedMs = 30 * 86'400'000ull;  ///< Who writes nothing for so long has ended.
constexpr uint64_t kLaterMs = 30'000, kLaterDoublings = 12;
/// After a start: how long others are awaited, and for how long nothing may be missing.
constexpr uint64_t kAloneMs = 300'000, kLevelMs = 5'000, kLevelLookMs = 1'000;
constexpr size_t kBytesMin = 8 << 10;  ///< To say that a list was compacted takes a tenth of it.
/// In one slice: operations, of which a read of the store costs as much as so many; and their
/// bytes.
constexpr size_t kWeighedAtOnce = 2 * kSliceOps, kReadCost = 8, kWeighedBytes = 2 * kSliceBytes;
constexpr size_t kWrittenBytes = 32 << 10;  ///< Of nodes that are written again in one slice.
constexpr size_t kStayingMax = 10;
constexpr size_t kAfterMax = 1'000;  ///< Lists that one `compact` names.

}  // namespace

uint64_t Compactor::due_ms() const {
  return membership_ && (membership_->kept().forgets() || again_.has_orphans()) &&
                 membership_->is_admin(world_.me.key())
             ? pace_.due_ms()
             : UINT64_MAX;
}

void Compactor::advance() {
  if (due_ms() == UINT64_MAX || turn_.broken || !membership_->readable()) return;
  size_t slices = pace_.take_slices();
  if (slices == 0 || applier_.is_going()) return;  // then not all that counts is in the state
  if (!catch_up() && !PTWOP_MUTANT(old_image_compacts)) return pace_.rest(kLevelLookMs);
  adopt();
  if (job_ && !unchanged(*job_)) job_.reset();
  if (!job_) job_ = choose();
  if (!job_) return pace_.rest(std::clamp(kept_ms() / 10, kIdleMsMin, kIdleMsMax));
  for (; slices > 0 && job_ && !turn_.broken; --slices) {
    if (job_->writes)
      write_again(*job_);
    else
      look(*job_);
  }
}

// This folder may be an old image. What is alive in it may have been deleted since, and the
// deletion forgotten: to write it again would bring it back.
bool Compactor::catch_up() {
  const uint64_t now = world_.now_ms();
  if (now >= std::min(level_ms_, world_.started_ms + kAloneMs)) return true;
  const auto is_me = [this](const access::Member& member) { return member.id == world_.me.key(); };
  if (membership_->manifest().created_ms >= world_.boot ||
      std::ranges::all_of(membership_->members(), is_me))
    return true;
  const auto said_clock = [](const auto& peer) {
    return peer.second.member && peer.second.clock_boot != 0;
  };
  const bool level = std::ranges::any_of(talk_.replicator().peers(), said_clock) &&
                     talk_.replicator().missing() == 0 && !applier_.behind();
  level_ms_ = level ? std::min(level_ms_, now + kLevelMs) : UINT64_MAX;
  return false;
}

size_t Compactor::waiting() const {
  if (due_ms() == UINT64_MAX) return compaction_.waiting();
  const auto waits = [this](const auto& item) {
    const ListRecord& list = item.second.record;
    return can_be_compacted(item.first, list) &&
           !membership_->is_compacted({item.first, list.held});
  };
  return compaction_.waiting() + static_cast<size_t>(std::ranges::count_if(lists_.all(), waits));
}

bool Compactor::unchanged(const Job& job) const {
  const ListState* state = lists_.find(job.id);
  return state && state->record.held == job.list.held && state->record.cut == 0 &&
         state->record.limit == UINT64_MAX && state->record.compacted == job.list.compacted;
}

// Its writer has gone on in another one, or is gone.
bool Compactor::has_ended(const list::ListId& id, const ListRecord& list) const {
  if (id == list::list_id(record_.cid, core_.own_list(false))) return false;
  if (PTWOP_MUTANT(others_lists_stay) && list.name.writer != world_.me.key()) return false;
  return (list.time >> 16) + kEndedMs < world_.wall_ms() ||
         std::ranges::any_of(lists_.all(), [&](const auto& item) {
           const ListRecord& other = item.second.record;
           return other.name.writer == list.name.writer && !other.name.control &&
                  other.time > list.time;
         });
}

uint64_t Compactor::kept_ms() const {
  if (PTWOP_MUTANT(history_not_kept)) return 0;
  return std::max(membership_->kept().window_ms(), limits::kSeenWaitMs);
}

bool Compactor::is_old(const ListRecord& list, uint64_t age_ms) const {
  return !list.name.control && !list.is_gone() && (list.time >> 16) + age_ms < world_.wall_ms();
}

std::string_view Compactor::obstacle(const list::ListId& id, const ListRecord& list) const {
  if (list.cut) return "fork";
  if (list.limit != UINT64_MAX) return "revoked";
  if (!membership_->is_admin(world_.me.key())) return heard_admin(list) ? "" : "admin_away";
  if (list.applied != list.held) return "unread";
  const auto later = later_ms_.find(id);
  if (later == later_ms_.end() || later->second != UINT64_MAX) return "";
  return types::find_type(membership_->manifest().type)->is_sum() ? "many_keys" : "unread";
}

bool Compactor::heard_admin(const ListRecord& list) const {
  // Who was heard a moment ago may not have looked yet.
  const uint64_t since_ms = std::min((list.time >> 16) + kept_ms(), world_.wall_ms() - kIdleMsMax);
  return std::ranges::any_of(talk_.replicator().peers(), [&](const auto& peer) {
    return peer.second.last_seen_wall_ms >= since_ms && membership_->is_admin(peer.first);
  });
}

std::vector<StayingList> Compactor::staying() const {
  std::vector<StayingList> out;
  if (!membership_ || !membership_->kept().forgets() || applier_.behind()) return out;
  for (const auto& [id, state] : lists_.all()) {
    const ListRecord& list = state.record;
    if (!is_old(list, kept_ms())) continue;
    const Bytes nodes = channel_prefix(core_.number) + Bytes(id.view());
    const uint64_t bytes = world_.ports.store.bytes_in(Table::nodes, nodes, after_prefix(nodes));
    if (bytes < kBytesMin || !has_ended(id, list)) continue;
    const auto goes = compaction_.can_go(id);
    if (goes && *goes) continue;
    // Who may not read any more shows what is in it.
    if (!membership_->readable() && list.applied.number > list.compacted.number) continue;
    const std::string_view why = goes && !list.cut ? "copies_missing" : obstacle(id, list);
    if (!why.empty())
      out.push_back({hex(id.view()), access::did_from(list.name.writer), bytes, why});
  }
  std::ranges::sort(out, std::greater(), &StayingList::bytes);
  if (out.size() > kStayingMax) out.resize(kStayingMax);
  return out;
}

bool Compactor::can_be_compacted(const list::ListId& id, const ListRecord& list) const {
  const uint64_t quiet_ms = kept_ms() + membership_->rank(world_.me.key()) * kEachAdminMs;
  const auto later = later_ms_.find(id);
  return is_old(list, quiet_ms) && obstacle(id, list).empty() && has_ended(id, list) &&
         (later == later_ms_.end() || world_.now_ms() >= later->second);
}

// The oldest first: what replaced it is still here.
std::optional<Compactor::Job> Compactor::choose() {
  const uint64_t wall = world_.wall_ms();
  std::set<std::pair<uint64_t, list::ListId>> by_time;
  for (const auto& [id, state] : lists_.all())
    if (!state.record.name.control) by_time.emplace(state.record.time, id);
  for (const auto& [time, id] : by_time) {
    const ListRecord& list = lists_.find(id)->record;
    if (!can_be_compacted(id, list)) continue;
    if (compaction_.can_go(id).value_or(false)) {  // it only waits for its turn
      later_ms_[id] = world_.now_ms() + kLaterMs;
      continue;
    }
    Job job{.id = id,
            .list = list,
            .kept = {.since_ms = wall - std::min(wall, kept_ms()),
                     .entries_since_ms = membership_->entries_since_ms(wall),
                     .end = {id, list.held},
                     .stamp_max = stamps_.stamp_max()},
            .next = list.held.number,
            .copy = {},
            .source = applier_.make_source(nullptr)};
    const bool sums = types::find_type(membership_->manifest().type)->is_sum();
    if (sums && !begin_sums(job)) {
      later_ms_[id] = world_.now_ms() + kLaterMs;
      continue;
    }
    ahead_.begin(sums ? nullptr : make_weigh(job.kept));
    return job;
  }
  return std::nullopt;
}

Result<std::optional<std::vector<Bytes>>> Compactor::open(Applier::Opened& opened,
                                                          const list::Node& node) const {
  if (!applier_.open(node, opened)) return std::optional<std::vector<Bytes>>();
  auto ops = std::exchange(opened, {}).ops;
  if (!ops) return fail(Code::no_read_key, "a key is not here");
  return ops;
}

Result<std::vector<access::Repeated>> Compactor::parts_of(const list::Node& node,
                                                          const std::vector<Bytes>& ops) const {
  std::vector<access::Repeated> out;
  if (!access::is_again(ops)) {
    out.push_back({node, list::encode(node)});
    return out;
  }
  auto inner = applier_.repeated(node, ops);
  if (!inner) return out;  // it is void
  for (access::Repeated& one : *inner) {
    // What counts where it stands needs nobody to write it again, unless it is to go from there.
    const ListState* list = lists_.find(one.node.id);
    if (list && one.node.number > list->record.compacted.number &&
        one.node.number <= list->record.applied.number &&
        !membership_->is_compacted(one.node.at())) {
      PTWOP_TRY(const list::Node held, lists_.node(one.node.id, one.node.number));
      if (held.cid == one.node.cid) continue;
    }
    out.push_back(std::move(one));
  }
  return out;
}

Result<std::optional<bool>> Compactor::is_needed(Job& job, const list::Node& node,
                                                 size_t& left) const {
  if (job.ops.empty()) {
    if (node.id != job.id) {
      // Without a copy its writer would write it again, also once it was deleted.
      const ListState* list = lists_.find(node.id);
      if (list && list->record.cut && node.number >= list->record.cut &&
          !PTWOP_MUTANT(fork_copies_go))
        return std::optional(true);
      PTWOP_TRY(const auto counted, core_.counted(Place(node)));
      if (!counted || counted->cid != node.cid) return std::optional(true);
    }
    PTWOP_TRY(auto ops, open(job.opened, node));
    if (!ops) return std::optional<bool>();
    if (!access::is_again(*ops)) job.ops = std::move(*ops);  // else it does nothing within another
  }
  const types::Type& type = *types::find_type(membership_->manifest().type);
  const ChannelState state = applier_.state();
  for (; !job.ops.empty(); job.ops.pop_back()) {
    if (left == 0) return std::optional<bool>();
    const Bytes& op = job.ops.back();
    if (type.unknown(op) != types::Type::Unknown::no) return std::optional(true);  // to others
    const auto index = static_cast<uint32_t>(job.ops.size() - 1);
    const types::OpContext at{{node.time, node.id, node.number, index}, node.list.writer};
    const uint64_t reads = turn_.txn.reads();
    PTWOP_TRY(const auto gone, type.outlived(state, *job.source, at, op, job.kept));
    left -= std::min(left, 1 + kReadCost * (turn_.txn.reads() - reads));
    if (!gone && !PTWOP_MUTANT(compacts_too_much)) return std::optional(true);
    if (!gone) continue;
    PTWOP_TRY(const bool noted, note_after(job, *gone));
    if (!noted) return std::optional(true);
  }
  return std::optional(false);
}

Result<bool> Compactor::note_after(Job& job, const types::OpId& by) const {
  PTWOP_TRY(const auto writer, again_.writer(Place(by)));
  const list::ListId& list = writer ? writer->list : by.list;
  if (list == job.id) return true;
  if (job.after.size() == kAfterMax && !job.after.contains(list)) return false;
  uint64_t& after = job.after[list];
  after = std::max(after, writer ? writer->position.number : by.number);
  return true;
}

Ahead::Weigh Compactor::make_weigh(const types::Kept& kept) const {
  return [kept = std::make_shared<types::Kept>(kept), channel = core_.number,
          type = types::find_type(membership_->manifest().type)](
             const std::shared_ptr<const StoreReader>& now, std::vector<Ahead::Read>& nodes) {
    const StateView state(*now, channel);
    const Source source(load_from(now, channel), {});
    for (Ahead::Read& read : nodes) {
      if (!read.opened.ops || read.opened.ops->size() > kWeighedAtOnce) continue;
      const list::Node& node = read.node;
      Ahead::Weighed weighed;
      for (size_t left = read.opened.ops->size(); left > 0 && !weighed.needed; --left) {
        const auto index = static_cast<uint32_t>(left - 1);
        const types::OpContext at{{node.time, node.id, node.number, index}, node.list.writer};
        const auto gone = type->outlived(state, source, at, (*read.opened.ops)[index], *kept);
        if (!gone) return;  // the engine looks, and says why not
        weighed.needed = !*gone && !PTWOP_MUTANT(compacts_too_much);
        if (*gone && (*gone)->list != node.id)
          weighed.by.insert({(*gone)->time, (*gone)->list, (*gone)->number, 0});
      }
      read.weighed = std::move(weighed);
    }
  };
}

Result<void> Compactor::take_weighed(Job& job, const Ahead::Read& read) const {
  bool needed = read.weighed->needed;
  for (const types::OpId& by : read.weighed->by) {
    if (needed) break;
    PTWOP_TRY(const bool noted, note_after(job, by));
    needed = !noted;
  }
  if (needed) job.needed.emplace_front(job.next, std::set{read.node.cid});
  if (needed) job.alive += read.node.body.size();
  job.bytes += read.node.body.size();
  --job.next;
  return {};
}

Result<void> Compactor::weigh(Job& job, Ahead::Read& read, size_t& left) const {
  if (job.parts.empty() && read.weighed && !again_.any(job.id)) {
    --left;
    return take_weighed(job, read);
  }
  if (job.parts.empty()) {
    PTWOP_TRY(auto ops, open(read.opened, read.node));
    if (!ops) left = 0;
    if (!ops) return {};
    job.bytes += read.node.body.size();
    if (access::is_again(*ops)) {
      PTWOP_TRY(job.parts, parts_of(read.node, *ops));
    } else {
      job.parts.push_back({read.node, {}});
      job.ops = std::move(*ops);
    }
  }
  std::set<ipld::Cid> stay;
  for (; left > 0 && !job.parts.empty(); job.parts.pop_back()) {
    const access::Repeated& part = job.parts.back();
    PTWOP_TRY(const auto stays, is_needed(job, part.node, left));
    if (!stays) left = 0;
    if (!stays) break;
    if (*stays) stay.insert(part.node.cid);
    if (*stays) job.alive += part.node.body.size();
    job.ops.clear();
  }
  if (!stay.empty()) job.needed.emplace_front(job.next, std::move(stay));
  if (job.parts.empty()) --job.next;
  return {};
}

// A sum is of all of a list, also where its writer went on after it was compacted.
bool Compactor::begin_sums(Job& job) const {
  if (job.list.compacted.number == 0 || PTWOP_MUTANT(sum_of_the_rest)) return true;
  const types::Type& type = *types::find_type(membership_->manifest().type);
  const auto* before = membership_->sums_once(job.id, job.list.compacted.number);
  return before && std::ranges::all_of(*before, [&](const auto& sum) {
           return type.add_row(job.sums, sum.first, sum.second, false).ok();
         });
}

Result<void> Compactor::add_up(Job& job, Ahead::Read& read, size_t& left) const {
  PTWOP_TRY(const bool all, applier_.add_up(read.node, read.opened, job.sums));
  if (!all || job.sums.all().size() > access::kSumsMax)
    return fail(Code::no_read_key, "a key is not here, or there are too many sums");
  job.bytes += read.node.body.size();
  --job.next;
  left -= std::min(left, kReadCost);
  return {};
}

void Compactor::look(Job& job) {
  const bool sums = types::find_type(membership_->manifest().type)->is_sum();
  const size_t bytes_before = job.bytes;
  const uint64_t first = job.list.compacted.number + 1;
  for (size_t left = kWeighedAtOnce;
       left > 0 && job.next >= first && job.bytes < bytes_before + kWeighedBytes;) {
    const auto nodes = ahead_.from(job.id, job.next);
    if (nodes && nodes->empty()) return;
    const auto looked = !nodes ? Result<void>(nodes.error())
                        : sums ? add_up(job, nodes->front(), left)
                               : weigh(job, nodes->front(), left);
    if (looked) continue;
    if (looked.error().code != Code::no_read_key) return core_.break_turn(looked.error());
    later_ms_[job.id] = UINT64_MAX;
    return job_.reset();
  }
  if (job.next >= first) return;
  ahead_.stop();
  for (const auto& [row, sum] : job.sums.all()) job.alive += row.second.size() + sum.size();
  if (job.bytes >= kBytesMin && job.alive <= job.bytes / 3) {
    if (sums) return say_so(job);
    job.writes = true;
    return;
  }
  // The older a list, the less it changes.
  const uint64_t age_ms = world_.wall_ms() - (job.list.time >> 16);
  later_ms_[job.id] = world_.now_ms() + std::max(kLaterMs, age_ms);
  job_.reset();
}

void Compactor::write_again(Job& job) {
  std::vector<access::Repeated> nodes;
  const uint64_t stamp = stamps_.next_time(0);
  for (size_t bytes = 0; bytes < kWrittenBytes && !job.needed.empty(); job.needed.pop_front()) {
    const auto& [number, needed] = job.needed.front();
    const auto node = lists_.node(job.id, number);
    if (!node) return core_.break_turn(node.error());
    const auto ops = open(job.opened, *node);
    if (ops && !*ops) break;  // it goes on in the next turn
    bytes += node->body.size();
    auto parts = ops ? parts_of(*node, **ops) : ops.error();
    if (!parts || node->time >= stamp) return job_.reset();
    for (access::Repeated& part : *parts)
      if (needed.contains(part.node.cid)) nodes.push_back(std::move(part));
  }
  for (const list::At& at : writer_.write_again(nodes)) job.copy[at.list] = at;
  if (job.needed.empty() && !turn_.broken) say_so(job);
}

// Each admin lets those before it do it.
void Compactor::adopt() {
  const uint64_t now = world_.now_ms();
  if (!again_.has_orphans()) adopts_ms_ = 0;
  if (!again_.has_orphans() || !membership_->may_write(world_.me.key())) return;
  if (!adopts_ms_) adopts_ms_ = now + (1 + membership_->rank(world_.me.key())) * kLaterMs;
  if (now < adopts_ms_) return;
  auto orphans = again_.orphans(kWrittenBytes);
  if (!orphans) return core_.break_turn(orphans.error());
  const uint64_t stamp = stamps_.next_time(0);
  // What a revocation ended with its list goes with that (compaction.h).
  const auto is_revoked = [this](const list::Node& node) {
    const ListState* list = lists_.find(node.id);
    return list && list->record.limit < list->record.compacted.number &&
           !membership_->is_compacted({node.id, list->record.compacted});
  };
  std::erase_if(*orphans,
                [&](const auto& one) { return one.node.time >= stamp || is_revoked(one.node); });
  if (!PTWOP_MUTANT(orphans_not_adopted)) writer_.write_again(*orphans);
}

void Compactor::say_so(const Job& job) {
  access::CompactOp op{job.list.name,
                       job.list.held.number,
                       job.list.head,
                       job.list.time,
                       job.list.grant,
                       {},
                       {},
                       {},
                       job.kept.since_ms};
  for (const auto& [list, at] : job.copy) op.copy.push_back(at);
  for (const auto& [list, number] : job.after)
    if (const ListState* state = lists_.find(list)) {
      const auto at =
          lists_.position(list, *state, std::max(number, state->record.compacted.number));
      if (!at) return core_.break_turn(at.error());
      op.after.push_back({list, *at});
    }
  for (uint64_t back = 1; op.number > job.list.compacted.number + back; back *= 2) {
    const auto node = lists_.node(job.id, op.number - back);
    if (!node) return core_.break_turn(node.error());
    op.known.push_back(node->position());
  }
  std::vector<Bytes> ops{access::encode(op)};
  if (!job.sums.all().empty()) {
    access::SumsOp sums{job.id, op.number, {}};
    for (const auto& [row, sum] : job.sums.all()) sums.rows.emplace_back(row.second, sum);
    ops.push_back(access::make_sums(*membership_, sums, world_.ports.entropy));
  }
  if (!PTWOP_MUTANT(compact_never_said)) writer_.write_control(ops);
  // It goes within a moment; else, some time, it is tried again.
  later_ms_[job.id] = world_.now_ms() + (kLaterMs << std::min(said_[job.id]++, kLaterDoublings));
  log::info("engine", "compacted a list",
            {{"channel", core_.view->address},
             {"list", hex(job.id.view())},
             {"nodes", job.list.held.number},
             {"bytes", job.bytes},
             {"needed", job.alive}});
  job_.reset();
}

}  // namespace ptwop::engine
