#include <fmt/format.h>
#include <algorithm>
#include "rpc/methods/catch_up.h"
#include "rpc/methods/channels.h"

namespace ptwop::rpc {
namespace {

/// Returns a warning if a group cannot spare this daemon's vote at present.
std::string quorum_warning(const engine::Health& health, const std::string& me) {
  for (const engine::ChannelHealth& channel : health.channels) {
    const engine::GroupStatus& group = channel.status;
    if (group.voter_count > 2 &&
        std::ranges::count(group.voters, me, &engine::GroupStatus::Voter::id) &&
        std::ranges::count(group.problems, engine::HealthProblem::Kind::no_fault_tolerance,
                           &engine::HealthProblem::kind))
      return fmt::format(
          "{} needs this daemon's vote, so its writes stop until another voter is back. ptwopctl "
          "doctor names that voter.",
          channel.name);
  }
  return "";
}

}  // namespace

Result<void> identity_export(Request& request, const IdentityExportParams& params) {
  PTWOP_CHECK(check_path(params.to));
  request.backend.work([&backend = request.backend, later = request.later(),
                        to = std::string(params.to), clear = params.clear] {
    later.answer(backend.files.export_identity(to, clear), R"({"id":")" + backend.identity + "\"}");
  });
  return {};
}

Result<void> identity_import(Request& request, const IdentityImportParams& params) {
  PTWOP_CHECK(check_path(params.from));
  request.may_stop_daemon();
  request.backend.work(
      [&backend = request.backend, later = request.later(), from = std::string(params.from)] {
        backend.files.import_identity(
            from, later.done<Imported>([](json::Writer& w, const Imported& imported) {
              w.key("id").string(imported.id).key("stopping").boolean(imported.stopping);
              w.key("passphrase").boolean(imported.passphrase);
            }));
      });
  return {};
}

Result<void> identity_rotate(Request& request, const IdentityRotateParams& params) {
  Backend& backend = request.backend;
  PTWOP_TRY(const list::PublicKey me, access::key_from_did(backend.identity));
  const CatchUp catch_up{me, params.now, params.only_if_safe};
  if (!params.dry_run) request.may_stop_daemon();
  const Later later = request.later();
  const auto rotate = [&backend, later](const std::string& warning) {
    const auto next = backend.files.rotate_identity();
    later.done<std::string>([warning](json::Writer& w, const std::string& id) {
      w.key("id").string(id).key("stopping").boolean(true);
      if (!warning.empty()) w.key("warning").string(warning);
    })(next);
    if (next) backend.stop();
  };
  const auto preview = [&backend, later](const engine::Engine& engine, const std::string& warning) {
    later.respond([&](json::Writer& w) {
      w.members("id", backend.identity, "stopping", false);
      w.members("needs_admin", engine.rotation_needs_admin());
      if (!warning.empty()) w.members("warning", warning);
    });
  };
  const auto proceed = [=, &backend, dry_run = params.dry_run](engine::Engine& engine,
                                                               const std::string& quorum) {
    if (catch_up.only_if_safe && !quorum.empty())
      return later.fail(fail(Code::not_reached, quorum + " Nothing was changed."));
    catch_up.run(engine, {backend, "", later}, [=, &backend](auto& now, const std::string& writes) {
      const std::string warning = quorum + (quorum.empty() || writes.empty() ? "" : " ") + writes;
      if (dry_run) return preview(now, warning);
      backend.work([=] { rotate(warning); });
    });
  };
  backend.submit(
      [=, &backend, force = params.force, id = backend.identity](engine::Engine& engine) {
        if (const auto may = refuse_loss(engine.check_rotating(), force); !may)
          return later.fail(may.error());
        if (catch_up.skipped) return proceed(engine, "");
        engine.health([=, &backend](const Result<engine::Health>& health) {
          const std::string quorum = health ? quorum_warning(*health, id) : "";
          backend.submit([=](engine::Engine& now) { proceed(now, quorum); });
        });
      });
  return {};
}

Result<void> identity_show(Request& request, const IdentityShowParams&) {
  json::Writer(request.result()).object().key("id").string(request.backend.identity).end_object();
  return {};
}

}  // namespace ptwop::rpc
