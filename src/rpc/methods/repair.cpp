// system.repair. On the files' thread.
#include "rpc/method_params.h"
#include "rpc/methods/work.h"

namespace ptwop::rpc {
namespace {

Result<std::set<uint32_t>> quarantined_channels(const Backend& backend) {
  PTWOP_TRY(const auto health, ask_engine<engine::Health>(backend, &engine::Engine::health));
  std::set<uint32_t> numbers;
  for (const engine::HealthProblem& problem : health.problems)
    if (problem.kind == engine::HealthProblem::Kind::damaged)
      if (const auto channel = backend.directory->find(problem.channel))
        numbers.insert(channel->number);
  return numbers;
}

/// Returns the result of system.repair.
Result<std::string> start_if_damaged(Backend& backend, bool is_open) {
  std::set<uint32_t> suspects;
  if (is_open) {
    const Shown shown(backend, "system.repair");
    const auto intact = backend.disk.check();
    if (!intact && intact.error().code != Code::corrupt) return intact.error();
    if (intact) {
      PTWOP_TRY(suspects, quarantined_channels(backend));
      if (suspects.empty() || !backend.disk.start_repair)
        return json::object_text("rebuilding", false);
    }
  }
  PTWOP_CHECK(backend.disk.start_repair(suspects));
  return json::object_text("rebuilding", true);
}

}  // namespace

Result<void> system_repair(Request& request, const SystemRepairParams& params) {
  Backend& backend = request.backend;
  const bool is_open = backend.phase == Phase::ready, accepts = params.accept_loss;
  if (!is_open && (accepts || !backend.is_closed_for_repair())) return backend.unready();
  if (!accepts) return run_job(request, start_if_damaged, is_open);
  const auto render = [](json::Writer& w, const std::vector<std::string>& channels) {
    w.members("rebuilding", false, "accepted", channels);
  };
  backend.submit(
      [force = params.force, done = request.later().done<std::vector<std::string>>(render)](
          engine::Engine& engine) { engine.accept_losses(force, done); });
  return {};
}

}  // namespace ptwop::rpc
