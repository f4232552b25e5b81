// Gets the nodes re-appended that the eraser kept. See "Rescue" in README.md.
//
// Messages are the `bytes` of a signed `direct` message, in DAG-CBOR:
//   ["offer", id, index, count, bytes]
//       One of `count` pieces. Joined, they are [block...]. A block is a node or a cut-off
//       node (rescue/cut_off_item.h).
//   ["receipt", id, [position...], [index...]]
//       All nodes of that offer are dealt with. Their copies, if any, are at or before these
//       positions. The nodes with these indices were needed, but were discarded.
#pragma once
#include <map>
#include <vector>

#include "engine/compaction/eraser.h"
#include "engine/rescue/delivery.h"

namespace ptwop::engine {

class Rescue : WritingPart {
 public:
  Rescue(ChannelCore& core, Stamps& stamps, Applier& applier, Writer& writer, Eraser& eraser,
         CutOffNodes& cut_off)
      : WritingPart(core, stamps, applier, writer), eraser_(eraser), cut_off_(cut_off) {}

  void on_message(const list::PublicKey& from, BytesView bytes);
  /// Treats an orphan or a cut-off node from a file like an offer. Returns false if it is invalid.
  bool on_imported(BytesView block);
  void advance();
  uint64_t due_ms() const;  ///< Monotonic time.
  const Delivery& delivery() const { return delivery_; }
  /// Call once the turn is durable. Sends the queued messages.
  void publish();

 private:
  using Nodes = std::vector<access::Repeated>;
  struct Offer {
    uint64_t id = 0;
    std::vector<Bytes> pieces;
    bool is_complete() const { return std::ranges::none_of(pieces, &Bytes::empty); }
  };

  struct Receipt {
    std::vector<list::At> copies;
    std::vector<uint64_t> discarded;
  };

  NodeCheck make_check() const {
    return {core_, applier_, eraser_.pending().horizon_ms(), world_.trusted_ms()};
  }
  bool has_work() const;
  /// The admins and the optional `writer`, if an offer is likely to reach them.
  std::vector<list::PublicKey> receivers(const list::PublicKey* writer) const;
  /// Checks one batch of nodes again, and re-appends or offers those that are still needed.
  Result<void> run_round();
  /// Re-appends the orphans that this daemon may, and removes them from `orphans`. `as_admin` also
  /// covers those of other writers.
  void reappend(Nodes& orphans, bool as_admin);
  void offer(Nodes nodes);
  /// Adds the orphans of all other lists, if they fit into one offer.
  Result<void> add_other_orphans(Nodes& nodes) const;
  /// True if its list holds the node again, after one that cannot be read.
  Result<bool> waits_in_list(const list::Node& orphan) const;
  /// Offers orphans of a list whose `compact` has become invalid, as cut-off nodes.
  Result<void> offer_as_cut_off(const Nodes& orphans);
  /// Returns the ID of the offer.
  uint64_t send_offer(const list::PublicKey& to, const std::vector<Bytes>& blocks);
  Result<void> take_offer(const list::PublicKey& from, const Offer& offer);
  /// `refused`: the node is invalid, or cannot be judged here.
  enum class Taken : uint8_t { refused, accepted, discarded };
  /// Keeps the needed parts of an offered node, and adds all its parts to `parts`. `from` is null
  /// for a file.
  Result<Taken> take_node(BytesView block, const list::PublicKey* from, Nodes& parts);
  Result<Taken> take_cut_off(BytesView bytes, const list::PublicKey* from);
  /// Erases the orphans among `parts` that change nothing, and returns the others.
  Result<Nodes> keep_needed(const Nodes& parts);
  /// Does nothing until the copies that `receipt_` names have arrived.
  Result<void> take_receipt();
  /// True if a node could be a replay of deleted data, or a forgery by a revoked writer.
  bool is_suspect(const list::Node& node) const;
  /// True if `node` is in a compacted list of an `owned` channel that an admin opened.
  bool has_admin_rights(const list::Node& node) const;

  Eraser& eraser_;
  CutOffNodes& cut_off_;
  Delivery delivery_{core_, cut_off_};
  Bytes cursor_;  ///< The next orphan to check.
  uint64_t rounds_ = 0;
  uint64_t next_round_ms_ = 0, interval_ms_ = 0;
  uint64_t waiting_since_ms_ = 0;  ///< Since when there have been orphans (monotonic time).
  size_t known_orphans_ = 0;
  uint64_t copy_due_ms_ = UINT64_MAX;  ///< An admin has had the orphans for long enough by then.
  uint64_t prune_at_ms_ = 0;           ///< When RescueGuard next forgets old entries.
  Nodes imported_;                     ///< In this turn.
  Nodes offered_;                      ///< The nodes of the last offer...
  uint64_t offer_id_ = 0;              ///< ...its ID...
  list::PublicKey offered_to_;         ///< ...and its receiver.
  std::optional<Receipt> receipt_;     ///< For that offer, until its copies have arrived.
  std::map<list::PublicKey, Offer> received_;
  std::vector<std::pair<list::PublicKey, Bytes>> outgoing_;
};

}  // namespace ptwop::engine
