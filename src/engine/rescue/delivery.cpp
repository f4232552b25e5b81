#include "engine/rescue/delivery.h"

#include <algorithm>

namespace ptwop::engine {
namespace {

constexpr size_t kDeliveryBytes = 240 << 10;
/// An absent admin never responds, so the pause grows long.
constexpr uint64_t kResendMsMin = 1'500, kResendMsMax = 86'400'000;
constexpr uint64_t kHeardWithinMs = 600'000;
/// Anyone can pose as an alias, so a rejoin repeats a delivery only after this pause.
constexpr uint64_t kRejoinPauseMs = 30'000;
constexpr uint64_t kForgotten = 0;  ///< The digest of a delivery that the admin may have lost.

/// A daemon that has left and joined again announces that it holds nothing. In a private channel it
/// does so under an alias, which only the boot number links to it.
bool has_rejoined(const sync::Replicator& replicator, uint64_t boot, uint64_t since_ms) {
  return std::ranges::any_of(replicator.peers(), [&](const auto& item) {
    const sync::Peer& peer = item.second;
    return peer.clock_boot == boot && peer.clock.empty() && peer.last_seen_ms > since_ms;
  });
}

}  // namespace

Result<void> Delivery::advance(const Send& send) {
  due_ms_ = UINT64_MAX;
  // Only reviewed nodes start a delivery. Otherwise two admins would pass nodes back and forth.
  const std::optional<uint64_t> digest = nodes_.digest();
  if (digest == 0) {
    admins_.clear();
    return {};
  }
  const uint64_t now = world_.now_ms();
  for (const auto& [key, peer] : talk_.replicator().peers()) {
    if (key == world_.me.key() || now > peer.last_seen_ms + kHeardWithinMs ||
        !membership_->is_admin(key) || !core_.is_member(world_.me.key()))
      continue;
    if (core_.reach.topics.is_spared(record_.cid) && !core_.reaches(key))
      continue;  // The receipt would not arrive.
    Progress& admin = admins_[key];
    if (has_rejoined(talk_.replicator(), peer.boot, admin.retry_ms - admin.interval_ms))
      admin.digest = kForgotten;
    const bool is_forgotten = admin.digest == kForgotten;
    const uint64_t repeat_ms = admin.retry_ms + (is_forgotten ? kRejoinPauseMs : kResendMsMax);
    const bool is_outdated = now >= repeat_ms || (!is_forgotten && admin.digest != digest);
    if (is_forgotten && !is_outdated) due_ms_ = std::min(due_ms_, repeat_ms);
    if (digest && (admin.boot != peer.boot || (admin.done && is_outdated)))
      admin = {.boot = peer.boot, .digest = *digest, .done = false};
    if (!admin.done && now >= admin.retry_ms) {
      admin.next_cursor = admin.cursor;
      PTWOP_TRY(admin.offered, nodes_.read(admin.next_cursor, kDeliveryBytes));
      admin.done = admin.offered.empty();
      if (!admin.done) admin.offer_id = send(key, admin.offered);
      admin.interval_ms = std::clamp(admin.interval_ms * 3 / 2, kResendMsMin, kResendMsMax);
      admin.retry_ms = now + admin.interval_ms;
    }
    if (!admin.done) due_ms_ = std::min(due_ms_, admin.retry_ms);
  }
  return {};
}

Result<void> Delivery::on_receipt(const list::PublicKey& from, uint64_t id,
                                  const std::vector<uint64_t>& discarded) {
  const auto found = admins_.find(from);
  if (found == admins_.end() || found->second.offered.empty() || found->second.offer_id != id ||
      !membership_->is_admin(from))
    return {};
  Progress& admin = found->second;
  for (const uint64_t index : discarded) {
    if (index >= admin.offered.size()) continue;
    PTWOP_TRY(const list::Node node, node_in_item(admin.offered[index]));
    nodes_.remove(node, CutOffNodes::End::closed);
  }
  admin = {admin.boot, admin.digest, admin.next_cursor};
  admin.done = admin.cursor.empty();
  admin.retry_ms = receipt_ms_ = world_.now_ms();
  due_ms_ = 0;
  return {};
}

bool Delivery::is_due() const {
  return nodes_.digest().value_or(0) && core_.is_member(world_.me.key()) &&
         (!is_complete() || world_.now_ms() >= receipt_ms_ + kResendMsMax);
}

bool Delivery::is_complete() const {
  if (nodes_.is_collecting() || !core_.is_member(world_.me.key())) return false;
  return std::ranges::any_of(admins_, [this](const auto& admin) {
    return admin.second.done && admin.second.digest == nodes_.digest();
  });
}

}  // namespace ptwop::engine
