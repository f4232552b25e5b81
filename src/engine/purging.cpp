// Engine::purge: records a purge, waits for this replica to carry it out, and finds what is left.
#include <algorithm>

#include "engine/impl.h"

namespace ptwop::engine {
namespace {

/// Returns the lists that compaction skips, because their last node is dated in the future.
std::vector<RetainedList> future_lists(const Channel& channel, uint64_t wall_ms) {
  std::vector<RetainedList> out;
  for (const list::ListId& id : channel.lists().present()) {
    const ListRecord& list = *channel.lists().record(id);
    if (!list.name.control && list.applied.number > list.compacted.number &&
        list.time >> 16 > wall_ms + limits::kFutureMs && out.size() < retained::kReportedMax)
      out.push_back({hex(id.view()), access::did_from(list.name.writer),
                     channel.lists().stored_bytes(id), std::string(retained::kFutureWrites)});
  }
  return out;
}

Result<void> add_leftovers(const Channel& channel, const World& world, PurgeResult& result) {
  result.stays = channel.staying();
  std::erase_if(result.stays, [](const RetainedList& list) { return !list.may_hold_values; });
  if (result.stays.empty()) result.stays = future_lists(channel, world.wall_ms());
  ChannelInfo losses;
  channel.add_losses(losses);
  for (const auto& [writer, count] : losses.cut_off)
    if (count.writes > 0) result.cut_off_writers.push_back(access::did_from(writer));
  return scan_prefix(world.ports.store, Table::meta,
                     meta_key(Meta::salvage, channel.view()->number), [&](BytesView, BytesView) {
                       result.has_salvaged_values = true;
                       return false;
                     });
}

}  // namespace

Result<ChannelRef> Engine::check_purge(const std::string& name) {
  PTWOP_TRY(const Channel* const channel, impl_->governed(name));
  const types::Type* type = channel->view()->type;
  if (!type || !type->is_crdt() || !types::crdt_of(*type).compaction_rules().has_deadline)
    return fail(Code::wrong_type,
                "only kv, owned, doc, log and tables channels can be purged: nothing was written");
  if (!channel->membership()->readable())
    return fail(Code::no_read_key,
                "the channel's key has not arrived yet: nothing was written, so try again later");
  if (impl_->world.trusted_clock.jump())
    return fail(Code::overloaded,
                "this machine's clock has jumped forward, and the new time is not confirmed yet: "
                "nothing was written. If the clock is right, restart ptwopd with "
                "--trust-clock-after 0 and try again");
  return channel->view();
}

void Engine::purge(const std::string& name, uint64_t timeout_ms, Done<PurgeResult> done) {
  if (impl_->queues(&Engine::purge, name, timeout_ms, done)) return;
  Impl& e = *impl_;
  if (const auto may = check_purge(name); !may) return e.refuse(done, may.error());
  CrdtChannel& channel = *as_crdt(e.channels.find(name));
  PurgeResult result{.before_ms = channel.purge_time_ms(), .unready = channel.unready()};
  const uint32_t number = channel.view()->number;
  const auto wait = [&e, name, number, timeout_ms, result,
                     done = std::move(done)](const Result<std::string>& at) mutable {
    if (!at) return done(at.error());
    result.at = *at;
    const Channel* purged = e.channels.at(number);
    if (!purged) return done(no_channel(name));
    // The waiter calls this right after its condition, so both see the same state.
    const auto conclude = [&e, name, number, result, done](const Result<bool>& finished) mutable {
      const Channel* still = e.channels.at(number);
      if (!still) return done(no_channel(name));
      // After a timeout, it may only have been waiting for other writers.
      result.done = finished || as_crdt(still)->has_erased(result.before_ms);
      const auto added = add_leftovers(*still, e.world, result);
      added ? done(result) : done(added.error());
    };
    e.waiters.add(
        *purged,
        [ms = result.before_ms](const Channel& now) { return as_crdt(&now)->is_purged(ms); },
        timeout_ms, conclude);
  };
  e.govern(channel, std::vector{access::encode(access::PurgeOp{result.before_ms})}, wait);
}

}  // namespace ptwop::engine
