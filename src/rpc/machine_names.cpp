#include "rpc/machine_names.h"

#include "access/identity.h"
#include "access/known_members.h"
#include "base/phrases.h"

namespace ptwop::rpc {
namespace {

/// What all channels together say about one identity.
struct Machine {
  bool has_role = false;
  std::string latest_name;
  uint64_t named_at = 0;
  std::set<std::string> names;
};

std::map<access::PublicKey, Machine> machines_in(const engine::Directory& directory,
                                                 const AccessToken& token) {
  std::map<access::PublicKey, Machine> machines;
  for (const auto& [name, channel] : directory.all()) {
    const auto known = channel->known_members();
    if (!known || !token.sees(channel->address)) continue;
    for (const auto& [key, member] : known->by_key) {
      Machine& machine = machines[key];
      machine.has_role |= member.role != access::Role::none;
      if (member.name.empty()) continue;
      machine.names.insert(member.name);
      if (member.named_at < machine.named_at) continue;
      machine.named_at = member.named_at;
      machine.latest_name = member.name;
    }
  }
  return machines;
}

}  // namespace

// Every shared name counts, not only the latest. Otherwise the admin of some other channel could
// rename a machine there, and give its name to a machine of their own.
MachineNames::MachineNames(const Backend& backend, const AccessToken& token) {
  if (token.channels.empty() && token.prefixes.empty() && !token.visitor)
    for (const auto& [name, did] : backend.member_names.all()) {
      shown_[did] = {name, false};
      bearers_[name].insert(did);
    }
  if (!backend.directory) return;
  for (const auto& [key, machine] : machines_in(*backend.directory, token)) {
    const std::string did = access::did_from(key);
    if (!machine.has_role) former_.insert(did);
    if (machine.names.empty() || !shown_.try_emplace(did, Name{machine.latest_name, true}).second)
      continue;
    for (const std::string& name : machine.names) bearers_[name].insert(did);
  }
}

std::string_view MachineNames::of(std::string_view did) const {
  const auto found = shown_.find(did);
  return found == shown_.end() ? std::string_view() : found->second.text;
}

std::vector<std::string> MachineNames::members_named(std::string_view name,
                                                     std::string_view except) const {
  std::vector<std::string> members;
  if (const auto found = bearers_.find(name); found != bearers_.end())
    for (const std::string& did : found->second)
      if (did != except && !former_.contains(did)) members.push_back(did);
  return members;
}

Result<std::optional<std::string>> MachineNames::resolve(std::string_view name) const {
  const auto found = bearers_.find(name);
  if (found == bearers_.end()) return std::optional<std::string>();
  std::vector<std::string> all = members_named(name);
  if (all.empty()) all.assign(found->second.begin(), found->second.end());
  if (all.size() == 1) return std::optional(all.front());
  return fail(Code::invalid_params,
              "{} machines have the name \"{}\", so nothing was done: {}. Use the identity "
              "instead, or rename one with member name.",
              all.size(), name, first_names(all));
}

}  // namespace ptwop::rpc
