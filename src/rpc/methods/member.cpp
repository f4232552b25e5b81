// The methods that name members.
#include "access/identity.h"
#include "access/known_members.h"
#include "base/phrases.h"
#include "rpc/machine_names.h"
#include "rpc/methods/each_channel.h"
#include "rpc/methods/invitation.h"

namespace ptwop::rpc {
namespace {

/// Returns the private channels in which this daemon is an admin, and `id` has or had a role.
std::vector<engine::ChannelRef> channels_to_name_in(const Backend& backend,
                                                    const access::PublicKey& me,
                                                    const access::PublicKey& id) {
  std::vector<engine::ChannelRef> channels;
  for (const auto& [name, channel] : backend.directory->all()) {
    const auto known = channel->known_members();
    if (!known || channel->is_public || !known->by_key.contains(id)) continue;
    const auto own = known->by_key.find(me);
    if (own != known->by_key.end() && own->second.role == access::Role::admin)
      channels.push_back(channel);
  }
  return channels;
}

Result<void> share_name(const std::string& did, const std::string& name, Request& request) {
  Backend& backend = request.backend;
  PTWOP_TRY(const access::PublicKey id, access::key_from_did(did));
  PTWOP_TRY(const access::PublicKey me, access::key_from_did(backend.identity));
  const auto channels = channels_to_name_in(backend, me, id);
  if (channels.empty())
    return fail(Code::not_found,
                "That identity is in no private channel of which this daemon is an admin, so "
                "nothing was changed. Without share=true, it gets a local name.");
  const auto finish = [=, &backend, later = request.later()](engine::Engine&, const auto& results) {
    std::vector<std::string> names;
    for (size_t i = 0; i < channels.size(); ++i) {
      if (!results[i])
        return later.fail(fail(results[i].error().code,
                               "The name may be missing in \"{}\", so repeat the command: {}",
                               channels[i]->name, results[i].error().message));
      names.push_back(channels[i]->name);
    }
    // A local name would hide the shared one.
    backend.work([=, &backend] {
      later.answer(backend.member_names.set(did, ""), json::object_text("channels", names));
    });
  };
  backend.submit([=, &backend](engine::Engine& engine) {
    const auto write = [&](const engine::ChannelRef& channel, engine::Done<std::string> done) {
      engine.name_member(channel->address, id, name, std::move(done));
    };
    gather<std::string>(backend, channels, write, finish);
  });
  return {};
}

}  // namespace

Result<void> member_name(Request& request, const MemberNameParams& params) {
  const std::string did(params.did), name(params.name.value_or(""));
  PTWOP_CHECK(access::key_from_did(did));
  if (params.name) PTWOP_CHECK(check_member_name(name));
  if (const auto others = MachineNames(request.backend).members_named(name, did); !others.empty())
    return fail(Code::exists,
                "\"{}\" is already the name of {}, so nothing was changed. Choose another name.",
                name, first_names(others));
  if (params.share) return share_name(did, name, request);
  request.backend.work([&names = request.backend.member_names, did, name, later = request.later()] {
    later.answer(names.set(did, name), "{}");
  });
  return {};
}

Result<void> member_names(Request& request, const MemberNamesParams& params) {
  const MachineNames names(request.backend);
  std::optional<std::string> only;
  if (params.name) {
    PTWOP_TRY(only, names.resolve(*params.name));
  }
  std::multimap<std::string_view, std::pair<std::string_view, bool>> sorted;
  for (const auto& [did, name] : names.by_identity())
    if (!params.name || did == only) sorted.insert({name.text, {did, name.is_shared}});
  json::Writer w(request.result());
  w.object().key("names").array();
  for (const auto& [name, its] : sorted) {
    w.object().members("name", name, "did", its.first);
    if (its.second) w.members("shared", true);
    w.end_object();
  }
  w.end_array().end_object();
  return {};
}

}  // namespace ptwop::rpc
