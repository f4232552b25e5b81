// Engine::catch_up: fetches a writer's nodes from the other members before its role ends.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "engine/channel/head_queries.h"
#include "engine/impl.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kCatchUpWaitMs = 3'000;
constexpr size_t kChannelsNamedMax = 5;

/// Tells whether this replica has all nodes of `writer` that the other members of a channel hold.
class CatchUp {
 public:
  CatchUp(Channel& channel, const list::PublicKey& me, const list::PublicKey& writer)
      : me_(me), query_(channel.head_queries().begin(writer)) {}

  bool has_members(const Channel& channel) const {
    return std::ranges::any_of(channel.membership()->members(),
                               [&](const auto& member) { return is_other(member.id); });
  }
  /// The members are read each time, because grants may arrive during the wait.
  bool operator()(const Channel& channel) const {
    return std::ranges::all_of(channel.membership()->members(), [&](const auto& member) {
      return !is_other(member.id) || has_all_of(channel, member.id);
    });
  }

 private:
  bool is_other(const list::PublicKey& id) const { return id != me_ && id != query_->writer; }

  /// True once the member has reported what it holds, and this replica has the writer's nodes and
  /// the control nodes among that.
  bool has_all_of(const Channel& channel, const list::PublicKey& member) const {
    const auto has = [&](const list::At& at) {
      const ListRecord* list = channel.lists().record(at.list);
      if (!list) return false;
      if (list->name.writer != query_->writer && !list->name.control) return true;
      return list->ends_before(list->held.number + 1) || list->held.number >= at.position.number;
    };
    const auto& peers = channel.talk().replicator().peers();
    const auto found = peers.find(member);
    if (found == peers.end()) return false;
    const sync::Peer& peer = found->second;
    if (peer.is_sensor) return true;  // It holds no data of others, and may not listen.
    if (!std::ranges::all_of(peer.clock, [&](const auto& entry) { return has(entry.second.at); }))
      return false;
    const auto response = query_->responses.find(member);
    return response != query_->responses.end() && std::ranges::all_of(response->second, has);
  }

  list::PublicKey me_;
  std::shared_ptr<const HeadQuery> query_;
};

std::string catch_up_warning(std::vector<std::string> channels) {
  if (channels.empty()) return "";
  const bool more = channels.size() > kChannelsNamedMax;
  if (more) channels.resize(kChannelsNamedMax);
  return fmt::format(
      "This replica could not catch up with all other members of {}{}, so this may cut off writes "
      "that it has not received. ptwopctl doctor reports them when they arrive, and an "
      "admin can accept them with ptwopctl channel adopt.",
      fmt::join(channels, ", "), more ? " and other channels" : "");
}

}  // namespace

std::optional<std::string> Engine::catch_up(const std::string& name, const list::PublicKey& writer,
                                            const std::function<void(std::string)>& done) {
  Impl& e = *impl_;
  const list::PublicKey& me = e.world.me.key();
  // Just after the start, Kubo may not be connected yet.
  const bool may_hear =
      e.world.kubo.connected || e.world.now_ms() < e.world.started_ms + kCatchUpWaitMs;
  struct Outcome {
    size_t waiting = 0;
    std::vector<std::string> behind;
  };
  const auto outcome = std::make_shared<Outcome>();
  for (const auto& [number, channel] : e.channels) {
    const types::Type* type = channel->view()->type;
    if (!type || !type->is_crdt() || !channel->membership()->may_write(writer) ||
        (!name.empty() && &*channel != e.channels.find(name)) ||
        ((!name.empty() || writer != me) && !channel->membership()->may_revoke(me, writer)))
      continue;
    CatchUp caught_up(*channel, me, writer);
    const bool has_members = caught_up.has_members(*channel);
    if (!has_members && (writer == me || e.world.kubo.connected)) continue;
    if (!has_members || !may_hear) {
      outcome->behind.push_back(channel->view()->name);
      continue;
    }
    ++outcome->waiting;
    e.deliver(*channel, [&e](Channel& now) { now.talk().replicator().ask(e.world.now_ms()); });
    e.waiters.add(*channel, std::move(caught_up), kCatchUpWaitMs,
                  [=, its_name = channel->view()->name](const Result<bool>& reached) {
                    if (!reached) outcome->behind.push_back(its_name);
                    if (--outcome->waiting == 0) done(catch_up_warning(outcome->behind));
                  });
  }
  if (outcome->waiting > 0) return std::nullopt;
  return catch_up_warning(outcome->behind);
}

}  // namespace ptwop::engine
