#include "ctl/reverting.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>

#include "ctl/output.h"
#include "ctl/render.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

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

bool asks_first(const Options& options, const Call& call) {
  return call.method == "channel.revert" && !call.direct && !options.yes &&
         !member_true(call.params, "dry_run");
}

Result<bool> may_revert(Connection& connection, const json::Value& params, size_t columns) {
  if (::isatty(STDIN_FILENO) != 1 || ::isatty(STDERR_FILENO) != 1)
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
  note(fmt::format("Revert {} to its state at {} on all replicas, with {} change{}? (yes/no)",
                   clean(member_text(params, "channel")), local_time(member_integer(params, "to")),
                   changed, changed == 1 ? "" : "s"));
  std::string reply;
  std::getline(std::cin, reply);
  if (reply == "yes" || reply == "y") return true;
  note("Cancelled. Nothing was changed.");
  return false;
}

}  // namespace ptwop::ctl
