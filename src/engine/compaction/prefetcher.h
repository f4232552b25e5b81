// Nodes of lists that are compacted, read and opened on another thread before the engine needs
// them: most of what that costs. One list at a time.
#pragma once
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "engine/channel/applier.h"
#include "engine/channel/source.h"
#include "engine/compaction/throttle.h"

namespace ptwop::engine {

class Prefetcher : ChannelPart {
 public:
  enum class Order : uint8_t { oldest_first, newest_first };
  /// For each operation of a node what CrdtType::superseded_by says.
  using Replacements = std::vector<std::optional<types::OpId>>;
  struct Read {
    list::Node node;
    Applier::Opened opened;  ///< If nothing about it is out of the ordinary; else the engine looks.
    std::optional<Replacements> weighed;  ///< By `begin`'s.
  };
  /// Finds that out, on the other thread.
  using Scan =
      std::function<void(const std::shared_ptr<const StoreReader>& now, std::vector<Read>&)>;

  Prefetcher(ChannelCore& core, const Throttle& pace, Order order)
      : ChannelPart(core), pace_(pace), order_(order) {}
  /// Some nodes from that one on, until the next call. None: they are being read, and the turn
  /// is in no hurry.
  Result<std::span<Read>> from(const list::ListId& list, uint64_t number);
  /// Another list follows.
  void begin(Scan weigh) {
    stop();
    weigh_ = std::move(weigh);
  }
  /// No more of that list is needed, or it may have other nodes from now on.
  void stop() {
    now_ = next_ = nullptr;
    weigh_ = nullptr;
  }

 private:
  struct Batch {
    list::ListId list;
    uint64_t first = 0;
    std::vector<Read> nodes;
    std::atomic<bool> ready = false;
    std::function<void(Batch&)> fill;
    /// On whichever thread comes first.
    void make_ready(std::mutex& reading);
  };
  std::shared_ptr<Batch> read(const list::ListId& list, uint64_t first);
  uint64_t place(const Batch& batch, uint64_t number) const {
    return order_ == Order::oldest_first ? number - batch.first : batch.first - number;
  }

  const Throttle& pace_;
  const Order order_;
  std::shared_ptr<Batch> now_, next_;
  std::shared_ptr<const Epochs> epochs_;
  Scan weigh_;
  /// One batch at a time: `weigh_` remembers.
  const std::shared_ptr<std::mutex> reading_ = std::make_shared<std::mutex>();
};

}  // namespace ptwop::engine
