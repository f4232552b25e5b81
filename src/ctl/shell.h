// Runs user-supplied commands with /bin/sh.
#pragma once
#include <chrono>
#include <optional>
#include <string>

namespace ptwop::ctl {

/// Runs `command` and waits for it. Returns "" on success, or a phrase that describes the failure,
/// such as "exited with 1". The command's output goes to standard error. If `limit` elapses, its
/// whole process group is killed.
std::string shell_fails(const std::string& command,
                        std::optional<std::chrono::milliseconds> limit = {});

}  // namespace ptwop::ctl
