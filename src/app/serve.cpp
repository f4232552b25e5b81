// Opens the data folder and the identity, which outlast the restarts of the daemon for a repair.
#include <sodium.h>

#include <csignal>

#include "app/daemon.h"
#include "app/identity_file.h"
#include "app/no_kubo.h"
#include "app/passphrase.h"
#include "app/repair.h"
#include "app/system.h"
#include "base/log.h"
#include "engine/engine.h"
#include "store/origin.h"
#include "store/store_key.h"

namespace ptwop::app {
namespace {

Result<void> hand_over(const store::DataFolder& folder, BytesView key,
                       const access::Identity& identity, const list::PublicKey& next,
                       Entropy& entropy) {
  PTWOP_TRY(const auto store, store::open_store(folder, {.key = key}));
  PTWOP_TRY(access::Identity own, access::Identity::from_seed(identity.seed()));
  NoKubo none;
  SystemClock clock;
  engine::Engine engine({*store, none, none, clock, entropy}, std::move(own));
  PTWOP_CHECK(engine.open(store::find_origin(folder)));
  Result<bool> handed = false;
  engine.hand_over(next, [&](Result<bool> done) { handed = std::move(done); });
  engine.turn();
  if (!handed) return handed.error();
  return {};
}

/// Completes `identity.rotate`: moves the old key's roles in all channels to the new key
/// (Engine::hand_over), which then replaces it in the folder, under `passphrase`. After a crash in
/// between, the next start repeats all of it.
///
/// Returns the folder's identity from now on. That is still `identity` if no key follows it, or if
/// the handover fails, which is logged. Errors: the new key cannot be put in place.
Result<access::Identity> succeed(const store::DataFolder& folder, access::Identity identity,
                                 const std::optional<access::Secret>& passphrase,
                                 Entropy& entropy) {
  PTWOP_TRY(auto next, read_successor(folder, identity));
  if (!next) return identity;
  PTWOP_TRY(const access::Secret key, store::load_store_key(folder, identity, entropy));
  if (const auto handed = hand_over(folder, key, identity, next->key(), entropy); !handed) {
    log::error("app",
               "key rotation failed and is retried at the next start: " + handed.error().message,
               {{"identity", identity.did()}});
    return identity;
  }
  PTWOP_CHECK(store::share_store_key(folder, key, identity.key(), next->key()));
  PTWOP_CHECK(put_in_place(folder, *next, passphrase, entropy));
  log::info("app", "key rotation complete: the new identity replaced the old one",
            {{"identity", next->did()}, {"old", identity.did()}});
  return std::move(*next);
}

Result<access::Identity> open_identity(const Config& config, const store::DataFolder& folder) {
  if (!access::Secret::can_be_locked())
    log::warn(
        "app",
        "keys in memory may be swapped out: this process cannot lock memory (RLIMIT_MEMLOCK)");
  SystemEntropy entropy;
  std::optional<access::Secret> passphrase;
  const AskPassphrase ask = [&](const std::string& did) {
    auto answer = ask_passphrase(config.passphrase_fd)(did);
    if (answer) passphrase = access::Secret::copy_of(*answer);
    return answer;
  };
  PTWOP_TRY(auto identity, load_identity(folder, entropy, ask));
  PTWOP_CHECK(store::restore_store_key(folder, identity));
  if (is_repair_requested(folder)) return identity;
  return succeed(folder, std::move(identity), passphrase, entropy);
}

/// Returns the exit code.
Result<int> open_and_serve(Config& config) {
  PTWOP_TRY(const auto folder, store::DataFolder::lock(config.data));
  if (config.auto_repair) PTWOP_CHECK(restore_format(folder));
  PTWOP_CHECK(folder.check_format());
  PTWOP_TRY(const auto identity, open_identity(config, folder));
  DiskMonitor disk(folder);
  std::optional<int> exit_code;
  while (!exit_code)
    exit_code =
        run_daemon(config, folder, disk, std::move(*access::Identity::from_seed(identity.seed())));
  return *exit_code;
}

}  // namespace

int serve(Config config) {
  std::signal(SIGPIPE, SIG_IGN);
  log::set_level(config.log_level);
  if (sodium_init() < 0) {
    log::error("app", "libsodium cannot start");
    return kExitOther;
  }
  const auto exit_code = open_and_serve(config);
  if (exit_code) return *exit_code;
  log::error("app", exit_code.error().message, {{"data", config.data}});
  return exit_code_of(exit_code.error());
}

}  // namespace ptwop::app
