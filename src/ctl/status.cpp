#include "ctl/status.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <tuple>

#include "base/phrases.h"
#include "ctl/help.h"
#include "ctl/output.h"
#include "ctl/render.h"
#include "ctl/sync_summary.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kRowsShown = 20, kSilentChannelsShown = 3;

std::string access_of(const json::Value& channel) {
  if (member_true(channel, "relay")) return "relay";
  const bool read = member_true(channel, "readable"), write = member_true(channel, "writable");
  return read && write ? "read, write" : read ? "read" : write ? "write" : "none";
}

std::string last_heard(const json::Value& channel, int64_t now_ms) {
  int64_t newest = 0;
  for (const json::Value& peer : member(channel, "peers").items)
    newest = std::max(newest, member_integer(peer, "last_seen_ms"));
  return newest == 0 ? "never" : rough_duration(std::max<int64_t>(0, now_ms - newest)) + " ago";
}

std::string channel_table(const Overview& overview, int64_t now_ms, size_t columns) {
  std::vector<std::vector<std::string>> rows;
  std::vector<const json::Value*> channels;
  for (const json::Value& channel : overview.channels) channels.push_back(&channel);
  // Of many, those that are still on their way are what one looks for.
  std::ranges::stable_sort(channels, {}, [](const json::Value* channel) {
    const std::string_view sync = sync_label(*channel);
    return std::tuple(sync != "behind" && member_integer(*channel, "missing") <= 0 &&
                          !member_text(*channel, "type").empty(),
                      sync != "unknown",
                      sync == "local" || member_integer(*channel, "only_here") <= 0);
  });
  for (const json::Value* shown : channels) {
    if (rows.size() == kRowsShown) break;
    const json::Value& channel = *shown;
    const std::string_view type = member_text(channel, "type");
    const size_t peers = member(channel, "peers").items.size();
    const json::Value& space = member(channel, "space");
    rows.push_back({clean(member_text(channel, "name")), type.empty() ? "unknown" : clean(type),
                    std::to_string(member_integer(channel, "nodes")),
                    std::string(sync_label(channel)), access_of(channel), std::to_string(peers),
                    last_heard(channel, now_ms),
                    size_text(member_integer(space, "state") + member_integer(space, "nodes")),
                    size_text(member_integer(space, "kubo"))});
  }
  if (!overview.is_listed) return "";
  if (rows.empty()) return "No channels yet: " + channel_create_line() + "\n";
  std::string out =
      render_table({"channel", "type", "nodes", "sync", "access", "peers", "heard", "disk", "kubo"},
                   rows, columns);
  const size_t more = overview.channels.size() - rows.size() + overview.channels_left;
  return more == 0 ? out : out + fmt::format("and {} more: ptwopctl channel list\n", more);
}

std::string backups_text(const json::Value& health, int64_t now_ms) {
  const auto ago = [&](const json::Value& folder, std::string_view name) {
    return rough_duration(std::max<int64_t>(0, now_ms - member_integer(folder, name))) + " ago";
  };
  std::string out;
  for (const json::Value& folder : member(health, "backups").items)
    out +=
        fmt::format("Backup    {}: {}{}{}\n", clean(member_text(folder, "path")),
                    member_integer(folder, "success_ms") ? "succeeded " + ago(folder, "success_ms")
                                                         : "no success",
                    member_integer(folder, "error_ms") ? ", failed " + ago(folder, "error_ms") : "",
                    member_true(folder, "overdue") ? ", overdue" : "");
  return out;
}

/// Lists the quorum of each `raft` and `sql` channel, and then all problems.
std::string health_text(const json::Value& health, size_t columns) {
  std::vector<std::vector<std::string>> rows;
  std::vector<const json::Value*> channels;
  for (const json::Value& channel : member(health, "channels").items) channels.push_back(&channel);
  std::ranges::stable_partition(
      channels, [](const json::Value* channel) { return !member_true(*channel, "can_write"); });
  channels.resize(std::min(channels.size(), kRowsShown));
  for (const json::Value* channel : channels) {
    const int64_t partitions = member_integer(*channel, "partitions");
    rows.push_back(
        {clean(member_text(*channel, "channel")), member_true(*channel, "can_write") ? "yes" : "no",
         fmt::format("{} of {}", member_integer(*channel, "healthy_voters"),
                     member_integer(*channel, "voters")),
         std::to_string(member_integer(*channel, "failures_tolerated")),
         partitions == 0
             ? "-"
             : fmt::format("{} of {}",
                           partitions - member_integer(*channel, "partitions_unavailable"),
                           partitions)});
  }
  std::string out;
  if (!rows.empty())
    out = '\n' + render_table({"quorum", "can write", "healthy voters", "failures tolerated",
                               "writable partitions"},
                              rows, columns);
  const auto& problems = member(health, "problems").items;
  if (problems.empty()) return out;
  out += '\n';
  for (const json::Value& problem : problems)
    out +=
        fmt::format("Problem   {}\n", wrapped(clean(member_text(problem, "message")), columns, 10));
  return out + "Run ptwopctl doctor for the remedies.\n";
}

/// Names the first silent members of the first channels that have any.
std::string silent_text(const std::vector<json::Value>& channels, size_t columns) {
  std::string out;
  size_t count = 0;
  for (const json::Value& channel : channels) {
    std::vector<std::string> silent;
    for (const json::Value& id : member(channel, "silent").items) silent.push_back(clean(id.text));
    if (silent.empty() || ++count > kSilentChannelsShown) continue;
    const std::string name = clean(member_text(channel, "name"));
    const std::string names =
        fmt::format("{} of {}: {}", counted(silent.size(), "member"), name, first_names(silent));
    out += fmt::format("Silent    {}\n          ptwopctl channel members {} silent=true\n",
                       wrapped(names, columns, 10), shell_quoted(name));
  }
  if (count <= kSilentChannelsShown) return out;
  return out + fmt::format("Silent    members of {} (run ptwopctl doctor)\n",
                           counted(count - kSilentChannelsShown, "more channel"));
}

Result<json::Value> read_channel(Connection& connection, const json::Value& address,
                                 bool all_lists) {
  const json::Value params = object_value({{"channel", address},
                                           {"wait", boolean_value(false)},
                                           {"all_lists", boolean_value(all_lists)}});
  return result_or_null(connection, "channel.info", params);
}

}  // namespace

Result<json::Value> result_or_null(Connection& connection, std::string_view method,
                                   const json::Value& params) {
  PTWOP_TRY(Answer answer, connection.call(method, params));
  if (!answer.ok && answer.id.is(json::Kind::null))  // it refuses this user, and closes
    return fail(Code::not_permitted, std::string(member_text(answer.body, "message")));
  return answer.ok ? std::move(answer.body) : json::Value();
}

int64_t unix_now_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

Result<Overview> read_overview(Connection& connection, bool all_lists) {
  Overview out;
  PTWOP_TRY(out.ready, result_or_null(connection, "system.ready"));
  PTWOP_TRY(out.info, result_or_null(connection, "system.info"));
  PTWOP_TRY(out.stats, result_or_null(connection, "system.stats"));
  PTWOP_TRY(out.health, result_or_null(connection, "system.health"));
  PTWOP_TRY(const json::Value list, result_or_null(connection, "channel.list"));
  out.is_listed = list.is(json::Kind::object);
  const auto& channels = member(list, "channels").items;
  for (const json::Value& channel : channels) {
    if (out.channels.size() == kChannelsShown) {
      out.channels_left = channels.size() - kChannelsShown;
      break;
    }
    // By address: a name may be used again meanwhile.
    PTWOP_TRY(json::Value info, read_channel(connection, member(channel, "address"), all_lists));
    out.channels.push_back(info.is(json::Kind::object) ? std::move(info) : channel);
  }
  return out;
}

std::string status_text(const Overview& overview, int64_t now_ms, size_t columns) {
  const json::Value& kubo = member(overview.info, "kubo");
  int64_t missing = 0, unapplied = 0;
  for (const json::Value& channel : overview.channels) {
    missing += member_integer(channel, "missing");
    unapplied += member_integer(channel, "unapplied");
  }

  const std::string_view identity = member_text(overview.info, "identity");
  std::string out =
      fmt::format("Identity  {}\n", identity.empty() ? "not loaded yet" : clean(identity));
  out += fmt::format("Daemon    {}, up {}, {}\n", clean(member_text(overview.info, "version")),
                     rough_duration(member_integer(overview.info, "uptime_s") * 1000),
                     member_true(overview.ready, "ready")
                         ? "ready"
                         : "not ready: " + clean(member_text(overview.ready, "reason")));
  out += fmt::format("Role      {}\n", clean(member_text(overview.info, "role")));
  const bool connected = member_text(kubo, "state") == "connected";
  // With a secret that forbids pubsub, for example, `trouble` says that it "does not work".
  const char* const pubsub_fault = member_text(kubo, "trouble").starts_with("Kubo's pubsub is off")
                                       ? ", pubsub is off"
                                       : ", pubsub is unavailable (run ptwopctl doctor)";
  out += connected
             ? fmt::format("Kubo      connected, {}, peer {}{}\n",
                           clean(member_text(kubo, "version")), clean(member_text(kubo, "peer_id")),
                           member_true(kubo, "refuses_messages")
                               ? ", its pubsub rejects messages (run ptwopctl doctor)"
                           : kubo.find("pubsub") && !member_true(kubo, "pubsub") ? pubsub_fault
                                                                                 : "")
             : "Kubo      offline: replication is paused, local data is still available\n";
  if (const json::Value* work = overview.info.find("work"); work && work->is(json::Kind::object)) {
    const int64_t all = member_integer(*work, "bytes");
    out += fmt::format("Working   {}, {} MiB{}\n", clean(member_text(*work, "method")),
                       member_integer(*work, "done_bytes") >> 20,
                       all > 0 ? fmt::format(" of {}", all >> 20) : "");
  }
  out += backups_text(overview.health, now_ms);
  for (const json::Value& one : member(overview.health, "conflicts").items)
    out += fmt::format("Conflicts {} open in {} (run ptwopctl doctor)\n",
                       member_integer(one, "count"), clean(member_text(one, "channel")));
  for (const json::Value& one : member(overview.health, "findings").items)
    if (member_text(one, "check") == "app_behind")
      out += fmt::format("App       behind in {}: upgrade it on this device\n",
                         clean(member_text(one, "channel")));
  out += sync_summary(overview.is_listed ? &overview.channels : nullptr, overview.channels_left,
                      columns);
  out += silent_text(overview.channels, columns);
  if (overview.is_listed)
    out += fmt::format(
        "Pending   {} queued for Kubo, {} not received yet, {} waiting for dependencies{}\n\n",
        counted(member_integer(overview.info, "outbox"), "batch"), missing,
        member_integer(member(overview.stats, "queues"), "waiting_nodes"),
        unapplied > 0 ? fmt::format(", {} not applied yet", unapplied) : "");
  return out + channel_table(overview, now_ms, columns) + health_text(overview.health, columns);
}

void warn_if_channels_left(const Overview& overview) {
  if (overview.channels_left > 0)
    warn(fmt::format(
        "only the first {} of {} channels are covered. ptwopctl channel list shows all.",
        overview.channels.size(), overview.channels.size() + overview.channels_left));
}

std::string status_json(const Overview& overview) {
  return json::object_text("ready", overview.ready, "info", overview.info, "stats", overview.stats,
                           "health", overview.health, "channels", overview.channels);
}

}  // namespace ptwop::ctl
