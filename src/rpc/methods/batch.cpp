#include "rpc/methods/batch.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "base/json_lazy.h"
#include "base/limits.h"
#include "rpc/reply.h"

namespace ptwop::rpc {

std::optional<int64_t> optional_integer(const json::Value* member) {
  if (!member || member->is(json::Kind::null)) return std::nullopt;
  return member->is(json::Kind::integer) ? member->integer : -1;
}

Result<uint64_t> ttl_from(std::optional<int64_t> ttl_ms) {
  if (ttl_ms && *ttl_ms < 1)
    return fail(Code::invalid_params, "\"ttl_ms\" must be a positive integer.");
  return static_cast<uint64_t>(ttl_ms.value_or(0));
}

Result<uint64_t> version_from(int64_t if_version) {
  if (if_version >= 0) return static_cast<uint64_t>(if_version);
  return fail(Code::invalid_params,
              "\"if_version\" must be a \"version\" from an earlier read, or 0.");
}

Result<std::optional<uint64_t>> expiry(const Clock& clock, std::optional<int64_t> ttl_ms) {
  PTWOP_TRY(const uint64_t ttl, ttl_from(ttl_ms));
  return ttl ? std::optional(clock.wall_ms() + ttl) : std::nullopt;
}

Result<std::optional<uint64_t>> expiry(const Clock& clock, const json::Value* ttl_ms,
                                       const json::Value* expires_ms) {
  PTWOP_TRY(const auto relative, expiry(clock, optional_integer(ttl_ms)));
  if (!expires_ms || expires_ms->is(json::Kind::null)) return relative;
  if (relative)
    return fail(Code::invalid_params,
                R"(Give "ttl_ms" or "expires_ms", not both: nothing was written.)");
  if (!expires_ms->is(json::Kind::integer) || expires_ms->integer < 1 ||
      static_cast<uint64_t>(expires_ms->integer) > kExactInJson)
    return fail(Code::invalid_params, "\"expires_ms\" must be an integer from 1 to 2^53 - 1.");
  return std::optional(std::max(static_cast<uint64_t>(expires_ms->integer), clock.wall_ms() + 1));
}

Result<Members> members(const json::Value& object, std::initializer_list<std::string_view> names) {
  if (!object.is(json::Kind::object))
    return fail(Code::invalid_params, "An operation and its arguments must be objects.");
  Members out(names.size());
  // A folded object has more members than `names`, so it is always refused.
  for (const auto& [name, value] : json::Members(object)) {
    const auto place = std::ranges::find(names, name);
    if (place == names.end())
      return fail(Code::invalid_params, "Unknown field \"{}\" in an operation.", shown(name));
    out[static_cast<size_t>(place - names.begin())] = &value;
  }
  return out;
}

Result<Members> one_member(const json::Value& op, std::initializer_list<std::string_view> names) {
  PTWOP_TRY(Members found, members(op, names));
  if (std::ranges::count(found, nullptr) + 1 == static_cast<ptrdiff_t>(names.size())) return found;
  return fail(Code::invalid_params, "An operation must be {{\"{}\":{{…}}}}.",
              fmt::join(names.begin(), names.end(), "\":{…}} or {\""));
}

Result<std::string_view> op_key(std::string_view name, const json::Value* key) {
  if (!key || !key->is(json::Kind::string))
    return fail(Code::invalid_params, "An operation needs \"{}\", a string.", name);
  PTWOP_CHECK(check_key(key->text, name));
  return std::string_view(key->text);
}

Result<void> expect_version(Write& write, std::string_view key, std::optional<int64_t> if_version) {
  if (!if_version) return {};
  PTWOP_TRY(const uint64_t version, version_from(*if_version));
  write.expected.push_back({std::string(key), version});
  return {};
}

Result<void> submit_if(Request& request, Write write, VersionAt version_at) {
  if (write.expected.empty()) return submit_write(request, std::move(write));
  PTWOP_CHECK(channel_to_read(request, *write.type));  // versions need read access
  write.admit = [expected = std::move(write.expected), then = std::move(write.admit),
                 version_at = std::move(version_at), &clock = *request.backend.clock](
                    const types::StateReader& state, std::vector<Bytes>& ops) -> Result<void> {
    std::set<std::pair<std::string_view, uint64_t>> checked;  // a check may read a large value
    for (const auto& [key, version] : expected) {
      if (!checked.emplace(key, version).second) continue;
      PTWOP_TRY(const uint64_t there, version_at(state, key, clock.wall_ms()));
      if (there != version) return other_version(key, there);
    }
    return then ? then(state, ops) : Result<void>();
  };
  return submit_write(request, std::move(write));
}

Result<void> read_ops(const Request& request, const json::Value& ops, Write& write,
                      AppendOp append) {
  size_t number = 0;
  for (const json::Value& op : json::Items(ops)) {
    ++number;
    if (const auto done = append(write, *request.backend.clock, op); !done)
      return fail(done.error().code, "Operation {}: {}", number, done.error().message);
  }
  if (write.ops.empty())
    return fail(Code::invalid_params, "\"ops\" must have at least one operation.");
  size_t bytes = 0;
  for (const Bytes& op : write.ops) bytes += op.size();
  if (write.size.ok() && bytes > limits::kBatchBytesMax)
    write.size =
        fail(Code::too_large, "The batch has {} bytes, and at most {} are allowed: split it.",
             bytes, limits::kBatchBytesMax);
  return {};
}

Result<Write> read_additions(const Request& request, const json::Value& ops,
                             std::optional<std::string_view> request_id,
                             const types::CrdtType& type, AppendOp append) {
  PTWOP_CHECK(check_channel(request.channel()));
  PTWOP_TRY(Write write, new_write(request, type, request_id));
  write.time_ms = static_cast<int64_t>(request.backend.clock->wall_ms());
  if (!request_id || json::count(ops) > 0) PTWOP_CHECK(read_ops(request, ops, write, append));
  return write;
}

}  // namespace ptwop::rpc
