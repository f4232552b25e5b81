// Connects the Kubo client to the engine, and to the RPC methods.
#pragma once
#include "app/inbox.h"
#include "engine/engine.h"
#include "kubo/adapter.h"
#include "kubo/client.h"
#include "rpc/backend.h"

namespace ptwop::app {

using EngineJob = std::function<void(engine::Engine&)>;

/// Returns events that `post` to the engine. `on_state` is called when Kubo's state has changed.
/// `inbox` and `adapter` are first used at an event.
inline kubo::Events kubo_events(const std::function<void(EngineJob)>& post, Inbox& inbox,
                                kubo::Adapter& adapter, const std::function<void()>& on_state) {
  using engine::Engine;
  // Only for arguments that own their data.
  const auto to = [post](auto method) {
    return [post, method](auto... arguments) {
      post([method, ... owned = std::move(arguments)](Engine& engine) {
        (engine.*method)(owned...);
      });
    };
  };
  return {.on_state =
              [post, on_state](bool connected, bool pubsub, bool alone) {
                on_state();
                post([=](Engine& engine) { engine.on_kubo({connected, pubsub, alone}); });
              },
          .on_message =
              [post, &inbox](const ipld::Cid& channel, std::string_view from, Bytes message) {
                if (!inbox.enter(message.size())) return;
                post([&inbox, channel, from = std::string(from),
                      message = std::move(message)](Engine& engine) {
                  inbox.leave(message.size());
                  engine.on_message(channel, from, message);
                });
              },
          .on_published = to(&Engine::on_published),
          .on_stored = to(&Engine::on_stored),
          .on_pinned = to(&Engine::on_pinned),
          .on_removed = to(&Engine::on_removed),
          .on_block = to(&Engine::on_block),
          .on_streams =
              [on_state, forward = to(&Engine::on_streams)](bool on, const std::string& peer_id) {
                on_state();
                forward(on, peer_id);
              },
          .on_contact = to(&Engine::on_contact),
          .on_dialled = to(&Engine::on_dialled),
          .on_blocks_progress = to(&Engine::on_blocks_progress),
          .on_peer_progress = to(&Engine::on_peer_progress),
          .on_local_block = to(&Engine::on_local_block),
          .on_peer = to(&Engine::on_peer),
          .on_peer_address = to(&Engine::on_peer_address),
          .on_peer_message =
              [post, &adapter](const list::PublicKey& peer, uint64_t link, Bytes message) {
                post([&adapter, peer, link, message = std::move(message)](Engine& engine) {
                  engine.on_peer_message(peer, message);
                  engine.when_ready_for_messages(
                      [&adapter, link, bytes = message.size()] { adapter.consumed(link, bytes); });
                });
              },
          .on_sent = to(&Engine::on_sent)};
}

inline rpc::KuboSnapshot to_rpc(kubo::Snapshot kubo, bool is_used, const Inbox& inbox) {
  const bool known = kubo.pubsub != kubo::Pubsub::unknown;
  return {.connected = kubo.connected,
          .version = std::move(kubo.version),
          .peer_id = std::move(kubo.peer_id),
          .pubsub = known ? std::optional(kubo.pubsub == kubo::Pubsub::ok) : std::nullopt,
          .streams = known ? std::optional(kubo.streams == kubo::Pubsub::ok) : std::nullopt,
          .refuses_messages = kubo.pubsub == kubo::Pubsub::refusing,
          .is_used = is_used,
          .is_missing = kubo.is_missing,
          .trouble = std::move(kubo.last_error),
          .relayed_channels = kubo.relayed_channels,
          .streams_open = kubo.streams_open,
          .connectivity = std::move(kubo.connectivity),
          .bad_answers = kubo.bad_answers,
          .messages_dropped = inbox.dropped(),
          .streams_refused = std::move(kubo.streams_refused)};
}

}  // namespace ptwop::app
