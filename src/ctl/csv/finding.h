// What the check before a load has found out about an input that it can read.
#pragma once
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"

namespace ptwop::ctl {

struct LoadFinding {
  /// Names the line, and the flag that says what is meant. It is in the present tense, because
  /// --force turns a refusal into a warning.
  std::string message;
  bool refuses = false;

  /// The stored rows may differ from what the file means, so the load needs --force.
  static LoadFinding refusal(std::string message) { return {std::move(message), true}; }
  static LoadFinding warning(std::string message) { return {std::move(message), false}; }
  bool operator==(const LoadFinding&) const = default;
};
using LoadFindings = std::vector<LoadFinding>;

/// Fails if any of the findings refuses. The error has each such finding on a line of its own.
inline Result<void> check_findings(const LoadFindings& findings) {
  std::string refusals;
  for (const LoadFinding& finding : findings)
    if (finding.refuses) refusals.append(refusals.empty() ? "" : "\n").append(finding.message);
  if (refusals.empty()) return {};
  return fail(Code::invalid_params, refusals + " --force loads it anyway.");
}

}  // namespace ptwop::ctl
