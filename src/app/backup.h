// Backs up the data folder of the running daemon.
#pragma once
#include "rpc/backend.h"
#include "store/rocks_store.h"

namespace ptwop::app {

/// See rpc::Backend::backup. Errors: those of store::back_up and of `backend.disk.check`.
Result<rpc::BackupDone> back_up(const store::DataFolder& folder, store::RocksStore& store,
                                const rpc::Backend& backend, const rpc::BackupRequest& wanted);

}  // namespace ptwop::app
