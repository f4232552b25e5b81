// Every identity that has ever had a role in a channel, with the name that the admins gave it.
#pragma once
#include <map>
#include <string>

#include "access/control.h"

namespace ptwop::access {

struct KnownMember {
  Role role = Role::none;  ///< `none` for a former member.
  std::string name = {};   ///< Empty if it has none, or this replica cannot read the channel.
  uint64_t named_at = 0;   ///< The timestamp of the control node that set or removed the name.
};

struct KnownMembers {
  std::map<PublicKey, KnownMember> by_key;
};

}  // namespace ptwop::access
