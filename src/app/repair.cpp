#include "app/repair.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <filesystem>
#include <sstream>
#include <thread>

#include "app/no_kubo.h"
#include "app/system.h"
#include "base/files.h"
#include "base/spare_file.h"
#include "engine/engine.h"
#include "kubo/look.h"
#include "sql/common/integrity.h"
#include "store/salvage.h"
#include "store/spare_ends.h"
#include "store/spare_rows.h"
#include "store/store_key.h"

namespace ptwop::app {
namespace {

constexpr const char* kRepairRequest = "REPAIR";
constexpr const char* kRepairReport = "repair/REPORT";
constexpr uint64_t kKuboWaitMs = 3'000, kProgressLogMs = 2'000;

/// A connection to Kubo on a thread of its own, because the daemon's is not started yet.
class KuboReader {
 public:
  KuboReader(const Config& config, const std::function<bool()>& ending)
      : client_(loop_,
                {.address = config.kubo, .auth_file = config.kubo_auth_file, .connects = false},
                {}),
        look_(loop_, client_, ending) {
    boost::asio::post(loop_, [this] { client_.start(); });
    const SystemClock clock;
    for (const uint64_t until = clock.mono_ms() + kKuboWaitMs;
         !client_.snapshot().connected && clock.mono_ms() < until;)
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  ~KuboReader() {  // NOLINT(bugprone-exception-escape): only if memory is exhausted
    boost::asio::post(loop_, [this] {
      client_.stop();
      work_.reset();
    });
  }
  engine::BlockView& blocks() { return look_; }

 private:
  boost::asio::io_context loop_{1};
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_{
      loop_.get_executor()};
  kubo::Client client_;
  kubo::Look look_;
  std::jthread thread_{[this] { loop_.run(); }};
};

class Repair {
 public:
  Repair(const Config& config, const store::DataFolder& folder, const access::Identity& identity,
         DiskMonitor& monitor, const std::function<bool()>& ending)
      : config_(config), folder_(folder), identity_(identity), monitor_(monitor), ending_(ending) {}

  /// Adds what was done to `report`, also if a later step fails.
  Result<void> run(std::vector<std::string>& report) {
    PTWOP_TRY(report, monitor_.restore_small_files());
    if (!folder_.has(kRepairReport)) {
      std::error_code ignored;
      std::filesystem::remove_all(folder_.in("repair"), ignored);
      if (const auto built = build_if_damaged(); !built) {
        std::filesystem::remove_all(folder_.in("repair"), ignored);
        return explained(built.error());
      }
    }
    if (folder_.has(kRepairReport)) PTWOP_CHECK(switch_databases(report));
    monitor_.set_store_damage("");
    return {};
  }

 private:
  static Error explained(Error error) {
    if (error.code == Code::kubo_offline)
      error.message =
          "Kubo is unreachable, and may have the only intact copy of some writes. Start Kubo and "
          "repair again, or run ptwopd with --kubo none to repair without it";
    if (error.code == Code::disk_full)
      error.message =
          "a repair needs free space for a second copy of the database. Free some space, and "
          "repair again";
    error.message += ". The database was not changed.";
    return error;
  }

  Result<void> on_progress(std::string_view step, uint64_t done, uint64_t all) {
    if (ending_()) return fail(Code::shutting_down, "the repair continues at the next start");
    monitor_.set_repair({.step = std::string(step), .done = done, .all = all});
    if (clock_.mono_ms() < log_at_ms_) return {};
    log_at_ms_ = clock_.mono_ms() + kProgressLogMs;
    log::info("repair", step, {{"done", done}});
    return {};
  }

  Result<engine::Rebuild> read_request() {
    PTWOP_TRY(const auto request, folder_.read(kRepairRequest));
    std::istringstream words(request.value_or(""));
    engine::Rebuild input{.progress = std::bind_front(&Repair::on_progress, this)};
    words >> input.attended;
    for (uint32_t number = 0; words >> number;) input.suspects.insert(number);
    return input;
  }

  Result<void> check_database(BytesView key) {
    PTWOP_TRY(const auto database, store::open_store(folder_, {.key = key}));
    return database->check(std::bind_front(&Repair::on_progress, this, "verifying checksums"));
  }

  Result<void> build_if_damaged() {
    PTWOP_TRY(engine::Rebuild input, read_request());
    PTWOP_TRY(const access::Secret key, store::load_store_key(folder_, identity_, entropy_));
    if (input.suspects.empty())
      if (auto intact = check_database(key); intact || intact.error().code != Code::corrupt)
        return intact;
    PTWOP_TRY(const auto lines, build(key, std::move(input)));
    std::string text;
    for (const std::string& line : lines) text += line + '\n';
    return folder_.write(kRepairReport, text);
  }

  Result<std::vector<std::string>> build(BytesView key, engine::Rebuild input) {
    PTWOP_TRY(const auto work, store::DataFolder::lock(folder_.in("repair")));
    PTWOP_TRY(const auto fresh, store::open_store(work, {.key = key}));
    PTWOP_TRY(input.damage, store::salvage(folder_.in("rocksdb"), key, folder_.in("repair/salvage"),
                                           *fresh, input.progress));
    input.spare_copies = store::SpareRows(folder_, key).copies();
    input.ends = store::SpareEnds(folder_).read();
    input.check = [&](uint32_t channel, const std::string& partition) -> Result<engine::Integrity> {
      PTWOP_TRY(auto checked,
                sqldb::check_partition(fresh->as_now(), channel, partition, clock_, ending_));
      return std::move(checked.integrity);
    };
    std::optional<KuboReader> kubo;
    if (config_.kubo != "none") input.kubo = &kubo.emplace(config_, ending_).blocks();
    PTWOP_TRY(access::Identity own, access::Identity::from_seed(identity_.seed()));
    NoKubo none;
    engine::Ports ports{*fresh, none, none, clock_, entropy_};
    ports.clock_id = SystemClock::id();
    ports.trust_clock_after_ms = config_.trust_clock_after_ms;
    return engine::Engine(std::move(ports), std::move(own)).rebuild(input);
  }

  /// Renames durably. Does nothing if `from` is gone.
  Result<void> move(store::FileName from, const std::filesystem::path& target) const {
    if (!folder_.has(from)) return {};
    const std::filesystem::path source = folder_.in(from);
    if (::rename(source.c_str(), target.c_str()) != 0 ||
        !files::sync_folder(target.parent_path()) || !files::sync_folder(source.parent_path()))
      return files::system_error("rename", source);
    return {};
  }

  /// Can be repeated after a crash at any point.
  Result<void> switch_databases(std::vector<std::string>& report) const {
    PTWOP_TRY(const Bytes text, files::read_all(folder_.in(kRepairReport)));
    if (folder_.has("repair/rocksdb")) {
      PTWOP_CHECK(move("rocksdb", folder_.in("repair/old-rocksdb")));
      PTWOP_CHECK(move("repair/rocksdb", folder_.in("rocksdb")));
    }
    std::error_code ignored;
    for (const char* name : {"LOCK", "aside", "spare"})
      std::filesystem::remove_all(folder_.in("repair/") + name, ignored);
    ::mkdir(folder_.in("damaged").c_str(), 0700);
    std::string aside = fmt::format("{}/{:%Y%m%dT%H%M%SZ}", folder_.in("damaged"),
                                    fmt::gmtime(static_cast<std::time_t>(clock_.wall_ms() / 1000)));
    while (std::filesystem::exists(aside, ignored)) aside += '+';
    PTWOP_CHECK(move("repair", aside));
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) report.push_back(line);
    report.push_back("The damaged database is kept in " + aside);
    return {};
  }

  const Config& config_;
  const store::DataFolder& folder_;
  const access::Identity& identity_;
  DiskMonitor& monitor_;
  const std::function<bool()>& ending_;
  SystemClock clock_;
  SystemEntropy entropy_;
  uint64_t log_at_ms_ = 0;
};

}  // namespace

Result<void> request_repair(const store::DataFolder& folder, bool attended,
                            const std::set<uint32_t>& suspects) {
  return folder.write(kRepairRequest, fmt::format("{:d} {}\n", attended, fmt::join(suspects, " ")));
}

bool is_repair_requested(const store::DataFolder& folder) {
  return folder.has(kRepairRequest) || folder.has(kRepairReport);
}

rpc::RepairStatus run_repair(const Config& config, const store::DataFolder& folder,
                             const access::Identity& identity, DiskMonitor& monitor,
                             const std::function<bool()>& ending) {
  rpc::RepairStatus status{.running = false, .step = ""};
  auto done = Repair(config, folder, identity, monitor, ending).run(status.report);
  if (done || !ending())
    if (auto removed = folder.remove(kRepairRequest); done) done = std::move(removed);
  if (!done) status.error = done.error().message;
  return status;
}

std::vector<std::string> set_aside_folders(const store::DataFolder& folder) {
  std::vector<std::string> paths;
  std::error_code missing;
  for (const auto& entry : std::filesystem::directory_iterator(folder.in("damaged"), missing))
    paths.push_back(entry.path());
  std::ranges::sort(paths);
  return paths;
}

}  // namespace ptwop::app
