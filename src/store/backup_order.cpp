#include "store/backup_order.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/phrases.h"

namespace ptwop::store {
namespace {

/// True if a channel that is flawed now may be sound in `previous`.
bool has_sounder_channel(const BackupList& previous, const BackupChannels& now) {
  return std::ranges::any_of(now, [&](const auto& channel) {
    if (channel.second.sound) return false;
    if (!previous.channels) return true;
    const auto then = previous.channels->find(channel.first);
    return then != previous.channels->end() && then->second.sound;
  });
}

bool may_have_more(const BackupList& previous, const BackupChannels& now) {
  return !previous.channels || std::ranges::any_of(*previous.channels, [&](const auto& then) {
    const auto channel = now.find(then.first);
    return channel == now.end() || channel->second.nodes < then.second.nodes;
  });
}

}  // namespace

std::optional<Loss> loss_by_backup(const std::string& folder, const BackupList& previous,
                                   Origin origin, const BackupOptions& now, uint64_t keep) {
  const std::string backup =
      fmt::format("The earlier backup in {}, from {},", folder, utc_time(previous.made_ms));
  const std::string remedy = fmt::format(
      "To use it, stop the daemon and move its data folder away, then run: ptwopctl restore {}. "
      "Otherwise back up into a new folder.",
      shell_quoted(folder));
  if (now.awaits_lost_writes)
    return Loss{backup + " may hold writes that a repair has not recovered; see ptwopctl doctor.",
                remedy, Code::corrupt};
  if (has_sounder_channel(previous, now.channels))
    return Loss{backup +
                    " may have an intact copy of a channel that is damaged here; see "
                    "ptwopctl doctor.",
                remedy};
  if (origin == Origin::other_history && (keep == 1 || now.channels.empty()) &&
      may_have_more(previous, now.channels))
    return Loss{backup +
                    " is of another data folder with this identity, and may hold data that "
                    "this daemon lacks.",
                remedy};
  return std::nullopt;
}

}  // namespace ptwop::store
