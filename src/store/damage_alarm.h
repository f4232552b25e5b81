// Passes on the damage that reads and compactions meet. Internal to the store module.
#pragma once
#include <rocksdb/listener.h>

#include <atomic>
#include <functional>

#include "base/error.h"
#include "store/rocks_options.h"

namespace ptwop::store {

/// Safe from any thread.
class DamageAlarm final : public rocksdb::EventListener {
 public:
  explicit DamageAlarm(std::function<void(const std::string&)> notify)
      : notify_(std::move(notify)) {}

  /// Raises the alarm if the error of a read means damage. Returns the error for the client.
  Error on_read_error(Error error) {
    if (error.code != Code::corrupt) return error;
    if (notify_) notify_(error.message);
    error.message += "; the data folder is damaged: run ptwopctl repair";
    return error;
  }

  /// True once after a compaction has met damage. It would fail again, so compactions must stop.
  bool take_failed_compaction() { return compaction_failed_.exchange(false); }

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override {
    if (reason != rocksdb::BackgroundErrorReason::kCompaction) return;
    if (on_read_error(read_error(*status, "compact")).code != Code::corrupt) return;
    compaction_failed_ = true;
    *status = rocksdb::Status::OK();  // It has changed nothing, so writes can continue.
  }

 private:
  const std::function<void(const std::string&)> notify_;
  std::atomic<bool> compaction_failed_ = false;
};

}  // namespace ptwop::store
