// The small JSON files in the data folder: access tokens, open channels and member names.
#pragma once
#include <string>
#include <string_view>

#include "base/json.h"
#include "base/result.h"

namespace ptwop::rpc {

/// Returns the file's content, or a JSON null if there is no such file. Errors: `damaged` if it is
/// not JSON, `corrupt` if it differs from its spare copy, or an I/O error.
Result<json::Value> read_json_file(const std::string& path, const Error& damaged);

/// Replaces the file atomically and durably. On an error, the old file is unchanged. A
/// damaged file is not replaced, because its spare copy may hold entries that were not loaded.
Result<void> write_json_file(const std::string& path, std::string_view text);

}  // namespace ptwop::rpc
