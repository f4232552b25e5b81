#include "engine/blocks/pins.h"

#include <algorithm>

#include "base/log.h"
#include "base/mutant.h"
#include "engine/common/channel_results.h"
#include "engine/common/records.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kChangeMs = 5'000;
/// Each change writes all links again, so the pause grows by kChangeMs for this many roots.
constexpr size_t kRootsPerPause = 2'000;
constexpr uint64_t kPinAgainMs = 1'000;
constexpr unsigned kPinBackoffMax = 6;
constexpr size_t kOldMax = 16;
constexpr size_t kOwnerBytes = 16;

Block pin_block(const access::Identity& me, const ipld::Cid& manifest,
                const std::vector<ipld::Cid>& roots) {
  const access::Secret derived = me.derive("pin", manifest.bytes());
  const BytesView owner = BytesView(derived).substr(0, kOwnerBytes);
  ipld::CborWriter w;
  w.map(6).key("kind").text("pin").key("owner").bytes(owner).key("roots").array(roots.size());
  for (const ipld::Cid& root : roots) w.link(root);
  w.key("channel").bytes(manifest.bytes()).key("version").unsigned_integer(1);
  w.key("manifest").link(manifest);
  Bytes bytes = w.take();
  return {ipld::Cid::of(bytes), std::move(bytes)};
}

/// The blocks that may be pinned, the newest last.
Result<std::vector<ipld::Cid>> read_record(BytesView record) {
  ipld::CborReader r(record);
  std::vector<ipld::Cid> pins = r.array_of(SIZE_MAX, list::read_cid);
  PTWOP_CHECK(r.finish("pin record", Code::corrupt));
  return pins;
}

}  // namespace

Result<PinBlock> read_pin_block(BytesView block) {
  ipld::CborReader r(block);
  PinBlock pin;
  r.map(6);
  if (r.expect_key("kind").text() != "pin") r.fail();
  (void)r.expect_key("owner").bytes(kOwnerBytes);
  pin.roots = r.expect_key("roots").array_of(SIZE_MAX, [](auto& in) { return in.cid(); });
  (void)r.expect_key("channel").bytes();
  if (r.expect_key("version").unsigned_integer() != 1) r.fail();
  pin.manifest = r.expect_key("manifest").cid();
  PTWOP_CHECK(r.finish("pin"));
  return pin;
}

Result<ipld::Cid> stored_pin(const StateStore& store, uint32_t channel) {
  PTWOP_TRY(const auto bytes, store.get(Table::meta, meta_key(Meta::pins, channel)));
  if (!bytes) return ipld::Cid{};
  PTWOP_TRY(const auto pins, read_record(*bytes));
  return pins.empty() ? ipld::Cid{} : pins.back();
}

Bytes encode_pins(const std::vector<ipld::Cid>& pins) {
  ipld::CborWriter w;
  w.array(pins.size());
  for (const ipld::Cid& cid : pins) w.bytes(cid.bytes());
  return w.take();
}

Result<std::multimap<ipld::Cid, Block>> find_own_pins(BlockView& kubo, const access::Identity& me) {
  std::multimap<ipld::Cid, Block> own;
  PTWOP_TRY(const auto pins, kubo.pins());
  for (const ipld::Cid& cid : pins) {
    PTWOP_TRY(const auto blocks, kubo.blocks({cid}, false));
    const auto pin = read_pin_block(blocks[0] ? *blocks[0] : Bytes());
    if (!pin) continue;
    if (Block block = pin_block(me, pin->manifest, pin->roots); block.cid == cid)
      own.emplace(pin->manifest, std::move(block));
  }
  return own;
}

Result<void> Pins::open() {
  pins_.clear();
  puts_.clear();
  wished_.clear();
  by_due_.clear();
  left_.clear();
  prepared_.clear();
  return scan_meta(world_.ports.store, Meta::pins, [this](BytesView key, BytesView value) {
    auto stored = read_record(value);
    if (!stored || key.size() != 5) return true;
    Pin& pin = pins_[read_be32(key.substr(1))];
    if (stored->empty()) return true;
    pin.next = stored->back();
    stored->pop_back();
    pin.old = std::move(*stored);
    return true;
  });
}

void Pins::wish(uint32_t channel) {
  const Pin& pin = pins_[channel];
  wish_at(channel, std::max(world_.now_ms(), pin.next_change_ms));
}

void Pins::again(uint32_t channel, bool at_once) {
  pins_[channel].done = false;
  if (at_once) wish(channel);
}

std::vector<uint32_t> Pins::due() const {
  std::vector<uint32_t> out;
  if (!world_.kubo.connected || world_.now_ms() < paused_until_ms_) return out;
  for (const auto& [at_ms, channel] : by_due_) {
    if (at_ms > world_.now_ms()) break;
    if (!pins_.at(channel).under_way) out.push_back(channel);
  }
  return out;
}

uint64_t Pins::due_ms() const {
  uint64_t at = UINT64_MAX;
  if (!world_.kubo.connected) return at;
  const auto first = std::ranges::find_if(
      by_due_, [this](const auto& item) { return !pins_.at(item.second).under_way; });
  if (first != by_due_.end()) at = first->first;
  if (!left_.empty()) at = world_.now_ms();
  return std::max(at, paused_until_ms_);
}

size_t Pins::count() const {
  return wished_.size() + left_.size() +
         static_cast<size_t>(std::count_if(pins_.begin(), pins_.end(), [this](const auto& item) {
           return item.second.under_way && !wished_.contains(item.first);
         }));
}

void Pins::record(uint32_t channel, const Pin& pin) {
  std::vector<ipld::Cid> all = pin.old;
  all.push_back(pin.next);
  world_.turn.txn.put(Table::meta, meta_key(Meta::pins, channel), encode_pins(all));
}

void Pins::drop(const ipld::Cid& cid) {
  world_.ports.blocks.unpin(cid);
  replaced_.add(cid);
}

void Pins::prepare(uint32_t channel, const ipld::Cid& manifest, BytesView manifest_block,
                   const std::vector<ipld::Cid>& roots) {
  Pin& pin = pins_[channel];
  drop_wish(channel);
  Block block = pin_block(world_.me, manifest, roots);
  if (block.cid == pin.next && pin.done) return;
  // The block is still recorded, so that verification finds the channel unpinned.
  const bool is_too_large = roots.size() > kPinnedListsMax;
  if (is_too_large && !pin.is_too_large)
    log::warn("engine", "a channel has more lists than its pin can hold; run ptwopctl doctor",
              {{"channel", manifest.text()}, {"lists", roots.size()}});
  pin.is_too_large = is_too_large;
  if (replaced_.leaving(block.cid)) return wish_at(channel, world_.now_ms() + kPinAgainMs);
  replaced_.keep(block.cid);
  replaced_.keep(manifest);
  if (block.cid != pin.next) {
    if (pin.next) pin.old.push_back(pin.next);
    std::erase(pin.old, block.cid);  // it is what it was before
    if (pin.old.size() > kOldMax) {  // the first is the one that is surely pinned
      drop(pin.old[1]);
      pin.old.erase(pin.old.begin() + 1);
    }
    pin.next = block.cid;
    record(channel, pin);
    if (!PTWOP_MUTANT(pin_unrecorded)) world_.turn.sync_before_sending();  // before Kubo pins it
  }
  pin.done = false;
  pin.next_change_ms = world_.now_ms() + kChangeMs * (1 + roots.size() / kRootsPerPause);
  if (is_too_large) return;  // The last pin stays until the roots change again.
  pin.under_way = true;
  std::vector<Block>& blocks = prepared_[channel];
  blocks.push_back({manifest, Bytes(manifest_block)});
  blocks.push_back(std::move(block));
}

void Pins::send() {
  for (auto& [channel, blocks] : std::exchange(prepared_, {})) {
    const uint64_t ticket = ++world_.tickets;
    puts_[ticket] = channel;
    world_.ports.blocks.put(ticket, std::move(blocks));
  }
}

void Pins::cancel() {
  paused_until_ms_ = world_.now_ms() + kPinAgainMs;
  for (const auto& [channel, blocks] : std::exchange(prepared_, {}))
    fail(channel, pins_.at(channel));
}

void Pins::on_stored(uint64_t ticket, bool ok) {
  const auto put = puts_.extract(ticket);
  if (!put) return;
  const auto found = pins_.find(put.mapped());
  if (found == pins_.end() || !found->second.under_way) return;
  Pin& pin = found->second;
  if (ok)  // from the one that is surely pinned: Kubo looks only at what differs
    return world_.ports.blocks.pin(
        pin.old.empty() || PTWOP_MUTANT(old_pin_stays) ? ipld::Cid{} : pin.old.front(), pin.next);
  fail(found->first, pin);
}

void Pins::fail(uint32_t channel, Pin& pin) {
  pin.under_way = false;
  wish_at(channel, world_.now_ms() + (kPinAgainMs << std::min(pin.failures++, kPinBackoffMax)));
}

std::optional<uint32_t> Pins::on_pinned(const ipld::Cid& cid, bool ok) {
  // Kubo is away and would not hear what to release; it is pinned once more when it is back.
  if (!world_.kubo.connected) return std::nullopt;
  for (auto& [channel, pin] : pins_) {
    if (pin.next != cid || !pin.under_way) continue;
    if (!ok) {
      fail(channel, pin);
      if (pin.failures < 2) return std::nullopt;  // it may have been Kubo's mood
      return channel;
    }
    pin.under_way = false;
    pin.done = true;
    pin.failures = 0;
    if (pin.old.empty()) return std::nullopt;
    replaced_.add(pin.old.front());  // released by the change itself
    for (size_t i = 1; i < pin.old.size(); ++i) drop(pin.old[i]);
    pin.old.clear();
    record(channel, pin);
    return std::nullopt;
  }
  return std::nullopt;
}

void Pins::release(uint32_t channel) {
  const auto it = pins_.find(channel);
  if (it == pins_.end()) return;
  it->second.under_way = false;
  left_.insert(channel);
  prepared_.erase(channel);
  drop_wish(channel);
}

void Pins::release_left() {
  if (!world_.kubo.connected || world_.now_ms() < paused_until_ms_) return;
  for (const uint32_t channel : std::exchange(left_, {})) {
    const Pin& pin = pins_.at(channel);
    for (const ipld::Cid& cid : pin.old) drop(cid);
    if (pin.next) drop(pin.next);
    world_.turn.txn.erase(Table::meta, meta_key(Meta::pins, channel));
    drop_wish(channel);
    pins_.erase(channel);
  }
}

void Pins::on_online() {
  puts_.clear();
  prepared_.clear();
  for (auto& [channel, pin] : pins_) {
    pin.done = pin.under_way = false;
    if (left_.contains(channel)) continue;
    drop_wish(channel);
    wish_at(channel, world_.now_ms());
  }
}

}  // namespace ptwop::engine
