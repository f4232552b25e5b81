// A request to a SQL database, and the services that this module needs to run it.
#pragma once
#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/client_probe.h"
#include "base/clock.h"
#include "engine/common/consensus_results.h"
#include "engine/common/directory.h"

namespace ptwop::engine {
class Engine;
}

namespace ptwop::sqldb {

class Conversation;

/// Keeps a partition's AdvisoryLock while a copy exists.
using LockClaim = std::shared_ptr<const void>;
/// Keeps one of the CursorPlaces while a copy exists.
using CursorPlace = std::shared_ptr<const void>;

/// The random bytes in the ID of an interactive transaction, which is in hexadecimal.
inline constexpr size_t kTxBytes = 16;

/// Whether a proposal or read barrier failed only because no quorum responded in time.
inline bool is_timeout(const Error& error) {
  return error.code == Code::no_majority || error.code == Code::outcome_unknown;
}

/// In the `data` of a timed_out error: the task was still waiting for other transactions.
inline constexpr std::string_view kLockedData = R"("locked":true)";

/// The client that may read a cursor. Each kind has its own limit on open cursors.
struct CursorOwner {
  enum class Kind : uint8_t { socket, token, daemon };
  static constexpr size_t kKinds = 3;
  Kind kind = Kind::socket;
  std::string name;  ///< Identifies the access token or the daemon.
  auto operator<=>(const CursorOwner&) const = default;
};

/// One client request to one partition.
struct SqlTask {
  /// - `query`: runs one read-only statement.
  /// - `exec`: runs statements, in the transaction `tx` or else in one of their own.
  /// - `migrate`: brings the partition to the channel's latest schema version.
  /// - `begin`, `commit`, `rollback`: control an interactive transaction, which spans calls.
  /// - `recall`: looks up the outcome of an earlier commit of `tx`. not_found means that it never
  /// commits.
  enum class Kind : uint8_t { query, exec, migrate, begin, commit, rollback, recall };
  Kind kind = Kind::exec;
  std::string tx;  ///< The interactive transaction's ID, or empty. `begin` generates it.
  engine::ChannelRef channel;  ///< May be null if `tx` is set.
  std::string partition;
  /// JSON: [{"sql": …, "args": …}…]. The first element may also carry the client's "session" (see
  /// sql::Connection::resume) and `"cursor":true`, so that they are forwarded with the statements.
  std::string statements;
  std::string request;    ///< Idempotency key, or empty.
  uint64_t until_ms = 0;  ///< Deadline on the monotonic clock.
  /// Never forward: run on this replica, fetching the partition if necessary.
  bool local = false;
  /// Returns true once the client no longer waits for the response. May be called on any thread.
  std::function<bool()> abandoned;
  /// Receives the response: `{"results":[…],"at":…}`, `{"tx":…}`, `{"at":…}` or `{"ended":true}`.
  /// May be called on any thread.
  std::function<void(const Result<std::string>&)> done;
  /// If set and rows remain, the response has a `cursor` for this client. For a query, and for the
  /// last statement of an `exec` in `tx`.
  std::optional<CursorOwner> cursor = {};
  /// Set if the statements may call functions in the client; see Callbacks::attach().
  std::shared_ptr<Conversation> conversation = nullptr;
  bool is_immediate = false;  ///< The transaction holds the write lease from its beginning.
  /// An immediate transaction expires like any other if it is idle while others wait.
  bool yields_when_idle = false;
  bool is_read_only = false;  ///< For `begin`: see ReadTransactions.
  /// The client wants a write to stop, also on another daemon, once it is `abandoned`.
  bool cancels_on_close = false;
  bool splits = false;          ///< In a `tables` channel, the transaction may take several nodes.
  bool is_migration = false;    ///< See tables::Migration.
  bool skips_triggers = false;  ///< In a `tables` channel, for rows that include their effects.
  std::string client = {};      ///< For `begin`: the sender, such as "process 1234".
  /// With `schema=own`: the rows come from a file with this schema version (tables::Steps).
  std::set<uint64_t> file_version = {};
  /// Becomes true when the client's connection closes. Null over HTTP, and outside a transaction.
  engine::ClosedFlag client_closed = nullptr;
  /// Returns true once nobody reads the response. Null unless a client of this daemon sent the
  /// task. May be called on any thread.
  std::function<bool()> client_left = nullptr;
  /// Set if `client_left` can miss a closed connection.
  std::shared_ptr<const ClientProbe> probe_client = {};
  /// If not 0, limits each wait for the lock or a quorum. See start_waiting().
  uint64_t busy_ms = 0, busy_until_ms = UINT64_MAX;

  // For queries and read-only transactions.
  size_t rows = 0;
  bool stale = false;  ///< Skip the read barrier and read the replica's current state.
  /// Runs a job on a query thread. Returns false, without running it, if the queue is full.
  std::function<bool(std::function<void()>)> dispatch;
  /// Set once the query has waited for a place for its cursor: that place, or null.
  std::optional<CursorPlace> cursor_place = {};

  // Set by the Writer.
  LockClaim claim = nullptr;  ///< If set, the task starts only once this daemon holds the lock.
  bool background = false;    ///< The daemon's own work; no client waits for it.
  std::optional<uint64_t> losing_since_ms = {};  ///< When it first lost a conflict.
  bool found_mark = false;                       ///< See WriteArbiter::requires_lease().
  uint64_t lease = 0;                            ///< See WriteArbiter::cover().

  /// Sets the database to that of the task's transaction, unless the client has named another.
  Result<void> join_database(const engine::ChannelRef& its_channel,
                             const std::string& its_partition) {
    if ((channel && channel->number != its_channel->number) ||
        (!partition.empty() && partition != its_partition))
      return fail(Code::invalid_params,
                  "\"tx\" was begun on another channel or partition. The statements were not run.");
    channel = its_channel;
    partition = its_partition;
    return {};
  }
  bool needs_lease() const { return is_immediate || found_mark; }
  void start_waiting(uint64_t now_ms) { busy_until_ms = busy_ms ? now_ms + busy_ms : UINT64_MAX; }
  uint64_t left_ms(uint64_t now_ms) const { return until_ms - std::min(now_ms, until_ms); }
  /// How long the task may still wait before it runs.
  uint64_t wait_left_ms(uint64_t now_ms) const {
    return std::min(left_ms(now_ms), busy_until_ms - std::min(now_ms, busy_until_ms));
  }
  /// How long to wait for a response from other daemons. Giving up leaves a write's outcome
  /// unknown, so a short `busy_ms` does not apply.
  uint64_t response_ms(uint64_t now_ms) const {
    constexpr uint64_t kResponseMsMin = 5'000;
    return std::min(left_ms(now_ms), busy_ms ? std::max(busy_ms, kResponseMsMin) : UINT64_MAX);
  }
};

struct SqlPorts {
  const Clock& clock;
  Entropy& entropy;  ///< Must be thread-safe.
  const engine::StateStore& store;
  std::function<void(std::function<void(engine::Engine&)>)> submit;  ///< See rpc::Backend.
  /// Runs a job on the thread pool for transactions.
  std::function<void(std::function<void()>)> run;
  /// Runs a job on the thread pool for requests from other daemons. Such a job must never wait for
  /// another daemon, or two daemons could deadlock.
  std::function<void(std::function<void()>)> serve;
  /// A query thread calls this with true before it waits for another daemon or its client, and
  /// with false afterwards. In between, another query may use its slot.
  std::function<void(bool waits)> wait;
  /// Runs a job after `ms` milliseconds, on an unspecified thread.
  std::function<void(uint64_t ms, std::function<void()>)> after;
  /// Holds the temporary files of large transactions and cursors. If empty, they stay in memory.
  std::string temp_folder = {};
  /// An immediate transaction ends after this time. 0 is no limit.
  uint64_t transaction_limit_ms = 0;
  /// For each kind of owner. Each such cursor may have an open file.
  size_t stored_cursors_max = 32;
  /// A transaction that writes more than this is committed through Staging.
  size_t staged_above_bytes = 32 << 20;
  /// The size of a Deriver's steps, and of the parts in which it stores them.
  size_t derived_rows_per_step = 32'768, derived_pages_per_turn = 2048;
};

}  // namespace ptwop::sqldb
