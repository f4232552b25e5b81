#include "engine/consensus/lineage.h"

#include <algorithm>

#include "types/consensus_type.h"
#include "types/keys.h"
#include "types/version_jump.h"

namespace ptwop::engine {
namespace {

using types::Space;

/// A fork that lies further back than this many terms with writes is not found.
constexpr uint64_t kRunsMax = 4'096;
/// Limits of one step of a DiscardedWriteScan.
constexpr size_t kCompareRowsMax = 2'000, kCompareBytesMax = 1 << 20;
constexpr BytesView kLastRunKey = "T";

/// Consecutive versions that one term has assigned.
struct Run {
  uint64_t first = 0, last = 0;
  uint64_t term = 0;
  /// Identify the first and the last entry, because a voter that was rolled back uses terms again.
  uint64_t first_mark = 0, last_mark = 0;
  uint64_t runs_before = 0;  ///< Including those that are deleted.
};

Bytes encode_run(const Run& run) {
  Bytes row;
  for (const uint64_t field :
       {run.first, run.last, run.term, run.first_mark, run.last_mark, run.runs_before})
    append_be64(row, field);
  return row;
}

Result<Run> decode_run(BytesView row) {
  if (row.size() != sizeof(Run)) return fail(Code::corrupt, "the Raft state is corrupt");
  const auto field = [row](size_t i) { return read_be64(row.substr(i * sizeof(uint64_t))); };
  return Run{field(0), field(1), field(2), field(3), field(4), field(5)};
}

Bytes earlier_run_key(uint64_t first) { return Bytes(kLastRunKey) + be64(first); }
types::KeyRange earlier_runs() { return {earlier_run_key(0), earlier_run_key(UINT64_MAX)}; }

Result<std::optional<Run>> read_last_run(const types::StateReader& state) {
  PTWOP_TRY(const auto row, state.get(Space::index, kLastRunKey));
  if (!row) return std::optional<Run>();
  PTWOP_TRY(const Run run, decode_run(*row));
  return std::optional(run);
}

/// Returns the runs in the order of their versions.
Result<std::vector<Run>> read_runs(const types::StateReader& state) {
  std::vector<Run> runs;
  const auto add = [&](BytesView, BytesView row) -> Result<bool> {
    PTWOP_TRY(const Run run, decode_run(row));
    runs.push_back(run);
    return runs.size() <= kRunsMax;
  };
  PTWOP_CHECK(types::try_scan(state, Space::index, earlier_runs(), false, add));
  PTWOP_TRY(const auto last, read_last_run(state));
  if (last) runs.push_back(*last);
  return runs;
}

Result<void> close_run(types::State& state, const Run& run) {
  PTWOP_CHECK(state.put(Space::index, earlier_run_key(run.first), encode_run(run)));
  if (run.runs_before < kRunsMax) return {};
  PTWOP_TRY(const auto oldest, types::scan_keys(state, Space::index, earlier_runs(), 1));
  for (const Bytes& key : oldest) PTWOP_CHECK(state.erase(Space::index, key));
  return {};
}

bool contradict(const Run& one, const Run& other) {
  if (one.last < other.first || other.last < one.first) return false;
  return one.term != other.term ||
         (one.first == other.first && one.first_mark != other.first_mark) ||
         (one.last == other.last && one.last_mark != other.last_mark);
}

/// Returns the version before the first runs that contradict each other.
std::optional<uint64_t> fork_of_runs(const std::vector<Run>& old, const std::vector<Run>& next) {
  for (auto one = old.begin(), other = next.begin(); one != old.end() && other != next.end();) {
    if (contradict(*one, *other)) return std::max(one->first, other->first) - 1;
    ++(one->last < other->last ? one : other);
  }
  return std::nullopt;
}

/// Returns the fork that the records of forced groups, or the last versions, show.
Result<std::optional<uint64_t>> fork_of_versions(const types::StateReader& old,
                                                 const types::StateReader& next) {
  PTWOP_TRY(const auto before, types::last_forced_restart(old));
  PTWOP_TRY(const auto restart, types::last_forced_restart(next));
  // Unless `next` was forced later, it never had the forced group of `old`.
  if (before && (!restart || restart->first < before->first))
    return std::optional(std::min(before->version, restart ? restart->version : UINT64_MAX));
  if (restart != before) return std::optional(restart->version);
  PTWOP_TRY(const uint64_t held, types::last_held_version(old));
  PTWOP_TRY(const uint64_t kept, types::last_held_version(next));
  return held > kept ? std::optional(kept) : std::nullopt;
}

}  // namespace

Result<void> record_lineage(types::State& state, uint64_t version_before, const raft::Entry& entry,
                            uint64_t tag) {
  PTWOP_TRY(const uint64_t version, types::last_write_version(state));
  if (version == version_before) return {};
  const uint64_t mark = tag ^ entry.time_ms;  // The same node can be proposed again.
  PTWOP_TRY(const auto last, read_last_run(state));
  Run run{version_before + 1, version, entry.at.term, mark, mark, 0};
  if (last && last->term == run.term && last->last == version_before) {
    run.first = last->first;
    run.first_mark = last->first_mark;
    run.runs_before = last->runs_before;
  } else if (last) {
    PTWOP_CHECK(close_run(state, *last));
    run.runs_before = last->runs_before + 1;
  }
  return state.put(Space::index, Bytes(kLastRunKey), encode_run(run));
}

Result<std::optional<uint64_t>> find_fork(const types::StateReader& old,
                                          const types::StateReader& next, bool has_diverged) {
  PTWOP_TRY(const auto old_runs, read_runs(old));
  PTWOP_TRY(const auto next_runs, read_runs(next));
  PTWOP_TRY(const auto by_versions, fork_of_versions(old, next));
  if (const auto by_runs = fork_of_runs(old_runs, next_runs))
    return std::optional(std::min(*by_runs, by_versions.value_or(UINT64_MAX)));
  if (by_versions || !has_diverged) return by_versions;
  // The logs may differ only in entries that wrote nothing. Then `next` has a run that ends with
  // the last write of `old`. Otherwise the fork lies within the last run, or within a gap.
  PTWOP_TRY(const uint64_t held, types::last_held_version(old));
  const bool is_recorded = !old_runs.empty() && old_runs.back().last == held;
  if (is_recorded && std::ranges::count(next_runs, held, &Run::last) > 0) return by_versions;
  return std::optional(is_recorded ? old_runs.back().first - 1 : 0);
}

Result<std::vector<std::pair<Bytes, Bytes>>> DiscardedWriteScan::advance(
    const types::StateReader& old, const types::StateReader& next) {
  std::vector<std::pair<Bytes, Bytes>> out;
  PTWOP_TRY(const uint64_t last, types::last_write_version(old));
  const uint64_t fork = fork_.value_or(last);
  if (last <= fork) phase_ = Phase::done;
  size_t rows = 0, bytes = 0;
  const auto compare = [&](BytesView key, BytesView row) -> Result<bool> {
    if (++rows > kCompareRowsMax || bytes > kCompareBytesMax) {
      from_ = key;
      return false;
    }
    bytes += key.size() + row.size();
    const bool deleted = phase_ == Phase::deleted;
    PTWOP_TRY(const types::VersionedValue entry, types::versioned_value_from(row));
    if (deleted == (entry.version > fork)) return true;
    PTWOP_TRY(const auto there, (deleted ? old : next).get(Space::state, key));
    if (there) bytes += there->size();
    if (deleted ? !there : there != row) out.emplace_back(key, deleted ? BytesView() : row);
    return true;
  };
  while (!done()) {
    const types::StateReader& scanned = phase_ == Phase::written ? old : next;
    PTWOP_CHECK(
        types::try_scan(scanned, Space::state, {std::exchange(from_, {}), {}}, false, compare));
    if (!from_.empty()) break;
    phase_ = phase_ == Phase::written ? Phase::deleted : Phase::done;
  }
  return out;
}

}  // namespace ptwop::engine
