// How daemons that share a channel meet: the names under which Kubo brings us calls, and the search
// for a channel's members.
#include <algorithm>
#include <utility>

#include "kubo/peers.h"
#include "net/unix_stream.h"

namespace ptwop::kubo {
namespace {

constexpr size_t kNamesMax = 257;
constexpr uint64_t kSeekPaceMsMin = 10'000, kSeekPaceMsMax = 600'000;
constexpr size_t kSeekChannels = 16, kSeekIds = 16, kSeekPacesMax = 4096;

}  // namespace

std::string Peers::protocol_of(const lane::Knock& knock) {
  return "/x/ptwop/1/" + lane::name_of(knock);
}

// --- names under which we are called -------------------------------------------------------------

void Peers::check_names() {
  if (!ready_) return;
  if (checking_) {
    check_again_ = true;
    return;
  }
  checking_ = true;
  ask_listeners([this](const Result<std::vector<Listener>>& there) {
    std::vector<std::string> left;
    if (there)
      for (const auto& [protocol, name] : names_) left.push_back(protocol);
    check_name(there ? *there : std::vector<Listener>{}, std::move(left));
  });
}

// One after the other: there may be hundreds.
void Peers::check_name(const std::vector<Listener>& there, std::vector<std::string> left) {
  const std::string here = "/p2p/" + own_id_;
  const std::string target = listener_ ? loopback_address(listener_->port()) : "";
  while (!left.empty() && ready_) {
    const std::string protocol = std::move(left.back());
    left.pop_back();
    const auto name = names_.find(protocol);
    if (name == names_.end()) continue;
    const auto entry = std::find_if(there.begin(), there.end(), [&](const Listener& l) {
      return l.protocol == protocol && l.listen == here;
    });
    if (entry != there.end() && entry->target == target) {
      name->second.claimed = true;
      continue;
    }
    const auto next = [this, there, left] { check_name(there, left); };
    if (entry == there.end()) return take_name(protocol, "", next);
    // Left over from a daemon that was killed, or somebody else's. The name of our identity was
    // ours when we start; after that, as any channel's, it is taken only from a port that is dead.
    const uint16_t port = loopback_port(entry->target);
    if (port == 0 || (name->second.identity && !name->second.claimed))
      return take_name(protocol, entry->target, next);
    if (!name->second.identity) name->second.claimed = false;
    return reach(port, [this, protocol, stale = entry->target, next](Result<int> fd) {
      if (!fd && fd.error().code == Code::kubo_offline) return take_name(protocol, stale, next);
      if (fd) net::close_fd(*fd);
      next();
    });
  }
  checking_ = false;
  if (std::exchange(check_again_, false)) check_names();
}

void Peers::take_name(const std::string& protocol, const std::string& stale_target,
                      std::function<void()> then) {
  if (!stale_target.empty())
    return ask("p2p/close?protocol=" + protocol + "&target-address=" + stale_target,
               [this, protocol, then](const Result<Bytes>&) { take_name(protocol, "", then); });
  if (!listener_ || !ready_) return then();
  ask("p2p/listen?arg=" + protocol + "&arg=" + loopback_address(listener_->port()),
      [this, protocol, then](const Result<Bytes>& body) {
        if (const auto name = names_.find(protocol); name != names_.end() && body)
          name->second.claimed = true;
        then();
      });
}

// --- looking for a channel's members -------------------------------------------------------------

void Peers::meet(std::vector<ipld::Cid> channels, std::vector<ipld::Cid> sought) {
  if (!me_) return;
  std::map<std::string, Name> names;
  for (const auto& [protocol, name] : names_)
    if (name.identity) names[protocol] = name;
  for (const ipld::Cid& channel : channels) {
    if (names.size() >= kNamesMax) break;
    const lane::Knock knock = lane::knock_of(channel);
    const std::string protocol = protocol_of(knock);
    const auto known = names_.find(protocol);
    names[protocol] = known == names_.end() ? Name{knock, false, false} : known->second;
  }
  const bool more = std::ranges::any_of(names, [](const auto& one) { return !one.second.claimed; });
  for (const auto& [protocol, name] : names_)
    if (!names.contains(protocol) && name.claimed && ready_)
      ask("p2p/close?protocol=" + protocol +
              "&target-address=" + loopback_address(listener_->port()),
          [](const Result<Bytes>&) {});
  names_ = std::move(names);
  for (const ipld::Cid& channel : sought)
    if (std::find(sought_.begin(), sought_.end(), channel) == sought_.end()) seek_at_ms_ = 0;
  sought_ = std::move(sought);
  if (more) check_names();
  if (ready_ && !sought_.empty() && !std::exchange(ticking_, true)) tick();
}

void Peers::seek(uint64_t now) {
  seek_at_ms_ = now + jitter(seek_ms_);
  // By turns, when there are many.
  const auto end =
      sought_.begin() + static_cast<ptrdiff_t>(std::min(sought_.size(), kSeekChannels));
  const std::vector<ipld::Cid> turn(sought_.begin(), end);
  std::rotate(sought_.begin(), end, sought_.end());
  ask_swarm([this, turn](const std::vector<SwarmPeer>& swarm) {
    std::vector<std::string> ids = {own_id_};
    for (const SwarmPeer& peer : swarm)
      if (peer.streams && ids.size() < kSeekIds) ids.push_back(peer.peer);
    for (const ipld::Cid& channel : turn) seek_channel(channel, ids);
  });
  if (!connects_) return;
  for (const ipld::Cid& channel : turn) {
    routing_.provide(channel, true);
    routing_.find(channel, guarded([this, channel](const std::vector<std::string>& ids) {
                    seek_channel(channel, ids);
                  }));
  }
}

void Peers::found(const ipld::Cid& channel, const std::string& id) {
  if (std::ranges::count(sought_, channel) > 0) seek_channel(channel, {id});
}

void Peers::seek_channel(const ipld::Cid& channel, const std::vector<std::string>& ids) {
  const uint64_t now = steady_ms();
  if (seek_paces_.size() > kSeekPacesMax)
    std::erase_if(seek_paces_, [](const auto& item) { return !item.second.busy; });
  for (const std::string& id : ids) {
    if (!may_call()) return;
    const std::string key = channel.text() + id;
    Pace& pace = seek_paces_[key];
    if (pace.busy || now < pace.next_ms) continue;
    pace.busy = true;
    auto attempt = std::make_shared<Attempt>(Attempt{.knock = lane::knock_of(channel), .id = id});
    attempt->done = [this, key](bool ok) {
      rest(seek_paces_[key], ok, kSeekPaceMsMin, kSeekPaceMsMax);
    };
    call(std::move(attempt));
  }
}

}  // namespace ptwop::kubo
