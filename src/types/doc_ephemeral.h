// The engine's interface to ephemeral documents, which exist only while they have a holder.
#pragma once
#include "ipld/dag_cbor.h"
#include "types/doc.h"

namespace ptwop::types {

class DocEphemeralRules final : public EphemeralRules {
 public:
  Result<void> each(const StateReader& state, const Visit& visit) const override {
    return state.scan(Space::index, "h", "i", false, [&](BytesView key, BytesView) {
      return visit(list::PublicKey::from(key.substr(1, list::PublicKey::kSize)),
                   key.substr(1 + list::PublicKey::kSize));
    });
  }

  Bytes free_op(std::string_view id, const list::PublicKey& holder) const override {
    return ipld::CborWriter().array(3).text("!free").text(id).bytes(holder.view()).take();
  }

  Result<std::vector<Bytes>> hold_again(const StateReader& state, const NodeSource& source,
                                        std::string_view id, const list::PublicKey& holder,
                                        uint64_t now_ms) const override {
    PTWOP_TRY(const auto row, Document::row(state, id));
    if (!row) return std::vector<Bytes>();
    std::optional<OpId> last;
    Result<void> found;
    PTWOP_CHECK(Document::operations(state, id, *row, {}, [&](const Rank& rank, DocWord word) {
      if (word == DocWord::put || word == DocWord::del) return false;
      if (word != DocWord::hold) return true;
      const auto node = source.node(rank.id);
      if (!node) found = node.error();
      if (node && node->writer == holder) last = rank.id;
      return found.ok() && !last;
    }));
    if (!found) return found.error();
    if (!last) return std::vector<Bytes>();
    PTWOP_TRY(const Bytes bytes, source.operation(*last));
    PTWOP_TRY(const Operation op, doc_type().read(bytes));
    if (op.time_ms && op.time_ms <= now_ms) return std::vector<Bytes>();
    if (!row->live(now_ms)) return doc_ops_upon(state, {Bytes(read_stamp(bytes).op)}, now_ms);
    // Hold the current value, to preserve the changes that others made in the meantime.
    PTWOP_TRY(const Bytes value, Document::value(state, id, *row));
    const auto expires_ms = row->expires_ms ? std::optional(row->expires_ms) : std::nullopt;
    return std::vector{doc_put_op(id, value, expires_ms, true)};
  }
};

inline const EphemeralRules& doc_ephemeral_rules() {
  static const DocEphemeralRules holding;
  return holding;
}

/// Returns the index key which records that `holder` holds document `id`.
inline Bytes doc_held_key(const list::PublicKey& holder, std::string_view id) {
  return Bytes("h").append(holder.view()).append(id);
}

}  // namespace ptwop::types
