// Stores blocks in Kubo, many in one request.
#pragma once
#include <deque>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "engine/common/ports.h"
#include "kubo/api.h"

namespace ptwop::kubo {

/// One request at a time; whatever came meanwhile makes up the next.
class BlockPuts {
 public:
  using Told = std::function<void(uint64_t ticket, bool ok)>;
  BlockPuts(Api& api, Told told, std::function<void()> refused)
      : api_(api), told_(std::move(told)), refused_(std::move(refused)) {}

  /// False when a block is too large or there is no room: then nothing is told.
  bool add(uint64_t ticket, std::vector<engine::Block> blocks) {
    size_t bytes = 0;
    for (const auto& block : blocks) {
      if (block.bytes.size() > kBlockBytesMax) return false;
      bytes += block.bytes.size();
    }
    if (waiting_bytes_ + bytes > kWaitingBytesMax) return false;
    waiting_bytes_ += bytes;
    auto job = std::make_shared<Job>(Job{ticket, blocks.size()});
    for (auto& block : blocks) waiting_.push_back({job, std::move(block)});
    if (!in_flight_) send_next();
    return true;
  }

  void fail_all() {
    if (in_flight_) api_.cancel(std::exchange(in_flight_, 0));
    auto jobs = std::exchange(sent_jobs_, {});
    sent_.clear();
    for (auto& item : std::exchange(waiting_, {})) jobs.push_back(std::move(item.job));
    waiting_bytes_ = 0;
    settle(jobs, false);
  }

 private:
  static constexpr size_t kRequestBytesMax = 4 << 20;
  static constexpr size_t kRequestBlocksMax = 512;
  static constexpr size_t kWaitingBytesMax = 64 << 20;
  static constexpr uint64_t kPutTimeoutMs = 30'000;

  /// A call of add(); told when none of its blocks is left.
  struct Job {
    uint64_t ticket;
    size_t left;
    bool ok = true;
  };
  struct Item {
    std::shared_ptr<Job> job;
    engine::Block block;
  };

  void send_next() {
    Call call{.path = "block/put?cid-codec=dag-cbor&mhtype=sha2-256", .timeout_ms = kPutTimeoutMs};
    size_t bytes = 0;
    while (!waiting_.empty() && sent_.size() < kRequestBlocksMax) {
      Item& item = waiting_.front();
      bytes += item.block.bytes.size();
      if (!sent_.empty() && bytes > kRequestBytesMax) break;
      waiting_bytes_ -= item.block.bytes.size();
      call.parts.push_back({"data", std::move(item.block.bytes)});
      sent_.push_back({item.block.cid, {}});
      sent_jobs_.push_back(std::move(item.job));
      waiting_.pop_front();
    }
    if (sent_.empty()) return;
    call.body_bytes_max = sent_.size() * 256;
    in_flight_ = api_.start(std::move(call), std::bind_front(&BlockPuts::on_answer, this));
  }

  void on_answer(const Result<Bytes>& body) {
    in_flight_ = 0;
    const auto checked = body ? check_stored(*body, sent_) : Result<void>(body.error());
    if (body && !checked) refused_();
    const auto jobs = std::exchange(sent_jobs_, {});
    sent_.clear();
    send_next();
    settle(jobs, checked.ok());
  }

  void settle(const std::vector<std::shared_ptr<Job>>& jobs, bool ok) {
    for (const auto& job : jobs) {
      job->ok = job->ok && ok;
      if (--job->left == 0) told_(job->ticket, job->ok);
    }
  }

  Api& api_;
  Told told_;
  std::function<void()> refused_;  ///< Kubo stored something else than was sent.
  std::deque<Item> waiting_;
  size_t waiting_bytes_ = 0;
  net::HttpClient::Id in_flight_ = 0;
  std::vector<std::shared_ptr<Job>> sent_jobs_;  ///< One for each block in flight.
  std::vector<engine::Block> sent_;              ///< Their CIDs; the bytes are with the request.
};

}  // namespace ptwop::kubo
