// Opens the data folder and the identity, which outlast the restarts of the daemon for a repair.
#include <sodium.h>
#include <sys/stat.h>

#include <csignal>

#include "app/daemon.h"
#include "app/identity_file.h"
#include "app/passphrase.h"
#include "app/repair.h"
#include "app/succession.h"
#include "app/system.h"
#include "base/log.h"
#include "store/store_key.h"

namespace ptwop::app {
namespace {

Result<store::DataFolder> open_folder(const Config& config) {
  PTWOP_TRY(auto folder, store::DataFolder::lock(config.data));
  if (config.auto_repair) PTWOP_CHECK(restore_format(folder));
  PTWOP_CHECK(folder.check_format());
  return folder;
}

}  // namespace

int serve(Config config) {
  std::signal(SIGPIPE, SIG_IGN);
  ::umask(0077);
  log::set_level(config.log_level);
  if (sodium_init() < 0) {
    log::error("app", "libsodium cannot start");
    return kExitOther;
  }
  auto folder = open_folder(config);
  if (!folder) {
    log::error("app", folder.error().message, {{"data", config.data}});
    return exit_code_of(folder.error());
  }
  SystemEntropy entropy;
  if (!access::Secret::can_be_locked())
    log::warn(
        "app",
        "keys in memory may be swapped out: this process cannot lock memory (RLIMIT_MEMLOCK)");
  std::optional<access::Secret> passphrase;
  const AskPassphrase ask = [&,
                             read = ask_passphrase(config.passphrase_fd)](const std::string& did) {
    auto answer = read(did);
    if (answer) passphrase = access::Secret::copy_of(*answer);
    return answer;
  };
  auto identity = load_identity(*folder, entropy, ask);
  if (identity)
    if (const auto intact = store::restore_store_key(*folder, *identity); !intact)
      identity = intact.error();
  SystemClock clock;
  if (identity && !is_repair_requested(*folder))
    identity = succeed(*folder, std::move(*identity), passphrase, clock, entropy);
  passphrase.reset();
  if (!identity) {
    log::error("app", identity.error().message, {{"data", config.data}});
    return exit_code_of(identity.error());
  }
  DiskMonitor disk(*folder);
  std::optional<int> exit_code;
  while (!exit_code)
    exit_code = run_daemon(config, *folder, disk,
                           std::move(*access::Identity::from_seed(identity->seed())));
  return *exit_code;
}

}  // namespace ptwop::app
