// A problem that a health check found. Every report of the daemon's health is made of these.
#pragma once
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace ptwop::engine {

struct HealthProblem {
  enum class Kind : uint8_t {
    no_leader,  ///< No quorum is available, or it has not elected a leader yet.
    restored,   ///< The only voter is from a backup, and waits for the other members.
    voter_away,
    voter_behind,
    voter_catching_up,  ///< See raft::Config::lost_log.
    no_fault_tolerance,
    disk_full,
    storage_failed,
    duplicate_identity,
    outdated,      ///< This replica has stopped at a log operation that it does not know.
    damaged,       ///< A file of the data folder, or a channel's rows.
    data_missing,  ///< A repair has not brought back everything.
    // The rules in rpc/health/ find these.
    sql_corrupt,
    no_permission,
    folder_deleted,
    backup_failed,
    backup_overdue,
    backup_vanished,
    disk_low,
    kubo_unreachable,
    no_pubsub,
    outbox_stuck,
    relayed,
    clock_skew,
    no_manifest,
    no_role,
    revoked,
    no_peers,
    old_release,
    sync_stuck,
    unconfirmed,
    sum_differs,
    cut_off,
    data_lost,
    lock_held,
  };
  static constexpr auto kKindNames =
      std::to_array<std::string_view>({"no_leader",     "restored",          "voter_away",
                                       "voter_behind",  "voter_catching_up", "no_fault_tolerance",
                                       "disk_full",     "storage_failed",    "duplicate_identity",
                                       "outdated",      "damaged",           "data_missing",
                                       "sql_corrupt",   "no_permission",     "folder_deleted",
                                       "backup_failed", "backup_overdue",    "backup_vanished",
                                       "disk_low",      "kubo_unreachable",  "no_pubsub",
                                       "outbox_stuck",  "relayed",           "clock_skew",
                                       "no_manifest",   "no_role",           "revoked",
                                       "no_peers",      "old_release",       "sync_stuck",
                                       "unconfirmed",   "sum_differs",       "cut_off",
                                       "data_lost",     "lock_held"});
  static std::string_view name_of(Kind kind) { return kKindNames[static_cast<size_t>(kind)]; }

  Kind kind = Kind::no_leader;
  bool blocks_writes = false;           ///< Writes through this daemon fail because of it.
  std::string channel;                  ///< The channel's name; empty for a problem of the daemon.
  std::vector<std::string> partitions;  ///< The affected partitions of a `sql` channel.
  std::string voter;                    ///< The did:key of the voter concerned, if it is one.
  std::string cause;                    ///< A lowercase phrase.
  std::string advice;                   ///< Complete sentences, the safest step first.

  std::string text() const { return cause + ". " + advice; }
};

}  // namespace ptwop::engine
