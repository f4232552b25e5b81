// The member.* methods, which manage the local names of identities.
#include "access/identity.h"
#include "rpc/methods/channels.h"

namespace ptwop::rpc {

Result<void> member_name(Request& request, const MemberNameParams& params) {
  const std::string did(params.did), name(params.name.value_or(""));
  PTWOP_CHECK(access::key_from_did(did));
  // ptwopctl tells a name from an identity by its start.
  if (params.name && (!check_name(name) || name.starts_with("did:")))
    return fail(Code::invalid_params,
                "A member's name must be 1 to 64 bytes, have no control characters, and not start "
                "with \"/\" or \"did:\". Nothing was changed.");
  request.backend.work([&names = request.backend.member_names, did, name, later = request.later()] {
    later.answer(names.set(did, name), "{}");
  });
  return {};
}

Result<void> member_names(Request& request, const MemberNamesParams&) {
  json::Writer w(request.result());
  w.object().key("names").array();
  for (const auto& [name, did] : request.backend.member_names.all())
    w.object().key("name").string(name).key("did").string(did).end_object();
  w.end_array().end_object();
  return {};
}

}  // namespace ptwop::rpc
