// The deletions of a `log` channel, for the engine. A `del` in a node that is sealed as a sender's
// hides only an entry of the same writer (types/README.md, "Deletions in a log").
#pragma once
#include "types/type.h"

namespace ptwop::types {

/// Returns the entry that `op` deletes, or nothing if it is no `del` of a log.
std::optional<OpId> log_deleted_entry(const CrdtType& type, const Operation& op);

/// Returns the oldest applied `del` that hides `entry`, which need not be applied itself. `writer`
/// is the entry's writer. Without it, senders' deletions are ignored.
Result<std::optional<OpId>> log_deletion(const StateReader& state, const OpId& entry,
                                         const std::optional<list::PublicKey>& writer);

struct RestrictedDeletions {
  size_t returned = 0;  ///< Entries that are visible again.
  size_t unread = 0;    ///< Deletions that are unchanged, because a node could not be read.
};
/// Returns the writer of an operation's node if that is sealed as a sender's, and otherwise
/// nothing.
using SenderOf = std::function<Result<std::optional<list::PublicKey>>(const OpId&)>;

/// Converts a state from before StateVersion::senders_deletions, in which each `del` hides its
/// entry. Visits only the deletions, and may be repeated. Fails only if `state` does.
Result<RestrictedDeletions> log_restrict_deletions(State& state, const NodeSource& source,
                                                   const SenderOf& sender_of);

}  // namespace ptwop::types
