// Finds a document's conflicts by replaying its operations in rank order (types/README.md).
#pragma once
#include <map>
#include <set>

#include "types/doc_conflicts.h"

namespace ptwop::types {

struct ConflictContext {
  uint64_t now_ms = 0;
  uint64_t since_ms = 0;   ///< The start of the channel's history window.
  uint64_t purged_ms = 0;  ///< The time of its last purge.
  /// True if writers mark their increments (kAddsMember). Otherwise each patch of a number is one.
  bool marks_additions = false;
  /// True if a writer with this version vector knew that the operation's list was compacted.
  std::function<bool(const list::ClockMap& seen, const OpId& op)> saw_compaction =
      [](const list::ClockMap&, const OpId&) { return false; };
};

/// True if the write at `rank`, in `node`, had seen the operation `other` of `writer`. A full
/// version vector may have had no room for its list. That is assumed for the node's own writer, and
/// for writes before the window.
bool had_seen(const ConflictContext& context, const SourceNode& node, const Rank& rank,
              const OpId& other, const list::PublicKey& writer);
/// False if `path` holds no value, the marker of an increment, or a weak value.
bool can_be_lost(const ConflictContext& context, BytesView path);

/// What has happened to a document since the last search.
struct PendingSearch {
  /// The search replays at least the operations from here on. They must not have overwritten a
  /// lower-ranked value without having seen it.
  Rank from;
  std::set<OpId> applied = {}, undone = {};  ///< May be incomplete if no conflict is known.
};

struct FoundConflicts {
  DocConflicts open;
  std::map<OpId, std::vector<DocConflict>> ended;  ///< Known ones, by the write that ended them.
};

/// Returns the conflicts of a document that had the `known` ones before the `changes`.
Result<FoundConflicts> search_conflicts(const StateReader& state, const NodeSource& source,
                                        const ConflictContext& context, std::string_view id,
                                        const PendingSearch& changes, DocConflicts known);

}  // namespace ptwop::types
