// State: key → sum (16 bytes), number of operations (8 bytes), both big-endian. Index: unused,
// addition needs none. The number of operations is what lets undo take a key off the list again.
#include "types/count.h"

#include <map>

#include "base/mutant.h"
#include "ipld/dag_cbor.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

__extension__ using int128 = __int128;
__extension__ using uint128 = unsigned __int128;

constexpr size_t kSumBytes = 24;

struct Sum {
  int128 value = 0;
  uint64_t operations = 0;
};

Bytes sum_bytes(const Sum& sum) {
  const auto bits = static_cast<uint128>(sum.value);
  Bytes out;
  append_be64(out, static_cast<uint64_t>(bits >> 64));
  append_be64(out, static_cast<uint64_t>(bits));
  append_be64(out, sum.operations);
  return out;
}

Result<Sum> sum_from(BytesView bytes) {
  if (bytes.size() != kSumBytes) return corrupt_state("count");
  const uint128 bits = uint128{read_be64(bytes)} << 64 | read_be64(bytes.substr(8));
  return Sum{static_cast<int128>(bits), read_be64(bytes.substr(16))};
}

Result<Sum> read_sum(const StateReader& state, std::string_view key) {
  PTWOP_TRY(const auto stored, state.get(Space::state, key));
  if (!stored) return Sum{};
  return sum_from(*stored);
}

/// Adds `more` to the sum of `key`, or takes it away if `back`.
Result<void> add_sum(State& state, std::string_view key, const Sum& more, bool back) {
  PTWOP_TRY(Sum sum, read_sum(state, key));
  if (back && sum.operations < more.operations) return corrupt_state("count");
  sum.value += back ? -more.value : more.value;
  sum.operations += back ? -more.operations : more.operations;
  if (sum.operations == 0) return state.erase(Space::state, key);
  return state.put(Space::state, key, sum_bytes(sum));
}

CountValue shown(int128 sum) {
  if (sum > INT64_MAX) return {INT64_MAX, true};
  if (sum < INT64_MIN) return {INT64_MIN, true};
  return {static_cast<int64_t>(sum), false};
}

// Sums that others' concurrent writes pushed over the edge may be brought back in steps.
Result<void> check_addition(int128 sum, int64_t by) {
  if (by > 0 ? sum + by > INT64_MAX : by < 0 && sum + by < INT64_MIN)
    return fail(Code::overflow,
                "The sum would leave the range of 64-bit integers; nothing was added.");
  return {};
}

class Count final : public CrdtType {
 public:
  std::string_view name() const override { return "count"; }
  Features features() const override { return {Feature::keys, Feature::sums}; }
  CompactionRules compaction_rules() const override {
    return {.keeps_copies = false, .has_deadline = false, .drops_tombstones = false};
  }

  std::span<const Form> forms() const override {
    static constexpr Form kForms[] = {{"inc", {Item::key, Item::integer}}};
    return kForms;
  }

  Result<void> apply(State& state, const OpContext&, BytesView bytes) const override {
    PTWOP_TRY(const Operation op, read(bytes));
    return add_sum(state, op.key, {op.integer, 1}, false);
  }

  Result<void> undo(State& state, const OpContext&, BytesView bytes,
                    const NodeSource&) const override {
    PTWOP_TRY(const Operation op, read(bytes));
    return add_sum(state, op.key, {PTWOP_MUTANT(undo_counts_nothing) ? 0 : op.integer, 1}, true);
  }

  Result<void> admit(const StateReader& state, BytesView bytes) const override {
    PTWOP_TRY(const Operation op, read(bytes));
    PTWOP_TRY(const Sum sum, read_sum(state, op.key));
    return check_addition(sum.value, op.integer);
  }

  Result<void> add_row(State& state, BytesView key, BytesView stored, bool back) const override {
    PTWOP_TRY(const Sum more, sum_from(stored));
    return add_sum(state, key, more, back);
  }

  Result<std::optional<VisibleValue>> show(const StateReader&, BytesView, BytesView stored,
                                           uint64_t) const override {
    PTWOP_TRY(const Sum sum, sum_from(stored));
    return std::optional(
        VisibleValue{ipld::CborWriter().integer(shown(sum.value).value).take(), {}, 0});
  }

  Result<OpResult> result(const StateReader& state, const OpContext&,
                          BytesView bytes) const override {
    PTWOP_TRY(const Operation op, read(bytes));
    PTWOP_TRY(const Sum sum, read_sum(state, op.key));
    return OpResult{.value = shown(sum.value).value};
  }
};

}  // namespace

const CrdtType& count_type() {
  static const Count type;
  return type;
}

Bytes count_add_op(std::string_view key, int64_t by) {
  return ipld::CborWriter().array(3).text("inc").text(key).integer(by).take();
}

Result<void> count_check_overflow(const StateReader& state, const std::vector<Bytes>& ops) {
  std::map<std::string_view, int128> sums;
  for (size_t i = 0; i < ops.size(); ++i) {
    PTWOP_TRY(const Operation op, count_type().read(ops[i]));
    const auto [sum, is_new] = sums.try_emplace(op.key);
    if (is_new) {
      PTWOP_TRY(const Sum stored, read_sum(state, op.key));
      sum->second = stored.value;
    }
    if (const auto fits = check_addition(sum->second, op.integer); !fits)
      return Error{Code::overflow, fits.error().message, R"("op":)" + std::to_string(i)};
    sum->second += op.integer;
  }
  return {};
}

Result<CountValue> count_get(const StateReader& state, std::string_view key) {
  PTWOP_TRY(const Sum sum, read_sum(state, key));
  return shown(sum.value);
}

Result<CountPage> count_list(const StateReader& state, std::string_view prefix,
                             const std::optional<std::string>& after, size_t limit) {
  CountPage page;
  const auto add = [&](BytesView key, BytesView stored) -> Result<bool> {
    page.more = page.entries.size() == limit;
    if (page.more) return false;
    PTWOP_TRY(const Sum sum, sum_from(stored));
    page.entries.emplace_back(key, shown(sum.value));
    return true;
  };
  PTWOP_CHECK(try_scan(state, Space::state, page_range(prefix, after, false), false, add));
  return page;
}

}  // namespace ptwop::types
