// The small JSON files in the data folder, such as those of access tokens and open channels.
#pragma once
#include <string>
#include <string_view>

#include "base/json.h"
#include "base/result.h"

namespace ptwop::rpc {

/// Not thread-safe.
class JsonFile {
 public:
  /// Returns the file's content, or a JSON null if there is no such file. Errors: `damaged` if it
  /// is not JSON, `corrupt` if it differs from its spare copy, or an I/O error.
  Result<json::Value> read(std::string path, const Error& damaged);

  /// Replaces the file that was read, atomically and durably. On an error, the old file is
  /// unchanged. A damaged or inaccessible file is not replaced, because it or its spare copy may
  /// hold entries that were not loaded.
  Result<void> write(std::string_view text) const;

 private:
  std::string path_;
  bool was_denied_ = false;
};

}  // namespace ptwop::rpc
