#include "app/commands.h"

#include <fmt/format.h>
#include <sodium.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "access/key_file.h"
#include "app/identity_file.h"
#include "app/repair.h"
#include "app/restore_access.h"
#include "app/system.h"
#include "base/files.h"
#include "engine/common/directory.h"
#include "store/backup.h"
#include "store/data_folder.h"
#include "store/rocks_store.h"
#include "store/store_key.h"

namespace ptwop::app {
namespace {

/// Says how it ended, for the terminal.
int told(const Result<std::string>& outcome) {
  if (outcome) {
    fmt::print("{}\n", *outcome);
    return kExitStopped;
  }
  fmt::print(stderr, "ptwopd: {}\n", outcome.error().message);
  return exit_code_of(outcome.error());
}

/// A daemon was started in the folder, as by installing it, and no channel was made or joined.
bool is_unused(const store::DataFolder& folder) {
  const auto look = [&folder]() -> Result<bool> {
    for (const auto name :
         std::to_array<store::FileName>({"FORMAT", "identity", "store.key", "rocksdb"}))
      if (!folder.has(name)) return false;
    PTWOP_CHECK(folder.check_format());
    PTWOP_TRY(const auto key_file, folder.read("identity"));
    PTWOP_TRY(const auto identity, access::open_key_file(*key_file, ""));
    SystemEntropy entropy;
    PTWOP_TRY(const auto key, store::load_store_key(folder, identity, entropy));
    PTWOP_TRY(const auto store, store::open_store(folder, {.key = key}));
    PTWOP_TRY(const bool used, engine::has_channels(*store));
    return !used;
  };
  const auto unused = look();
  return unused && *unused;
}

/// What root makes in another user's data folder, as the system service's, is for that user.
void give_to_owner(const std::string& folder) {
  struct stat own {};
  if (::geteuid() != 0 || ::stat(folder.c_str(), &own) != 0 || own.st_uid == 0) return;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder, ignored))
    if (::lchown(entry.path().c_str(), own.st_uid, own.st_gid) != 0)
      fmt::print(stderr, "ptwopd: cannot change the owner of {} to the owner of {}: {}\n",
                 entry.path().string(), folder, std::strerror(errno));
}

/// Prints what a restore has done with the backup's Kubo.
void report_kubo(const store::RestoreDone& done, const std::string& data) {
  if (done.omits_kubo)
    fmt::print(stderr,
               "ptwopd: warning: Kubo's identity and settings were not restored, because only the "
               "private key decrypts them. Members may not find this machine without them. Before "
               "you start Kubo, restore them with {} (manual/recover.md, \"Restore only "
               "Kubo\").\n",
               done.has_key ? "the passphrase" : "the credential ptwop-identity");
  if (!done.kubo) return;
  const store::KuboRestored& kubo = *done.kubo;
  fmt::print("{}/{} {}, with the peer ID {}.\n", data, store::kKubo,
             kubo.was_present ? "is unchanged, because it is the backup's Kubo"
                              : "has the identity and settings of the backup's Kubo",
             kubo.peer_id);
  if (!kubo.moved_to.empty())
    fmt::print("The folder's previous Kubo repository was moved to {}.\n", kubo.moved_to);
  fmt::print(
      "Use it with ptwop-start or scripts/run --with-kubo, but never while the original Kubo runs: "
      "members cannot tell the two apart.\nTo read this copy while the original runs, start with "
      "--kubo none.\n");
}

int restore(const Config& config) {
  if (sodium_init() < 0) return told(fail(Code::internal, "libsodium cannot start"));
  AccessChoice choice;
  const auto keeps_access = [&](const store::BackupAccess& access) -> Result<bool> {
    PTWOP_TRY(choice, choose_access(access, config.access));
    return choice.keeps;
  };
  const auto unlock = [&config](const std::optional<Bytes>& key_file) {
    return unlock_backup_identity(key_file, ask_passphrase(config.passphrase_fd));
  };
  const auto done = store::restore(config.restore, config.data, is_unused, keeps_access, unlock);
  give_to_owner(config.data);
  if (!done) return told(done.error());
  fmt::print(
      "Restored {} into {}: {} files, {} bytes, all checksums verified. With this folder, ptwopd "
      "runs as\n{} and starts a new list (write log) in every channel.\n{}{}{}{}",
      config.restore, config.data, done->files, done->bytes, done->identity,
      done->has_key ? ""
                    : "The private key is not in the backup: pass it as the credential "
                      "ptwop-identity.\n",
      choice.report(),
      done->has_backup_folders
          ? "The daemon expects backups at the same intervals as before: check that their timer "
            "runs on this machine.\n"
          : "The backup has no backup schedule: set up backups again, with ptwopctl backup "
            "FOLDER --interval 1d.\n",
      done->replaced
          ? fmt::format(
                "The folder's previous identity, which had no channels, was moved to {}/{}.\n",
                config.data, store::kReplaced)
          : "");
  report_kubo(*done, config.data);
  for (const std::string& list : done->aside)
    fmt::print(
        stderr,
        "ptwopd: {} was set aside by a later backup, and may hold data that this one lacks.\n",
        list);
  return kExitStopped;
}

Result<std::string> repair(const Config& config) {
  if (sodium_init() < 0) return fail(Code::internal, "libsodium cannot start");
  PTWOP_CHECK(files::check_permitted(config.data));
  if (!std::filesystem::exists(config.data + "/store.key") &&
      !std::filesystem::exists(config.data + "/rocksdb"))
    return fail(Code::not_found, "there is no data folder {}", config.data);
  PTWOP_TRY(const auto folder, store::DataFolder::lock(config.data));
  PTWOP_TRY(const bool restored, restore_format(folder));
  PTWOP_CHECK(folder.check_format());
  SystemEntropy entropy;
  PTWOP_TRY(const auto identity,
            load_identity(folder, entropy, ask_passphrase(config.passphrase_fd)));
  PTWOP_TRY(const bool restored_key, store::restore_store_key(folder, identity));
  DiskMonitor monitor(folder);
  PTWOP_CHECK(request_repair(folder, true, {}));
  const rpc::RepairStatus status =
      run_repair(config, folder, identity, monitor, [] { return false; });
  for (const std::string& line : status.report) fmt::print("{}\n", line);
  if (!status.error.empty()) return fail(Code::internal, "the repair failed: " + status.error);
  return restored || restored_key || !status.report.empty()
             ? fmt::format(
                   "{} is repaired. Start ptwopd, so that it catches up with the other members, "
                   "and run ptwopctl doctor.",
                   config.data)
             : fmt::format("No file in {} is damaged.", config.data);
}

Result<std::string> set_or_remove_passphrase(const Config& config) {
  PTWOP_CHECK(files::check_permitted(config.data));
  // Not made here where there is none.
  if (!std::filesystem::exists(config.data))
    return fail(Code::not_found, "there is no data folder {}", config.data);
  PTWOP_TRY(const auto folder, store::DataFolder::lock(config.data));
  SystemEntropy entropy;
  PTWOP_CHECK(change_passphrase(
      folder, entropy, ask_passphrase(config.passphrase_fd),
      config.set_passphrase ? ask_new_passphrase(config.new_passphrase_fd) : AskNewPassphrase()));
  return std::string(
      config.set_passphrase
          ? "The private key is encrypted with the new passphrase. ptwopd asks for it at startup."
          : "The private key is now unencrypted. ptwopd starts without a passphrase.");
}

Result<std::string> export_key(const Config& config) {
  SystemEntropy entropy;
  PTWOP_CHECK(export_identity_under(config.data, config.export_identity, entropy,
                                    ask_passphrase(config.passphrase_fd),
                                    ask_new_passphrase(config.new_passphrase_fd)));
  return "The private key was exported to " + config.export_identity +
         ", encrypted with its own passphrase.";
}

}  // namespace

std::optional<int> run_command(const Config& config) {
  if (!config.restore.empty()) return restore(config);
  if (config.repair || config.set_passphrase || config.remove_passphrase) {
    const auto outcome = config.repair ? repair(config) : set_or_remove_passphrase(config);
    give_to_owner(config.data);
    return told(outcome);
  }
  if (!config.export_identity.empty()) return told(export_key(config));
  return std::nullopt;
}

}  // namespace ptwop::app
