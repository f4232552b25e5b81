#include "app/daemon.h"

#include <sys/stat.h>

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <thread>

#include "app/fair_worker.h"
#include "app/identity_file.h"
#include "app/kubo_events.h"
#include "app/notify.h"
#include "app/open_files.h"
#include "app/parallel_loop.h"
#include "app/repair.h"
#include "app/scrubber.h"
#include "app/sql_threads.h"
#include "app/system.h"
#include "app/worker.h"
#include "base/files.h"
#include "engine/common/records.h"
#include "engine/consensus/verify_groups.h"
#include "engine/engine.h"
#include "kubo/adapter.h"
#include "kubo/client.h"
#include "kubo/look.h"
#include "rpc/backend.h"
#include "rpc/server.h"
#include "store/backup.h"
#include "store/data_folder.h"
#include "store/origin.h"
#include "store/rocks_store.h"
#include "store/store_key.h"

namespace ptwop::app {
namespace {

namespace asio = boost::asio;

/// A turn takes no further calls after this time. Those for Raft channels are handled at once.
constexpr uint64_t kIntakeMsMax = engine::kSharesUntilPause * engine::ShareSize().ms;
constexpr uint64_t kPermissionPollMs = 250;

// Rules for others are worth nothing where only we reach the socket. (systemd's has no path here:
// who reaches that is said in its unit.)
void check_way_in(const Config& config) {
  struct stat info {};
  if (!config.clients.empty() && ::lstat(config.socket.c_str(), &info) == 0 &&
      !(info.st_mode & 0060))
    log::warn("app",
              "`clients` allows other users, but they cannot access the socket: assign its folder "
              "to a group that they belong to, set mode 0750, and send SIGHUP",
              {{"socket", config.socket}});
}

class Daemon {
 public:
  Daemon(Config& config, const store::DataFolder& folder, DiskMonitor& disk,
         access::Identity identity)
      : config_(config),
        folder_(folder),
        disk_(disk),
        kubo_(loop_,
              {.address = config.kubo,
               .auth_file = config.kubo_auth_file,
               .streams_max = files_.streams(),
               .connects = !config.no_connect},
              kubo_events(std::bind_front(&Daemon::to_engine, this), inbox_, adapter_,
                          [this] { follow_kubo(); })),
        identity_(std::move(identity)) {
    backend_.clock = &clock_;
    backend_.started_mono_ms = clock_.mono_ms();
    backend_.identity = identity_->did();
    kubo_.open_streams(std::move(*access::Identity::from_seed(identity_->seed())), entropy_);
    backend_.data = config_.data;
    backend_.clients = *rpc::Clients::parse(config_.clients);  // read_config has looked at them
    backend_.submit = [this](EngineJob job) {
      if (loop_.get_executor().running_in_this_thread()) return to_engine(std::move(job));
      asio::post(loop_, [this, job = std::move(job)]() mutable { to_engine(std::move(job)); });
    };
    backend_.kubo = [this] { return to_rpc(kubo_.snapshot(), config_.kubo != "none", inbox_); };
    backend_.read = [this](std::function<void()> job) { reader_worker_.run(std::move(job)); };
    backend_.read_for_visitor = std::bind_front(&FairWorker::run, &visitor_worker_);
    backend_.compute = std::bind_front(&WorkerPool::run, &compute_pool_);
    backend_.work = [this](std::function<void()> job) {
      files_worker_.run([this, job = std::move(job)] {
        if (!ending_) job();
      });
    };
    backend_.ask = std::bind_front(&SqlThreads::ask, &sql_);
    backend_.kubo_blocks = &look_;
    backend_.ending = [this] { return ending_.load(); };
    backend_.files.backup = std::bind_front(&Daemon::back_up, this);
    backend_.files.last_backup_ms = [this](const std::string& to) {
      return store::last_backup_ms(to, backend_.identity).value_or(0);
    };
    backend_.files.export_identity = [this](const std::string& to, bool clear) -> Result<void> {
      PTWOP_CHECK(export_identity(folder_, engine_->identity(), disk_.identity_file(), to, clear));
      note_key_saved();
      return {};
    };
    backend_.files.import_identity = std::bind_front(&Daemon::import_identity, this);
    backend_.files.rotate_identity = [this] { return rotate_identity(); };
    backend_.stop = [this] { asio::post(loop_, [this] { stop(); }); };
    backend_.disk = {
        .status = [this] { return disk_.status(); },
        .set_aside = [this] { return set_aside_folders(folder_); },
        .is_backed_up =
            [this] {
              const auto did = folder_.read(store::kBackedUp);
              return did && *did == backend_.identity;
            },
        .check = [this] { return check_disk(); },
        .start_repair = [this](const auto& suspects) { return start_repair(true, suspects); }};
  }

  /// Returns the exit code, or nothing if a new Daemon is to take over for a repair.
  std::optional<int> run() {
    const bool is_denied = disk_.denied_file().has_value();
    load_small_files();
    // A copy of the folder may list sessions that have ended since.
    if (store::find_origin(folder_) != engine::Origin::unchanged)
      (void)folder_.remove(store::kSessions);
    backend_.tokens.open_sessions(folder_.in(store::kSessions), clock_.wall_ms());
    if (passed_)
      config_.socket = "passed in by systemd";
    else if (!listen())
      return exit_code_;
    if (is_denied) load_when_permitted();
    watch_signals();
    log::info("app", "starting",
              {{"version", PTWOP_VERSION},
               {"data", config_.data},
               {"socket", config_.socket},
               {"identity", backend_.identity}});
    if (is_repair_requested(folder_)) {
      disk_.set_repair({});
      backend_.reason = rpc::kRepairingReason;
      if (!announce(backend_.reason)) return exit_code_;
      engine_worker_.run([this] { repair(); });
    }
    engine_worker_.run([this] { open_engine(); });
    loop_.run();
    // A signal may have arrived while the daemon was stopping.
    signals_.async_wait([this](const auto&, int signal) { restarts_ &= signal == SIGHUP; });
    loop_.restart();
    loop_.poll();
    return restarts_ ? std::nullopt : std::optional(exit_code_);
  }

 private:
  // On the loop's thread. What all connections that are ready bring goes over together: fewer and
  // larger turns.
  void to_engine(EngineJob job) {
    engine_jobs_.push_back(std::move(job));
    if (engine_jobs_.size() == 1) asio::post(loop_, [this] { hand_over(); });
  }

  void hand_over() {
    if (!engine_jobs_.empty()) run_on_engine(std::exchange(engine_jobs_, {}));
  }

  // From any thread.
  void run_on_engine(std::vector<EngineJob> all) {
    engine_worker_.run([this, jobs = std::move(all)] {
      if (!engine_) return;
      for (const EngineJob& job : jobs) {
        if (!turn_began_ms_) turn_began_ms_ = steady_ms();
        job(*engine_);
        if (steady_ms() - *turn_began_ms_ >= kIntakeMsMax) engine_turn();
      }
    });
  }

  uint64_t engine_turn() {
    if (!engine_) return 0;
    turn_began_ms_.reset();
    const uint64_t began_ms = steady_ms();
    if (began_ms >= tick_at_ms_) engine_->tick();
    tick_at_ms_ = std::max(engine_->turn(), began_ms + 1);
    return tick_at_ms_;
  }

  void follow_kubo() {
    const kubo::Snapshot now = kubo_.snapshot();
    if (backend_.phase == rpc::Phase::ready)
      notify_status(now.connected ? "serving, connected to Kubo " + now.version
                                  : "serving offline: Kubo is unreachable");
  }

  // On the files' thread.
  Result<BackupDone> back_up(const rpc::BackupRequest& wanted) {
    PTWOP_CHECK(disk_.check_accessible());
    store::BackupOptions options{.keep = wanted.keep,
                                 .check_source = backend_.disk.check,
                                 .force = wanted.force,
                                 .backup_folders = wanted.backup_folders,
                                 .store_key = store_key_};
    PTWOP_TRY(options.awaits_lost_writes, engine::has_loss_records(*store_));
    PTWOP_TRY(options.accepted_loss_ms, engine::last_accepted_loss_ms(*store_));
    const auto channels = backend_.directory->all();
    for (const auto& [name, channel] : channels) {
      store::BackupChannel& its = options.channels[store::backup_channel_id(channel->address)];
      its.nodes = channel->nodes;
      if (!channel->has(types::Feature::consensus)) continue;
      PTWOP_TRY(its.sound, engine::are_groups_sound(*store_, *channel));
    }
    const auto progress = [&](uint64_t done, uint64_t all) {
      backend_.progress->tell(done, all);
      return !backend_.ending();
    };
    PTWOP_TRY(auto done, store::back_up(folder_, *store_, backend_.identity, wanted.to,
                                        backend_.clock->wall_ms(), progress, options));
    log::info("app", "backed up",
              {{"to", wanted.to}, {"bytes", done.bytes}, {"copied_bytes", done.copied_bytes}});
    note_key_saved();
    return done;
  }

  // On the files' thread. While the engine looks whether there are channels nobody may make one,
  // and afterwards the daemon ends: the new identity is for the next start.
  void import_identity(const std::string& from,
                       const std::function<void(Result<rpc::Imported>)>& done) {
    auto fresh = read_new_identity(from);
    if (!fresh) return done(fresh.error());
    const rpc::Imported imported{fresh->did, fresh->did != backend_.identity,
                                 access::has_passphrase(fresh->file)};
    if (!imported.stopping) return done(imported);
    const auto answer = [this, done, imported](const Result<void>& kept) {
      if (backend_.phase == rpc::Phase::starting) {
        backend_.phase = rpc::Phase::ready;
        backend_.reason.clear();
      }
      if (!kept) return done(kept.error());
      done(imported);
      log::info("app", "imported an identity; it takes effect at the next start",
                {{"identity", imported.id}});
      stop();
    };
    const auto look = [this, answer,
                       kept_key = std::make_shared<const NewIdentity>(std::move(*fresh))](
                          engine::Engine& engine) {
      const size_t channels = engine.directory().all().size();
      const Result<void> kept =
          channels == 0
              ? keep_for_next_start(folder_, *kept_key)
              : fail(Code::exists,
                     "This data folder has {} channels that belong to {}. Nothing was changed. "
                     "Import into a new folder (ptwopd --data DIR), or leave the channels first.",
                     channels, backend_.identity);
      asio::post(loop_, [answer, kept] { answer(kept); });
    };
    asio::post(loop_, [this, look, done] {
      if (backend_.phase != rpc::Phase::ready)
        return done(fail(Code::shutting_down, "The daemon is stopping: nothing was imported."));
      backend_.phase = rpc::Phase::starting;
      backend_.reason = "an identity is being imported";
      // Looked at after this turn: what was made before is in the directory only then.
      to_engine(
          [this, look](engine::Engine&) { engine_worker_.run([this, look] { look(*engine_); }); });
    });
  }

  // On the files' thread. Nobody is served while roles go over to the new key: that is the next
  // start's.
  Result<std::string> rotate_identity() {
    PTWOP_TRY(const std::string next, make_successor(folder_, engine_->identity(), entropy_));
    log::info("app", "a new key replaces the identity at the next start", {{"identity", next}});
    return next;
  }

  bool listen(std::optional<int> passed = {}) {
    auto listening = passed ? server_.adopt(*passed) : server_.listen(config_.socket);
    if (listening) check_way_in(config_);
    std::string where = config_.socket;
    if (listening && !config_.http.address.empty()) {
      where = config_.http.address;
      http_server_ =
          std::make_unique<http::Server>(loop_, server_, backend_, config_.http, files_.http());
      listening = http_server_->open();
    }
    if (listening) return true;
    log::error("app", listening.error().message, {{"address", where}});
    exit_code_ = exit_code_of(listening.error());
    return false;
  }

  void load_small_files() {
    if (const auto tokens = backend_.tokens.open(folder_.in(store::kHttpTokens)); !tokens)
      log::error("app", "cannot load the HTTP access tokens", {{"why", tokens.error().message}});
    if (const auto open = backend_.openings.load(folder_.in(store::kOpenChannels), clock_); !open)
      log::error("app", "cannot load the open channels, so all are closed",
                 {{"why", open.error().message}});
    if (const auto names = backend_.member_names.load(folder_.in(store::kMemberNames)); !names)
      log::error("app", "cannot load the members' names", {{"why", names.error().message}});
    if (const auto known = backend_.backup_folders.load(folder_.in(store::kBackupFolders)); !known)
      log::error("app", "cannot load the backup folders", {{"why", known.error().message}});
    disk_.check_small_files();
  }

  void load_when_permitted() {
    permission_poll_.expires_after(std::chrono::milliseconds(kPermissionPollMs));
    permission_poll_.async_wait([this](const boost::system::error_code& cancelled) {
      if (cancelled || ending_) return;
      disk_.denied_file() ? load_when_permitted() : load_small_files();
    });
  }

  // It only silences a note of `doctor`.
  void note_key_saved() {
    if (!folder_.is_gone()) (void)folder_.write(store::kBackedUp, backend_.identity);
  }

  /// Ends the start for systemd and for clients that wait on its socket. Returns false on a
  /// failure.
  bool announce(const std::string& status) {
    if (!std::exchange(announced_, true)) {
      if (passed_ && !listen(passed_)) return false;
      beat();
    }
    notify_ready(status);
    return true;
  }

  // On the engine's thread, before the store is opened.
  void repair() {
    repaired_ = run_repair(config_, folder_, *identity_, disk_, backend_.ending);
    for (const std::string& line : repaired_->report) log::warn("repair", line);
    if (!repaired_->error.empty()) log::error("repair", "the repair failed: " + repaired_->error);
    load_small_files();
  }

  // On the files' thread.
  Result<void> start_repair(bool attended, const std::set<uint32_t>& suspects) {
    if (const auto last = disk_.status().repair; last && last->running) return {};
    PTWOP_CHECK(disk_.check_accessible());
    PTWOP_CHECK(request_repair(folder_, attended, suspects));
    disk_.set_repair({});
    asio::post(loop_, [this] {
      restarts_ = backend_.phase != rpc::Phase::stopping;
      stop();
    });
    return {};
  }

  // On the files' thread.
  Result<void> check_disk() {
    auto intact = disk_.check(*store_, [this](uint64_t done, uint64_t all) -> Result<void> {
      backend_.progress->tell(done, all);
      return ending_ ? fail(Code::shutting_down, "The daemon is stopping.") : Result<void>();
    });
    if (!intact) on_damage();
    return intact;
  }

  // From any thread. Schedules an automatic repair if one is needed.
  void on_damage() {
    if (!config_.auto_repair) return;
    asio::post(loop_, [this] {
      if (auto_repair_ || ending_ || disk_.status().damage.empty()) return;
      auto_repair_.emplace(loop_, std::chrono::milliseconds(disk_.next_repair_pause_ms()));
      auto_repair_->async_wait([this](const boost::system::error_code& cancelled) {
        if (cancelled) return;
        auto_repair_.reset();
        backend_.work([this] {
          if (const auto started = start_repair(false, {}); !started)
            log::error("repair", "cannot start a repair", {{"why", started.error().message}});
          on_damage();
        });
      });
    });
  }

  // On the engine's thread: opening may take a while, and whoever connects meanwhile is told so.
  void open_engine() {
    if (SystemClock::id().empty())
      log::warn("app",
                "cannot read the boot ID in /proc/sys/kernel/random, so times to live pause while "
                "the daemon is stopped, and a crash looks like a power cut; make it readable (in a "
                "systemd unit: ProcSubset=all)");
    bool has_key = false;
    const auto open = [&]() -> Result<void> {
      if (is_repair_requested(folder_))
        return fail(Code::internal,
                    "a repair is unfinished: check the disk, and start ptwopd again");
      PTWOP_TRY(store_key_, store::load_store_key(folder_, *identity_, entropy_));
      has_key = true;
      disk_.check_small_files();  // A new key needs its spare copy before any data depends on it.
      const auto note_damage = [this](const std::string& cause) {
        disk_.set_store_damage(cause);
        on_damage();
      };
      PTWOP_TRY(store_, store::open_store(folder_, {.key = store_key_,
                                                    .open_files_max = files_.database(),
                                                    .on_damage = note_damage}));
      auto engine = std::make_unique<engine::Engine>(
          engine::Ports{*store_, adapter_, adapter_, clock_, entropy_, &adapter_,
                        [this](const auto& answering) { server_.together(answering); },
                        [this](const engine::IncomingRequest& call) { sql_.serve(call); },
                        SystemClock::id(), config_.trust_clock_after_ms,
                        config_.no_connect ? nullptr : &adapter_, &adapter_, std::ref(verifiers_),
                        config_.kubo != "none", engine::ShareSize(),
                        [this] { return files::free_bytes(folder_.path()).value_or(UINT64_MAX); }},
          std::move(*identity_), files_.topics(config_.topics));
      const engine::Origin origin = store::find_origin(folder_);
      PTWOP_TRY(const bool kept, engine->open(origin));
      if (origin == engine::Origin::backup && kept)
        log::info("app", "restored from a backup: starting a new list in every channel");
      if (origin == engine::Origin::copy && kept)
        log::info("app", "the data folder is a copy: continuing as after a restore");
      if (kept) PTWOP_CHECK(store::settle_origin(folder_));
      engine_ = std::move(engine);
      return {};
    };
    auto opened = open();
    const bool damaged = has_key && !opened && opened.error().code == Code::corrupt;
    if (damaged) disk_.set_store_damage(opened.error().message);
    asio::post(loop_, [this, opened = std::move(opened), damaged] { on_ready(opened, damaged); });
  }

  void on_ready(const Result<void>& opened, bool damaged) {
    if (backend_.phase == rpc::Phase::stopping) return;
    if (repaired_) disk_.set_repair(*repaired_);
    on_damage();
    if (damaged) {  // The daemon stays up, to report the damage and to be asked for a repair.
      backend_.reason = rpc::kDamagedReason;
      if (!announce(backend_.reason)) stop();
      return;
    }
    if (!opened) {
      log::error("app", opened.error().message, {{"data", config_.data}});
      exit_code_ = kExitOther;
      return stop();
    }
    backend_.directory = &engine_->directory();
    backend_.store = store_.get();
    std::error_code ignored;
    std::filesystem::remove_all(folder_.in(sqldb::kImportFolder), ignored);  // by a crash
    // A transaction need not queue behind the event loop's requests, so it saves that thread
    // switch.
    const auto submit = [this](EngineJob job) {
      std::vector<EngineJob> one;
      one.push_back(std::move(job));
      run_on_engine(std::move(one));
    };
    backend_.databases = sql_.open(clock_, entropy_, *store_, submit, config_.data,
                                   config_.transaction_limit_ms, files_.cursors());
    backend_.phase = rpc::Phase::ready;
    backend_.reason.clear();
    if (!announce("serving")) return stop();
    if (config_.scrub_every_ms > 0)
      scrubber_ = std::jthread(scrub, std::ref(disk_), std::ref(*store_), config_.scrub_every_ms,
                               [this] { on_damage(); });
    if (config_.kubo == "none")
      log::info("app", "serving offline: Kubo is disabled (--kubo none)");
    else
      kubo_.start();
    follow_kubo();
    log::info("app", "ready");
  }

  // The watchdog hears from us while loop and engine go round. A disk that hangs is no reason to
  // end: reads go on, and another start would hang on it as well.
  void beat() {
    const uint64_t interval = watchdog_interval_ms();
    if (interval == 0) return;
    watchdog_.expires_after(std::chrono::milliseconds(interval));
    watchdog_.async_wait([this](const boost::system::error_code& error) {
      if (error || backend_.phase == rpc::Phase::stopping) return;  // the store may be gone
      if (backend_.is_closed_for_repair()) {
        notify_watchdog();
        return beat();
      }
      if (engine_beat_ || store_->writing()) notify_watchdog();
      if (engine_beat_.exchange(false)) to_engine([this](engine::Engine&) { engine_beat_ = true; });
      beat();
    });
  }

  void watch_signals() {
    signals_.async_wait([this](const boost::system::error_code& error, int signal) {
      if (error) return;
      if (signal == SIGHUP)
        reload();
      else
        stop();
      if (backend_.phase != rpc::Phase::stopping) watch_signals();
    });
  }

  void reload() {
    notify_reloading();
    std::string wrong;
    const auto fresh = reread_config(config_, wrong);
    if (!fresh) {
      log::error("app", "reload: invalid configuration file; keeping the current settings",
                 {{"why", wrong}});
    } else {
      log::set_level(fresh->log_level);
      config_.log_level = fresh->log_level;
      config_.clients = fresh->clients;
      server_.set_clients(*rpc::Clients::parse(config_.clients));
      if (const auto followed = server_.follow_folder(); !followed)
        log::error("app", "reload: cannot update the socket's permissions",
                   {{"why", followed.error().message}});
      check_way_in(config_);
      if (const auto secret = kubo_.reload(); !secret)
        log::error("app", "reload: cannot read Kubo's secret; keeping the old one",
                   {{"why", secret.error().message}});
      else
        log::info("app", "reloaded");
    }
    if (announced_) notify_ready(backend_.phase == rpc::Phase::ready ? "serving" : backend_.reason);
    follow_kubo();
  }

  void stop() {
    if (backend_.phase == rpc::Phase::stopping) return;
    log::info("app", restarts_ ? "restarting for a repair" : "stopping");
    if (!restarts_) notify_stopping();
    backend_.phase = rpc::Phase::stopping;
    backend_.reason = "stopping";
    server_.stop_listening();
    if (http_server_) http_server_->stop_listening();
    watchdog_.cancel();
    permission_poll_.cancel();
    auto_repair_.reset();
    scrubber_ = {};  // Stops and joins it.
    signals_.cancel();
    // What was taken is finished and answered; what comes from now on is refused.
    engine_jobs_.emplace_back([](engine::Engine& engine) { engine.resign(); });
    hand_over();
    ending_ = true;
    sql_.join();
    files_worker_.stop();
    reader_worker_.stop();
    visitor_worker_.stop();
    compute_pool_.stop();
    engine_worker_.run([this] {
      while (engine_ && engine_->has_queued_requests()) engine_turn();
    });
    engine_worker_.stop();
    // Who waits in the engine is answered by its end, and that goes out before the connections
    // close.
    backend_.directory = nullptr;
    engine_.reset();
    asio::post(loop_, [this] {
      http_server_.reset();
      if (!restarts_) server_.keep_stop_requesters_connected();
      server_.close();
      kubo_.stop();
      if (store_) (void)store_->flush();  // If that fails, the log still has everything.
      if (store_) (void)store::renew_stamp(folder_);  // If that fails, the earlier one is valid.
      store_.reset();
      log::info("app", "stopped");
    });
  }

  Config& config_;
  /// Who connects there woke us and expects to wait, not to be told that we are starting: it is
  /// served when we are ready.
  const std::optional<int> passed_ = passed_socket();
  const OpenFiles files_ = raise_open_files();
  const store::DataFolder& folder_;
  DiskMonitor& disk_;
  SystemClock clock_;
  SystemEntropy entropy_;
  asio::io_context loop_{1};
  asio::signal_set signals_{loop_, SIGINT, SIGTERM, SIGHUP};
  asio::steady_timer watchdog_{loop_}, permission_poll_{loop_};
  std::optional<asio::steady_timer> auto_repair_;  ///< Set while one is due.
  std::optional<rpc::RepairStatus> repaired_;      ///< Reported once the database is open again.
  bool announced_ = false, restarts_ = false;
  rpc::Backend backend_;
  rpc::Server server_{loop_, backend_, files_.clients()};
  std::unique_ptr<http::Server> http_server_;  ///< Null unless --http is set.
  kubo::Client kubo_;
  kubo::Adapter adapter_{loop_, kubo_};
  std::optional<access::Identity> identity_;  ///< Until the engine takes it.
  access::Secret store_key_;
  std::unique_ptr<store::RocksStore> store_;
  std::jthread scrubber_;
  std::unique_ptr<engine::Engine> engine_;  ///< Used by the engine's thread only.
  uint64_t tick_at_ms_ = 0;
  std::optional<uint64_t> turn_began_ms_;
  std::atomic<bool> engine_beat_ = true;  ///< It went round since it was last asked to.
  std::vector<EngineJob> engine_jobs_;    ///< Not handed over yet.
  Inbox inbox_;
  ParallelLoop verifiers_;
  Worker engine_worker_{"ptwop-engine", [this] { return engine_turn(); }};
  Worker reader_worker_{"ptwop-reader", nullptr};
  FairWorker visitor_worker_{"ptwop-visitors"};  ///< Reads for clients without a token.
  WorkerPool compute_pool_{"ptwop-compute"};
  std::atomic<bool> ending_ = false;
  kubo::Look look_{loop_, kubo_, [this] { return ending_.load(); }};
  Worker files_worker_{"ptwop-files", nullptr};  ///< What takes long.
  SqlThreads sql_{loop_};
  int exit_code_ = kExitStopped;
};

}  // namespace

std::optional<int> run_daemon(Config& config, const store::DataFolder& folder, DiskMonitor& disk,
                              access::Identity identity) {
  return Daemon(config, folder, disk, std::move(identity)).run();
}

}  // namespace ptwop::app
