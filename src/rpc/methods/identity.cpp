#include "rpc/methods/catch_up.h"
#include "rpc/methods/channels.h"

namespace ptwop::rpc {

Result<void> identity_export(Request& request, const IdentityExportParams& params) {
  PTWOP_CHECK(check_path(params.to));
  request.backend.work([&backend = request.backend, later = request.later(),
                        to = std::string(params.to), clear = params.clear] {
    later.answer(backend.export_identity(to, clear), R"({"id":")" + backend.identity + "\"}");
  });
  return {};
}

Result<void> identity_import(Request& request, const IdentityImportParams& params) {
  PTWOP_CHECK(check_path(params.from));
  request.backend.work(
      [&backend = request.backend, later = request.later(), from = std::string(params.from)] {
        backend.import_identity(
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
  const Later later = request.later();
  const auto rotate = [&backend, later](const std::string& warning) {
    const auto next = backend.rotate_identity();
    later.done<std::string>([warning](json::Writer& w, const std::string& id) {
      w.key("id").string(id).key("stopping").boolean(true);
      if (!warning.empty()) w.key("warning").string(warning);
    })(next);
    if (next) backend.stop();
  };
  backend.submit([=, &backend](engine::Engine& engine) {
    catch_up.run(backend, engine, "", later,
                 [rotate, &backend](engine::Engine&, const std::string& warning) {
                   backend.work([=] { rotate(warning); });
                 });
  });
  return {};
}

Result<void> identity_show(Request& request, const IdentityShowParams&) {
  json::Writer(request.result()).object().key("id").string(request.backend.identity).end_object();
  return {};
}

}  // namespace ptwop::rpc
