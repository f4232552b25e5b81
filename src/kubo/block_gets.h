// Fetches blocks through Kubo, many at once, and checks each against its hash.
//
// Kubo returns a block only when it is complete, and discards the received part if the request
// ends. So a request does not time out while Kubo's bitswap traffic shows that data is arriving.
#pragma once
#include <deque>
#include <functional>
#include <optional>
#include <unordered_map>

#include "ipld/cid.h"
#include "kubo/api.h"
#include "kubo/retry.h"

namespace ptwop::kubo {

/// A block/get that Kubo ends after `timeout_ms`. With `offline`, Kubo does not ask the network.
Call block_get(const ipld::Cid& cid, uint64_t timeout_ms, bool offline);
/// True if Kubo has returned data that is not this block.
bool is_other(const ipld::Cid& cid, const Result<Bytes>& body);

class BlockGets {
 public:
  struct Hooks {
    std::function<void(const ipld::Cid& cid, Result<Bytes> block)> on_block;
    std::function<void()> on_wrong_data;
    std::function<void()> on_progress;
  };
  /// A request fails after `timeout_ms` without progress.
  BlockGets(boost::asio::io_context& loop, Api& api, uint64_t timeout_ms, Hooks hooks)
      : api_(api), timeout_ms_(timeout_ms), hooks_(std::move(hooks)), timer_(loop, 0, 0) {}

  /// Returns false if too many are waiting. `on_block` is then not called.
  bool add(const ipld::Cid& cid);
  void fail_all();

 private:
  struct Get {
    ipld::Cid cid;
    uint64_t started_ms = 0;
  };
  void send_next();
  void on_response(net::HttpClient::Id id, const ipld::Cid& cid, Result<Bytes> body);
  void watch();
  void measure();
  void on_measured(std::optional<uint64_t> bytes);

  Api& api_;
  const uint64_t timeout_ms_;
  Hooks hooks_;
  Retry timer_;
  std::deque<ipld::Cid> waiting_;
  std::unordered_map<net::HttpClient::Id, Get> in_flight_;
  bool watching_ = false;
  std::optional<uint64_t> received_bytes_;  ///< Kubo's total at the last measurement.
  uint64_t progress_ms_ = 0;
  uint64_t block_ms_ = 0;  ///< When a block last arrived, or watching began.
};

}  // namespace ptwop::kubo
