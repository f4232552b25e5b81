// Connects the Kubo client to the engine, and to the RPC methods.
#pragma once
#include "app/inbox.h"
#include "kubo/adapter.h"
#include "kubo/client.h"
#include "rpc/backend.h"

namespace ptwop::app {

using EngineJob = std::function<void(engine::Engine&)>;

/// Returns events that `post` to the engine. `on_state` is called when Kubo's state has changed.
/// `inbox` and `adapter` are first used at an event.
kubo::Events kubo_events(const std::function<void(EngineJob)>& post, Inbox& inbox,
                         kubo::Adapter& adapter, const std::function<void()>& on_state);

rpc::KuboSnapshot to_rpc(kubo::Snapshot kubo, bool is_used, const Inbox& inbox);

}  // namespace ptwop::app
