#include "ctl/remarks.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

std::string about_import(const json::Value& result) {
  std::string out;
  if (const int64_t spoiled = member_integer(result, "refused"); spoiled > 0)
    out = fmt::format(
        "Refused nodes: {}. The file is damaged, or holds what its writers were not allowed to "
        "write. All that is good was taken; a fresh export brings the rest.",
        spoiled);
  if (const int64_t cut = member_integer(result, "cut_off"); cut > 0)
    out += fmt::format(
        "{}Cut-off nodes: {}. They lie on a branch of a forked list that does not count, and were "
        "not taken. They count again once the list's writer imports this file: keep it until "
        "then.",
        out.empty() ? "" : "\n", cut);
  return out;
}

/// Of the channel that this call names; null if the daemon does not say.
json::Value info_of(const Call& call, Connection& connection) {
  json::Value params = object_value();
  set(params, "channel", text_value(std::string(member_text(call.params, "channel"))));
  auto info = connection.call("channel.info", params);
  return info ? std::move(info->body) : json::Value();
}

/// An older daemon may have no words for it, so whoever lets one in has to say it.
std::string about_newcomer(const Call& call, Connection& connection) {
  if (!member_true(info_of(call, connection), "not_for_older")) return "";
  return "Tell them to update ptwopd first: an older one joins, but lacks values that were "
         "compacted here, and may not say so.";
}

/// A file whose name promises what an export is not.
std::string about_export(const Call& call, Connection& connection) {
  constexpr std::array<std::string_view, 5> kOther = {".json", ".jsonl", ".ndjson", ".csv", ".txt"};
  const std::filesystem::path file = member_text(call.params, "to");
  if (std::ranges::find(kOther, file.extension()) == kOther.end()) return "";
  const std::string_view channel = member_text(call.params, "channel");
  const json::Value info = info_of(call, connection);
  const std::string_view type = member_text(info, "type");
  return fmt::format(
      "{} is a CAR file for channel import, whatever its name says. The channel's data as JSON, an "
      "entry a line:\n  ptwopctl {} list {} --all",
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
                       columns.empty() ? "is not there" : "has other columns (" + columns + ")",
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

}  // namespace

std::string remark(const Call& call, const json::Value& result, Connection& connection) {
  if (call.method == "channel.import") return about_import(result);
  if (call.method == "sql.migrate") return about_migration(result);
  if (call.method == "channel.export") return about_export(call, connection);
  if (call.method == "channel.invite" || call.method == "channel.grant")
    return about_newcomer(call, connection);
  if (call.method == "doc.put" && member_true(call.params, "held"))
    return "The document goes now, with the connection that held it: ptwopctl keep holds one.";
  if (const json::Value* differs = result.find("differs"); call.method == "sql.query" && differs)
    return about_partitions(*differs);
  if (const json::Value* ok = result.find("ok"); call.method == "channel.verify" && ok &&
                                                 ok->is(json::Kind::boolean) && !ok->boolean &&
                                                 !call.params.find("repair"))
    return "Not all of it is as it should be. With --repair, what can be mended is.";
  return "";
}

}  // namespace ptwop::ctl
