// Knows which release each member runs, and refuses the messages of daemons that are too old
// (sync/README.md). It judges only the sender of a message, never the writer of a node.
//
// A release belongs to a daemon, so one record serves all channels. It is kept in memory.
#pragma once
#include <map>
#include <optional>

#include "sync/message.h"
#include "sync/release.h"

namespace ptwop::engine {

struct World;

class PeerReleases {
 public:
  explicit PeerReleases(World& world) : world_(world) {}

  /// Returns false, and counts a refusal, if `message` is from a release that is too old. Remembers
  /// the release of a member. The caller must have verified the signature.
  bool admit_signed(const sync::Message& message, bool from_member, bool by_stream);
  /// The same for an unsigned message on a stream. It names no release, so it is admitted unless
  /// its sender is known to be too old.
  bool admit_unsigned(const list::PublicKey& sender);

  /// Nullopt until the member has sent a signed message.
  std::optional<sync::Release> of(const list::PublicKey& member) const;
  bool is_refused(const list::PublicKey& member) const;

 private:
  struct Known {
    sync::Release release;
    uint64_t boot = 0;
  };
  void remember(const list::PublicKey& member, Known seen, bool by_stream);
  bool admit(bool is_too_old);

  World& world_;
  std::map<list::PublicKey, Known> known_;  ///< Only members are added, which bounds it.
};

}  // namespace ptwop::engine
