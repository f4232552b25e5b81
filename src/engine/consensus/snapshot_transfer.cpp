#include "engine/consensus/snapshot_transfer.h"

#include <algorithm>
#include <cassert>

#include "base/limits.h"
#include "base/log.h"
#include "engine/common/databases.h"
#include "types/version_jump.h"

namespace ptwop::engine {
namespace {

/// A transfer is abandoned after this long without progress.
constexpr uint64_t kSnapshotMs = 60'000;
constexpr uint64_t kRetryMs = 1'000, kOfferAgainMs = 2'300;
constexpr size_t kChunksAtOnce = 8;
/// The value of a marker (marker_key) for a replaced state. That of a download is empty.
constexpr BytesView kReplacedMarker = "r";

}  // namespace

void SnapshotTransfer::begin(const raft::Core& core, const list::At& applied) {
  const uint64_t index = applied.position.number;
  if (recipients_.empty() || maker_ || !world_.kubo.connected || core.diverged()) return;
  made_at_ms_ = world_.now_ms();
  pending_puts_ = 0;
  if (!membership_->readable()) {
    if (const Snapshot* kept = kept_.usable(core)) maker_.emplace(core_, home_.number, *kept, true);
    return;
  }
  if (index != core.committed()) return;
  maker_.emplace(core_, home_.state,
                 Snapshot{.at = {core.log().term(index).value_or(0), index},
                          .tag = applied.position.tag,
                          .time_ms = core.log().last_time_ms(),
                          .members = core.members()});
}

void SnapshotTransfer::send(const raft::Core& core, const list::At& applied, Outgoing& out) {
  if (!maker_) return;
  const bool old = maker_->done() && maker_->snapshot().at.index < core.log().base().index;
  if (old || core.diverged() || world_.now_ms() > made_at_ms_ + kSnapshotMs) return maker_.reset();
  if (building()) {
    auto blocks = maker_->make();
    if (!blocks) return core_.break_turn(blocks.error());
    if (!blocks->empty()) {
      made_at_ms_ = world_.now_ms();
      ++pending_puts_;
      core_.outbox.put_passing(core_.number, std::move(*blocks),
                               {applied.list, applied.position.number, {}});
    }
  }
  if (!maker_->done() || pending_puts_ > 0) return;
  // Pubsub loses messages, and Raft would repeat the offer only after a hundred ticks.
  if (world_.now_ms() >= offered_ms_ + kOfferAgainMs)
    for (const auto& [id, peer] : core.peers())
      if (peer.state == raft::Core::Peer::State::snapshot && !core_.reaches(id))
        recipients_.insert(id);
  if (!recipients_.empty()) offered_ms_ = world_.now_ms();
  for (const list::PublicKey& to : std::exchange(recipients_, {})) {
    log::debug("engine", "offering a snapshot",
               {{"channel", core_.view->address}, {"index", maker_->snapshot().at.index}});
    out.emplace_back(to, 's', maker_->block());
  }
}

// --- receiving -----------------------------------------------------------------------------------

Result<void> SnapshotTransfer::load() {
  PTWOP_CHECK(kept_.load());
  const Bytes prefix = row_key(Meta::spare_state);
  return scan_prefix(world_.ports.store, Table::meta, prefix, [&](BytesView key, BytesView value) {
    interrupted_ |= value != kReplacedMarker;
    unused_.insert(read_be32(key.substr(prefix.size())));
    return true;
  });
}

void SnapshotTransfer::drop(uint32_t number) {
  for (const Table table : {Table::state, Table::index})
    turn_.txn.erase_prefix(table, channel_prefix(number));
  turn_.txn.erase(Table::meta, marker_key(number));
}

void SnapshotTransfer::install(const Taken& taken) {
  const uint32_t number = taken.number;
  assert(number != home_.state);
  const auto held = types::last_held_version(state_now());
  const bool discards = taken.fork && held && *held > *taken.fork;
  if (discards) maker_.reset();
  turn_.txn.erase(Table::meta, marker_key(number));
  const uint32_t replaced = std::exchange(home_.state, number);
  turn_.sync_with_commit();
  // `save_discarded` lists the keys of a `raft` channel. A database can only be kept whole.
  if (discards && core_.view->has(types::Feature::tables))
    return turn_.txn.put(Table::meta, kept_database_key(core_.number, replaced), home_.partition);
  turn_.txn.put(Table::meta, marker_key(replaced), Bytes(kReplacedMarker));
  unused_.insert(replaced);
}

std::set<uint32_t> SnapshotTransfer::spare_numbers() const {
  std::set<uint32_t> out = unused_;
  if (receiving()) out.insert(incoming_->number);
  return out;
}

void SnapshotTransfer::receive(Snapshot snapshot) {
  if (receiving()) return;
  cancel_up_to(UINT64_MAX);
  log::info("engine", "downloading a snapshot",
            {{"channel", core_.view->address}, {"chunks", snapshot.chunks.size()}});
  interrupted_ = false;
  const uint32_t number = world_.take_number();
  turn_.txn.put(Table::meta, marker_key(number), {});
  incoming_ = {.snapshot = std::move(snapshot), .number = number};
  incoming_->until_ms = world_.now_ms() + kSnapshotMs;
}

void SnapshotTransfer::keep(Snapshot snapshot) {
  if (incoming_) return;
  incoming_ = {.snapshot = std::move(snapshot), .is_kept = true};
  incoming_->until_ms = world_.now_ms() + kSnapshotMs;
}

void SnapshotTransfer::cancel_up_to(uint64_t index) {
  if (!incoming_ || incoming_->snapshot.at.index > index) return;
  if (receiving()) drop(incoming_->number);
  for (const ipld::Cid& cid : incoming_->requested) (void)talk_.fetched(cid);
  incoming_.reset();
}

std::optional<SnapshotTransfer::Taken> SnapshotTransfer::fetch(uint64_t applied,
                                                               bool has_diverged) {
  if (!incoming_) return std::nullopt;
  incoming_->progressed = false;
  if (world_.now_ms() > incoming_->until_ms || (receiving() && !store_next_chunk())) {
    cancel_up_to(UINT64_MAX);  // the leader will offer it again
    return std::nullopt;
  }
  if (keeping()) {
    keep_chunks();
    return std::nullopt;
  }
  request_chunks();
  if (incoming_->taken == incoming_->snapshot.chunks.size()) save_discarded(applied, has_diverged);
  if (!incoming_->comparison || !incoming_->comparison->done()) return std::nullopt;
  if (incoming_->discarded > 0)
    log::warn("engine", "the voters lack writes that this replica had; see raft.aside",
              {{"channel", core_.view->address}, {"keys", incoming_->discarded}});
  Taken taken{std::move(incoming_->snapshot), incoming_->number, incoming_->comparison->fork()};
  incoming_.reset();
  return taken;
}

/// Writes the rows of the next chunk, if it has arrived. Fails if the chunk is invalid.
Result<void> SnapshotTransfer::store_next_chunk() {
  const std::vector<ipld::Cid>& chunks = incoming_->snapshot.chunks;
  if (incoming_->taken == chunks.size()) return {};
  const auto block = incoming_->blocks.find(chunks[incoming_->taken]);
  if (block == incoming_->blocks.end()) return {};
  auto rows = rows_in(core_, block->second);
  if (!rows && rows.error().code == Code::no_read_key) return {};  // wait for the key
  if (!rows) {
    world_.refuse("void");
    return rows.error();
  }
  for (SnapshotRow& row : *rows)
    turn_.txn.put(table_of(row.space), state_key(incoming_->number, row.key), std::move(row.value));
  incoming_->blocks.erase(block);
  ++incoming_->taken;
  incoming_->progressed = true;
  return {};
}

void SnapshotTransfer::keep_chunks() {
  for (auto& [cid, chunk] : std::exchange(incoming_->blocks, {}))
    kept_.add_chunk(cid, std::move(chunk));
  const std::vector<ipld::Cid>& chunks = incoming_->snapshot.chunks;
  size_t& taken = incoming_->taken;
  while (taken < chunks.size() && kept_.has_chunk(chunks[taken])) ++taken;
  if (taken < chunks.size()) return request_chunks();
  log::info("engine", "kept a snapshot for other replicas",
            {{"channel", core_.view->address}, {"index", incoming_->snapshot.at.index}});
  kept_.replace(std::move(incoming_->snapshot));
  incoming_.reset();
}

void SnapshotTransfer::request_chunks() {
  if (world_.now_ms() < incoming_->retry_at_ms) return;
  const std::vector<ipld::Cid>& chunks = incoming_->snapshot.chunks;
  const size_t until = std::min(chunks.size(), incoming_->taken + kChunksAtOnce);
  for (size_t i = incoming_->taken; i < until; ++i) {
    const ipld::Cid& cid = chunks[i];
    if (!incoming_->blocks.contains(cid) && !incoming_->requested.contains(cid) &&
        !(keeping() && kept_.has_chunk(cid)) && talk_.fetch(cid, true)) {
      incoming_->requested.insert(cid);
      core_.get_block(cid, incoming_->snapshot.maker);
    }
  }
}

void SnapshotTransfer::on_block(const ipld::Cid& cid, const Result<Bytes>& block) {
  (void)talk_.fetched(cid);
  incoming_->requested.erase(cid);
  const uint64_t now = world_.now_ms();
  if (!block) {
    incoming_->retry_at_ms = now + kRetryMs;
    return;
  }
  incoming_->until_ms = now + kSnapshotMs;
  incoming_->blocks[cid] = *block;
}

/// Saves some more of the local writes that the downloaded state lacks, for `raft.aside`. Starts
/// over if the local state has changed.
void SnapshotTransfer::save_discarded(uint64_t applied, bool has_diverged) {
  const ChannelState next(turn_.txn, incoming_->number);
  if (std::exchange(incoming_->compared_at, applied) != applied || !incoming_->comparison) {
    const auto fork = find_fork(state_now(), next, has_diverged);
    if (!fork) return core_.break_turn(fork.error());
    incoming_->comparison.emplace(*fork);
    incoming_->discarded = 0;
  }
  const auto discarded = incoming_->comparison->advance(state_now(), next);
  if (!discarded) return core_.break_turn(discarded.error());
  for (const auto& [key, entry] : *discarded)
    turn_.txn.put(Table::meta, row_key(Meta::discarded_write, key), entry);
  incoming_->discarded += discarded->size();
  incoming_->progressed = true;
  incoming_->until_ms = world_.now_ms() + kSnapshotMs;
}

Result<DiscardedWrites> SnapshotTransfer::discarded_writes(const std::string& after,
                                                           size_t limit) const {
  DiscardedWrites out;
  size_t bytes = 0;
  Result<void> damage;
  const Bytes prefix = row_key(Meta::discarded_write);
  PTWOP_CHECK(world_.ports.store.scan(Table::meta, prefix + after, after_prefix(prefix), false,
                                      [&](BytesView row, BytesView stored) {
                                        std::string key(row.substr(prefix.size()));
                                        if (key.empty() || key == after) return true;
                                        bytes += stored.size();
                                        out.more = out.entries.size() == limit ||
                                                   (bytes > limits::kPageBytesMax && limit > 1);
                                        if (out.more) return false;
                                        std::optional<Bytes> value;
                                        if (!stored.empty()) {
                                          const auto entry = types::versioned_value_from(stored);
                                          if (!entry) damage = entry.error();
                                          if (!damage) return false;
                                          value = entry->value;
                                        }
                                        out.entries.emplace_back(std::move(key), std::move(value));
                                        return true;
                                      }));
  if (!damage) return damage.error();
  return out;
}

}  // namespace ptwop::engine
