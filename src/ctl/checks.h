// What `ptwopctl doctor` makes of what it found: no I/O here.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "ctl/client.h"

namespace ptwop::ctl {

enum class Verdict : uint8_t {
  good,
  note /* worth knowing, nothing wrong or not to be told */,
  problem
};

struct Finding {
  std::string check;
  Verdict verdict = Verdict::good;
  std::string text;
  std::string remedy;  ///< For problems and some notes.
};

struct Facts {
  std::string socket;
  unsigned folder_mode = 0700;  ///< Permission bits of the socket's folder.
  /// The results of system.ready, system.info and system.health; null if the call failed.
  json::Value ready, info, health;
  bool kernel_synchronised = false;  ///< The kernel's clock is kept by NTP or the like.
};

Finding cannot_connect_finding(const std::vector<Tried>& tried);
/// In the order in which they are shown.
std::vector<Finding> examine(const Facts& facts);

std::string findings_text(const std::vector<Finding>& findings, size_t columns);
std::string findings_json(const std::vector<Finding>& findings);
size_t count_problems(const std::vector<Finding>& findings);

}  // namespace ptwop::ctl
