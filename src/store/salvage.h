// Copies every readable row of a damaged database into a new store (store/README.md, "Damage").
#pragma once
#include <string>

#include "engine/repair/damage.h"

namespace ptwop::store {

/// Reads the closed database in the folder `from` without changing it, and writes its rows to `to`.
/// `work` is a folder for temporary files, on the same file system. Returns where rows may be
/// missing or outdated. Errors: those of `to` and of `progress`, or a failure to write to `work`.
Result<engine::Damage> salvage(const std::string& from, BytesView key, const std::string& work,
                               engine::StateStore& to, const engine::RepairProgress& progress);

}  // namespace ptwop::store
