// What the SQL layer of a `tables` channel needs to know about its members. It is immutable, and
// the engine replaces it whenever the membership changes.
#pragma once
#include <map>
#include <set>

#include "access/membership.h"

namespace ptwop::engine {

struct Roster {
  list::PublicKey me;
  std::set<list::PublicKey> writers;  ///< Those that may write now.
  /// The admins, and the former ones that can no longer write, such as a rotated key.
  std::set<list::PublicKey> admins;
  /// Needed to read the nodes that compaction has copied.
  std::map<ipld::Cid, access::Epoch> epochs;
  /// With `schema=own`: a device whose app is behind may not use the tables that have changed.
  bool requires_upgrade = false;
  /// With `schema=own`: the lower-case name of the app's table of applied migrations, or empty.
  std::string journal = {};
};

}  // namespace ptwop::engine
