// system.backup and system.dismiss. On the files' thread.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "access/identity.h"
#include "base/log.h"
#include "base/phrases.h"
#include "rpc/health/rules.h"
#include "rpc/methods/channels.h"
#include "rpc/methods/work.h"
#include "sql/common/pages.h"
#include "types/placement.h"

namespace ptwop::rpc {
namespace {

void render_backup(json::Writer& w, const BackupDone& done) {
  w.members("files", done.files, "bytes", done.bytes, "copied_files", done.copied_files);
  w.members("copied_bytes", done.copied_bytes, "private_key", done.identity);
  if (!done.warnings.empty())
    w.key("warning").string(fmt::to_string(fmt::join(done.warnings, " ")));
  if (!done.aside.empty()) w.members("aside", done.aside);
  if (done.keep == 1) return;
  w.key("keep").number(done.keep).key("older").array();
  for (const std::string& path : done.older)
    w.object_of("path", path, "damaged", std::ranges::count(done.damaged, path) > 0);
  w.end_array();
}

/// Returns the channel's partitions of which this daemon is no voter. It has at most a temporary
/// copy of them, which may be out of date.
Result<std::vector<std::string>> partitions_of_others(const engine::StoreReader& store,
                                                      uint32_t channel, const list::PublicKey& me) {
  PTWOP_TRY(const uint32_t rows, sqldb::state_number_of(store, channel, "main"));
  std::vector<std::string> names;
  const auto add = [&](std::string_view name, const types::Placement& placement) {
    if (std::ranges::count(placement.voters, me) == 0) names.emplace_back(name);
    return true;
  };
  PTWOP_CHECK(types::each_placement(engine::StateView(store, rows), "", add));
  return names;
}

/// Adds a warning if a backup of this daemon does not cover all partitions of its channels.
void warn_of_omitted_partitions(const Backend& backend, BackupDone& done) {
  const auto me = access::parse_did(backend.identity);
  if (!me) return;
  std::vector<std::string> omitted;
  for (const auto& [name, channel] : backend.directory->all()) {
    if (!channel->has(types::Feature::consensus)) continue;
    // This fails if the channel has just been left.
    const auto names = partitions_of_others(*backend.store->as_now(), channel->number, *me);
    if (names && !names->empty())
      omitted.push_back(fmt::format("{} in the channel {}", first_names(*names), name));
  }
  if (omitted.empty()) return;
  done.warnings.push_back(fmt::format(
      "This backup does not cover the partitions that only other daemons replicate: {}. Back up "
      "a voter of each too. ptwopctl sql partitions CHANNEL lists the voters.",
      fmt::join(omitted, "; ")));
}

/// Adds a warning if this daemon is a hub, and the backup lacks the Kubo that it uses.
void warn_of_omitted_kubo(const Backend& backend, const KuboSnapshot& kubo, BackupDone& done) {
  const bool is_covered =
      !done.kubo_peer_id.empty() && (!kubo.connected || kubo.peer_id == done.kubo_peer_id);
  if (!kubo.is_used || is_covered) return;
  const auto find_hub = [&backend](engine::Engine& engine, const engine::Done<bool>& found) {
    found(std::ranges::any_of(backend.directory->all(), [&](const auto& entry) {
      const auto& [name, channel] = entry;
      if (channel->readable && !channel->is_public) return false;
      const auto facts = engine.inspect(name, engine::ShownLists::cut_off);
      return facts && health::is_hub(backend.identity, *facts);
    }));
  };
  if (const auto is_hub = ask_engine<bool>(backend, find_hub); !is_hub || !*is_hub) return;
  done.warnings.emplace_back(
      "This daemon is a hub, which members find by its Kubo's peer ID and port. The backup can "
      "include those only from an intact Kubo in the data folder. Also save the files config, "
      "version, datastore_spec and any swarm.key from Kubo's repository, which is /var/lib/ipfs "
      "for the system service and otherwise usually ~/.ipfs. Keep them secret.");
}

Result<BackupDone> back_up_and_record(Backend& backend, BackupRequest wanted,
                                      std::optional<uint64_t> interval_ms) {
  const Shown shown(backend, "system.backup");
  BackupFolders::Attempt attempt{wanted.to, backend.clock->wall_ms(), interval_ms};
  wanted.backup_folders = [&](uint64_t previous_ms) {
    attempt.previous_ms = previous_ms;
    return backend.backup_folders.text_after(attempt);
  };
  auto done = backend.files.backup(wanted);
  if (!done && done.error().code == Code::shutting_down) return done;
  attempt.previous_ms = done ? done->previous_ms : backend.files.last_backup_ms(wanted.to);
  if (!done) attempt.error = done.error().message;
  if (backend.backup_folders.record(attempt))
    done->warnings.push_back(fmt::format(
        "The earlier backup in {} is gone. If its disk is not mounted, the new backup{} is on "
        "another disk: delete it, mount the disk, and back up again.",
        wanted.to, done->identity ? ", with the private key," : ""));
  if (!done) log::error("app", "a backup failed", {{"to", wanted.to}, {"why", *attempt.error}});
  if (!done) return done;
  for (const std::string& warning : done->warnings) log::warn("app", warning);
  warn_of_omitted_partitions(backend, *done);
  warn_of_omitted_kubo(backend, backend.kubo(), *done);
  return done;
}

}  // namespace

Result<void> system_backup(Request& request, const SystemBackupParams& params) {
  constexpr uint64_t kKeepMax = 1000;
  constexpr int64_t kIntervalMsMax = int64_t{3660} * 86'400'000;
  PTWOP_CHECK(check_path(params.to));
  const auto keep = static_cast<uint64_t>(params.keep.value_or(0));
  if (params.keep) PTWOP_CHECK(check_range("keep", *params.keep, 1, kKeepMax));
  if (params.interval_ms && (*params.interval_ms < 0 || *params.interval_ms > kIntervalMsMax))
    return fail(Code::invalid_params, "\"interval_ms\" must be from 0 to ten years.");
  request.backend.work([&backend = request.backend, later = request.later(),
                        wanted = BackupRequest{std::string(params.to), keep, params.force},
                        interval_ms = std::optional<uint64_t>(params.interval_ms)] {
    later.done<BackupDone>(render_backup)(back_up_and_record(backend, wanted, interval_ms));
  });
  return {};
}

Result<void> system_dismiss(Request& request, const SystemDismissParams& params) {
  PTWOP_CHECK(check_path(params.backup));
  request.backend.work(
      [&backend = request.backend, later = request.later(), path = std::string(params.backup)] {
        later.answer(backend.backup_folders.dismiss(path), R"({"dismissed":true})");
      });
  return {};
}

}  // namespace ptwop::rpc
