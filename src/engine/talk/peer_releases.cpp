#include "engine/talk/peer_releases.h"

#include "base/log.h"
#include "engine/turn/world.h"

namespace ptwop::engine {

bool PeerReleases::admit_signed(const sync::Message& message, bool from_member, bool by_stream) {
  const sync::Release release = sync::Release::of(message.count);
  if (message.sender != world_.me.key() && (from_member || known_.contains(message.sender)))
    remember(message.sender, {release, message.boot}, by_stream);
  return admit(release.is_too_old());
}

bool PeerReleases::admit_unsigned(const list::PublicKey& sender) {
  return admit(is_refused(sender));
}

bool PeerReleases::admit(bool is_too_old) {
  if (is_too_old) world_.refuse("old_release");
  return !is_too_old;
}

void PeerReleases::remember(const list::PublicKey& member, Known seen, bool by_stream) {
  const bool was_refused = is_refused(member);
  Known& known = known_.try_emplace(member, seen).first->second;
  // On the topic, a late or replayed message from before an upgrade must not lock the member out.
  // A stream cannot be replayed, and a restored daemon may have a lower boot number than before.
  if (seen.boot >= known.boot || by_stream) known = seen;
  if (known.release.is_too_old() && !was_refused)
    log::warn("engine",
              "refusing the messages of a member whose daemon is too old: upgrade or revoke it",
              {{"member", access::did_from(member)},
               {"release", known.release.text()},
               {"needed", sync::kOldestPeer.text()}});
}

std::optional<sync::Release> PeerReleases::of(const list::PublicKey& member) const {
  const auto known = known_.find(member);
  return known == known_.end() ? std::nullopt : std::optional(known->second.release);
}

bool PeerReleases::is_refused(const list::PublicKey& member) const {
  const auto release = of(member);
  return release && release->is_too_old();
}

}  // namespace ptwop::engine
