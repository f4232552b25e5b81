// What the engine needs of the world. Infrastructure implements these; the simulator does too.
// The engine is driven by one thread; it calls the ports on that thread and none of them calls back
// into it: outcomes come in later through Engine's on_… functions.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/for_each.h"
#include "base/result.h"
#include "ipld/cid.h"
#include "list/position.h"

namespace ptwop::engine {

/// RocksDB's column families.
enum class Table : uint8_t { nodes, state, index, meta, outbox };
inline constexpr size_t kTables = 5;

/// `memory` never touches a disk: it answers `overloaded` when the data is not in memory (ask again
/// with `any`).
enum class ReadMode : uint8_t { any, memory };

struct Change {
  enum class Kind : uint8_t { put, erase, erase_prefix };
  Kind kind = Kind::put;
  Table table = Table::meta;
  Bytes key;
  Bytes value;
};
/// Applied in order, all or nothing.
using Changes = std::vector<Change>;

/// Selects the rows that a scan leaves out: those whose value is deleted or expired at `now_ms`.
struct Omit {
  uint64_t now_ms = 0;
  /// Returns the time from which a row is gone (types::Type::gone_ms). All scans of a row must use
  /// the same function, because the store remembers its results.
  std::function<uint64_t(BytesView value)> gone_ms;
  /// May be polled during a long run of omitted rows. If true, the scan fails with timed_out.
  std::function<bool()> cancelled = nullptr;
};

/// An ordered map from bytes to bytes for each table. Safe from any thread, also beside a commit.
class StoreReader {
 public:
  using Visit = std::function<bool(BytesView key, BytesView value)>;
  virtual ~StoreReader() = default;
  virtual Result<std::optional<Bytes>> get(Table table, BytesView key,
                                           ReadMode mode = ReadMode::any) const = 0;
  /// One consistent view: keys in [from, until) (`until` empty: no upper end), in order or
  /// backwards; stops when `visit` returns false.
  virtual Result<void> scan(Table table, BytesView from, BytesView until, bool reverse,
                            const Visit& visit) const = 0;
  /// Like `scan`, without the rows that `omit` selects. A store may skip them without reading them.
  virtual Result<void> scan_omitting(Table table, BytesView from, BytesView until, bool reverse,
                                     const Omit& omit, const Visit& visit) const {
    return scan(table, from, until, reverse, [&](BytesView key, BytesView value) {
      return omit.gone_ms(value) <= omit.now_ms || visit(key, value);
    });
  }
};

class StateStore : public StoreReader {
 public:
  /// All that is committed now, whatever is committed later. Not to be kept: meanwhile nothing that
  /// it shows can go from the disk. Whoever drives a store alone may take the store itself.
  virtual std::shared_ptr<const StoreReader> as_now() const {
    return {std::shared_ptr<void>(), this};
  }
  /// About how much of the disk those rows take.
  virtual uint64_t bytes_in(Table table, BytesView from, BytesView until) const {
    uint64_t sum = 0;
    (void)scan(table, from, until, false, [&](BytesView key, BytesView value) {
      sum += key.size() + value.size();
      return true;
    });
    return sum;
  }
  /// Much was erased or replaced of the keys that begin so: its space should come back soon, also
  /// if nothing is written near them any more.
  virtual void reclaim(Table, BytesView /*prefix*/) {}
  /// One atomic batch. With `sync` it is durable when this returns. Errors: disk_full, corrupt,
  /// internal; then nothing of it is visible, now or after a restart, and perhaps nothing of the
  /// one before, if that was not durable: it may have failed meanwhile.
  virtual Result<void> commit(Changes changes, bool sync) = 0;
  /// Makes every earlier commit durable.
  virtual Result<void> sync() = 0;
  /// Returns the error with which a small commit would fail now, without writing anything.
  virtual Result<void> check_writable() { return {}; }
};

/// Kubo's pubsub, one topic a channel. A hint, never the truth: messages may be lost, doubled,
/// late.
class Gossip {
 public:
  virtual ~Gossip() = default;
  virtual void subscribe(const ipld::Cid& channel) = 0;
  virtual void unsubscribe(const ipld::Cid& channel) = 0;
  /// Outcome: Engine::on_published. At most 1 MiB minus what multibase and HTTP add: see
  /// limits::kMessageBytesMax.
  virtual void publish(const ipld::Cid& channel, Bytes message) = 0;
};

struct Block {
  ipld::Cid cid;
  Bytes bytes;
};

/// Kubo's blocks.
class BlockStore {
 public:
  virtual ~BlockStore() = default;
  /// Outcome: Engine::on_stored with the same ticket, once for each call.
  virtual void put(uint64_t ticket, std::vector<Block> blocks) = 0;
  /// Outcome: Engine::on_block, once for each call, with the bytes that the CID stands for, which
  /// is checked here, or an error. Looks on the network; bounded in time.
  virtual void get(const ipld::Cid& cid) = 0;
  /// Pins `next` recursively, then releases `last` (none: an empty Cid): at every moment one of
  /// them is pinned, also where it fails. Outcome: Engine::on_pinned with `next`, unless Kubo goes
  /// away meanwhile.
  virtual void pin(const ipld::Cid& last, const ipld::Cid& next) = 0;
  virtual void unpin(const ipld::Cid& cid) = 0;
  /// Removes blocks that nothing of ours links, but for those that somebody else holds. Outcome:
  /// Engine::on_removed with what is there no more, unless Kubo goes away meanwhile. One call at a
  /// time.
  virtual void remove(std::vector<ipld::Cid> cids) = 0;
};

/// What Kubo has, for who looks through it. Each call waits for Kubo, so neither on the loop's nor
/// on the engine's thread. Errors: kubo_offline, timed_out, not_permitted, shutting_down.
class BlockView {
 public:
  virtual ~BlockView() = default;
  /// In the order asked: blocks that Kubo has itself, or, with `fetch`, finds elsewhere in time. In
  /// the place of a block: not_found, or corrupt (Kubo gives other bytes than the CID's). All of
  /// them are asked for at once: the caller bounds their number.
  virtual Result<std::vector<Result<Bytes>>> blocks(const std::vector<ipld::Cid>& cids,
                                                    bool fetch) = 0;
  /// Whether it is pinned recursively.
  virtual Result<bool> pinned(const ipld::Cid& cid) = 0;
  /// Returns the DAG-CBOR blocks that are pinned recursively.
  virtual Result<std::vector<ipld::Cid>> pins() = 0;
};

/// Where a replica's daemon is: its identity, and what its Kubo is called.
struct PeerAddress {
  list::PublicKey identity;
  std::string peer;     ///< Kubo's peer id.
  std::string address;  ///< A multiaddr that once led to it; may be empty.
};

/// Authenticated, encrypted streams to other replicas' daemons, one to each: the second lane beside
/// pubsub. In order, at most once; whoever cannot be reached any more is told by
/// Engine::on_peer(…, false), and what had not left by then by on_sent(…, false).
class PeerStream {
 public:
  virtual ~PeerStream() = default;
  /// Who is to be reached, the most wanted first; replaces what was wanted before.
  virtual void want(std::vector<PeerAddress> peers) = 0;
  /// Channels whose members may find us by the channel's address alone, and those of them whose
  /// members we look for in the same way; replaces what was said before.
  virtual void meet(std::vector<ipld::Cid> channels, std::vector<ipld::Cid> sought) = 0;
  /// Outcome: Engine::on_sent with the same ticket, once for each call: it left this process, or
  /// never will. Ticket 0: nobody wants to know. Urgent messages overtake others.
  virtual void send(const list::PublicKey& to, uint64_t ticket, Bytes message, bool urgent) = 0;
  /// Ends the stream to it.
  virtual void drop(const list::PublicKey& peer) = 0;
};

/// Where a Kubo node can be reached.
struct Contact {
  std::string peer;                    ///< Its peer ID.
  std::vector<std::string> addresses;  ///< Multiaddrs that end with "/p2p/<peer>". May be empty.
  bool operator==(const Contact&) const = default;
};

/// Kubo's connections to the Kubo nodes of other members.
class Connections {
 public:
  virtual ~Connections() = default;
  /// Keeps a few of `contacts` connected, preferring the first ones. With `search`, also announces
  /// the channel to the DHT, and searches there while none is connected. Replaces the previous call
  /// for this channel.
  virtual void keep(const ipld::Cid& channel, std::vector<Contact> contacts, bool search) = 0;
};

/// The blocks that Kubo has without asking the network.
class LocalBlocks {
 public:
  virtual ~LocalBlocks() = default;
  /// Outcome: Engine::on_local_block, once for each call.
  virtual void read(const ipld::Cid& cid) = 0;
};

struct KuboState {
  bool connected = false;
  bool pubsub = false;
  bool alone = false;  ///< It has no connection to any other.
};

struct IncomingRequest;

inline constexpr uint64_t kTrustClockAfterMsDefault = 86'400'000;

/// The size of one share of a turn's budget (turn/budget.h).
struct ShareSize {
  uint64_t steps = 32'768;
  uint64_t ms = 5;
};
/// A job pauses once its part of the turn has taken this many shares.
inline constexpr uint64_t kSharesUntilPause = 3;

struct Ports {
  StateStore& store;
  Gossip& gossip;
  BlockStore& blocks;
  Clock& clock;
  Entropy& entropy;
  PeerStream* streams = nullptr;  ///< None: there is pubsub only.
  /// Runs what answers all requests of a turn, so that the answers can be handed over at once.
  std::function<void(const std::function<void()>& answering)> together =
      [](const std::function<void()>& answering) { answering(); };
  /// A member's daemon asks something (forwarding.h): returns at once, and Engine::answer follows.
  /// None: nobody is answered here.
  std::function<void(const IncomingRequest&)> called = nullptr;
  /// Identifies the clock behind `clock.mono_ms()`. Readings of different processes are comparable
  /// if their ids are equal and not empty.
  Bytes clock_id = {};
  /// The uptime that confirms a jump of `clock.wall_ms()` (turn/trusted_clock.h). 0: trust at once.
  uint64_t trust_clock_after_ms = kTrustClockAfterMsDefault;
  Connections* connections = nullptr;   ///< Null: no addresses are exchanged or dialled.
  LocalBlocks* local_blocks = nullptr;  ///< Null: blocks travel by bitswap only.
  /// Verifies many signatures at once. The results do not depend on the number of threads.
  ForEach for_each = for_each_in_order;
  bool has_kubo = true;  ///< False if Kubo is disabled, so that no member can ever respond.
  ShareSize share = {};
  /// Returns the free space on the store's disk.
  std::function<uint64_t()> free_bytes = [] { return UINT64_MAX; };
};

}  // namespace ptwop::engine
