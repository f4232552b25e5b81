#include "rpc/methods/each_channel.h"

namespace ptwop::rpc {

void with_all_members(Backend& backend,
                      std::function<void(engine::Engine&, const AllMembers&)> then) {
  backend.submit([&backend, then = std::move(then)](engine::Engine& engine) {
    std::vector<engine::ChannelRef> channels;
    for (const auto& [name, channel] : backend.directory->all()) channels.push_back(channel);
    const auto ask = [&](const engine::ChannelRef& channel, engine::Done<engine::Members> done) {
      engine.members(channel->address, std::move(done));
    };
    const auto collect = [channels, then](engine::Engine& now, auto& results) {
      AllMembers all;
      for (size_t i = 0; i < channels.size(); ++i)
        if (results[i])
          all.channels.push_back({channels[i], std::move(*results[i])});
        else if (results[i].error().code != Code::no_channel)
          all.unknown.push_back(channels[i]->name);
      then(now, all);
    };
    gather<engine::Members>(backend, channels, ask, collect);
  });
}

}  // namespace ptwop::rpc
