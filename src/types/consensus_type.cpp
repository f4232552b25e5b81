#include "types/consensus_type.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/limits.h"
#include "base/mutant.h"
#include "list/node.h"
#include "types/idempotency.h"
#include "types/keys.h"
#include "types/placement.h"

namespace ptwop::types {
namespace {

using ipld::CborReader;
using ipld::CborWriter;

constexpr std::string_view kLock = "lock", kRenew = "renew", kUnlock = "unlock", kExpire = "expire",
                           kRoles = "roles";
constexpr size_t kExpireMax = 1000;
/// Limits of one ExpiryBatch. Deleting a key reads its value, so the values' size counts too.
constexpr size_t kBatchOpsMax = 8, kBatchNameBytesMax = 512 << 10, kBatchValueBytesMax = 8 << 20;
constexpr size_t kForgetMax = 8;  ///< Expired request ids deleted per new one.
constexpr size_t kRememberedBytesMax = 64 << 10;
constexpr size_t kFingerprintBytes = 8;  ///< Size of the hash that fingerprints a request.

// Rows of Space::index, by their first byte:
//   'n' → the last assigned version
//   'l' name → LockState
//   'x' time(8) kind(1) name → version: the expiry queue for keys and locks
//   'w' writer → time of the writer's last applied operation
//   'r' request id → fingerprint(8) CommandResult, whose last result may be a checksum
//   'q' time(8) request id → empty: the expiry queue for request ids
//   'o' → ForcedRestart
//   'j' → see version_jump.cpp
//   'T' → see engine/consensus/lineage.h
Bytes timed(char kind, uint64_t time_ms, BytesView rest) {
  return (kind + be64(time_ms)).append(rest);
}
enum ExpiryKind : char { kKeyExpiry = 0, kLockExpiry = 1 };

Result<LockState> lock_from(BytesView stored) {
  CborReader in(stored);
  in.array(3);
  LockState lock;
  lock.token = in.unsigned_integer();
  lock.expires_ms = in.unsigned_integer();
  lock.ttl_ms = in.unsigned_integer();
  if (!in.ok() || !in.at_end()) return corrupt_state("order");
  return lock;
}

Result<uint64_t> number_at(const StateReader& state, BytesView row) {
  PTWOP_TRY(const auto stored, state.get(Space::index, row));
  if (!stored) return 0;
  return stored->size() == 8 ? Result<uint64_t>(read_be64(*stored)) : corrupt_state("order");
}

VersionedValue read_entry(CborReader& in) {
  VersionedValue entry;
  in.array(5);
  entry.version = in.unsigned_integer();
  entry.time_ms = in.unsigned_integer();
  entry.writer = list::read_octets<list::PublicKey>(in);
  entry.expires_ms = in.unsigned_integer();
  entry.value = Bytes(in.item());
  return entry;
}

Result<void> move(State& state, ExpiryKind what, BytesView name, uint64_t from_ms, uint64_t to_ms,
                  uint64_t version) {
  const auto row = [&](uint64_t ms) {
    return timed('x', ms, static_cast<char>(what) + Bytes(name));
  };
  if (from_ms) PTWOP_CHECK(state.erase(Space::index, row(from_ms)));
  if (!to_ms) return {};
  return state.put(Space::index, row(to_ms), be64(version));
}

// A record's checksum covers what its fingerprint omits, such as the values. It is stored as the
// version of an extra result, which 0.7.0 reads and ignores. So it has no row that could outlast
// the record on that release. It only decides between two responses, neither of which writes.
constexpr uint64_t kChecksumMark = uint64_t{1} << 62;  ///< No version is that high.

uint64_t checksum_of(BytesView contents) {
  return contents.empty() ? 0 : kChecksumMark | read_be64(ipld::sha256(contents)) >> 2;
}

struct RecordedRequest {
  CommandResult outcome;
  uint64_t checksum = 0;  ///< 0 matches every request.
};

Result<RecordedRequest> recorded_request_from(BytesView stored) {
  PTWOP_TRY(CommandResult outcome, command_result_from(stored.substr(kFingerprintBytes)));
  RecordedRequest out{std::move(outcome)};
  std::vector<VersionedValue>& results = out.outcome.results;
  if (!results.empty() && results.back().version >= kChecksumMark) {
    out.checksum = results.back().version;
    results.pop_back();
  }
  return out;
}

/// Returns the name and the TTL of a "lock" operation. `in` is positioned at the name.
Bytes lock_contents(CborReader in) {
  const Bytes name(in.item());
  return name + Bytes(in.item());
}

/// Applies a single operation to the state.
class Machine {
 public:
  Machine(const ConsensusType& type, State& state, const CommandContext& at)
      : type_(type), state_(state), step_{state, at} {}

  Result<CommandResult> apply(BytesView op) {
    CborReader in(op);
    in.array();
    const std::string_view word = in.text();
    if (word == type_.word() || word == kLock) {
      const BytesView request = in.bytes();
      if (request.size() > limits::kRequestIdBytesMax) in.fail();
      const std::string_view lock_name = word == kLock ? CborReader(in).text() : "";
      Bytes what;
      uint64_t checksum = 0;
      if (!request.empty()) {
        what = ipld::sha256(word == kLock ? Bytes(lock_name) : type_.about(in));
        what.resize(kFingerprintBytes);
        checksum = word == kLock ? checksum_of(lock_contents(in)) : checksum_of(type_.contents(op));
        PTWOP_TRY(const auto before, state_.get(Space::index, 'r' + Bytes(request)));
        if (before && !PTWOP_MUTANT(requests_twice))
          return repeat(*before, what, checksum, lock_name);
      }
      bool keep = true;
      PTWOP_TRY(CommandResult outcome,
                word == kLock ? lock(in, keep) : type_.decide(step_, in, keep));
      if (!request.empty() && keep) PTWOP_CHECK(remember(request, what, checksum, outcome));
      return outcome;
    }
    if (word == kRenew || word == kUnlock) return renew_or_unlock(in, word == kRenew);
    if (word == kExpire) return expire(in);
    if (word == kPlace && type_.has_partitions()) return place(step_, in);
    if (word == kRoles) return CommandResult{.held = true};
    return fail(Code::invalid_params, "this version does not support the operation");
  }

 private:
  /// Returns the stored result of a repeated request. Fails if the id was used for a different
  /// request, or if the lock that it acquired has since been released or has expired.
  Result<CommandResult> repeat(BytesView stored, BytesView what, uint64_t checksum,
                               std::string_view lock_name) const {
    if (!stored.starts_with(what)) return key_reused();
    PTWOP_TRY(RecordedRequest first, recorded_request_from(stored));
    if (first.checksum && first.checksum != checksum) return key_reused();
    CommandResult outcome = std::move(first.outcome);
    if (lock_name.empty() || !outcome.held) return outcome;
    PTWOP_TRY(const auto now, find_lock(state_, lock_name));
    if (!now || now->token != outcome.lock.token)
      return fail(
          Code::not_holder,
          "the lock acquired with this `request` id was released or has expired: use a new id");
    outcome.lock = *now;
    return outcome;
  }

  Result<void> put_lock(std::string_view name, const LockState& lock) {
    CborWriter out;
    out.array(3).unsigned_integer(lock.token).unsigned_integer(lock.expires_ms);
    out.unsigned_integer(lock.ttl_ms);
    PTWOP_CHECK(move(state_, kLockExpiry, name, 0, lock.expires_ms, lock.token));
    return state_.put(Space::index, 'l' + Bytes(name), out.take());
  }

  /// Sets `keep` if the result is final: the lock was acquired, or this was the last attempt.
  Result<CommandResult> lock(CborReader& in, bool& keep) {
    const std::string_view name = read_key_text(in);
    const uint64_t ttl_ms = in.unsigned_integer();
    keep = in.boolean();
    PTWOP_CHECK(in.finish("lock"));
    PTWOP_TRY(const auto now, find_lock(state_, name));
    if (now) return CommandResult{.held = false, .lock = *now};
    keep = true;
    CommandResult outcome{.held = true};
    PTWOP_TRY(outcome.lock.token, step_.next_version());
    outcome.lock.expires_ms = step_.ends_after(ttl_ms);
    outcome.lock.ttl_ms = ttl_ms;
    PTWOP_CHECK(put_lock(name, outcome.lock));
    return outcome;
  }

  Result<CommandResult> renew_or_unlock(CborReader& in, bool keep) {
    const std::string_view name = read_key_text(in);
    const uint64_t token = in.unsigned_integer();
    uint64_t ttl_ms = keep ? in.unsigned_integer() : 0;
    PTWOP_CHECK(in.finish("lock"));
    CommandResult outcome;
    PTWOP_TRY(const auto now, find_lock(state_, name));
    outcome.held = now && now->token == token;
    if (!outcome.held) return outcome;
    PTWOP_CHECK(move(state_, kLockExpiry, name, now->expires_ms, 0, 0));
    if (ttl_ms == 0) ttl_ms = now->ttl_ms;
    outcome.lock = {token, keep ? step_.ends_after(ttl_ms) : 0, ttl_ms};
    PTWOP_CHECK(keep ? put_lock(name, outcome.lock)
                     : state_.erase(Space::index, 'l' + Bytes(name)));
    return outcome;
  }

  /// Deletes expired keys and locks. Skips those that were renewed or replaced in the meantime.
  Result<CommandResult> expire(CborReader& in) {
    std::vector<std::tuple<uint64_t, std::string, uint64_t>> ended;
    const size_t count = in.array_up_to(kExpireMax);
    for (size_t i = 0; in.ok() && i < count; ++i) {
      in.array(3);
      const uint64_t kind = in.unsigned_integer();
      const std::string_view name = read_key_text(in);
      ended.emplace_back(kind, name, in.unsigned_integer());
    }
    PTWOP_CHECK(in.finish("expire"));
    const auto is_due = [this](uint64_t ms) { return ms && ms <= step_.at.group_ms; };
    for (const auto& [kind, name, version] : ended) {
      if (kind == kKeyExpiry) {
        PTWOP_TRY(const auto entry, find_versioned(state_, name));
        if (entry && entry->version == version && is_due(entry->expires_ms))
          PTWOP_CHECK(type_.end(step_, name, entry->expires_ms));
        continue;
      }
      PTWOP_TRY(const auto lock, find_lock(state_, name));
      if (!lock || lock->token != version || !is_due(lock->expires_ms)) continue;
      PTWOP_CHECK(move(state_, kLockExpiry, name, lock->expires_ms, 0, 0));
      PTWOP_CHECK(state_.erase(Space::index, 'l' + Bytes(name)));
    }
    return CommandResult{.held = true};
  }

  Result<void> remember(BytesView request, BytesView what, uint64_t checksum,
                        CommandResult outcome) {
    // The checksum does not count, so that all releases keep the same values.
    if (what.size() + types::encode(outcome).size() > kRememberedBytesMax)
      for (VersionedValue& entry : outcome.results) entry.value.clear();
    if (checksum) outcome.results.push_back({.version = checksum});
    Bytes stored = Bytes(what) + types::encode(outcome);
    PTWOP_CHECK(state_.put(Space::index, 'r' + Bytes(request), std::move(stored)));
    PTWOP_CHECK(state_.put(Space::index,
                           timed('q', step_.at.group_ms + limits::kRequestKeptMs, request), {}));
    const KeyRange expired{"q", timed('q', step_.at.group_ms, "")};
    PTWOP_TRY(const auto old, scan_keys(state_, Space::index, expired, kForgetMax));
    for (const Bytes& key : old) {
      PTWOP_CHECK(state_.erase(Space::index, 'r' + key.substr(9)));
      PTWOP_CHECK(state_.erase(Space::index, key));
    }
    return {};
  }

  const ConsensusType& type_;
  State& state_;
  CommandStep step_;
};

}  // namespace

Bytes lock_op(BytesView request, std::string_view name, uint64_t ttl_ms, bool last) {
  CborWriter out;
  out.array(5).text(kLock).bytes(request).text(name).unsigned_integer(ttl_ms).boolean(last);
  return out.take();
}
Bytes renew_op(std::string_view name, uint64_t token, uint64_t ttl_ms) {
  CborWriter out;
  out.array(4).text(kRenew).text(name).unsigned_integer(token).unsigned_integer(ttl_ms);
  return out.take();
}
Bytes unlock_op(std::string_view name, uint64_t token) {
  return CborWriter().array(3).text(kUnlock).text(name).unsigned_integer(token).take();
}
Bytes roles_op(BytesView node) { return CborWriter().array(2).text(kRoles).bytes(node).take(); }
BytesView request_id_in(BytesView op) {
  CborReader in(op);
  in.array();
  in.text();
  return in.peek() == ipld::CborKind::bytes ? in.bytes() : BytesView();
}
Result<std::optional<CommandResult>> recorded_result(const StateReader& state, BytesView request) {
  PTWOP_TRY(const auto stored, state.get(Space::index, 'r' + Bytes(request)));
  if (!stored || stored->size() < kFingerprintBytes) return std::optional<CommandResult>();
  PTWOP_TRY(RecordedRequest first, recorded_request_from(*stored));
  return std::optional(std::move(first.outcome));
}
BytesView roles_node_in(BytesView op) {
  CborReader in(op);
  return in.array() == 2 && in.text() == kRoles ? in.bytes() : BytesView();
}

Bytes encode(const VersionedValue& entry) {
  CborWriter out;
  out.array(5).unsigned_integer(entry.version).unsigned_integer(entry.time_ms);
  out.bytes(entry.writer.view()).unsigned_integer(entry.expires_ms).raw(entry.value);
  return out.take();
}
Result<VersionedValue> versioned_value_from(BytesView stored) {
  CborReader in(stored);
  VersionedValue entry = read_entry(in);
  return in.ok() && in.at_end() ? Result<VersionedValue>(std::move(entry)) : corrupt_state("order");
}

Result<std::optional<VersionedValue>> find_versioned(const StateReader& state,
                                                     std::string_view key) {
  PTWOP_TRY(const auto stored, state.get(Space::state, key));
  if (!stored) return std::optional<VersionedValue>();
  PTWOP_TRY(auto entry, versioned_value_from(*stored));
  return std::optional(std::move(entry));
}

Result<std::optional<VisibleValue>> ConsensusType::show(const StateReader&, BytesView,
                                                        BytesView stored, uint64_t) const {
  PTWOP_TRY(auto entry, versioned_value_from(stored));
  return std::optional(VisibleValue{std::move(entry.value), entry.writer, entry.time_ms});
}

std::string_view read_key_text(CborReader& in) {
  const std::string_view key = in.text();
  if (!valid_key_size(key)) in.fail();
  return key;
}

Bytes encode(const CommandResult& outcome) {
  CborWriter out;
  out.array(4).boolean(outcome.held).array(outcome.results.size());
  for (const VersionedValue& entry : outcome.results) {
    if (entry.value.empty())
      out.unsigned_integer(entry.version);
    else
      out.raw(encode(entry));
  }
  out.unsigned_integer(outcome.lock.token).unsigned_integer(outcome.lock.expires_ms);
  return out.take();
}

Result<CommandResult> command_result_from(BytesView bytes) {
  CborReader in(bytes);
  CommandResult outcome;
  in.array(4);
  outcome.held = in.boolean();
  for (size_t count = in.array(); in.ok() && count > 0; --count) {
    if (in.peek() == ipld::CborKind::uint)
      outcome.results.push_back({.version = in.unsigned_integer()});
    else
      outcome.results.push_back(read_entry(in));
  }
  outcome.lock.token = in.unsigned_integer();
  outcome.lock.expires_ms = in.unsigned_integer();
  PTWOP_CHECK(in.finish("outcome", Code::corrupt));
  return outcome;
}

Result<std::optional<LockState>> find_lock(const StateReader& state, std::string_view name) {
  PTWOP_TRY(const auto stored, state.get(Space::index, 'l' + Bytes(name)));
  if (!stored) return std::optional<LockState>();
  PTWOP_TRY(const LockState lock, lock_from(*stored));
  return std::optional(lock);
}

Result<LockPage> list_locks(const StateReader& state, const std::optional<std::string>& after,
                            size_t limit) {
  LockPage page;
  const auto add = [&](BytesView row, BytesView stored) -> Result<bool> {
    PTWOP_TRY(const LockState lock, lock_from(stored));
    page.more = page.locks.size() == limit;
    if (!page.more) page.locks.emplace_back(row.substr(1), lock);
    return !page.more;
  };
  const KeyRange range = page_range("l", after ? std::optional('l' + *after) : std::nullopt, false);
  PTWOP_CHECK(try_scan(state, Space::index, range, false, add));
  return page;
}

Result<uint64_t> CommandStep::next_version() {
  PTWOP_TRY(const uint64_t last, last_write_version(state));
  PTWOP_CHECK(state.put(Space::index, "n", be64(last + 1)));
  return last + 1;
}

Result<void> CommandStep::move_end(std::string_view place, uint64_t from_ms, uint64_t to_ms,
                                   uint64_t version) {
  return move(state, kKeyExpiry, place, from_ms, to_ms, version);
}

bool is_unknown_operation(const ConsensusType& type, BytesView op) {
  CborReader in(op);
  if (in.array() == 0) return false;
  const std::string_view word = in.text();
  if (!in.ok() || word == type.word() || (word == kPlace && type.has_partitions())) return false;
  return word != kLock && word != kRenew && word != kUnlock && word != kExpire && word != kRoles;
}

Result<CommandResult> apply_command(const ConsensusType& type, State& state,
                                    const CommandContext& at, BytesView op) {
  return Machine(type, state, at).apply(op);
}

Result<uint64_t> last_applied_time(const StateReader& state, const list::PublicKey& writer) {
  return number_at(state, 'w' + Bytes(writer.view()));
}
Result<void> set_last_applied_time(State& state, const list::PublicKey& writer, uint64_t time) {
  return state.put(Space::index, 'w' + Bytes(writer.view()), be64(time));
}

Result<uint64_t> last_write_version(const StateReader& state) { return number_at(state, "n"); }

Result<ExpiryBatch> expiry_batch(const StateReader& state, uint64_t group_ms) {
  std::vector<std::pair<Bytes, uint64_t>> due;  // kind and name; version
  size_t name_bytes = 0, value_bytes = 0;
  ExpiryBatch batch;
  PTWOP_CHECK(state.scan(
      Space::index, "x", timed('x', group_ms + 1, ""), false, [&](BytesView row, BytesView stored) {
        batch.more = due.size() == kBatchOpsMax * kExpireMax || name_bytes >= kBatchNameBytesMax ||
                     value_bytes >= kBatchValueBytesMax;
        if (batch.more) return false;
        if (row.size() <= 10 || stored.size() != 8) return true;
        due.emplace_back(row.substr(9), read_be64(stored));
        name_bytes += row.size();
        if (row[9] != kKeyExpiry) return true;
        const auto value = state.get(Space::state, row.substr(10));  // an error recurs when applied
        if (value && *value) value_bytes += (*value)->size();
        return true;
      }));
  for (std::span rest(due); !rest.empty();) {
    const size_t count = std::min(rest.size(), kExpireMax);
    CborWriter out;
    out.array(2).text(kExpire).array(count);
    for (const auto& [what, version] : rest.first(count))
      out.array(3)
          .unsigned_integer(static_cast<uint64_t>(what[0]))
          .text(what.substr(1))
          .unsigned_integer(version);
    batch.ops.push_back(out.take());
    rest = rest.subspan(count);
  }
  return batch;
}

Result<uint64_t> next_expiry_time(const StateReader& state) {
  PTWOP_TRY(const auto rows, scan_keys(state, Space::index, keys_with("x"), 1));
  return rows.empty() || rows[0].size() <= 9 ? UINT64_MAX : read_be64(rows[0].substr(1));
}

Result<void> record_forced_restart(State& state, const ForcedRestart& anew) {
  PTWOP_CHECK(state.put(Space::index, "n", be64(anew.first)));
  return state.put(Space::index, "o",
                   be64(anew.version) + be64(anew.last) + be64(anew.first) + be64(anew.term));
}

Result<std::optional<ForcedRestart>> last_forced_restart(const StateReader& state) {
  PTWOP_TRY(const auto stored, state.get(Space::index, "o"));
  if (!stored) return std::optional<ForcedRestart>();
  if (stored->size() != 32) return corrupt_state("order");
  const BytesView row = *stored;
  return std::optional(ForcedRestart{read_be64(row), read_be64(row.substr(8)),
                                     read_be64(row.substr(16)), read_be64(row.substr(24))});
}

}  // namespace ptwop::types
