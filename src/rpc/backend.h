// What the methods stand on, wired by app.
#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/clock.h"
#include "engine/common/connectivity.h"
#include "engine/common/directory.h"
#include "engine/common/ports.h"
#include "rpc/access_tokens.h"
#include "rpc/backup_folders.h"
#include "rpc/clients.h"
#include "rpc/disk.h"
#include "rpc/member_names.h"
#include "rpc/openings.h"

namespace ptwop::engine {
class Engine;
}
namespace ptwop::sqldb {
class Databases;
}

namespace ptwop::rpc {

/// Which methods answer while starting (else: -32002) and stopping (-32000) their schemas say.
enum class Phase : uint8_t { starting, ready, stopping };

/// The values of Backend::reason while the database is closed because of damage.
inline constexpr std::string_view kDamagedReason =
    "its data folder is damaged; run ptwopctl repair";
inline constexpr std::string_view kRepairingReason = "its data folder is being repaired";

struct KuboSnapshot {
  bool connected = false;
  std::string version;  ///< Empty while offline.
  std::string peer_id;
  std::optional<bool> pubsub;     ///< Nothing: not known yet.
  std::optional<bool> streams;    ///< The same.
  bool refuses_messages = false;  ///< Pubsub is on, and takes nothing from us.
};

struct BackupDone {
  uint64_t files = 0, bytes = 0;                ///< Of the whole backup.
  uint64_t copied_files = 0, copied_bytes = 0;  ///< Now.
  bool identity = false;                        ///< The private key is in it.
  uint64_t keep = 1;
  std::vector<std::string> older, damaged;  ///< Paths of older generations.
  std::vector<std::string> aside = {};      ///< These three: see store::BackupDone.
  uint64_t previous_ms = 0;
  std::string warning = {};
};
struct BackupRequest {
  std::string to;
  uint64_t keep = 0;  ///< 0 if the caller gave none.
  bool force = false;
};

struct Imported {
  std::string id;           ///< did:key
  bool stopping = false;    ///< It is another one; false: nothing changes.
  bool passphrase = false;  ///< The file is under one.
};

/// How far what takes long has come. Safe from any thread.
struct WorkProgress {
  std::atomic<const char*> method{nullptr};  ///< Null: nothing is under way.
  std::atomic<uint64_t> done_bytes{0}, bytes{0};
  void begin(const char* what) {
    done_bytes = bytes = 0;
    method = what;
  }
  void tell(uint64_t done, uint64_t all) {
    done_bytes = done;
    bytes = all;
  }
  void end() { method = nullptr; }
};

/// Lives on the loop's thread: app changes it there and only there. The pointers are set before
/// `phase` becomes ready and what they point to outlives the reader's and the engine's thread.
struct Backend {
  Phase phase = Phase::starting;
  std::string reason = "starting";  ///< Why it is not ready, for a person; empty when ready.
  std::string identity;             ///< did:key; empty until it is known.
  std::string data;                 ///< The data folder.
  Clients clients;                  ///< Changed by Server::set_clients only.
  AccessTokens tokens;
  Openings openings;
  MemberNames member_names;
  BackupFolders backup_folders;
  bool serves_http = false;
  std::string http;       ///< Where the page is: http://127.0.0.1:8421; empty: nowhere.
  bool uses_kubo = true;  ///< False with --kubo none.
  KuboSnapshot kubo;
  /// Answers and messages of Kubo that were refused since start. May be unset.
  std::function<uint64_t()> kubo_refused;
  /// Channels whose members are connected only through relays.
  std::function<uint64_t()> relayed_channels = [] { return 0; };
  std::function<engine::Connectivity()> connectivity = [] { return engine::Connectivity(); };
  /// Streams that are open, and connections that led to nothing, by kind (may be unset).
  std::function<uint64_t()> streams_open = [] { return 0; };
  std::function<std::map<std::string, uint64_t>()> streams_refused;
  /// What keeps Kubo or its pubsub from working, for a person; empty where nothing does.
  std::function<std::string()> kubo_trouble = [] { return ""; };
  /// Messages of others that came faster than they could be taken. May be unset.
  std::function<uint64_t()> messages_dropped;

  const Clock* clock = nullptr;  ///< From the start. Its functions are safe from any thread.
  uint64_t started_mono_ms = 0;
  engine::Directory* directory = nullptr;
  const engine::StateStore* store = nullptr;

  /// Runs it on the engine's thread, in the order submitted, followed by a turn. What cannot run
  /// any more is destroyed without being called. From any thread.
  std::function<void(std::function<void(engine::Engine&)>)> submit;
  /// Runs it on the reader's thread; the same.
  using Reader = std::function<void(std::function<void()>)>;
  Reader read;
  /// Like `read`, for callers without a token. They have their own thread, so nobody else waits.
  /// Client addresses take turns on it.
  std::function<void(const std::string& client, std::function<void()>)> read_for_visitor;
  /// Runs a pure computation on a pool of threads (app::WorkerPool), in order for each key.
  std::function<void(const std::string& key, std::function<void()>)> compute;
  /// Runs it on the files' thread: backup, export, import, verify, one after the other; the same.
  std::function<void(std::function<void()>)> work;
  /// Runs it beside all else, on one of a few threads; the same. Of `guests`, who are no users of
  /// this machine, one at a time, so that they keep nobody else waiting. False: so many of theirs
  /// wait that it is not taken.
  std::function<bool(std::function<void()>, bool guests)> ask;
  /// Transactions of `sql` channels.
  sqldb::Databases* databases = nullptr;
  /// What Kubo has; on the files' thread. Null: there is no Kubo to ask.
  engine::BlockView* kubo_blocks = nullptr;
  /// The daemon is to end: what takes long gives up. From any thread.
  std::function<bool()> ending;
  std::shared_ptr<WorkProgress> progress = std::make_shared<WorkProgress>();
  /// On the files' thread.
  std::function<Result<BackupDone>(const BackupRequest&)> backup;
  /// When this identity's newest backup in a folder was made, or 0. On the files' thread.
  std::function<uint64_t(const std::string& folder)> last_backup_ms = [](const auto&) { return 0; };
  /// Writes the private key to a new file. On the files' thread.
  std::function<Result<void>(const std::string& to, bool clear)> export_identity;
  /// Reads a key file and keeps it for the next start; `done` gets whose it is. If it was taken,
  /// the daemon then ends. On the files' thread; `done` on any.
  std::function<void(const std::string& from, std::function<void(Result<Imported>)> done)>
      import_identity;
  /// Makes the key that takes the identity's place at the next start; gives its did:key. On the
  /// files' thread.
  std::function<Result<std::string>()> rotate_identity;
  /// Begins to stop the daemon: returns at once, and the answers of this turn of the loop are still
  /// sent.
  std::function<void()> stop;
  Disk disk;

  bool is_closed_for_repair() const;
  /// The error for a request that cannot be served in the current phase.
  Error unready() const;
};

}  // namespace ptwop::rpc
