// The three steps that bring a machine into several channels: member.invite on an admin,
// channel.join on the machine, and member.connect if it cannot reach the admin.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json_lazy.h"
#include "base/multiaddr.h"
#include "base/phrases.h"
#include "rpc/machine_names.h"
#include "rpc/methods/each_channel.h"
#include "rpc/methods/invitation.h"
#include "rpc/reply.h"

namespace ptwop::rpc {
namespace {

using access::MachineInvitation;

void add_warning(std::string& warnings, std::string_view more) {
  if (!warnings.empty() && !more.empty()) warnings += ' ';
  warnings += more;
}

std::string address_of(const access::Ticket& ticket) { return "/ptwop/" + ticket.channel.text(); }

Result<std::vector<engine::ChannelRole>> channel_roles_from(const json::Value& list) {
  if (const size_t count = json::count(list); count == 0 || count > access::kInvitedChannelsMax)
    return fail(Code::invalid_params, "An invitation is for 1 to {} channels. None was created.",
                access::kInvitedChannelsMax);
  std::vector<engine::ChannelRole> roles;
  for (const json::Value& item : json::Items(list)) {
    const size_t colon = item.text.rfind(':');  // A channel's name may have colons.
    if (!item.is(json::Kind::string) || colon == std::string::npos)
      return fail(Code::invalid_params,
                  "Give each channel with its role, as in readings:send, not \"{}\". No invitation "
                  "was created.",
                  shown(item.text));
    roles.push_back({item.text.substr(0, colon), item.text.substr(colon + 1)});
    PTWOP_CHECK(check_channel(roles.back().channel));
    PTWOP_CHECK(check_role(roles.back().role));
  }
  return roles;
}

std::string naming_warning(const Backend& backend, const std::string& name,
                           const std::vector<engine::ChannelRole>& roles) {
  const auto is_public = [&](const engine::ChannelRole& one) {
    const engine::ChannelRef channel = backend.directory->find(one.channel);
    return channel && channel->is_public;
  };
  if (std::ranges::all_of(roles, is_public))
    return "Public channels carry no names. Once the machine has joined, give it a local name with "
           "member name.";
  if (MachineNames(backend).members_named(name).empty()) return "";
  return fmt::format(
      "A member already has the name \"{}\". If this invitation is for another machine, revoke or "
      "rename that member first, because commands refuse a name that two machines share.",
      name);
}

/// What channel.join does for one channel of the invitation.
struct JoinStep {
  std::string address, name, invitation;
  engine::JoinOptions options;
};

/// `params.name` goes to the first channel whose own name is taken, or to the only channel.
Result<std::vector<JoinStep>> plan_join(const engine::Directory& directory,
                                        const MachineInvitation& invitation,
                                        const ChannelJoinParams& params) {
  std::vector<std::string> via;
  if (params.via) {
    PTWOP_TRY(via, split_addresses(*params.via));
  }
  if (params.name) PTWOP_CHECK(check_name(*params.name));
  std::optional<std::string_view> name = params.name;
  std::vector<JoinStep> steps;
  bool has_new_channel = false;
  for (const auto& [ticket, carries] : invitation.parts) {
    JoinStep step{address_of(ticket),
                  ticket.name,
                  access::invitation_text(ticket, invitation.addresses),
                  {via}};
    // A replica that exists keeps its name, and keeps what it stores.
    if (!directory.find(step.address)) {
      PTWOP_CHECK(check_name(step.name));
      has_new_channel = true;
      if (ticket.role == access::Role::send) step.options.carry = params.carry.value_or(carries);
      if (name && (invitation.parts.size() == 1 || directory.find(step.name)))
        step.name = *std::exchange(name, std::nullopt);
    }
    steps.push_back(std::move(step));
  }
  if (name && has_new_channel && !directory.find(*name))
    return fail(Code::invalid_params,
                "The invitation is for several channels, so \"name\" applies only to one whose own "
                "name is taken here. Nothing was joined. Leave it out.");
  return steps;
}

/// Returns the error for a join of which some steps have failed.
std::optional<Error> join_failure(const std::vector<JoinStep>& steps,
                                  const std::vector<Result<engine::ChannelRef>>& results) {
  const auto failed = std::ranges::find_if(results, [](const auto& one) { return !one.ok(); });
  if (failed == results.end()) return std::nullopt;
  std::vector<std::string> joined;
  for (const auto& result : results)
    if (result) joined.push_back((*result)->name);
  const Error& error = failed->error();
  return fail(error.code, "The channel \"{}\" was not joined: {}. {} Repeat the command{}.",
              steps[static_cast<size_t>(failed - results.begin())].name,
              error.code == Code::exists ? "another channel has that name here" : error.message,
              joined.empty() ? "Nothing was joined."
                             : fmt::format("Joined so far: {}.", fmt::join(joined, ", ")),
              error.code == Code::exists ? " with name=NEW" : "");
}

bool has_ticket(const engine::Members& members, const std::string& id) {
  return members.redeemed.contains(id) ||
         std::ranges::count(members.invitations, id, &engine::Invitation::id) > 0;
}

std::string reach_warning(const std::vector<std::string>& addresses, bool has_host) {
  if (std::ranges::count(addresses, AddressScope::global, scope_of) > 0) return "";
  std::string warning =
      "None of these addresses is public, so only machines in the same network can use them.";
  if (!has_host)
    add_warning(warning,
                "For a cloud server, repeat the command with host= and its DNS name or "
                "public IP address.");
  return warning;
}

}  // namespace

Result<void> member_invite(Request& request, const MemberInviteParams& params) {
  Backend& backend = request.backend;
  const std::string name(params.name);
  PTWOP_CHECK(check_member_name(name));
  PTWOP_TRY(const auto roles, channel_roles_from(params.roles));
  PTWOP_CHECK(check_ticket_ttl(params.ttl_ms));
  backend.submit([&backend, name, roles, ttl_ms = static_cast<uint64_t>(params.ttl_ms),
                  kubo = backend.kubo(), later = request.later()](engine::Engine& engine) {
    auto invitation = engine.draft_invitation(roles, ttl_ms);
    if (!invitation) return later.fail(invitation.error());
    invitation->addresses = with_machine_addresses(invitation->addresses, kubo);
    std::string warning = invitation_warning(invitation->addresses, kubo);
    add_warning(warning, naming_warning(backend, name, roles));
    const auto open = [&](const MachineInvitation::Part& part, engine::Done<std::string> done) {
      engine.open_ticket(address_of(part.ticket), part.ticket, name, std::move(done));
    };
    const auto respond = [made = *invitation, warning, later](engine::Engine&, const auto& opened) {
      std::string warnings = warning;
      for (size_t i = 0; i < opened.size(); ++i) {
        if (opened[i]) continue;
        const std::string& channel = made.parts[i].ticket.name;
        if (const Error& error = opened[i].error(); error.code != Code::outcome_unknown)
          return later.fail(fail(error.code,
                                 "Nobody can use this invitation, even if member list shows it, "
                                 "because it failed in \"{}\": {}",
                                 channel, error.message));
        add_warning(warnings, fmt::format("The channel \"{}\" has no quorum, so the machine may "
                                          "not be able to use it until it has one.",
                                          channel));
      }
      later.respond([&](json::Writer& w) {
        w.members("id", access::did_from(made.key()), "expires_ms",
                  made.parts.front().ticket.expires_ms, "invitation", access::text_of(made));
        if (!warnings.empty()) w.members("warning", warnings);
      });
    };
    gather<std::string>(backend, invitation->parts, open, respond);
  });
  return {};
}

Result<void> join_as_machine(const ChannelJoinParams& params, Request& request) {
  Backend& backend = request.backend;
  PTWOP_TRY(const MachineInvitation invitation, access::machine_invitation_from(params.address));
  PTWOP_TRY(const auto steps, plan_join(*backend.directory, invitation, params));
  const auto respond = [steps, key = invitation.key(), kubo = backend.kubo(),
                        now_ms = backend.clock->wall_ms(),
                        later = request.later()](engine::Engine& engine, const auto& joined) {
    if (const auto failure = join_failure(steps, joined)) return later.fail(*failure);
    const auto addresses = with_machine_addresses(engine.own_addresses(), kubo);
    std::string warning;
    for (const auto& channel : joined)
      if (warning.empty()) warning = expiry_warning(engine, **channel, now_ms);
    if (addresses.empty())
      add_warning(warning,
                  "This machine's addresses are unknown, so there is no reachable_at. If you need "
                  "it, run ptwopctl doctor to check Kubo, and then repeat this command.");
    later.respond([&](json::Writer& w) {
      render_opened(w, **joined.front());
      if (!addresses.empty())
        w.members("reachable_at", access::text_of(access::ReachableAt{key, addresses}));
      if (!warning.empty()) w.members("warning", warning);
      w.key("channels").array();
      for (const auto& channel : joined) {
        render_opened(w.object(), **channel);
        w.end_object();
      }
      w.end_array();
    });
  };
  backend.submit([&backend, steps, respond](engine::Engine& engine) {
    const auto join = [&](const JoinStep& step, engine::Done<engine::ChannelRef> done) {
      engine.join(step.invitation, step.name, std::move(done), step.options);
    };
    gather<engine::ChannelRef>(backend, steps, join, respond);
  });
  return {};
}

Result<void> member_connect(Request& request, const MemberConnectParams& params) {
  Backend& backend = request.backend;
  PTWOP_TRY(access::ReachableAt reachable, access::reachable_at_from(params.reachable_at));
  if (params.host) {
    PTWOP_TRY(reachable.addresses, at_host(reachable.addresses, *params.host));
  }
  if (reachable.addresses.empty())
    return fail(Code::invalid_params,
                "That machine is reachable only through a relay, which carries no channel data. "
                "Nothing was changed. Let its Kubo listen on a port, and join there again.");
  const std::string warning = reach_warning(reachable.addresses, params.host.has_value());
  const auto connect = [&backend, reachable, warning, later = request.later()](
                           engine::Engine& engine, const AllMembers& all) {
    std::vector<engine::ChannelRef> channels;
    for (const auto& [channel, members] : all.channels)
      if (has_ticket(members, access::did_from(reachable.invitation))) channels.push_back(channel);
    if (channels.empty())
      return later.fail(fail(Code::not_found,
                             "This daemon does not know the invitation with which that machine has "
                             "joined, or it has expired. Nothing was changed. Run this command "
                             "where the invitation was created, or create a new one."));
    const auto add = [&](const engine::ChannelRef& channel, engine::Done<engine::ChannelRef> done) {
      engine.join(channel->address, "", std::move(done), {.via = reachable.addresses});
    };
    const auto respond = [addresses = reachable.addresses, warning, later](engine::Engine&,
                                                                           const auto& added) {
      std::vector<std::string> names;
      for (const auto& channel : added) {
        if (!channel) return later.fail(channel.error());
        names.push_back((*channel)->name);
      }
      later.respond([&](json::Writer& w) {
        w.members("channels", names, "addresses", addresses);
        if (!warning.empty()) w.members("warning", warning);
      });
    };
    gather<engine::ChannelRef>(backend, channels, add, respond);
  };
  with_all_members(backend, connect);
  return {};
}

}  // namespace ptwop::rpc
