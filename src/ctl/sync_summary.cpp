#include "ctl/sync_summary.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/phrases.h"
#include "ctl/help.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kSummaryIndent = 10;

std::string lag_summary(const std::vector<json::Value>& channels, size_t unread) {
  std::vector<std::string> behind, unknown, parts;
  bool is_shared = false;
  for (const json::Value& channel : channels) {
    const std::string_view label = sync_label(channel);
    is_shared |= label != "local";
    if (label == "behind") behind.push_back(clean(member_text(channel, "name")));
    if (label == "unknown") unknown.push_back(clean(member_text(channel, "name")));
  }
  if (!behind.empty()) parts.push_back("behind in " + first_names(behind));
  if (!unknown.empty()) parts.push_back("unknown in " + first_names(unknown));
  if (unread > 0) parts.push_back(counted(unread, "channel") + " not checked");
  if (!parts.empty()) return fmt::format("{} (run ptwopctl doctor)", fmt::join(parts, "; "));
  return is_shared ? "caught up with the reachable members" : "no channel has another member";
}

std::string only_here_summary(const std::vector<json::Value>& channels, size_t unread) {
  std::vector<std::string> names;
  uint64_t batches = 0;
  bool is_complete = unread == 0;
  for (const json::Value& channel : channels) {
    is_complete &= channel.find("only_here") != nullptr;
    if (const int64_t count = member_integer(channel, "only_here"); count > 0) {
      batches += static_cast<uint64_t>(count);
      names.push_back(clean(member_text(channel, "name")));
    }
  }
  if (names.empty()) return is_complete ? "nothing" : "unknown";
  return fmt::format("{}{} that no other replica has confirmed, in {}",
                     is_complete ? "" : "at least ", counted(batches, "batch"), first_names(names));
}

}  // namespace

std::string_view sync_label(const json::Value& channel) {
  const std::string_view state = member_text(channel, "sync");
  if (state == "caught_up") return "caught up";
  return state == "behind" || state == "local" ? state : "unknown";
}

std::string sync_summary(const std::vector<json::Value>* channels, size_t unread, size_t columns) {
  if (!channels) return "Sync      unknown: the daemon has not listed its channels\n";
  if (channels->empty()) return "";
  return fmt::format("Sync      {}\nOnly here {}\n",
                     wrapped(lag_summary(*channels, unread), columns, kSummaryIndent),
                     wrapped(only_here_summary(*channels, unread), columns, kSummaryIndent));
}

}  // namespace ptwop::ctl
