#include "rpc/clients.h"

#include <algorithm>

#include "base/parsing.h"

namespace ptwop::rpc {
namespace {

// What the kernel shows in place of any user that a namespace does not know (such as systemd's
// PrivateUsers=), and no id at all: a rule for it would be one for many.
constexpr uint32_t kOverflowId = 65534;

}  // namespace

std::optional<Clients::Rule> Clients::rule_from(std::string_view text) {
  const bool group = text.starts_with("gid:");
  if (!group && !text.starts_with("uid:")) return std::nullopt;
  text.remove_prefix(4);
  const auto id = parse_integer<uint32_t>(take_until(text, '='));
  const auto role = role_from(text);
  if (!id || !role) return std::nullopt;
  return Rule{group, *id, *role};
}

Result<Clients> Clients::parse(const std::vector<std::string>& rules) {
  Clients clients;
  for (const std::string& text : rules) {
    const auto rule = rule_from(text);
    if (!rule)
      return fail(Code::invalid_params,
                  "clients: \"{}\" is not uid:NUMBER=ROLE or gid:NUMBER=ROLE, where "
                  "ROLE is read, write or admin",
                  text);
    if (rule->id == kOverflowId || rule->id == UINT32_MAX)
      return fail(
          Code::invalid_params,
          "clients: \"{}\": {} stands for every unmapped user, so it cannot be used in a rule",
          text, rule->id);
    if (std::ranges::any_of(clients.rules_, [&](const Rule& other) {
          return other.group == rule->group && other.id == rule->id;
        }))
      return fail(Code::invalid_params, "clients: \"{}\" is the second rule for the same id", text);
    clients.rules_.push_back(*rule);
  }
  return clients;
}

std::optional<ClientRole> Clients::role_of(const net::Peer& peer) const {
  std::optional<ClientRole> by_group;
  for (const Rule& rule : rules_) {
    if (!rule.group && rule.id == peer.uid) return rule.role;
    if (rule.group && std::ranges::find(peer.gids, rule.id) != peer.gids.end())
      by_group = std::max(by_group.value_or(rule.role), rule.role);
  }
  if (peer.own) return ClientRole::admin;
  if (rules_.empty() && peer.of_group) return ClientRole::admin;
  return by_group;
}

}  // namespace ptwop::rpc
