// What kv.batch and doc.batch read of their `ops`.
#pragma once
#include <initializer_list>

#include "rpc/methods/channels.h"

namespace ptwop::rpc {

/// When a value written now with this time to live expires; nothing without one.
Result<std::optional<uint64_t>> expiry(const Clock& clock, const json::Value* ttl_ms);
/// Appends `,"expires_ms":…`, or nothing for 0 (never).
void append_expiry(std::string& out, uint64_t expires_ms);

/// Members of `object` by name, in the order of `names`; invalid_params for any other.
using Members = std::vector<const json::Value*>;
Result<Members> members(const json::Value& object, std::initializer_list<std::string_view> names);
/// The same, of which there is exactly one: the operation that it is.
Result<Members> one_member(const json::Value& op, std::initializer_list<std::string_view> names);
/// The member called `name`, which says what the operation is about.
Result<std::string_view> op_key(std::string_view name, const json::Value* key);

/// Notes what `if_version` says, where it says something.
Result<void> expect_version(Write& write, std::string_view key, const json::Value* if_version);
/// The version that is shown at a key; 0: nothing is.
using VersionAt = Result<uint64_t> (*)(const types::StateReader& state, std::string_view key,
                                       uint64_t now_ms);
/// As submit_write, and only if the versions are there that are expected.
Result<void> submit_if(Request& request, Write write, VersionAt version_at);

/// Reads the request's second parameter: `append` adds one of its elements to the write.
using AppendOp = Result<void> (*)(Write& write, const Clock& clock, const json::Value& op);
Result<void> read_ops(const Request& request, Write& write, AppendOp append);

}  // namespace ptwop::rpc
