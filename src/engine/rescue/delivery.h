// Chooses the cut-off nodes to offer next. Each admin gets all of them once a day, and after its
// restart, because it may have been restored. The messages are those of rescue.h.
#pragma once
#include "engine/rescue/cut_off_nodes.h"

namespace ptwop::engine {

class Delivery : ChannelReader {
 public:
  Delivery(const ChannelCore& core, CutOffNodes& nodes) : ChannelReader(core), nodes_(nodes) {}

  /// Sends an offer, and returns its ID.
  using Send = std::function<uint64_t(const list::PublicKey& to, const std::vector<Bytes>& items)>;
  Result<void> advance(const Send& send);
  uint64_t due_ms() const { return due_ms_; }  ///< Monotonic time.
  Result<void> on_receipt(const list::PublicKey& from, uint64_t id,
                          const std::vector<uint64_t>& discarded);
  /// True if some admin has received all nodes.
  bool is_complete() const;
  /// True if there are nodes to offer, and no admin has received them all within the last day.
  bool is_due() const;
  /// The monotonic time of the last receipt, or 0.
  uint64_t receipt_ms() const { return receipt_ms_; }

 private:
  struct Progress {
    uint64_t boot = 0, digest = 0;
    Bytes cursor = {}, next_cursor = {};  ///< Before and after the last offer.
    std::vector<Bytes> offered = {};
    uint64_t offer_id = 0, retry_ms = 0, interval_ms = 0;
    bool done = true;
  };

  CutOffNodes& nodes_;
  std::map<list::PublicKey, Progress> admins_;
  uint64_t due_ms_ = UINT64_MAX, receipt_ms_ = 0;
};

}  // namespace ptwop::engine
