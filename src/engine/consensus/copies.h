// Finds out which member has the best copy of a Raft group's state, before a command replaces or
// deletes one. It needs no quorum. Both messages are notices (notice.h):
//   copy_query   no payload
//   copy_report  [term, index, version, intact]: see CopyStatus
#pragma once
#include <map>

#include "base/loss.h"
#include "engine/consensus/group_part.h"
#include "engine/consensus/notice.h"
#include "raft/entry.h"

namespace ptwop::engine {

/// How long the members get to report.
inline constexpr uint64_t kCompareMs = 3'000;

/// One replica's copy of a group's state. The default stands for no copy.
struct CopyStatus {
  raft::Point last;      ///< The end of its log.
  uint64_t version = 0;  ///< Of its last write, including those in the log that are not applied.
  bool intact = false;   ///< False if a repair has salvaged it.
};

/// True if `one` holds writes that `other` lacks, or may lack because of damage.
bool is_better(const CopyStatus& one, const CopyStatus& other);

class Copies : GroupPart {
 public:
  Copies(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}

  /// Returns the other members that may read, and so may have a copy.
  std::vector<list::PublicKey> readers() const;
  /// Begins to ask the readers. Earlier reports stay valid until they are replaced.
  void compare(const CopyStatus& own = {});
  /// True until all readers have reported, but for kCompareMs at most.
  bool is_comparing() const { return world_.now_ms() < until_ms_ && !silent().empty(); }
  /// Repeats the query to the readers that have not reported since `compare`.
  void tick();
  static void report(ChannelCore& core, const list::PublicKey& to, const list::ListId& log,
                     const CopyStatus& own);
  void on_report(const list::PublicKey& from, BytesView payload);

  /// Returns the member's last report, if it has sent one.
  std::optional<CopyStatus> of(const list::PublicKey& member) const {
    const auto report = reports_.find(member);
    return report == reports_.end() ? std::nullopt : std::optional(report->second.copy);
  }
  /// Returns the member with the best copy, if that is better than `own`.
  std::optional<list::PublicKey> better_than(const CopyStatus& own) const;
  /// What a new group that starts from `own` would destroy.
  std::optional<Loss> loss_by_forcing(const CopyStatus& own) const;
  /// True if a member has reported a copy that is as good as the one given to `compare`. This
  /// replica's may have advanced since.
  bool has_equal() const;
  /// What would be lost with that copy. A voter that has not reported counts as having it.
  std::optional<Loss> loss_by_leaving(const std::vector<list::PublicKey>& voters) const;
  /// True if the member has reported within the last seconds.
  bool responds(const list::PublicKey& member) const;

 private:
  struct Report {
    CopyStatus copy;
    uint64_t at_ms = 0;
    bool is_current = false;  ///< It has arrived since `compare`.
  };
  std::vector<list::PublicKey> silent() const;
  std::string subject() const;

  std::map<list::PublicKey, Report> reports_;
  CopyStatus compared_;
  uint64_t until_ms_ = 0, ask_at_ms_ = 0;
};

/// Returns the command that forces a new group for the channel and all its partitions.
std::string restore_command(const ChannelView& channel);

}  // namespace ptwop::engine
