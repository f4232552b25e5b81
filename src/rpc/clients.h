// Which user of this machine may ask for what: the setting `clients`.
#pragma once
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/parsing.h"
#include "base/result.h"
#include "net/unix_server.h"
#include "rpc/method.h"

namespace ptwop::rpc {

class Clients {
 public:
  /// Rules as the configuration has them: `uid:NUMBER=ROLE` and `gid:NUMBER=ROLE`. The error says
  /// which one is wrong, and why.
  static Result<Clients> parse(const std::vector<std::string>& rules) {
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
        return fail(Code::invalid_params, "clients: \"{}\" is the second rule for the same id",
                    text);
      clients.rules_.push_back(*rule);
    }
    return clients;
  }

  /// A user's own rule counts before those of groups, and of those the one that allows most.
  /// Without one the daemon's own user and root are admins. Whoever else has no rule has no role;
  /// only where there are no rules at all is whoever the socket lets in an admin.
  std::optional<ClientRole> role_of(const net::Peer& peer) const {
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

  bool empty() const { return rules_.empty(); }

 private:
  // What the kernel shows in place of any user that a namespace does not know (such as systemd's
  // PrivateUsers=), and no id at all: a rule for it would be one for many.
  static constexpr uint32_t kOverflowId = 65534;

  struct Rule {
    bool group;
    uint32_t id;
    ClientRole role;
  };
  static std::optional<Rule> rule_from(std::string_view text) {
    const bool group = text.starts_with("gid:");
    if (!group && !text.starts_with("uid:")) return std::nullopt;
    text.remove_prefix(4);
    const auto id = parse_integer<uint32_t>(take_until(text, '='));
    const auto role = role_from(text);
    if (!id || !role) return std::nullopt;
    return Rule{group, *id, *role};
  }

  std::vector<Rule> rules_;
};

}  // namespace ptwop::rpc
