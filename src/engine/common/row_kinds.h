// What becomes of each kind of stored row when a disk is damaged. A repair and the store's spare
// copies follow this list, and a backup contains all rows. store/stored_files.h lists the files.
#pragma once
#include <climits>
#include <optional>
#include <string_view>
#include <vector>

#include "engine/common/meta_rows.h"

namespace ptwop::engine {

enum class IfLost : uint8_t {
  fetched,  ///< Other members or Kubo send it again. A repair reports what they do not have.
  derived,  ///< A repair or the running daemon computes it again.
  /// It is part of the index of the channel's lists. A repair reads all nodes again.
  relisted,
  // The other three exist only on this device.
  spare,  ///< The store keeps a second copy (repair/essential_rows.h). For small, rare writes.
  /// It holds users' data. Its loss is a problem until an operator accepts it.
  problem,
  noted,  ///< It holds no data. The report of the repair names its loss.
};

enum class RowOwner : uint8_t {
  /// The key is the number of a channel or Raft group, and the row is erased with it.
  one_per_channel,
  many_per_channel,  ///< The same for keys that begin with that number.
  daemon,
};

struct RowKind {
  constexpr RowKind(RowOwner its_owner, IfLost its_fate, std::string_view its_name = {})
      : owner(its_owner), if_lost(its_fate), name(its_name) {}

  RowOwner owner;
  IfLost if_lost;
  std::string_view name;  ///< What a report calls the rows. Needed if they exist only here.

  constexpr bool exists_only_here() const { return if_lost >= IfLost::spare; }
  constexpr bool is_reported() const { return if_lost > IfLost::spare; }
};

// A new table or kind does not compile until it has a case here.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"

/// Returns nothing for Table::meta, whose kinds differ.
///
/// Three parts of a channel's state and index exist only here: the settings of its indexes (spare),
/// the conflicts whose writes are compacted (noted), and its kept databases (a problem).
constexpr std::optional<IfLost> if_lost(Table table) {
  switch (table) {
    case Table::nodes:
      return IfLost::fetched;
    case Table::state:  // That of a Raft group is fetched, once its log is shortened.
    case Table::index:
    case Table::outbox:
      return IfLost::derived;
    case Table::meta:
      break;
  }
  return std::nullopt;
}

/// Returns nothing for a byte that names no kind.
constexpr std::optional<RowKind> row_kind(Meta kind) {
  using enum IfLost;
  constexpr auto one = RowOwner::one_per_channel, many = RowOwner::many_per_channel,
                 daemon = RowOwner::daemon;
  // clang-format off
  switch (kind) {
    case Meta::channel:           return {{one, spare, "its name and address"}};
    case Meta::own_lists_only:    return {{one, spare, "the setting carry=false"}};
    case Meta::first_sync:        return {{one, spare, "the state of its first sync"}};
    case Meta::contacts:          return {{one, spare, "its members' addresses"}};
    case Meta::own_schema:        return {{one, spare, "this device's SQL schema"}};
    case Meta::retention_marks:   return {{one, spare, "the record of erased deletions"}};
    case Meta::loss:              return {{one, spare, "the record of missing writes"}};
    case Meta::lost_state:        return {{one, spare, "the record of lost local state"}};
    case Meta::loss_accepted:     return {{one, spare, "the record of an accepted loss"}};
    case Meta::lost_list:         return {{many, spare, "the record of lost lists"}};
    case Meta::partition:         return {{many, spare, "the places of its partitions"}};
    case Meta::corrupt_database:  return {{many, spare, "the record of corrupt databases"}};
    case Meta::kept_database:     return {{many, spare, "a database that raft.restore replaced"}};

    case Meta::guessed_date:      return {{many, problem, "entries that waited for a set clock"}};
    case Meta::cut_off:           return {{many, problem, "writes that a revocation cut off"}};
    case Meta::discarded_write:   return {{many, problem, "writes that raft.restore discarded"}};
    case Meta::detached:          return {{many, problem, "writes that an earlier repair saved"}};
    case Meta::salvage:           return {{many, problem, "values that an earlier repair saved"}};

    case Meta::request:           return {{many, noted, "idempotency keys"}};
    case Meta::claim:             return {{many, noted, "the record of overwritten values"}};
    case Meta::erased_copies:     return {{many, noted, "the record of erased copies"}};
    case Meta::summed_tags:       return {{many, noted, "the record of compacted additions"}};
    case Meta::cut_off_end:       return {{many, noted, "decisions on cut-off writes"}};
    case Meta::auto_adopted:      return {{many, noted, "the list of adopted writes"}};
    case Meta::trusted_clock:     return {{daemon, noted, "the last confirmed time"}};

    case Meta::stamps:
    case Meta::traceless:
    case Meta::partly_erased:     return {{one, relisted}};
    case Meta::list:
    case Meta::fork:
    case Meta::restarted_list:
    case Meta::copy:              return {{many, relisted}};

    case Meta::left_members:      // Their next hello shows it again.
    // A group that has lost one of these two does not vote until it has caught up.
    case Meta::group:
    case Meta::forgotten_version: return {{one, fetched}};
    case Meta::pins:              // It outlasts its channel, until Kubo has released the pin.
    case Meta::peer_address:      return {{daemon, fetched}};

    case Meta::group_clock:       // From the log.
    case Meta::log_base:          // From the leader.
    case Meta::copied:
    case Meta::resumes:           return {{one, derived}};  // Without it, `doctor` asks.
    case Meta::scan:
    case Meta::feed_journal:      // It begins again, and followers are reset.
    case Meta::kept_snapshot:
    case Meta::spare_state:       return {{many, derived}};
    case Meta::boot:              // From the wall clock.
    case Meta::next_number:
    case Meta::restored:
    case Meta::unlinked_block:    return {{daemon, derived}};  // Kubo's own collection finds it.
  }
  // clang-format on
  return std::nullopt;
}

#pragma GCC diagnostic pop

/// Returns the kinds for which `selects(RowKind)` is true, in the order of their keys.
template <class Selects>
std::vector<Meta> meta_kinds(Selects selects) {
  std::vector<Meta> kinds;
  for (char byte = 'A'; byte <= 'z'; ++byte)
    if (const auto kind = row_kind(Meta{byte}); kind && selects(*kind)) kinds.push_back(Meta{byte});
  return kinds;
}
inline std::vector<Meta> meta_kinds(IfLost fate) {
  return meta_kinds([fate](const RowKind& kind) { return kind.if_lost == fate; });
}
inline std::vector<Meta> meta_kinds(RowOwner owner) {
  return meta_kinds([owner](const RowKind& kind) { return kind.owner == owner; });
}

static_assert(
    [] {
      for (int byte = CHAR_MIN; byte <= CHAR_MAX; ++byte)
        if (const auto kind = row_kind(Meta{static_cast<char>(byte)}))
          if (byte < 'A' || byte > 'z' || kind->exists_only_here() == kind->name.empty())
            return false;
      return true;
    }(),
    "A kind is a letter, and has a name if it exists only here.");

}  // namespace ptwop::engine
