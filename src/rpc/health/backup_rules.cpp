// The rules for backup folders.
#include <fmt/format.h>

#include "base/phrases.h"
#include "rpc/health/rules.h"

namespace ptwop::rpc::health {

void check_backup(const BackupFolder& folder, uint64_t now_ms, const Report& report) {
  const std::string path = shell_quoted(folder.path);
  const std::string dismiss =
      fmt::format("If the folder is no longer used, run: ptwopctl system dismiss {}.", path);
  const std::string last =
      folder.success_ms ? fmt::format("the last successful one was {} ago",
                                      rough_duration(now_ms - std::min(now_ms, folder.success_ms)))
                        : "none has succeeded";
  // The operator has already seen the error or warning of a manual backup.
  const bool is_unattended = folder.interval_ms > 0;
  if (folder.has_failed)
    report.problem(
        folder.success_ms || is_unattended ? std::optional(Kind::backup_failed) : std::nullopt,
        fmt::format("the backup into {} failed at {}, and {}: {}", folder.path,
                    utc_time(folder.error_ms), last, folder.error),
        fmt::format("Remove the cause, then run: ptwopctl backup {}. {}", path, dismiss));
  else if (folder.is_overdue(now_ms))
    report.problem(
        Kind::backup_overdue,
        fmt::format("a backup into {} is expected every {}, but {}", folder.path,
                    rough_duration(folder.interval_ms), last),
        fmt::format("Check the timer that should start it, and run: ptwopctl backup {}. {}", path,
                    dismiss));
  else if (folder.vanished_ms == 0)
    report.ok(fmt::format("{}: {}", folder.path, last));
  if (folder.vanished_ms > 0)
    report.problem(is_unattended ? std::optional(Kind::backup_vanished) : std::nullopt,
                   fmt::format("the earlier backup in {} was gone at {}, so the later ones may be "
                               "on another disk",
                               folder.path, utc_time(folder.vanished_ms)),
                   fmt::format("If its disk is not mounted, delete the new backup, mount the disk, "
                               "and run: ptwopctl backup {0}. If the change was intended, run: "
                               "ptwopctl system dismiss {0}.",
                               path));
}

}  // namespace ptwop::rpc::health
