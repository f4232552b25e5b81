// Serves the results of system.stats, system.info, system.health and member.list as Prometheus
// metrics (https://prometheus.io/docs/instrumenting/exposition_formats/).
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/json_text.h"
#include "http/caller.h"
#include "rpc/health/report.h"

namespace ptwop::http {
namespace {

struct Metric {
  std::string_view group, member;  ///< The value's path in the result of system.stats.
  std::string_view name, help;     ///< Names ending in _total are counters, the others gauges.
};

constexpr std::array kMetrics = {
    Metric{"requests", "total", "requests_total", "Requests over the unix socket and HTTP"},
    Metric{"writes", "operations", "writes_total", "Operations written by this daemon"},
    Metric{"writes", "nodes", "written_nodes_total", "Batches written by this daemon"},
    Metric{"writes", "turns", "turns_total", "Engine turns (group commits)"},
    Metric{"writes", "turn_ms_max", "turn_ms_max",
           "The longest engine turn with its commit, in milliseconds"},
    Metric{"messages", "sent", "messages_sent_total", "Messages sent to other replicas"},
    Metric{"messages", "received", "messages_received_total",
           "Messages received from other replicas"},
    Metric{"messages", "dropped", "messages_dropped_total",
           "Incoming messages dropped under overload"},
    Metric{"messages", "nodes", "nodes_received_total", "Batches received from other replicas"},
    Metric{"bytes", "sent", "sent_bytes_total", "Message bytes sent to other replicas"},
    Metric{"bytes", "received", "received_bytes_total",
           "Message bytes received from other replicas"},
    Metric{"blocks", "put", "blocks_put_total", "Blocks stored in Kubo"},
    Metric{"blocks", "fetched", "blocks_fetched_total", "Blocks fetched through Kubo"},
    Metric{"streams", "open", "streams", "Open streams to other replicas"},
    Metric{"queues", "connections", "connections", "Connections to the unix socket"},
    Metric{"queues", "in_flight", "requests_in_flight", "Requests in progress"},
    Metric{"queues", "waiting_nodes", "waiting_nodes", "Batches waiting for their dependencies"},
    Metric{"queues", "outbox", "outbox_nodes", "Batches not yet stored in Kubo"},
    Metric{"queues", "outgoing", "outgoing_messages", "Messages waiting to be sent"},
    Metric{"queues", "waiters", "waiters", "Calls waiting for data to arrive"},
    Metric{"queues", "open_jobs", "open_jobs", "Channels with a job that spans several turns"},
    Metric{"queues", "queued_messages", "queued_messages",
           "Messages from other replicas waiting to be processed"},
};

void describe_metric(std::string& out, std::string_view name, std::string_view help) {
  out += fmt::format("# HELP ptwop_{0} {1}.\n# TYPE ptwop_{0} {2}\n", name, help,
                     name.ends_with("_total") ? "counter" : "gauge");
}

void append(std::string& out, std::string_view name, std::string_view help,
            std::string_view value) {
  describe_metric(out, name, help);
  out += fmt::format("ptwop_{} {}\n", name, value);
}

struct ItemMetric {
  std::string_view member;  ///< In an item of one of system.health's arrays.
  std::string_view name, help;
};

constexpr std::array kChannelMetrics = {
    ItemMetric{"can_write", "can_write", "Whether this daemon can write to the main group"},
    ItemMetric{"leader", "has_leader", "Whether the main group has a reachable leader"},
    ItemMetric{"voters", "voters", "Voters of the main group"},
    ItemMetric{"healthy_voters", "healthy_voters", "Voters of the main group without a problem"},
    ItemMetric{"failures_tolerated", "failures_tolerated",
               "Voters that can still fail before the main group loses its quorum"},
    ItemMetric{"partitions", "partitions", "Partitions with a Raft group of their own"},
    ItemMetric{"partitions_unavailable", "partitions_unavailable",
               "Partitions that cannot be written"},
};

/// Integers give their value. Other values give 0 if they are null or false, and otherwise 1.
int64_t gauge_of(const json::Value& value) {
  if (value.is(json::Kind::integer)) return value.integer;
  return value.is(json::Kind::string) || (value.is(json::Kind::boolean) && value.boolean) ? 1 : 0;
}

constexpr std::array kBackupMetrics = {
    ItemMetric{"success_ms", "last_success_timestamp_seconds",
               "When a backup last succeeded, or 0"},
    ItemMetric{"error_ms", "last_error_timestamp_seconds", "When a backup last failed, or 0"},
    ItemMetric{"failed", "failed", "Whether the last backup has failed"},
    ItemMetric{"overdue", "overdue", "Whether a backup is overdue"},
};

std::string label_value(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '\\' || c == '"' || c == '\n') out += '\\';
    out += c == '\n' ? 'n' : c;
  }
  return out;
}

void append_backups(std::string& out, const json::Value& backups) {
  for (const ItemMetric& metric : kBackupMetrics) {
    describe_metric(out, fmt::format("backup_{}", metric.name), metric.help);
    for (const json::Value& folder : backups.items)
      out += fmt::format("ptwop_backup_{}{{folder=\"{}\"}} {}\n", metric.name,
                         label_value(json::member_text(folder, "path")),
                         gauge_of(json::member(folder, metric.member)) /
                             (metric.member.ends_with("_ms") ? 1000 : 1));
  }
}

constexpr std::array kReplicationMetrics = {
    ItemMetric{"missing", "missing_nodes", "Batches that are announced and not received"},
    ItemMetric{"unapplied", "unapplied_nodes", "Batches that this replica has yet to apply"},
    ItemMetric{"queued", "queued_messages", "Messages waiting to be processed"},
    ItemMetric{"only_here", "only_here_nodes", "Batches that no other replica has confirmed"},
    ItemMetric{"silent_members", "silent_members", "Members silent for more than three days"},
};

void append_replication(std::string& out, const json::Value& channels) {
  const auto append_each = [&](std::string_view name, std::string_view help, const auto& value_of) {
    describe_metric(out, fmt::format("channel_{}", name), help);
    for (const json::Value& channel : channels.items)
      out += fmt::format("ptwop_channel_{}{{channel=\"{}\"}} {}\n", name,
                         label_value(json::member_text(channel, "channel")), value_of(channel));
  };
  append_each("caught_up", "Whether this replica is known not to be behind",
              [](const json::Value& channel) {
                const std::string_view state = json::member_text(channel, "sync");
                return state == "caught_up" || state == "local" ? 1 : 0;
              });
  append_each("behind", "Whether this replica is known to be behind",
              [](const json::Value& channel) {
                return json::member_text(channel, "sync") == "behind" ? 1 : 0;
              });
  for (const ItemMetric& metric : kReplicationMetrics)
    append_each(metric.name, metric.help, [&](const json::Value& channel) {
      return json::member_integer(channel, metric.member);
    });
}

void append_health(std::string& out, const json::Value& health) {
  append(out, "can_write", "Whether the daemon can write, as /readyz reports it",
         json::member_true(health, "can_write") ? "1" : "0");
  const auto& problems = json::member(health, "problems").items;
  describe_metric(out, "problems", "Current problems, by kind");
  for (const std::string_view kind : rpc::health::kKindNames)
    out += fmt::format("ptwop_problems{{kind=\"{}\"}} {}\n", kind,
                       std::ranges::count(problems, kind, [](const json::Value& problem) {
                         return json::member_text(problem, "kind");
                       }));
  append_backups(out, json::member(health, "backups"));
  append_replication(out, json::member(health, "replication"));
  describe_metric(out, "conflicts", "Open conflicts of each doc or tables channel that has any");
  for (const json::Value& one : json::member(health, "conflicts").items)
    out += fmt::format("ptwop_conflicts{{channel={}}} {}\n",
                       json::to_json(json::member(one, "channel")),
                       json::member_integer(one, "count"));
  for (const ItemMetric& metric : kChannelMetrics) {
    describe_metric(out, fmt::format("raft_{}", metric.name), metric.help);
    // A channel name has no control characters, so its JSON form is a valid label value.
    for (const json::Value& channel : json::member(health, "channels").items)
      out += fmt::format("ptwop_raft_{}{{channel={}}} {}\n", metric.name,
                         json::to_json(json::member(channel, "channel")),
                         gauge_of(json::member(channel, metric.member)));
  }
}

void append_last_writes(std::string& out, const json::Value& members) {
  constexpr std::string_view kName = "member_last_write_timestamp_seconds";
  describe_metric(out, kName, "When the member last wrote data to the channel, or 0");
  for (const json::Value& machine : members.items)
    for (const json::Value& role : json::member(machine, "roles").items)
      if (role.find("wrote_ms"))
        out += fmt::format(
            "ptwop_{}{{channel=\"{}\",id=\"{}\",name=\"{}\",role=\"{}\"}} {}\n", kName,
            label_value(json::member_text(role, "channel")), json::member_text(machine, "id"),
            label_value(json::member_text(machine, "name")), json::member_text(role, "role"),
            json::member_integer(role, "wrote_ms") / 1000);
}

class Metrics final : public Caller {
 public:
  using Caller::Caller;

  void start() override {
    // The counters belong to the engine, which is closed then.
    if (services_.backend.is_closed_for_repair()) return request_info();
    request("system.stats", json::object_value(), [this](const Outcome& stats) {
      for (const Metric& metric : kMetrics)
        append(text_, metric.name, metric.help,
               json::member_text(json::member_text(stats.result, metric.group), metric.member));
      append_refused(json::member_text(stats.result, "refused"));
      request_info();
    });
  }

 private:
  void request_info() {
    request("system.info", json::object_value(), [this](const Outcome& info) { on_info(info); });
  }

  void append_refused(std::string_view refused) {
    describe_metric(text_, "refused_total", "Rejected input from other replicas, by kind");
    if (const auto kinds = json::parse(refused))
      for (const auto& [kind, times] : kinds->members)
        text_ += fmt::format("ptwop_refused_total{{kind=\"{}\"}} {}\n", kind, times.text);
  }

  void on_info(const Outcome& info) {
    append(text_, "uptime_seconds", "Seconds since the daemon started",
           json::member_text(info.result, "uptime_s"));
    append(text_, "channels", "Channels on this daemon",
           json::member_text(info.result, "channels"));
    const std::string_view state =
        json::member_text(json::member_text(info.result, "kubo"), "state");
    append(text_, "kubo_connected", "Whether Kubo is reachable",
           state == R"("connected")" ? "1" : "0");
    describe_metric(text_, "build_info", "The running version");
    text_ += fmt::format("ptwop_build_info{{version={}}} 1\n",
                         json::member_text(info.result, "version"));
    request("system.health", json::object_value(), [this](const Outcome& health) {
      if (const auto parsed = json::parse(health.result)) append_health(text_, *parsed);
      request_members();
    });
  }

  // This fails while the engine is closed for repair. The other metrics matter most then.
  void request_members() {
    call(*rpc::find_method("member.list"), json::object_value(), [this](const Outcome& list) {
      if (const auto parsed = json::parse(list.result))
        append_last_writes(text_, json::member(*parsed, "members"));
      peer_.respond({.type = "text/plain; version=0.0.4; charset=utf-8", .body = std::move(text_)});
    });
  }

  std::string text_;
};

}  // namespace

std::unique_ptr<Exchange> metrics_exchange(Peer& peer, const Services& services, Token token) {
  return std::make_unique<Metrics>(peer, services, std::move(token));
}

}  // namespace ptwop::http
