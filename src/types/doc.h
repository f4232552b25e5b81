// The `doc` channel type: JSON documents by id, merged field by field (document.h). Its operations
// (DAG-CBOR) may carry a stamp (lww.h):
//   ["put", id, object]     ["put", id, object, expires_ms]
//   ["patch", id, object]   ["patch", id, object, upon]
//   ["!hold", id, object]   ["!hold", id, object, expires_ms]
//   ["del", id]   ["over", id]   ["!free", id, holder]
#pragma once
#include "types/document.h"
#include "types/type.h"

namespace ptwop::types {

/// Base class of the types whose rows are documents: `doc` and `tables`. A subclass declares which
/// of the operations above it has.
class DocumentType : public CrdtType {
 public:
  bool is_lww() const final { return true; }
  Result<void> apply(State& state, const OpContext& at, BytesView op) const final;
  Result<void> undo(State& state, const OpContext& at, BytesView op,
                    const NodeSource& source) const final;
  Result<uint64_t> stamp(const StateReader& state, const OpId& id, BytesView op,
                         uint64_t unseen) const final;
  Result<std::optional<VisibleValue>> show(const StateReader& state, BytesView id, BytesView stored,
                                           uint64_t now_ms) const override;
  uint64_t gone_ms(BytesView stored) const final { return doc_row_gone_ms(stored); }
  Result<bool> row_as_of(const StateReader& now, const NodeSource& source, std::string_view id,
                         uint64_t time_ms, State& then) const final;
  Result<Fingerprint> fingerprint(const StateReader& state, BytesView id,
                                  uint64_t now_ms) const final;
  std::optional<BytesView> past_prefix() const final { return "o"; }

  // Defined in document.cpp, doc_judge.cpp and replaced_values.cpp.
  Result<void> add_replaced(const StateReader& state, const Operation& op,
                            std::vector<OpId>& replaced) const final;
  Result<bool> unfinished(const StateReader& state) const final;
  Result<void> finish(State& state, const NodeSource& source) const final;
  Result<void> finish_row(State& state, const NodeSource& source, BytesView id) const final;
  Result<Cover> cover(const StateReader& state, const OpId&, const Operation& op, uint64_t floor,
                      BytesView rest) const final;
  std::unique_ptr<Judge> make_judge(const StateReader& state, const NodeSource& source,
                                    const RetentionWindow& window, const list::At&) const final;
};

const CrdtType& doc_type();

/// Encodes a put. With `held`, the document is ephemeral: it exists only while it has a holder.
Bytes doc_put_op(std::string_view id, BytesView object, std::optional<uint64_t> expires_ms,
                 bool held = false);
/// Encodes a JSON Merge Patch (RFC 7396) of the document.
Bytes doc_patch_op(std::string_view id, BytesView patch);
/// The same with a base stamp (DocRow::upon).
Bytes doc_patch_op(std::string_view id, BytesView patch, uint64_t upon);
Bytes doc_del_op(std::string_view id);
Bytes doc_over_op(std::string_view id);

/// Prepares local operations for the current state: inserts an `over` where they recreate a deleted
/// or expired document, and adds the base stamp (`upon`) to patches. Fails with too_large if a
/// document would exceed its size limit.
Result<std::vector<Bytes>> doc_ops_upon(const StateReader& state, const std::vector<Bytes>& ops,
                                        uint64_t now_ms);

struct DocEntry {
  std::string id;
  Bytes value;  ///< DAG-CBOR
  list::PublicKey writer;
  uint64_t time_ms = 0;  ///< Time of the latest change that took effect.
  uint64_t version = 0;
  uint64_t expires_ms = 0;  ///< 0: never
};
/// Returns the document, or nullopt if it does not exist at `now_ms`.
Result<std::optional<DocEntry>> doc_get(const StateReader& state, std::string_view id,
                                        uint64_t now_ms);

using DocPage = Listing<DocEntry>;
/// Returns one page of documents in byte order of their ids. Paging works as in kv_list().
Result<DocPage> doc_list(const StateReader& state, std::string_view prefix,
                         const std::optional<std::string>& after, size_t limit, bool reverse,
                         uint64_t now_ms);

/// One history entry: `put`, `patch` or `del`. A holder's release is also reported as `del`.
struct DocChange {
  DocWord word = DocWord::put;
  Bytes value;
  list::PublicKey writer;
  uint64_t time_ms = 0;
  Bytes place;  ///< Cursor: pass as `after` to continue after this entry.
};
using DocChanges = Listing<DocChange>;
/// Returns one page of the document's history, newest first, continuing from the cursor `after`.
/// Returns nullopt if the document never existed, or only tombstones (lww.h) are left of it.
Result<std::optional<DocChanges>> doc_history(const StateReader& state, const NodeSource& source,
                                              std::string_view id,
                                              const std::optional<std::string>& after,
                                              size_t limit);

}  // namespace ptwop::types
