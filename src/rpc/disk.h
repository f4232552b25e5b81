// The condition of the data folder, and its repair, as the methods see them.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace ptwop::rpc {

struct RepairStatus {
  bool running = true;
  std::string step = "starting";
  uint64_t done = 0, all = 0;  ///< Of the step. `all` is 0 if it is not known.
  std::vector<std::string> report;
  std::string error;  ///< Empty unless the repair has failed.
};

inline constexpr std::string_view kFolderDeletedAdvice =
    "Do not stop the daemon yet. If the folder was moved, move it back. Otherwise save the key "
    "first: ptwopctl identity export FILE clear=true. Then save the channels, as "
    "manual/recover.md describes under \"Save a deleted folder\".";

struct DiskStatus {
  std::vector<std::string> damage;     ///< Lowercase phrases.
  std::optional<RepairStatus> repair;  ///< The last one of this process.
  bool is_deleted = false;  ///< The folder is gone. Only the daemon's open files have its data.
  std::string denied = {};  ///< A file that the daemon needs, and lacks the permission for.
};

/// The defaults are those of a store without files.
struct Disk {
  /// From any thread.
  std::function<DiskStatus()> status = [] { return DiskStatus(); };
  /// Returns the paths that repairs have set aside. Not on the event loop.
  std::function<std::vector<std::string>()> set_aside = [] { return std::vector<std::string>(); };
  /// True if a backup or an export has the current key. Not on the event loop.
  std::function<bool()> is_backed_up = [] { return false; };
  /// Reads all files, and fails with `corrupt` if one is damaged. On the files' thread.
  std::function<Result<void>()> check = [] { return Result<void>(); };
  /// Closes all connections after the pending responses, repairs the folder and serves again. Also
  /// rebuilds the channels with these numbers. On the files' thread. May be unset.
  std::function<Result<void>(const std::set<uint32_t>& suspects)> start_repair;
};

}  // namespace ptwop::rpc
