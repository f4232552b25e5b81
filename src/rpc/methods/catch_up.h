// What channel.revoke and identity.rotate do before they end a key's role.
#pragma once
#include "rpc/methods/channels.h"

namespace ptwop::rpc {

struct CatchUp {
  list::PublicKey writer;
  bool skipped = false, only_if_safe = false;

  /// On the engine's thread. Calls `act(engine, warning)` there, at once or after the wait, unless
  /// it fails the request. An empty `call.channel` stands for all.
  template <class Act>
  void run(engine::Engine& engine, const ChannelCall& call, Act act) const {
    const auto finish = [safely = only_if_safe, later = call.later, act](
                            engine::Engine& now, const std::string& warning) {
      if (safely && !warning.empty())
        return later.fail(fail(Code::not_reached, warning + " Nothing was changed."));
      act(now, warning);
    };
    if (skipped) return finish(engine, "");
    const auto warning = engine.catch_up(
        call.channel, writer, [&backend = call.backend, finish](const std::string& outcome) {
          backend.submit([=](engine::Engine& now) { finish(now, outcome); });
        });
    if (warning) finish(engine, *warning);
  }
};

}  // namespace ptwop::rpc
