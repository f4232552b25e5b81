#include "engine/services/scheduler.h"

#include <algorithm>
#include <cassert>

#include "base/mutant.h"
#include "engine/replica/crdt_channel.h"

namespace ptwop::engine {

bool Scheduler::must_queue(const Channel* channel) const {
  return as_crdt(channel) && !(running_ && running_->number == channel->view()->number);
}

Scheduler::Slot& Scheduler::slot_of(const Channel& channel) {
  const uint32_t number = channel.view()->number;
  const auto [found, is_new] = slots_.try_emplace(number);
  if (is_new)
    found->second =
        rotation_.insert(rotation_.end(), Slot{.number = number, .waits_since_turn = turn_});
  return *found->second;
}

void Scheduler::add_request(const Channel& channel, std::function<void()> task) {
  slot_of(channel).inbox.add_request(std::move(task));
}

void Scheduler::add_event(const Channel& channel, std::function<void()> task, size_t bytes) {
  queued_bytes_ += bytes;
  slot_of(channel).inbox.add_event(std::move(task), bytes);
}

// A tick keeps its place among the messages, so that no timeout misses a response that has arrived.
void Scheduler::add_tick(const Channel& channel) {
  Slot& slot = slot_of(channel);
  if (std::exchange(slot.has_tick, true)) return;
  add_event(channel, [this, &slot] {
    slot.has_tick = false;
    if (Channel* const still = channels_.at(slot.number)) still->tick();
  });
}

bool Scheduler::has_room(const Channel& channel) const {
  const auto slot = slots_.find(channel.view()->number);
  return slot == slots_.end() || slot->second->inbox.bytes() < kChannelBytesMax;
}

void Scheduler::when_has_room(std::function<void()> then) {
  has_room() ? then() : awaiting_room_.push_back(std::move(then));
}

void Scheduler::run_task(const ChannelInbox::Task& task) {
  queued_bytes_ -= task.message_bytes;
  while (has_room() && !awaiting_room_.empty()) {
    awaiting_room_.front()();
    awaiting_room_.pop_front();
  }
  world_.budget.spend_bytes(task.message_bytes);
  task.run();
}

void Scheduler::seize(const Channel& channel) {
  if (!must_queue(&channel)) return;
  assert(!running_);  // A job changes only its own channel.
  Slot& slot = slot_of(channel);
  if (slot.job) advance(slot, Scope::everything, std::nullopt);
  slot.is_seized = true;
  running_ = &slot;
  while (slot.inbox.has_request()) run_task(slot.inbox.take_request());
  running_ = nullptr;
}

std::set<uint32_t> Scheduler::run() {
  for (Slot& slot : rotation_)
    if (std::exchange(slot.is_seized, false)) advance(slot, Scope::everything, std::nullopt);
  rotate();
  serve_clients();
  uint64_t& steps_max = world_.stats.turn_steps_max;
  steps_max = std::max(steps_max, world_.budget.take_pausable_steps());
  uint64_t& waited_max = world_.stats.waited_turns_max;
  for (Slot& slot : rotation_) {
    waited_max = std::max(waited_max, turn_ - slot.waits_since_turn);
    slot.left_messages = slot.inbox.messages();
  }
  ++turn_;
  return std::exchange(ended_, {});
}

// Each channel in order gets a whole job, or a part of its open one, until a share is spent.
void Scheduler::rotate() {
  const Share share = world_.budget.share(), limit = world_.budget.share(kSharesUntilPause);
  auto next = rotation_.begin();
  for (size_t left = rotation_.size(); left > 0 && !world_.turn.broken; --left) {
    const auto slot = next++;
    if (slot->ran_in_turn != turn_) {
      if (!slot->job && open_jobs_ >= kOpenJobsMax) continue;
      advance(*slot, Scope::everything, limit);
    }
    slot->waits_since_turn = turn_;
    if (!PTWOP_MUTANT(no_rotation)) rotation_.splice(rotation_.end(), rotation_, slot);
    drop_idle(slot);
    if (world_.budget.is_spent(share)) return;
  }
}

// Clients do not wait for their channel's place in the rotation. New requests go first, because
// most are small.
void Scheduler::serve_clients() {
  const Share share = world_.budget.share(), limit = world_.budget.share(kSharesUntilPause);
  for (const bool is_open : {false, true})
    for (Slot& slot : rotation_) {
      if (slot.ran_in_turn == turn_ || !slot.has_client() || is_open != (slot.job != nullptr))
        continue;
      if (world_.turn.broken) return;
      advance(slot, Scope::requests, limit);
      if (world_.budget.is_spent(share)) return;
    }
}

void Scheduler::drop_idle(Rotation::iterator slot) {
  if (slot->job || slot->is_seized || !slot->inbox.empty()) return;
  slots_.erase(slot->number);
  rotation_.erase(slot);
}

void Scheduler::advance(Slot& slot, Scope scope, const std::optional<Share>& limit) {
  assert(!running_);
  Channel& channel = *channels_.at(slot.number);
  if (!slot.job) {
    slot.job = spare_ ? std::move(spare_) : std::make_unique<Job>(world_);
    slot.job->fiber.assign([this, &slot, scope] { work(slot, scope); });
    channel.set_job_open(true);
    ++open_jobs_;
  }
  Job& job = *slot.job;
  slot.ran_in_turn = turn_;
  job.budget.limit =
      PTWOP_MUTANT(job_never_pauses) && limit ? Share{UINT64_MAX, UINT64_MAX} : limit;

  running_ = &slot;
  world_.budget.set_job(&job.budget);
  world_.turn.enter(job.turn);
  std::swap(world_.held_trusted_ms, job.held_trusted_ms);
  const bool has_ended = job.fiber.resume();
  std::swap(world_.held_trusted_ms, job.held_trusted_ms);
  world_.turn.leave(job.turn);
  world_.budget.set_job(nullptr);
  running_ = nullptr;

  if (!has_ended && PTWOP_MUTANT(open_job_committed)) world_.turn.absorb(job.turn);
  if (!has_ended) return void(++world_.stats.jobs_paused);
  if (job.budget.abandoned) {
    job.turn.reset();
    job.turn.damaged.reset();
  } else {
    ended_.insert(slot.number);
  }
  world_.budget.spend(job.turn.txn.size());  // for the commit
  world_.turn.absorb(job.turn);
  channel.set_job_open(false);
  --open_jobs_;
  job.budget.abandoned.reset();
  job.serves_client = false;
  spare_ = std::move(slot.job);
}

// Runs on the job's fiber.
void Scheduler::work(Slot& slot, Scope scope) {
  Job& job = *slot.job;
  Budget& budget = world_.budget;
  const auto may_go_on = [&](const Share& share) {
    return !budget.is_spent(share) && !world_.turn.broken && !job.budget.abandoned;
  };
  job.serves_client = slot.inbox.has_request();
  if (scope == Scope::everything)
    for (const Share share = budget.share(); !slot.inbox.empty() && may_go_on(share);)
      run_task(slot.inbox.take_oldest());
  for (const Share share = budget.share(); slot.inbox.has_request() && may_go_on(share);) {
    job.serves_client = true;
    run_task(slot.inbox.take_request());
  }
  job.budget.postpones_backlog = scope == Scope::requests;
  world_.held_trusted_ms = world_.trusted_clock.now_ms();
  channels_.at(slot.number)->apply();
  world_.held_trusted_ms.reset();
  job.budget.postpones_backlog = false;
}

// Each job fails at its next step, as if the store had failed, and so responds to its requests.
void Scheduler::abandon(const Error& why) {
  for (Slot& slot : rotation_) {
    slot.is_seized = false;
    slot.waits_since_turn = turn_;
    if (!slot.job) continue;
    slot.job->budget.abandoned = why;
    advance(slot, Scope::everything, std::nullopt);
  }
}

void Scheduler::release_lost() {
  for (auto next = rotation_.begin(); next != rotation_.end();) {
    const auto slot = next++;
    if (as_crdt(channels_.at(slot->number))) continue;
    assert(!slot->job);
    slot->is_seized = false;
    ended_.erase(slot->number);
    while (!slot->inbox.empty()) run_task(slot->inbox.take_oldest());
    drop_idle(slot);
  }
}

bool Scheduler::has_clients() const { return std::ranges::any_of(rotation_, &Slot::has_client); }

void Scheduler::add_to(ChannelInfo& info) const {
  const auto found = slots_.find(info.channel->number);
  if (found == slots_.end()) return;
  const Slot& slot = *found->second;
  info.queued = std::min(slot.left_messages, slot.inbox.messages());
  info.job_open = slot.job && &slot != running_;
}

void Scheduler::add_to(EngineStats& stats) const {
  stats.open_jobs = open_jobs_;
  stats.scheduled_channels = rotation_.size();
  for (const Slot& slot : rotation_) stats.queued_messages += slot.inbox.messages();
}

}  // namespace ptwop::engine
