// The findings of a health check. `ptwopctl doctor`, the web console and the metrics only display
// them.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/common/problem.h"

namespace ptwop::rpc::health {

using Kind = engine::HealthProblem::Kind;
inline constexpr auto kKindNames = engine::HealthProblem::kKindNames;

/// `pending` is about to become `ok` or `problem`, so the caller should check again.
enum class Verdict : uint8_t { ok, note, pending, problem };
inline constexpr std::array<std::string_view, 4> kVerdictNames = {"ok", "note", "pending",
                                                                  "problem"};

struct Finding {
  std::string_view check;  ///< The topic, such as "kubo".
  Verdict verdict = Verdict::ok;
  engine::HealthProblem what;  ///< Its `kind` is meaningful only for a problem.
};
using Findings = std::vector<Finding>;

/// Appends findings on one topic, of one channel or of the daemon.
struct Report {
  Findings& out;
  std::string_view check;
  std::string channel = {};

  void add(Verdict verdict, std::string cause, std::string advice = {}, Kind kind = {}) const {
    out.push_back({check,
                   verdict,
                   {.kind = kind,
                    .channel = channel,
                    .cause = std::move(cause),
                    .advice = std::move(advice)}});
  }
  void ok(std::string cause) const { add(Verdict::ok, std::move(cause)); }
  void note(std::string cause, std::string advice = {}) const {
    add(Verdict::note, std::move(cause), std::move(advice));
  }
  /// Adds a note if `kind` is absent.
  void problem(std::optional<Kind> kind, std::string cause, std::string advice) const {
    add(kind ? Verdict::problem : Verdict::note, std::move(cause), std::move(advice),
        kind.value_or(Kind{}));
  }
};

}  // namespace ptwop::rpc::health
