#pragma once
#include <fstream>
#include <string>

namespace ptwop {

/// The kernel's random ID of the current boot. Empty if it is not available.
inline std::string boot_id() {
  std::string id;
  std::getline(std::ifstream("/proc/sys/kernel/random/boot_id"), id);
  return id;
}

}  // namespace ptwop
