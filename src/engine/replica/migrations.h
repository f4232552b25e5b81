// The migrations that run when a channel loads. They need the channel's keys and members, so they
// cannot run when the store opens.
#pragma once
#include <optional>

#include "engine/channel/applier.h"

namespace ptwop::engine {

/// Brings state that an earlier format has stored up to date, within the current turn. Writes
/// nothing if the state is current. `stored` is the result of Stamps::load. Call it once the
/// channel's other parts are loaded.
Result<void> migrate_channel(ChannelCore& core, Applier& applier, Stamps& stamps,
                             std::optional<types::StateVersion> stored);

/// Continues a migration that could not read all its nodes. Call it when keys may have arrived.
Result<void> resume_migration(ChannelCore& core, Applier& applier, Stamps& stamps);

}  // namespace ptwop::engine
