// Confines an access token or an open channel to the keys with certain prefixes.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "rpc/request.h"

namespace ptwop::rpc {

using Prefixes = std::vector<std::string>;

/// Reads the parameter `prefixes`. Error: invalid_params.
Result<Prefixes> prefixes_from(const json::Value& list);

/// Returns the key in a signed record, without validating the rest. Error: invalid_params.
Result<std::string> key_of_record(std::string_view text);

/// Checks that the call can only touch keys that start with one of `prefixes`. A method that is not
/// known to stay within its keys is refused. `channel` is the one that the call names, or null.
/// Errors: not_permitted; invalid_params for a malformed signed record.
Result<void> check_prefixes(const Prefixes& prefixes, const Method& method, const Bound& bound,
                            const engine::ChannelRef& channel);

/// Returns the idempotency key to use in place of `key`, or nullopt if `key` is invalid. A retry
/// gets the first call's result, so callers with different prefixes must not share these keys.
std::optional<std::string> confined_idempotency_key(const Prefixes& prefixes, std::string_view key);

}  // namespace ptwop::rpc
