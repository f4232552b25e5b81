#include "engine/channel/row_snapshot.h"

#include <algorithm>

namespace ptwop::engine {

Result<RowSnapshot> RowSnapshot::take(const types::CrdtType& type, const types::StateReader& state,
                                      const list::Node& node, const std::vector<Bytes>& ops,
                                      Options options) {
  RowSnapshot out(type, std::move(options));
  for (uint32_t index = 0; index < ops.size(); ++index) {
    const auto op = type.read(ops[index]);
    if (!op) continue;  // It has no effect.
    const auto [row, fresh] = out.rows_.try_emplace(type.row_of(op_id(node, index), *op));
    if (!fresh) continue;
    PTWOP_TRY(row->second, out.read(state, row->first));
  }
  return out;
}

Result<types::Fingerprint> RowSnapshot::read(const types::StateReader& state, BytesView row) const {
  if (row < options_.first_row) return types::Fingerprint();
  PTWOP_TRY(types::Fingerprint out, type_->fingerprint(state, row, options_.now_ms));
  if (!options_.with_values || out.visible.empty()) return out;
  PTWOP_TRY(const auto stored, state.get(types::Space::state, row));
  PTWOP_TRY(const auto shown, type_->show(state, row, stored.value_or(Bytes()), options_.now_ms));
  if (shown) out.visible += ipld::sha256(shown->value);
  return out;
}

Result<RowChanges> RowSnapshot::compare(types::State& state,
                                        const types::NodeSource& source) const {
  RowChanges out;
  for (const auto& [row, before] : rows_) {
    PTWOP_CHECK(type_->finish_row(state, source, row));
    PTWOP_TRY(const types::Fingerprint after, read(state, row));
    out.visible |= before.visible != after.visible;
    if (before.hidden_stamp != after.hidden_stamp)
      out.deletion_stamp = std::max({out.deletion_stamp, before.hidden_stamp, after.hidden_stamp});
    if (before.expired_ms != after.expired_ms)
      out.expired_ms = std::max(out.expired_ms, before.expired_ms);
  }
  return out;
}

}  // namespace ptwop::engine
