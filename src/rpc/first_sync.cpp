#include "rpc/first_sync.h"

#include <fmt/format.h>

#include "base/json_text.h"
#include "engine/engine.h"
#include "rpc/handler.h"
#include "rpc/methods/channels.h"
#include "rpc/wait_queues.h"

namespace ptwop::rpc {

/// A request with its own copy of the parameters.
struct SavedCall {
  const Method& method;
  std::array<std::optional<json::Value>, kParamsMax> params;
  /// The request's Later owns both until it is answered, and releases them on the right thread.
  std::weak_ptr<Caller> caller;
  std::weak_ptr<Visit> visit;
  engine::ChannelRef channel;  ///< The one that it names, or null.
  uint64_t until_ms;

  bool writes() const { return method.role != ClientRole::read; }
};

namespace {

constexpr uint64_t kFirstSyncWaitMs = 10'000, kFirstSyncTickMs = 10;
constexpr std::string_view kPendingData = R"("first_sync":true,"channel":)";

/// Returns the address of the channel for which `error` means to wait. `incomplete` is a channel in
/// which a read that finds nothing waits, or null.
std::optional<std::string> awaited_address(const Error& error,
                                           const engine::ChannelRef& incomplete) {
  if (error.code == Code::not_found && incomplete) return incomplete->address;
  if (error.code != Code::not_reached || !error.data.starts_with(kPendingData)) return std::nullopt;
  return json::characters(std::string_view(error.data).substr(kPendingData.size()));
}

}  // namespace

// An import sets its mark before it ends the first sync, so the order of these reads leaves no gap.
bool lacks_first_sync(const Backend& backend, const engine::ChannelView& channel) {
  if (channel.first_sync) return true;
  const uint32_t imported = backend.progress->first_import;
  return imported != 0 && imported == channel.number;
}

Error first_sync_pending(const engine::ChannelView& channel) {
  return {Code::not_reached,
          fmt::format("The first sync of \"{}\" has not ended, so this replica may lack data. The "
                      "request was not carried out. Retry later, or pass stale=true to use the "
                      "data that has arrived. ptwopctl doctor shows what delays the sync.",
                      channel.name),
          fmt::format(R"({}"{}")", kPendingData, channel.address)};
}

bool FirstSyncQueue::hold(Request& request, const Error& error) {
  const auto address = awaited_address(error, request.incomplete_);
  if (address) add(request, channel_at(*address));
  return address.has_value();
}

Later::Interceptor FirstSyncQueue::interceptor(const Request& request) {
  return [weak = weak_from_this(), mailbox = mailbox_, call = save(request),
          incomplete = request.incomplete_](const Later& later, const Error& error) {
    const auto address = awaited_address(error, incomplete);
    if (!address) return false;
    mailbox->post(0, [weak, call, later, address = *address] {
      if (const auto self = weak.lock()) self->add({call, later, self->channel_at(address)});
    });
    return true;
  };
}

engine::ChannelRef FirstSyncQueue::channel_at(const std::string& address) const {
  return backend_.phase == Phase::ready ? backend_.directory->find(address) : nullptr;
}

std::shared_ptr<const SavedCall> FirstSyncQueue::save(const Request& request) const {
  if (request.saved_) return request.saved_;
  const Method& method = request.call_.method;
  const uint64_t wait_ms = std::min(kFirstSyncWaitMs, patience_ms(method, request.bound_));
  SavedCall call{.method = method,
                 .caller = request.call_.caller,
                 .visit = request.visit_,
                 .channel = request.named_channel(),
                 .until_ms = backend_.clock->mono_ms() + wait_ms};
  for (size_t i = 0; i < method.params.size(); ++i)
    if (request.bound_[i]) call.params[i] = *request.bound_[i];
  return std::make_shared<const SavedCall>(std::move(call));
}

bool FirstSyncQueue::follow(Request& request) {
  if (request.call_.method.role != ClientRole::write) return false;
  const engine::ChannelRef channel = request.named_channel();
  if (!channel || !lanes_.contains({request.call_.caller.get(), channel->number, true}))
    return false;
  add(request, nullptr);
  return true;
}

// Four large requests outside a session's queues would pause their whole connection. So these count
// as small, and advance() limits how many reads run at once.
void FirstSyncQueue::add(Request& request, engine::ChannelRef awaited) {
  request.retries_ = false;
  const AnswerSize size = request.call_.tag.queue != 0 ? AnswerSize::large : AnswerSize::waits;
  add({save(request), request.later(size), std::move(awaited)});
}

void FirstSyncQueue::add(Entry entry) {
  const SavedCall& call = *entry.call;
  Lane& lane =
      lanes_[{call.caller.lock().get(), call.channel ? call.channel->number : 0, call.writes()}];
  std::erase_if(lane, [&](const Entry& other) { return other.call == entry.call; });
  lane.push_back(std::move(entry));
  schedule_tick();
}

/// The engine asks the other members more often while a channel.sync waits.
void FirstSyncQueue::hurry(const engine::ChannelRef& channel) {
  if (!hurried_until_ms_.try_emplace(channel->number, backend_.clock->mono_ms() + kFirstSyncWaitMs)
           .second)
    return;
  backend_.submit([channel](engine::Engine& engine) {
    if (channel->first_sync) engine.sync(channel->address, kFirstSyncWaitMs, [](const auto&) {});
  });
}

void FirstSyncQueue::schedule_tick() {
  if (lanes_.empty() || std::exchange(tick_scheduled_, true)) return;
  mailbox_->post(kFirstSyncTickMs, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->tick();
  });
}

void FirstSyncQueue::tick() {
  tick_scheduled_ = false;
  std::erase_if(hurried_until_ms_, [now_ms = backend_.clock->mono_ms()](const auto& item) {
    return item.second <= now_ms;
  });
  for (auto& [key, lane] : lanes_) advance(key, lane);
  std::erase_if(lanes_, [](const auto& item) { return item.second.empty(); });
  schedule_tick();
}

void FirstSyncQueue::advance(const LaneKey& key, Lane& lane) {
  const uint64_t now_ms = backend_.clock->mono_ms();
  size_t running = 0;
  for (auto at = lane.begin(); at != lane.end();) {
    Entry& entry = *at;
    if (entry.started) {
      // Its method responds.
    } else if (backend_.phase != Phase::ready) {
      entry.later.fail(backend_.unready());
    } else if (entry.awaited && lacks_first_sync(backend_, *entry.awaited) &&
               channel_at(entry.awaited->address) == entry.awaited) {
      const bool is_unwanted = key.writes ? entry.later.cancelled() : entry.later.left();
      if (is_unwanted || now_ms >= entry.call->until_ms)
        entry.later.fail(first_sync_pending(*entry.awaited));
      else
        hurry(entry.awaited);
    } else if (key.writes ? at == lane.begin()
                          : running < kLargeInFlightMax && !entry.later.behind()) {
      run_again(entry);
    }
    const bool is_done = entry.later.answered() || (key.writes && entry.started);
    if (entry.started && !is_done) ++running;
    at = is_done ? lane.erase(at) : std::next(at);
  }
}

void FirstSyncQueue::run_again(Entry& entry) {
  const SavedCall& saved = *entry.call;
  Bound bound{};
  for (size_t i = 0; i < kParamsMax; ++i)
    if (saved.params[i]) bound[i] = &*saved.params[i];
  const std::optional<std::string> no_id;  // The response adds the envelope.
  const std::shared_ptr<Caller> caller = saved.caller.lock();
  const std::shared_ptr<Visit> visit = saved.visit.lock();
  std::string result;
  const Invocation call{saved.method, nullptr, no_id, caller, {}, result};
  Request request(backend_, stats_, mailbox_, *this, call, bound, visit);
  request.saved_ = entry.call;
  request.resumed_ = entry.later;
  // Access was checked when the request arrived, for the channel that had this name then.
  if (caller->barred(*backend_.clock)) return entry.later.fail(token_removed());
  if (request.named_channel() != saved.channel)
    return entry.later.fail(no_channel(request.channel()));

  const Result<void> outcome = handler_of(saved.method).run(request, bound);
  if (request.taken_later()) {
    entry.started = true;
  } else if (const auto address =
                 outcome ? std::nullopt : awaited_address(outcome.error(), request.incomplete_)) {
    entry.awaited = channel_at(*address);
  } else {
    request.retries_ = false;
    request.later().answer(outcome, result);
  }
}

}  // namespace ptwop::rpc
