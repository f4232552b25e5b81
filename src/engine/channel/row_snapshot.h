// Detects whether applying or undoing a node changes the rows that it touches.
#pragma once
#include <algorithm>
#include <map>

#include "engine/common/records.h"
#include "list/node.h"
#include "types/type.h"

namespace ptwop::engine {

/// How a set of rows has changed.
struct RowChanges {
  bool visible = false;  ///< Reads return something else.
  /// The largest stamp, before or after, of a deletion that has appeared or gone. 0 if none has.
  uint64_t deletion_stamp = 0;
  uint64_t expired_ms = 0;  ///< The latest expiry of an expired value that has gone, or 0.
};

class RowSnapshot {
 public:
  struct Options {
    uint64_t now_ms = 0;
    Bytes first_row = {};      ///< Earlier rows are ignored: `log` entries beyond `keep_ms`.
    bool with_values = false;  ///< Compare values too, because they may differ at the same version.
  };
  /// Records the rows that `ops`, the operations of `node`, touch. `state` is read again later.
  static Result<RowSnapshot> take(const types::CrdtType& type, const types::StateReader& state,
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
  /// Completes the type's deferred work on the rows, and compares them with the snapshot.
  Result<RowChanges> compare(types::State& state, const types::NodeSource& source) const {
    RowChanges out;
    for (const auto& [row, before] : rows_) {
      PTWOP_CHECK(type_->finish_row(state, source, row));
      PTWOP_TRY(const types::Fingerprint after, read(state, row));
      out.visible |= before.visible != after.visible;
      if (before.hidden_stamp != after.hidden_stamp)
        out.deletion_stamp =
            std::max({out.deletion_stamp, before.hidden_stamp, after.hidden_stamp});
      if (before.expired_ms != after.expired_ms)
        out.expired_ms = std::max(out.expired_ms, before.expired_ms);
    }
    return out;
  }

 private:
  RowSnapshot(const types::CrdtType& type, Options options)
      : type_(&type), options_(std::move(options)) {}
  Result<types::Fingerprint> read(const types::StateReader& state, BytesView row) const {
    if (row < options_.first_row) return types::Fingerprint();
    PTWOP_TRY(types::Fingerprint out, type_->fingerprint(state, row, options_.now_ms));
    if (!options_.with_values || out.visible.empty()) return out;
    PTWOP_TRY(const auto stored, state.get(types::Space::state, row));
    PTWOP_TRY(const auto shown, type_->show(state, row, stored.value_or(Bytes()), options_.now_ms));
    if (shown) out.visible += ipld::sha256(shown->value);
    return out;
  }

  const types::CrdtType* type_;
  Options options_;
  std::map<Bytes, types::Fingerprint> rows_;
};

}  // namespace ptwop::engine
