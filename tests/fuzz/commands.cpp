// Arbitrary bytes as a sequence of committed operations of a `raft` and of a `sql` channel. No
// operation may corrupt the state, and everything that is due can be expired.
#include "fuzz.h"
#include "memory_state.h"
#include "types/placement.h"
#include "types/raft.h"
#include "types/sql.h"

using namespace ptwop;
using namespace ptwop::types;

namespace {

void apply_and_check(const ConsensusType& type, test::MemoryState& state, uint64_t now_ms,
                     BytesView op) {
  const auto result = apply_command(type, state, {{}, now_ms, now_ms}, op);
  if (result) {
    fuzz::expect(!is_unknown_operation(type, op), "an unknown operation is not applied");
    fuzz::expect(command_result_from(encode(*result)).ok(), "a result can be decoded");
    fuzz::reached("an applied operation");
  } else {
    const Code code = result.error().code;
    fuzz::expect(
        code == Code::invalid_params || code == Code::too_large || code == Code::not_holder,
        "a rejected operation is not reported as a store error");
  }
  std::vector<Touched> touched;
  type.add_touched({}, op, touched);
  (void)request_id_in(op);
  (void)roles_node_in(op);
  (void)placement_in(op);
}

void expire_all(const ConsensusType& type, test::MemoryState& state) {
  constexpr uint64_t kEndMs = UINT64_MAX / 2;
  for (Bytes previous;;) {
    const auto batch = expiry_batch(state, kEndMs);
    fuzz::expect(batch.ok(), "the expiry queue can be read");
    if (batch->ops.empty()) return;
    const Bytes& op = batch->ops.front();
    fuzz::expect(op != previous, "expiry makes progress");
    fuzz::expect(apply_command(type, state, {{}, kEndMs, kEndMs}, op).ok(), "expiry is applied");
    previous = op;
    fuzz::reached("an expiry");
  }
}

}  // namespace

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  for (const ConsensusType* type : {&raft_type(), &sql_type()}) {
    test::MemoryState state;
    uint64_t now_ms = 0;
    // Each operation is preceded by its length in one byte.
    for (BytesView rest = fuzz::view(data, size); !rest.empty();) {
      const BytesView op = rest.substr(1, static_cast<uint8_t>(rest[0]));
      rest.remove_prefix(1 + op.size());
      now_ms += 1'000;
      apply_and_check(*type, state, now_ms, op);
    }
    fuzz::expect(raft_list(state, "", std::nullopt, 1'000, false).ok(), "all rows can be read");
    const auto placements = each_placement(state, "", [](auto, const auto&) { return true; });
    fuzz::expect(placements.ok(), "all placements can be read");
    expire_all(*type, state);
  }
  return 0;
}
