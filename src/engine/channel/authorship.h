// Enforces who may write what in an `owned` channel (types/owned.h), and signs this daemon's own
// records. Engine thread only.
#pragma once
#include <map>

#include "engine/channel/core.h"
#include "engine/lists/carrier_reader.h"

namespace ptwop::engine {

/// Checks everything that `op` needs to be valid in `node`, except for its signature. The result
/// depends on these two alone, so it is the same for a re-appended copy or an excerpt.
/// Errors: invalid_params, not_admin, future_time.
Result<void> check_rights(const list::Node& node, const types::Operation& op);

/// Validates the nodes of an `owned` channel. A node with one invalid operation is void.
class RecordChecker : ChannelReader {
 public:
  explicit RecordChecker(const ChannelCore& core) : ChannelReader(core) {}
  /// `ops` are the operations of `node`. Those that the type cannot read are skipped.
  bool is_valid(const list::Node& node, const std::vector<Bytes>& ops) const;

  // These check several nodes before `is_valid` is asked, so that small ones keep all cores busy.
  /// Checks `next`, and some of the nodes that follow it in its list, up to number `last`.
  void check_ahead(const list::Node& next, uint64_t last);
  void check_ahead(const std::vector<access::Repeated>& copies);
  /// Forgets the results that were never asked for.
  void forget_ahead() { ahead_.clear(); }

 private:
  bool is_known(const ipld::Cid& cid) const {
    return recent_.contains(cid) || ahead_.contains(cid);
  }
  bool is_valid_operation(const list::Node& node, const Bytes& encoded) const;
  void check_together(const std::vector<OpenedNode>& nodes);

  mutable std::map<ipld::Cid, bool> ahead_;
  mutable std::map<ipld::Cid, bool> recent_;  ///< A node is often opened several times in a row.
};

/// Turns local writes into the operations of an `owned` channel.
class RecordSigner : ChannelReader {
 public:
  explicit RecordSigner(const ChannelCore& core) : ChannelReader(core) {}
  /// Replaces each `kv` operation in `ops` with a signed record, or with `hide` if an admin deletes
  /// another author's key, and gives `block` and `unblock` their time. Records stay as they are:
  /// the caller must have verified their signatures.
  /// Errors: invalid_params, not_author, not_admin, blocked.
  Result<void> complete(const types::StateReader& state, std::vector<Bytes>& ops);

 private:
  Result<Bytes> complete_draft(const types::StateReader& state, BytesView draft);
  /// Returns the earliest time that outranks all that is known of `row`, and is not in the past.
  Result<uint64_t> next_time_ms(const types::StateReader& state, const Bytes& row);

  /// By row, the times signed that the state may not show: within a batch, or without a read key.
  std::map<Bytes, uint64_t> unapplied_;
};

}  // namespace ptwop::engine
