#include <fmt/format.h>

#include "engine/engine.h"
#include "rpc/methods/channels.h"

namespace ptwop::rpc {
namespace {

/// All of it but the outbox, which the engine counts.
std::string info_head(const Backend& backend, ClientRole role) {
  std::string out;
  json::Writer w(out);
  const uint64_t uptime_ms = backend.clock->mono_ms() - backend.started_mono_ms;
  w.object().key("version").string(PTWOP_VERSION).key("identity");
  w.string_or_null(backend.identity).key("uptime_s").number(uptime_ms / 1000);
  w.key("role").string(role_name(role));
  const KuboSnapshot kubo = backend.kubo();
  w.key("kubo").object().members("state", kubo.connected ? "connected" : "offline");
  w.key("version").string_or_null(kubo.connected ? kubo.version : "");
  w.key("peer_id").string_or_null(kubo.connected ? kubo.peer_id : "");
  w.members("pubsub", kubo.connected ? kubo.pubsub : std::nullopt);
  w.members("streams", kubo.connected ? kubo.streams : std::nullopt);
  if (kubo.relayed_channels > 0) w.key("relayed_channels").number(kubo.relayed_channels);
  w.key("refuses_messages").boolean(kubo.connected && kubo.refuses_messages).key("trouble");
  w.string_or_null(kubo.trouble).end_object();
  w.key("work");
  if (const char* method = backend.progress->method)
    w.object_of("method", method, "done_bytes", backend.progress->done_bytes.load(), "bytes",
                backend.progress->bytes.load());
  else
    w.null();
  w.members("channels", backend.directory ? backend.directory->all().size() : 0);
  w.members("data", backend.data).key("outbox");
  return out;
}

/// Requests refused by the kind of their error, what came from other replicas by the engine's
/// kinds, and what was no good before the engine saw it.
void refused_group(json::Writer& w, const Stats& rpc, uint64_t kubo,
                   const engine::EngineStats& engine) {
  std::map<std::string, uint64_t> all = engine.refused;
  if (kubo > 0) all["kubo"] = kubo;
  for (const auto& [code, count] : rpc.refused) all[std::string(error_row(code).kind)] += count;
  w.key("refused").object();
  for (const auto& [kind, count] : all) w.key(kind).number(count);
  w.end_object();
}

void render_stats(json::Writer& w, const Stats& rpc, const KuboSnapshot& kubo,
                  const engine::EngineStats& engine) {
  w.key("requests")
      .object_of("total", rpc.requests, "notifications", rpc.notifications, "batches", rpc.batches);
  w.key("writes").object_of("operations", engine.writes, "nodes", engine.nodes_written, "turns",
                            engine.turns, "turn_ms_max", engine.turn_ms_max);
  refused_group(w, rpc, kubo.bad_answers, engine);
  w.key("messages")
      .object_of("sent", engine.messages_sent, "received", engine.messages_received, "nodes",
                 engine.nodes_received, "dropped", kubo.messages_dropped);
  w.key("blocks").object_of("put", engine.blocks_put, "fetched", engine.blocks_fetched);
  w.key("bytes").object_of("sent", engine.bytes_sent, "received", engine.bytes_received);
  uint64_t refused = 0;
  for (const auto& [kind, count] : kubo.streams_refused) refused += count;
  w.key("streams").object().members("open", kubo.streams_open, "refused", refused);
  w.members("messages_sent", engine.stream_messages_sent);
  w.members("messages_received", engine.stream_messages_received);
  w.members("bytes_sent", engine.stream_bytes_sent, "bytes_received", engine.stream_bytes_received);
  w.end_object().key("compaction");
  w.object_of("lists", engine.lists_compacted, "longest_ms", engine.compaction_ms_max);
  w.key("queues").object_of("connections", rpc.connections, "in_flight", rpc.in_flight,
                            "waiting_nodes", engine.waiting_nodes, "outbox", engine.outbox,
                            "outgoing", engine.outgoing, "waiters", engine.waiters, "open_jobs",
                            engine.open_jobs, "queued_messages", engine.queued_messages);
}

}  // namespace

Result<void> system_info(Request& request, const SystemInfoParams&) {
  std::string head = info_head(request.backend, request.role());
  if (request.backend.phase != Phase::ready) {
    request.result() += head += "0}";
    return {};
  }
  request.backend.submit([later = request.later(), head = std::move(head)](engine::Engine& engine) {
    const engine::EngineStats stats = engine.stats();
    std::string out = head + std::to_string(stats.outbox);
    if (stats.clock_ahead_ms > 0)
      out += fmt::format(R"(,"clock_jump":{{"ahead_ms":{},"uptime_left_ms":{}}})",
                         stats.clock_ahead_ms, stats.clock_left_ms);
    later.result(out + '}');
  });
  return {};
}

Result<void> system_ready(Request& request, const SystemReadyParams&) {
  const Backend& backend = request.backend;
  const bool ready = backend.phase == Phase::ready;
  json::Writer(request.result()).object_of("ready", ready, "reason", ready ? "" : backend.reason);
  return {};
}

Result<void> system_stats(Request& request, const SystemStatsParams&) {
  request.backend.submit([later = request.later(), rpc = request.stats,
                          kubo = request.backend.kubo()](engine::Engine& engine) {
    later.respond([&](json::Writer& w) { render_stats(w, rpc, kubo, engine.stats()); });
  });
  return {};
}

Result<void> system_stop(Request& request, const SystemStopParams&) {
  json::Writer(request.result()).object().key("stopping").boolean(true).end_object();
  request.may_stop_daemon();
  request.backend.stop();
  return {};
}

}  // namespace ptwop::rpc
