#include "engine/compaction/compactor.h"

#include <algorithm>
#include <functional>
#include <set>

#include "access/excerpt.h"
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
constexpr uint64_t kAnswerMs = 2'000;  ///< Others have that long to say what they hold.
constexpr size_t kBytesMin = 8 << 10;  ///< To say that a list was compacted takes a tenth of it.
constexpr size_t kWorthIt = 3;         ///< It is compacted if it has so many times what is needed.
/// The store says only about how large a list is: of less than that it may know nothing.
constexpr size_t kSizeKnown = 1 << 20;
constexpr size_t kWrittenBytes = 32 << 10;  ///< Of nodes that are written again in one slice.
constexpr size_t kStayingMax = 10;
constexpr size_t kExcerptListsMax = 100;  ///< That one `compact` names for older daemons alone.

}  // namespace

bool Compactor::takes_part() const {
  if (!membership_) return false;
  if (is_admin()) return membership_->kept().forgets() || again_.has_orphans();
  const types::CrdtType* type = core_.type();
  return membership_->kept().forgets() && membership_->readable() && type && !type->is_sum() &&
         membership_->may_write(world_.me.key()) && !PTWOP_MUTANT(only_admins_excerpt);
}

uint64_t Compactor::due_ms() const { return takes_part() ? pace_.due_ms() : UINT64_MAX; }

void Compactor::advance() {
  if (!takes_part() || turn_.broken || !membership_->readable()) return;
  size_t slices = pace_.take_slices();
  if (slices == 0 || applier_.is_going()) return;  // then not all that counts is in the state
  if (!catch_up() && !PTWOP_MUTANT(old_image_compacts)) return pace_.rest(kLevelLookMs);
  // What is written now may be stamped in the future, where other replicas cannot see it.
  if (world_.trusted_clock.in_new_jump()) return pace_.rest(kIdleMsMin);
  if (is_admin()) adopt();
  if (job_ && !unchanged(*job_)) job_.reset();
  if (!job_) job_ = choose();
  if (!job_) return pace_.rest(std::clamp(kept_ms() / 10, kIdleMsMin, kIdleMsMax));
  do {
    if (job_->step == Step::weigh)
      weigh(*job_);
    else
      write_again(*job_);
  } while (--slices > 0 && job_ && !turn_.broken && pace_.has_time());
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
  if (!takes_part() || !is_admin()) return compaction_.waiting();
  const auto waits = [this](const list::ListId& id) {
    const ListRecord& list = lists_.find(id)->record;
    return can_be_compacted(id, list) && !membership_->is_compacted({id, list.held});
  };
  return compaction_.waiting() +
         static_cast<size_t>(std::ranges::count_if(lists_.present(), waits));
}

bool Compactor::unchanged(const Job& job) const {
  const ListState* state = lists_.find(job.id);
  return state && state->record.held == job.list.held && state->record.cut == 0 &&
         state->record.limit == job.list.limit && state->record.compacted == job.list.compacted &&
         (job.step != Step::write_copies || is_admin()) && job.since_ms <= world_.trusted_ms() &&
         !compaction_.any_in_future();
}

// Its writer has gone on in another one, or is gone, or may write no more.
bool Compactor::has_ended(const list::ListId& id, const ListRecord& list) const {
  if (id == list::list_id(record_.cid, core_.own_list(false))) return false;
  if (PTWOP_MUTANT(others_lists_stay) && list.name.writer != world_.me.key()) return false;
  if (list.limit != UINT64_MAX && !PTWOP_MUTANT(revoked_lists_stay)) return true;
  return access::may_carry_excerpts(list.name) ||
         (list.time >> 16) + kEndedMs < world_.trusted_ms() ||
         std::ranges::any_of(lists_.all(), [&](const auto& item) {
           const ListRecord& other = item.second.record;
           return other.name.writer == list.name.writer && !other.name.control &&
                  other.time > list.time && !access::may_carry_excerpts(other.name);
         });
}

uint64_t Compactor::kept_ms() const {
  if (PTWOP_MUTANT(history_not_kept)) return 0;
  return std::max(membership_->kept().window_ms(), limits::kSeenWaitMs);
}

bool Compactor::is_old(const ListRecord& list, uint64_t age_ms) const {
  return !list.name.control && !list.is_gone() && (list.time >> 16) + age_ms < world_.trusted_ms();
}

std::string_view Compactor::obstacle(const list::ListId& id, const ListRecord& list) const {
  if (list.cut) return "fork";
  if (list.limit != UINT64_MAX && list.limit != list.held.number) return "revoked";
  if (compaction_.any_in_future()) return "future_compaction";
  if (!is_admin()) return heard_admin(list) ? "" : "admin_away";
  if (list.applied != list.held) return "unread";
  const auto later = later_ms_.find(id);
  if (later == later_ms_.end() || later->second != UINT64_MAX) return "";
  return core_.is_sum() ? "many_keys" : "unread";
}

bool Compactor::heard_admin(const ListRecord& list) const {
  // Who was heard a moment ago may not have looked yet.
  const uint64_t since_ms = std::min((list.time >> 16) + kept_ms(), world_.wall_ms() - kIdleMsMax);
  return std::ranges::any_of(talk_.replicator().peers(), [&](const auto& peer) {
    return peer.second.last_seen_wall_ms >= since_ms && membership_->is_admin(peer.first);
  });
}

size_t Compactor::bytes_of(const list::ListId& id) const {
  const Bytes nodes = channel_prefix(core_.number) + Bytes(id.view());
  return world_.ports.store.bytes_in(Table::nodes, nodes, after_prefix(nodes));
}

std::vector<RetainedList> Compactor::staying() const {
  std::vector<RetainedList> out;
  if (!membership_ || !membership_->kept().forgets() || applier_.behind()) return out;
  for (const auto& [id, state] : lists_.all()) {
    const ListRecord& list = state.record;
    if (!is_old(list, kept_ms())) continue;
    const uint64_t bytes = bytes_of(id);
    if (bytes < kBytesMin || !has_ended(id, list)) continue;
    const auto goes = compaction_.can_go(id);
    if (goes && *goes) continue;
    // Who may not read any more shows what is in it.
    if (!membership_->readable() && list.applied.number > list.compacted.number) continue;
    const std::string_view why = goes && !list.cut ? "copies_missing" : obstacle(id, list);
    if (!why.empty())
      out.push_back({hex(id.view()), access::did_from(list.name.writer), bytes, why});
  }
  std::ranges::sort(out, std::greater(), &RetainedList::bytes);
  if (out.size() > kStayingMax) out.resize(kStayingMax);
  return out;
}

bool Compactor::has_ours(const list::ListId& id, const ListRecord& list) const {
  return list.name.writer == world_.me.key() ||
         std::ranges::any_of(again_.carried_by(id), [this](const list::ListId& carried) {
           const ListState* state = lists_.find(carried);
           return state && state->record.name.writer == world_.me.key();
         });
}

// Older daemons could not read them, and an admin's would forget what hides their values. And who
// is behind may take for needed what was deleted, and forgotten: an excerpt would bring that back.
bool Compactor::may_write_excerpts(const Job& job) const {
  const sync::Replicator& replicator = talk_.replicator();
  bool answered = is_admin() || PTWOP_MUTANT(excerpts_while_away);
  for (const access::Member& member : membership_->members()) {
    const auto peer = replicator.peers().find(member.id);
    const bool admin = member.id != world_.me.key() && membership_->is_admin(member.id);
    const bool known = peer != replicator.peers().end();
    if ((known ? peer->second.older : admin) && !PTWOP_MUTANT(excerpts_beside_older)) return false;
    answered |= admin && known && peer->second.last_seen_ms >= job.asked_ms;
  }
  return answered && replicator.missing() == 0 && !applier_.behind() &&
         !membership_->is_compacted({job.id, job.list.held});
}

// Most often the first admin's daemon leaves nothing to do for the others.
bool Compactor::can_be_compacted(const list::ListId& id, const ListRecord& list) const {
  const uint64_t wait_ms =
      is_admin() ? membership_->rank(world_.me.key()) * kEachAdminMs : kLaterMs;
  const auto later = later_ms_.find(id);
  return is_old(list, kept_ms() + wait_ms) &&
         (later == later_ms_.end() || world_.now_ms() >= later->second) &&
         (is_admin() || (list.applied == list.held && has_ours(id, list))) &&
         obstacle(id, list).empty() && has_ended(id, list);
}

// The oldest first: what replaced it is still here.
std::optional<Compactor::Job> Compactor::choose() {
  const uint64_t wall = world_.trusted_ms();
  std::set<std::pair<uint64_t, list::ListId>> by_time;
  for (const list::ListId& id : lists_.present()) by_time.emplace(lists_.find(id)->record.time, id);
  for (const auto& [time, id] : by_time) {
    const ListRecord& list = lists_.find(id)->record;
    if (!can_be_compacted(id, list)) continue;
    if (!compaction_.can_go(id).value_or(false)) {  // else it only waits for its turn
      const types::RetentionWindow kept{.since_ms = wall - std::min(wall, kept_ms()),
                                        .entries_since_ms = membership_->entries_since_ms(wall),
                                        .end = {id, list.held},
                                        .stamp_max = stamps_.stamp_max()};
      auto weighing = std::make_unique<LivenessScan>(core_, applier_, ahead_, list, kept,
                                                     std::max(bytes_of(id) / kWorthIt, kSizeKnown));
      if (!core_.is_sum() || weighing->begin_sums())
        return Job{id, list, kept.since_ms, std::move(weighing)};
    }
    later_ms_[id] = world_.now_ms() + kLaterMs;
  }
  return std::nullopt;
}

void Compactor::put_off(uint64_t ms) {
  later_ms_[job_->id] = ms == UINT64_MAX ? ms : world_.now_ms() + ms;
  job_.reset();
}

void Compactor::try_again() { put_off(kLaterMs << std::min(tries_[job_->id]++, kLaterDoublings)); }

void Compactor::weigh(Job& job) {
  const auto through = job.weighing->advance();
  if (!through && through.error().code == Code::no_read_key) return put_off(UINT64_MAX);
  if (!through) return core_.break_turn(through.error());
  if (!*through) return;
  Liveness& weight = job.weighing->liveness();
  if (weight.given_up || weight.bytes < kBytesMin || weight.least > weight.bytes / kWorthIt) {
    // The older a list, the less it changes.
    put_off(std::max(kLaterMs, world_.trusted_ms() - (job.list.time >> 16)));
  } else if (weight.whole > weight.bytes / kWorthIt) {
    for (auto& [number, parts] : weight.needed)
      std::erase_if(parts, [](const auto& part) { return part.second.empty(); });
    std::erase_if(weight.needed, [](const auto& node) { return node.second.empty(); });
    if (weight.needed.empty()) return try_again();  // it waits for the excerpts of others
    job.step = Step::write_excerpts;
    job.asked_ms = world_.now_ms();
    talk_.replicator().ask(job.asked_ms);
    writer_.end_excerpts();
  } else if (is_admin()) {
    job.step = Step::write_copies;
    job.copy = weight.excerpts;
    writer_.end_excerpts();
    if (weight.needed.empty()) say_so(job);
  } else {
    try_again();
  }
}

access::Repeated Compactor::make_excerpt(const list::Node& part,
                                         const std::vector<uint32_t>& indices) const {
  const auto ops = applier_.open_ops(part);
  const access::Epoch* epoch = membership_->epoch(part.epoch);
  return access::make_excerpt(part, *ops, indices, epoch ? BytesView(epoch->secret) : "", world_.me,
                              world_.ports.entropy);
}

void Compactor::write_again(Job& job) {
  if (job.step == Step::write_excerpts && job.copy.empty()) {
    if (world_.now_ms() < job.asked_ms + kAnswerMs) return pace_.rest(kAnswerMs / 4);
    if (!may_write_excerpts(job)) return try_again();
  }
  auto& needed = job.weighing->liveness().needed;
  std::vector<access::Repeated> copies;
  const uint64_t stamp = stamps_.next_time(0);
  for (size_t bytes = 0; bytes < kWrittenBytes && !needed.empty(); needed.pop_front()) {
    const auto& [number, its] = needed.front();
    const auto node = lists_.node(job.id, number);
    if (!node) return core_.break_turn(node.error());
    const auto ops = open_in_parts(applier_, *node, job.opened);
    if (ops && !*ops) break;  // it goes on in the next turn
    bytes += node->body.size();
    auto parts = ops ? parts_of(core_, applier_, *node, **ops) : ops.error();
    if (!parts || node->time >= stamp) return job_.reset();
    for (access::Repeated& part : *parts)
      if (const auto found = its.find(part.node.cid); found != its.end())
        copies.push_back(job.step == Step::write_copies ? std::move(part)
                                                        : make_excerpt(part.node, found->second));
  }
  for (const list::At& at : writer_.write_again(copies)) job.copy[at.list] = at.position.number;
  if (!needed.empty() || turn_.broken) return;
  if (job.step == Step::write_copies) return say_so(job);
  log::info("engine", "wrote excerpts of a list",
            {{"channel", core_.view->address}, {"list", hex(job.id.view())}});
  put_off(is_admin() ? 0 : kLaterMs);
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

void Compactor::say_so(Job& job) {
  const Liveness& weight = job.weighing->liveness();
  access::CompactOp op{
      job.list.name, job.list.held.number, job.list.head, job.list.time, job.list.grant, {}, {}, {},
      job.since_ms};
  const auto name = [this](const auto& numbers, std::vector<list::At>& to) -> Result<void> {
    for (const auto& [list, number] : numbers)
      if (const ListState* state = lists_.find(list)) {
        PTWOP_TRY(const auto at,
                  lists_.position(list, *state, std::max(number, state->record.compacted.number)));
        to.push_back({list, at});
      }
    return {};
  };
  // Daemons that cannot read excerpts keep what these are of, and must keep what hides that, too.
  auto after = weight.after;
  for (const list::ListId& id : lists_.present())
    if (const ListRecord& list = lists_.find(id)->record;
        access::may_carry_excerpts(list.name) && weight.forgets_hiding && id != job.id &&
        list.countable() > 0 && after.size() < kExcerptListsMax)
      after.try_emplace(id, 1);
  for (const auto& named : {name(job.copy, op.copy), name(after, op.after)})
    if (!named) return core_.break_turn(named.error());
  for (uint64_t back = 1; op.number > job.list.compacted.number + back; back *= 2) {
    const auto node = lists_.node(job.id, op.number - back);
    if (!node) return core_.break_turn(node.error());
    op.known.push_back(node->position());
  }
  std::vector<Bytes> ops{access::encode(op)};
  if (!weight.sums.all().empty()) {
    access::SumsOp sums{job.id, op.number, {}};
    for (const auto& [row, sum] : weight.sums.all()) sums.rows.emplace_back(row.second, sum);
    ops.push_back(access::make_sums(*membership_, sums, world_.ports.entropy));
  }
  if (!PTWOP_MUTANT(compact_never_said)) writer_.write_control(ops);
  log::info("engine", "compacted a list",
            {{"channel", core_.view->address},
             {"list", hex(job.id.view())},
             {"nodes", job.list.held.number},
             {"bytes", weight.bytes},
             {"needed", weight.whole}});
  try_again();  // it goes within a moment; else, some time, that is needed
}

}  // namespace ptwop::engine
