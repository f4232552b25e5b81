// Helpers for parsing and submitting writes: batch operations, TTLs and `if_version` conditions.
#pragma once
#include <initializer_list>

#include "rpc/methods/channels.h"

namespace ptwop::rpc {

/// Returns nullopt if `member` is absent or null, and -1, which is never valid, for a non-integer.
std::optional<int64_t> optional_integer(const json::Value* member);
/// Returns 0 if `ttl_ms` is absent. Error: invalid_params, unless it is positive.
Result<uint64_t> ttl_from(std::optional<int64_t> ttl_ms);
/// Error: invalid_params, if `if_version` is negative.
Result<uint64_t> version_from(int64_t if_version);

/// Returns the Unix time at which a value written now with `ttl_ms` expires, or nullopt if `ttl_ms`
/// is absent. Error: invalid_params, unless it is a positive integer.
Result<std::optional<uint64_t>> expiry(const Clock& clock, std::optional<int64_t> ttl_ms);
/// The same for a put in a batch, which may give the time itself as `expires_ms`. A past time
/// becomes the next millisecond. Error: invalid_params, also if both are given.
Result<std::optional<uint64_t>> expiry(const Clock& clock, const json::Value* ttl_ms,
                                       const json::Value* expires_ms);

/// Returns the members of `object` in the order of `names`, with null for those that are absent.
/// Error: invalid_params, if it is not an object or has any other member.
using Members = std::vector<const json::Value*>;
Result<Members> members(const json::Value& object, std::initializer_list<std::string_view> names);
/// Like `members`, but exactly one of `names` must be present. It identifies the kind of operation.
Result<Members> one_member(const json::Value& op, std::initializer_list<std::string_view> names);
/// Validates and returns an operation's key or document id. `name` is the member's name, for error
/// messages. Error: invalid_params, unless it is a non-empty string.
Result<std::string_view> op_key(std::string_view name, const json::Value* key);

/// Adds the condition that `key` has version `if_version` to `write`. Does nothing if `if_version`
/// is absent.
Result<void> expect_version(Write& write, std::string_view key, std::optional<int64_t> if_version);
/// Returns the current version of `key`, or 0 if it has no value.
using VersionAt = std::function<Result<uint64_t>(const types::StateReader& state,
                                                 std::string_view key, uint64_t now_ms)>;
/// Like submit_write, but the write fails with other_version unless every key in `write.expected`
/// has its expected version.
Result<void> submit_if(Request& request, Write write, VersionAt version_at);

/// Parses one element of a batch's `ops` and appends it to `write`.
using AppendOp = Result<void> (*)(Write& write, const Clock& clock, const json::Value& op);
/// Calls `append` for each element of `ops`, which must not be empty.
/// If the batch is too large, records that error in `write.size`.
Result<void> read_ops(const Request& request, const json::Value& ops, Write& write,
                      AppendOp append);
/// Returns the write of log.batch or count.batch. `ops` may be empty if there is a `request_id`.
Result<Write> read_additions(const Request& request, const json::Value& ops,
                             std::optional<std::string_view> request_id,
                             const types::CrdtType& type, AppendOp append);

}  // namespace ptwop::rpc
