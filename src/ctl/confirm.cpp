#include "ctl/confirm.h"

#include <fmt/format.h>
#include <unistd.h>

#include <iostream>

#include "base/phrases.h"
#include "ctl/output.h"
#include "ctl/render.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

bool can_ask() { return ::isatty(STDIN_FILENO) == 1 && ::isatty(STDERR_FILENO) == 1; }

/// Prints `question`, and then `cancelled` unless the user answers yes.
bool confirms(std::string_view question,
              std::string_view cancelled = "Cancelled. Nothing was changed.") {
  note(question);
  std::string answer;
  std::getline(std::cin, answer);
  if (answer == "yes" || answer == "y") return true;
  note(cancelled);
  return false;
}

constexpr size_t kLinesMax = 20;
constexpr uint64_t kPreviewTimeoutMs = 3'600'000;

std::string table_of_places(const json::Value& places, size_t columns) {
  std::vector<std::vector<std::string>> rows;
  const std::string_view place =
      places.items.empty() ? "key" : std::string_view(places.items[0].members[0].name);
  for (const json::Value& one : places.items) {
    if (rows.size() == kLinesMax) break;
    auto& cells = rows.emplace_back();
    cells.push_back(cut(clean(member_text(one, place)), columns / 3));
    for (const char* when : {"now", "then"}) {
      const json::Value* value = one.find(when);
      cells.push_back(value ? cut(clean(to_json(*value)), columns / 3 - 2) : "-");
    }
  }
  return render_table({std::string(place), "now", "then"}, rows, columns);
}

}  // namespace

Consent ask_to_leave(Connection& connection, const json::Value& params) {
  if (!can_ask() || member_true(params, "force")) return Consent::not_asked;
  const auto info = connection.call("channel.info", params);
  // If channel.info fails, proceed: channel.leave will report the error.
  if (!info || !info->ok || member_integer(info->body, "only_here") == 0) return Consent::not_asked;
  const std::string name(member_text(info->body, "name"));
  const bool uses_raft = has_feature(info->body, "consensus");  // these cannot be exported
  const std::string question = fmt::format(
      "No other replica is known to have all the data in {0}: leaving may lose it permanently.\n"
      "To keep a copy first: ptwopctl {1}\n"
      "Leave {0} anyway? (yes/no)",
      name, uses_raft ? "backup TO" : fmt::format("channel export {} FILE", shell_quoted(name)));
  return confirms(question) ? Consent::given : Consent::declined;
}

bool ends_membership(std::string_view method) {
  return method == "channel.leave" || method == "channel.revoke" || method == "member.revoke" ||
         method == "identity.rotate";
}

std::optional<Result<Answer>> end_membership(Connection& connection, const std::string& method,
                                             const json::Value& params) {
  const bool leaves = method == "channel.leave";
  json::Value confirmed = params;
  if (can_ask() && !params.find("only_if_safe")) {
    json::Value careful = params;
    set(careful, "only_if_safe", boolean_value(true));
    auto answer = connection.call(method, careful);
    if (!says(answer, leaves ? Code::no_majority : Code::not_reached)) return answer;
    const std::string question = fmt::format("{}\n{} anyway? (yes/no)", clean(message_of(answer)),
                                             leaves ? "Leave" : "Continue");
    constexpr std::string_view kStays =
        "Cancelled. The local data is unchanged; ptwopctl raft status shows the voters.";
    if (leaves ? !confirms(question, kStays) : !confirms(question)) return std::nullopt;
    if (!leaves) set(confirmed, "now", boolean_value(true));
  }
  return connection.call(method, confirmed);
}

std::optional<Result<Answer>> open_channel(Connection& connection, json::Value params) {
  auto answer = connection.call("gateway.open", params);
  if (!answer || !member_true(member(answer->body, "data"), "private") || !can_ask()) return answer;
  const std::string question = fmt::format(
      "{0} is private. If you open it, anyone who reaches this daemon's HTTP server can read {1}, "
      "including every web page that is visited on this machine.\nOpen {0}? (yes/no)",
      clean(member_text(params, "channel")),
      params.find("prefixes") ? "the keys with these prefixes" : "all of it");
  if (!confirms(question)) return std::nullopt;
  set(params, "allow_private", boolean_value(true));
  return connection.call("gateway.open", params);
}

bool asks_first(const Options& options, const Call& call) {
  return call.method == "channel.revert" && !call.direct && !options.yes &&
         !member_true(call.params, "dry_run");
}

Result<bool> may_revert(Connection& connection, const json::Value& params, size_t columns) {
  if (!can_ask())
    return wrong(
        "Nothing was changed: channel revert needs confirmation, and there is no terminal. Use "
        "--yes to confirm, or dry_run=true to preview the changes.");
  json::Value preview = params;
  set(preview, "dry_run", boolean_value(true));
  const auto answer = connection.call("channel.revert", preview, kPreviewTimeoutMs);
  // If the dry run fails, proceed: the real request will report the error.
  if (!answer || !answer->ok) return true;
  const int64_t changed = member_integer(answer->body, "changed");
  if (changed == 0) return true;
  std::string table = table_of_places(member(answer->body, "places"), columns);
  table.pop_back();
  note(table);
  if (changed > static_cast<int64_t>(kLinesMax))
    note(fmt::format("… and {} more: dry_run=true shows the first 200.",
                     changed - static_cast<int64_t>(kLinesMax)));
  return confirms(fmt::format("Revert {} to its state at {} on all replicas, with {}? (yes/no)",
                              clean(member_text(params, "channel")),
                              local_time(member_integer(params, "to")),
                              counted(changed, "change")));
}

}  // namespace ptwop::ctl
