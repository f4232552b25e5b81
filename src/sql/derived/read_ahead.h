// Speeds up work that visits many documents in the order of their ids.
#pragma once
#include <memory>

#include "engine/common/ports.h"

namespace ptwop::sqldb {

/// Returns a reader with the same content as `snapshot`, which must not change. While lookups of
/// documents or their index rows come in ascending order, it serves many of them from one scan.
/// Thread-safe.
std::shared_ptr<const engine::StoreReader> with_read_ahead(
    std::shared_ptr<const engine::StoreReader> snapshot);

}  // namespace ptwop::sqldb
