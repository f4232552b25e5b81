// Local names for identities. They are stored in a file in the data folder, and never replicated.
#pragma once
#include <map>
#include <string>

#include "base/mutex.h"
#include "base/result.h"
#include "rpc/json_file.h"

namespace ptwop::rpc {

/// Thread-safe.
class MemberNames {
 public:
  using DidByName = std::map<std::string, std::string>;

  /// Loads the names from `path`, where set() writes. A missing file means none. Errors: corrupt,
  /// or an I/O error; there are no names then.
  Result<void> load(std::string path);
  /// Durably names `did`, or removes its name if `name` is empty. Call it on the files' thread
  /// only. Errors: exists, too_large, or an I/O error; nothing changes then.
  Result<void> set(const std::string& did, const std::string& name);
  DidByName all() const {
    const MutexLock lock(mutex_);
    return names_;
  }

 private:
  mutable Mutex mutex_;
  JsonFile file_;  ///< Belongs to the files' thread once it is loaded.
  DidByName names_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::rpc
