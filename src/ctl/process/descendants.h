// Lists the processes that descend from this one.
#pragma once
#include <sys/types.h>

#include <vector>

namespace ptwop::ctl {

struct Descendant {
  pid_t id = 0;
  pid_t group = 0;
};

/// Returns this process's descendants, parents before their children. Returns none if /proc is
/// not mounted or belongs to another PID namespace.
std::vector<Descendant> descendants();

}  // namespace ptwop::ctl
