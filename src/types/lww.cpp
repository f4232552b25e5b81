#include "types/lww.h"

#include "base/mutant.h"
#include "ipld/dag_cbor.h"

namespace ptwop::types {
namespace {

constexpr std::string_view kAt = "at";

/// The finalizer of SplitMix64 (Steele, Lea, Flood, 2014).
uint64_t mixed(uint64_t bits) {
  bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
  return bits ^ bits >> 31;
}

}  // namespace

Stamped read_stamp(BytesView op) {
  static const Bytes start = ipld::CborWriter().array(3).text(kAt).out();
  if (!op.starts_with(start)) return {op};
  ipld::CborReader in(op);
  in.array();
  in.text();
  const uint64_t stamp = in.unsigned_integer();
  const BytesView inner = in.item();
  return in.ok() && in.at_end() && stamp ? Stamped{inner, stamp} : Stamped{op};
}

Bytes with_stamp(BytesView op, uint64_t stamp) {
  return ipld::CborWriter().array(3).text(kAt).unsigned_integer(stamp).raw(op).take();
}

uint64_t mark_of(const OpId& id) {
  uint64_t mark = mixed(id.time);
  for (const uint64_t part : {read_be64(id.list.view()), read_be64(id.list.view().substr(8)),
                              id.number, uint64_t{id.index}})
    mark = mixed(mark ^ part) + part;
  return mark;
}

std::optional<Rank> rank_from(BytesView bytes) {
  if (bytes.size() != kRankBytes) return std::nullopt;
  const auto id = op_id_from(bytes.substr(8));
  return id ? std::optional(Rank{read_be64(bytes), *id}) : std::nullopt;
}

Result<uint64_t> stamp_above(const Rank& seen, const OpId& id) {
  if (rank_of(id, 0) > seen || PTWOP_MUTANT(time_alone)) return 0;
  const uint64_t stamp = seen.stamp == UINT64_MAX ? UINT64_MAX : seen.stamp + 1;
  if (rank_of(id, stamp) > seen) return stamp;
  return fail(Code::overloaded,
              "nothing was written: the current value has the maximum stamp, and was written at a "
              "time ahead of this machine's clock; correct the clock, then try again");
}

}  // namespace ptwop::types
