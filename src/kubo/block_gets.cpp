#include "kubo/block_gets.h"

#include <memory>
#include <utility>
#include <vector>

#include "kubo/wire.h"

namespace ptwop::kubo {
namespace {

constexpr size_t kGetsInFlightMax = 32, kGetsWaitingMax = 100'000;
constexpr uint64_t kGetMsMax = 3'600'000, kMeasurementsPerTimeout = 5;
/// Traffic counts as progress from 100 kbit/s, for as long as the largest block takes at that rate.
/// Without these bounds, other users of a busy Kubo could keep a hopeless request alive.
constexpr uint64_t kProgressBytesPerMs = 12, kOneBlockMs = 90'000;

}  // namespace

Call block_get(const ipld::Cid& cid, uint64_t timeout_ms, bool offline) {
  return {.path = "block/get?arg=" + cid.text() + (offline ? "&offline=true" : ""),
          .timeout_ms = timeout_ms,
          .tells_timeout = true,
          .body_bytes_max = kBlockBytesMax};
}

bool is_other(const ipld::Cid& cid, const Result<Bytes>& body) {
  return body ? ipld::Cid::of(*body) != cid : body.error().code == Code::too_large;
}

bool BlockGets::add(const ipld::Cid& cid) {
  if (waiting_.size() >= kGetsWaitingMax) return false;
  waiting_.push_back(cid);
  send_next();
  if (std::exchange(watching_, true)) return true;
  block_ms_ = steady_ms();
  received_bytes_.reset();
  watch();
  return true;
}

void BlockGets::send_next() {
  while (!waiting_.empty() && in_flight_.size() < kGetsInFlightMax) {
    const ipld::Cid cid = waiting_.front();
    waiting_.pop_front();
    auto id = std::make_shared<net::HttpClient::Id>(0);
    *id = api_.start(block_get(cid, kGetMsMax, false), [this, id, cid](Result<Bytes> body) {
      on_response(*id, cid, std::move(body));
    });
    in_flight_.emplace(*id, Get{cid, steady_ms()});
  }
}

void BlockGets::on_response(net::HttpClient::Id id, const ipld::Cid& cid, Result<Bytes> body) {
  in_flight_.erase(id);
  send_next();
  if (is_other(cid, body)) {
    hooks_.on_wrong_data();
    body = fail(Code::kubo_refused, "Kubo returned data that does not match block " + cid.text());
  }
  if (body) block_ms_ = steady_ms();
  hooks_.on_block(cid, std::move(body));
}

void BlockGets::watch() {
  timer_.after(timeout_ms_ / kMeasurementsPerTimeout, [this] { measure(); });
}

void BlockGets::measure() {
  watching_ = !in_flight_.empty();
  if (!watching_) return;
  api_.start(
      {.path = "stats/bw?proto=/ipfs/bitswap/1.2.0", .timeout_ms = timeout_ms_, .optional = true},
      [this](const Result<Bytes>& body) {
        on_measured(body ? parse_received_bytes(*body) : std::nullopt);
      });
}

void BlockGets::on_measured(std::optional<uint64_t> bytes) {
  const uint64_t now = steady_ms();
  const uint64_t least = kProgressBytesPerMs * timeout_ms_ / kMeasurementsPerTimeout;
  const auto before = std::exchange(received_bytes_, bytes);
  if (bytes && before && *bytes >= *before + least && now < block_ms_ + kOneBlockMs) {
    progress_ms_ = now;
    hooks_.on_progress();
  }
  std::vector<std::pair<net::HttpClient::Id, ipld::Cid>> late;
  for (const auto& [id, get] : in_flight_)
    if (now >= std::max(get.started_ms, progress_ms_) + timeout_ms_) late.emplace_back(id, get.cid);
  for (const auto& [id, cid] : late) {
    api_.cancel(id);
    on_response(id, cid, fail(Code::timed_out, "no peer has supplied block " + cid.text()));
  }
  watch();
}

void BlockGets::fail_all() {
  std::vector<ipld::Cid> cids;
  for (auto& [id, get] : std::exchange(in_flight_, {})) {
    api_.cancel(id);
    cids.push_back(get.cid);
  }
  for (auto& cid : std::exchange(waiting_, {})) cids.push_back(cid);
  for (auto& cid : cids)
    hooks_.on_block(cid, fail(Code::kubo_offline, "the connection to Kubo was lost"));
}

}  // namespace ptwop::kubo
