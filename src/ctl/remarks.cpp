#include "ctl/remarks.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "base/phrases.h"
#include "ctl/output.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

std::string about_backup(const json::Value& result) {
  std::string paths;
  for (const json::Value& generation : member(result, "older").items)
    if (member_true(generation, "damaged"))
      paths += "\n  " + clean(member_text(generation, "path"));
  std::string warning = clean(member_text(result, "warning"));
  if (paths.empty()) return warning;
  return warning + (warning.empty() ? "" : "\n") +
         "The new backup is intact, but check its disk. These older generations are damaged:" +
         paths;
}

std::string about_import(const json::Value& result) {
  if (member_true(result, "length_unknown") && member_integer(result, "nodes") == 0)
    return "The file holds only the channel's manifest. Unless it is an empty export from an older "
           "version, it is truncated: copy it again.";
  std::string out;
  const int64_t refused = member_integer(result, "refused");
  const int64_t damaged = member_integer(result, "damaged");
  if (damaged > 0)
    out = fmt::format(
        "Damaged batches: {}. The file is damaged. All valid batches were imported. Export the "
        "channel again to get the rest.",
        damaged);
  if (refused > damaged)
    out += fmt::format(
        "{}Refused batches: {}. Their writers have no valid role for them, as after a revocation "
        "or key rotation. All valid batches were imported. ptwopctl doctor lists the writes that "
        "an admin can accept with ptwopctl channel adopt.",
        out.empty() ? "" : "\n", refused - damaged);
  if (const int64_t open = member_integer(result, "conflicts"); open > 0)
    out += fmt::format("{}Open conflicts: {}. ptwopctl doctor tells how to list them.",
                       out.empty() ? "" : "\n", open);
  if (const int64_t cut = member_integer(result, "cut_off"); cut > 0)
    out += fmt::format(
        "{}Cut-off batches: {}. They are on the losing branch of a forked list, and were not "
        "imported. Keep this file: they take effect once the list's writer imports it.",
        out.empty() ? "" : "\n", cut);
  return out;
}

/// Returns channel.info for the channel that `call` names, or null if there is no response.
json::Value info_of(const Call& call, Connection& connection) {
  const json::Value channel = text_value(std::string(member_text(call.params, "channel")));
  auto info = connection.call("channel.info", object_value({{"channel", channel}}));
  return info ? std::move(info->body) : json::Value();
}

/// Warns if the file's extension suggests a text format. An export is always a CAR file.
std::string about_export(const Call& call, Connection& connection) {
  constexpr std::array<std::string_view, 5> kOther = {".json", ".jsonl", ".ndjson", ".csv", ".txt"};
  const std::filesystem::path file = member_text(call.params, "to");
  if (std::ranges::find(kOther, file.extension()) == kOther.end()) return "";
  const std::string_view channel = member_text(call.params, "channel");
  const json::Value info = info_of(call, connection);
  const std::string_view type = member_text(info, "type");
  return fmt::format(
      "{} is a CAR file for channel import, despite its extension. To get the data as JSON, one "
      "entry per line:\n"
      "  ptwopctl {} list {} --all",
      file.filename().native(), type.empty() ? "kv" : type, shell_quoted(channel));
}

std::string about_partitions(const json::Value& differs) {
  std::string out;
  for (const json::Value& one : differs.items) {
    std::string columns, partitions;
    const auto add = [](std::string& to, const json::Value* names) {
      for (const json::Value& name : names->items)
        to += (to.empty() ? "" : ", ") + clean(name.text);
    };
    add(columns, one.find("columns"));
    add(partitions, one.find("partitions"));
    const json::Value* const count = one.find("count");
    const auto more = count->integer - static_cast<int64_t>(one.find("partitions")->items.size());
    out += fmt::format("{}The table {} {} in {}{}.", out.empty() ? "" : "\n",
                       clean(member_text(one, "table")),
                       columns.empty() ? "is missing" : "has different columns (" + columns + ")",
                       partitions, more > 0 ? fmt::format(" and {} more", more) : "");
  }
  return out;
}

std::string about_migration(const json::Value& result) {
  std::string out;
  for (const json::Value& one : member(result, "failed").items)
    out += fmt::format("{}The version is recorded, but partition {} was not migrated: {}",
                       out.empty() ? "" : "\n", clean(member_text(one, "partition")),
                       clean(member_text(one, "reason")));
  return out;
}

/// Names the places where a purge has left values.
std::string about_purge(const json::Value& result) {
  std::string out;
  if (result.find("older"))
    out +=
        "Members that run a release before 0.7.0 do not sync, so they keep the values. Upgrade or "
        "revoke them: ptwopctl doctor names them.\n";
  return out +
         "Other replicas erase when they hear of the purge. Backups and exports keep the values, "
         "and so does Kubo until its unpinned blocks are removed or collected (ipfs repo gc).";
}

std::string about_tickets(const json::Value& cancelled) {
  std::vector<std::string> ids;
  ids.reserve(cancelled.items.size());
  for (const json::Value& id : cancelled.items) ids.push_back(clean(id.text));
  if (ids.empty()) return "";
  return fmt::format(
      "The member could have returned with these invitations, so they are cancelled too: {}. "
      "Newcomers that have not used theirs yet need a new one.",
      first_names(ids, ids.size()));
}

std::string about_opening(const json::Value& result) {
  std::string out;
  for (const json::Value& name : member(result, "withdrawn").items)
    if (name.text == "write")
      out += "Visitors can no longer write, because --write was not given.\n";
    else if (name.text == "prefixes")
      out += "Visitors can no longer use the keys outside the new prefixes.\n";
    else
      out += fmt::format("The limit {} was lowered to {}.\n", clean(name.text),
                         member_integer(result, name.text));
  if (out.empty()) return out;
  return out + "gateway open replaces all settings, so repeat those that you want to keep.";
}

}  // namespace

std::string rotation_warning(const Call& call, Connection& connection) {
  constexpr size_t kNamedMax = 10;
  if (call.method != "identity.rotate" || call.direct) return "";
  json::Value preview = call.params;
  set(preview, "dry_run", boolean_value(true));
  set(preview, "now", boolean_value(true));
  // The real request reports any error.
  const auto answer = connection.call(call.method, preview);
  if (!answer || !answer->ok) return "";
  const auto& needs_admin = member(answer->body, "needs_admin").items;
  std::vector<std::string> channels;
  channels.reserve(needs_admin.size());
  for (const json::Value& name : needs_admin) channels.push_back(clean(name.text));
  if (channels.empty()) return "";
  return fmt::format(
      "the new key has no role in {} until an admin's daemon is online at the same time as this "
      "one. If the two only take turns at a hub, an admin must move the role by hand: after the "
      "restart, ptwopctl doctor on this machine prints the commands.",
      first_names(channels, kNamedMax));
}

std::string shortfall(std::string_view method, int64_t rows, const json::Value& result) {
  if (method == "sql.migrate") return about_migration(result);
  if (const json::Value& ok = member(result, "ok"); ok.is(json::Kind::boolean) && !ok.boolean)
    return method == "channel.verify"
               ? "Verification found problems. If you have not yet, run it with --repair."
               : "The command did not succeed in full. Its result says what is left.";
  const auto is_cut = [rows](const json::Value& one) {
    return member_true(one, "more") && std::ssize(member(one, "rows").items) < rows;
  };
  if (is_cut(result))
    return "The result exceeds one response, so rows are missing. Run the query outside a batch.";
  if (std::ranges::any_of(member(result, "results").items, is_cut))
    return "The statements were run, so do not repeat them. Their result exceeds one response, so "
           "rows are missing. Read them with sql query.";
  return "";
}

std::string omitted_partitions(const json::Value& result) {
  const json::Value* omitted = result.find("omitted");
  if (!omitted) return "";
  return fmt::format("The result is incomplete: these partitions are unreachable: {}.",
                     clean_json(to_json(*omitted)));
}

int report_request_failure(const Options& options, const Call& call, const Result<Answer>& answer) {
  if (!answer) return complain(answer.error().message, kUnreachable);
  const json::Value& error = answer->body;
  const Code code = code_of(error);
  const json::Value& data = member(error, "data");
  const std::string_view kind = member_text(data, "kind");
  if (options.json) {
    note(clean_json(to_json(error)));
  } else {
    complain(fmt::format("{}: {} ({}{}{})", call.method, member_text(error, "message"),
                         static_cast<int>(code), kind.empty() ? "" : " ", kind));
    const std::string_view next =
        call.direct || awaits_first_sync(error) ? next_step(code) : next_step_after(error);
    if (!next.empty()) note(next);
    if (const json::Value& lost = member(data, "conflicts"); !lost.items.empty())
      note("Its conflicts: " + clean_json(to_json(lost)));
  }
  return error_row(code).exit_code;
}

std::string remark(const Call& call, const json::Value& result, Connection& connection) {
  if (result.find("omitted")) return omitted_partitions(result);
  if (call.method == "sql.import" && result.find("hint")) return clean(member_text(result, "hint"));
  if (call.method.starts_with("query.") || call.method == "sql.import")
    return clean(member_text(result, "warning"));
  if (call.method == "channel.import") return about_import(result);
  if (call.method == "gateway.open") return about_opening(result);
  if (call.method == "system.backup") return about_backup(result);
  if (call.method == "channel.purge") return about_purge(result);
  if (call.method == "member.connect")
    return "The daemon now connects to that machine. ptwopctl member list shows when it has "
           "joined, and ptwopctl doctor explains a connection that fails.";
  if (const json::Value* tickets = result.find("cancelled_tickets");
      tickets && call.method == "channel.revoke")
    return about_tickets(*tickets);
  if (call.method == "channel.export") return about_export(call, connection);
  if (call.method == "doc.put" && member_true(call.params, "held"))
    return "The document is ephemeral, and is deleted now that this connection closes. Use "
           "ptwopctl keep to maintain it.";
  if (const json::Value* differs = result.find("differs"); call.method == "sql.query" && differs)
    return about_partitions(*differs);
  return "";
}

}  // namespace ptwop::ctl
