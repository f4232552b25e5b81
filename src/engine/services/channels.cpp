#include "engine/services/channels.h"

#include <algorithm>

#include "base/log.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kNever = UINT64_MAX;
constexpr uint64_t kDamagedMs = 1'000, kDamagedMsMax = 60'000;

template <class Map, class Key>
Channel* look_up(const Map& map, const Key& key) {
  const auto it = map.find(key);
  return it == map.end() ? nullptr : &*it->second;
}

}  // namespace

Channel* Channels::at(uint32_t number) const { return look_up(channels_, number); }
Channel* Channels::find(std::string_view name) const { return look_up(by_name_, name); }
Channel* Channels::find(const ipld::Cid& cid) const { return look_up(by_cid_, cid); }

Channel& Channels::add(std::unique_ptr<Channel> added) {
  Channel& channel = *added;
  const uint32_t number = channel.view()->number;
  channels_[number] = std::move(added);
  if (const auto known = damage_.find(number);
      known != damage_.end() && known->second.again_at_ms != kNever)
    channel.set_quarantine(known->second.error);
  by_name_[channel.view()->name] = &channel;
  by_name_[channel.view()->address] = &channel;
  by_cid_[channel.cid()] = &channel;
  schedule(channel);
  return channel;
}

void Channels::remove(const Channel& channel) {
  const uint32_t number = channel.view()->number;
  damage_.erase(number);
  by_name_.erase(channel.view()->name);
  by_name_.erase(channel.view()->address);
  by_cid_.erase(channel.cid());
  unschedule(number);
  channels_.erase(number);
}

void Channels::clear() {
  by_name_.clear();
  by_cid_.clear();
  due_of_.clear();
  due_.clear();
  channels_.clear();
}

void Channels::schedule(const Channel& channel) {
  const uint32_t number = channel.view()->number;
  unschedule(number);
  const uint64_t at = channel.due_ms();
  due_of_[number] = at;
  due_.emplace(at, number);
}

void Channels::unschedule(uint32_t number) {
  if (const auto due = due_of_.extract(number)) due_.erase({due.mapped(), number});
}

std::vector<Channel*> Channels::take_due() {
  std::vector<Channel*> out;
  while (due_ms() <= world_.now_ms()) {
    const uint32_t number = due_.begin()->second;
    unschedule(number);
    out.push_back(at(number));
  }
  return out;
}

void Channels::quarantine(Channel& channel, const Error& why) {
  Damage& d = damage_[channel.view()->number];
  d.error = fail(Code::corrupt,
                 "the local data of '{}' is damaged ({}): reads may be incomplete and writes are "
                 "refused; run ptwopctl repair, or channel.verify with repair",
                 channel.view()->name, why.message);
  d.after_ms = std::clamp(2 * d.after_ms, kDamagedMs, kDamagedMsMax);
  d.again_at_ms = world_.now_ms() + d.after_ms;
  channel.set_quarantine(d.error);
  log::error(
      "engine", "quarantined a channel: its data could not be read",
      {{"channel", channel.view()->address}, {"why", why.message}, {"again_ms", d.after_ms}});
}

std::vector<Channel*> Channels::try_damaged() {
  std::vector<Channel*> out;
  for (auto& [number, d] : damage_) {
    if (world_.now_ms() < d.again_at_ms) continue;
    d.again_at_ms = kNever;
    Channel* channel = at(number);
    if (!channel) continue;
    channel->set_quarantine({});
    if (const auto loaded = channel->load(); !loaded) quarantine(*channel, loaded.error());
    out.push_back(channel);
  }
  return out;
}

void Channels::try_soon(const Channel& channel) {
  if (const auto d = damage_.find(channel.view()->number);
      d != damage_.end() && d->second.again_at_ms != kNever)
    d->second.again_at_ms = world_.now_ms();
}

}  // namespace ptwop::engine
