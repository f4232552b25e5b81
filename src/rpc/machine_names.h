// The names of machines: the local ones, and those that admins have shared in the channels.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "rpc/backend.h"

namespace ptwop::rpc {

/// A snapshot, which any thread may take and use.
class MachineNames {
 public:
  struct Name {
    std::string text;
    bool is_shared = false;  ///< It comes from a channel.
  };

  /// A limited token gets only the names that are shared in its channels.
  explicit MachineNames(const Backend& backend, const AccessToken& token = {});

  /// The name to show for each identity (did:key) that has one: its local name, or else the latest
  /// of its shared ones.
  const std::map<std::string, Name, std::less<>>& by_identity() const { return shown_; }
  /// Returns an empty string if the identity has no name.
  std::string_view of(std::string_view did) const;

  /// Returns the identities besides `except` that have this name, locally or in any channel. It
  /// leaves out those that have lost all their roles, so that a replacement can take the name over.
  std::vector<std::string> members_named(std::string_view name, std::string_view except = {}) const;
  /// Returns the member with this name, or else the former one. Fails with invalid_params if there
  /// are several.
  Result<std::optional<std::string>> resolve(std::string_view name) const;

 private:
  std::map<std::string, Name, std::less<>> shown_;
  std::map<std::string, std::set<std::string>, std::less<>> bearers_;
  std::set<std::string> former_;  ///< They had a role, and have none now.
};

}  // namespace ptwop::rpc
