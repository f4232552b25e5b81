// The CRDT for one document: its stored state, and how operations change it.
//
// A document's value is the result of applying its operations in rank order (lww.h):
// - `put` replaces the whole document, and `patch` changes individual paths.
// - `over` is written by a writer that found the document deleted or expired and recreates it. It
//   discards the old content and all patches based on that, even higher-ranked ones. For this, a
//   patch carries a base stamp (`upon`): that of the last `put` or `over` that its writer saw. A
//   writer without read access sends none, and its patch applies to whatever ranks below it.
// - `del` takes effect only if no change ranks above it. A higher-ranked change is either
//   concurrent, and then wins, or has recreated the document.
// - `!hold` is a `put` that also adds its writer as a holder of an ephemeral document. `!free`
//   removes a holder; removing the last one ends the document like `over`. A plain `put` removes
//   all holders. These effects depend on order, so a late arrival causes a rebuild.
//
// Space::state maps id → DocRow. Keys in Space::index are a letter, the length-prefixed id, and:
//   o rank → the operation's kind, for each operation except the last, which is in the row
//   b → the value of the winning `put`, if the row does not contain it
//   p path → the winning patch of the path, unless a later patch overwrote an ancestor
//   m → empty: the document must be rebuilt, after an undo or a late arrival
// The index also has `h` holder id → empty for each holder, the expiry queue (keys.h), the
// secondary indexes (doc_index.h) and the conflicts (doc_conflicts.h, ended_conflicts.h).
#pragma once
#include <functional>
#include <map>
#include <string>

#include "types/doc_row.h"
#include "types/merge_patch.h"

namespace ptwop::types {

class Document {
 public:
  using Row = DocRow;

  /// Returns the document's row, or nullopt if no operation refers to `id`.
  static Result<std::optional<Row>> row(const StateReader& state, std::string_view id);
  /// Returns the merged DAG-CBOR value. Requires `row.there()`.
  static Result<Bytes> value(const StateReader& state, std::string_view id, const Row& row);
  /// Visitor for operations(), which lists the document's operations newest first until the visitor
  /// returns false. If `before` is set, only lower-ranked operations are listed.
  using Visit = std::function<bool(const Rank&, DocWord)>;
  static Result<void> operations(const StateReader& state, std::string_view id, const Row& row,
                                 const std::optional<Rank>& before, const Visit& visit);
  /// Like operations(), but lists those that rank above `after`, oldest first.
  static Result<void> operations_after(const StateReader& state, std::string_view id,
                                       const Row& row, const Rank& after, const Visit& visit);
  /// Returns the rank of the winning patch of each patched path at, above and below `path`.
  using PatchRanks = std::map<Path, Rank, std::less<>>;
  static Result<PatchRanks> patch_ranks(const StateReader& state, std::string_view id,
                                        const Row& row, BytesView path = {});
  /// Visits all patched paths of the documents from `first` to `last` whose ids are as long as
  /// these two. For many documents it is much faster than patch_ranks().
  using VisitPatch = std::function<void(std::string_view id, BytesView path, const Rank&)>;
  static Result<void> each_patch(const StateReader& state, std::string_view first,
                                 std::string_view last, const VisitPatch& visit);

  static Result<Document> open(State& state, std::string_view id);
  /// Saves a lookup for each operation, in a channel that cannot have secondary indexes.
  void skip_indexes() { has_indexes_ = false; }
  Result<void> apply(const OpContext& at, const Operation& op);
  /// Undoes an applied operation, and may mark the document for a rebuild. After a series of calls,
  /// the caller must call DocumentType::finish(), which rebuilds the marked documents.
  Result<void> undo(const OpContext& at, const Operation& op, const NodeSource& source);
  /// Applies the document's operations again in rank order, and removes its mark.
  Result<void> rebuild(const NodeSource& source);

 private:
  Document(State& state, std::string_view id) : state_(state), id_(id) {}
  Result<void> apply_effect(const OpContext& at, const Operation& op);
  Result<void> apply_put(const Rank& rank, const Operation& op);
  Result<void> apply_patch(const Rank& rank, const Operation& op);
  Result<void> apply_over(const Rank& rank);
  Result<void> apply_free(const Rank& rank, const list::PublicKey& holder);
  /// These tell the ConflictTracker what the operation that is being applied may conflict with.
  Result<void> note_rivals(const Rank& rank, const Operation& op) const;
  Result<void> note_replaced_above(BytesView path) const;
  void note_replaced(const Rank& rank) const;
  bool needs_rebuild(const Rank& rank, DocWord word) const;
  /// True if undoing the operation may change the row or the patched paths.
  Result<bool> matters(const OpContext& at, const Operation& op, const NodeSource& source) const;
  /// True if `over` is an `over` operation, and not the release of the last holder.
  Result<bool> has_explicit_over() const;
  /// True if the hold's writer holds the document again before any holder is removed. The search
  /// is bounded, so it may miss that.
  Result<bool> is_renewed(const Rank& hold, const list::PublicKey& writer,
                          const NodeSource& source) const;
  Result<void> clear_content();
  Result<void> forget();
  Result<void> mark();
  /// Removes the patches at and below `path` that do not rank above `until` (nullopt: all of them).
  Result<void> drop_places(BytesView path, const std::optional<Rank>& until);
  struct Patched {
    Rank rank;
    uint64_t bytes = 0, removed_bytes = 0;
  };
  using Places = std::map<Path, Patched, std::less<>>;
  Result<Places> places_in(BytesView path) const;
  /// Loads all patched paths into `places_`, so that later lookups need no store reads.
  Result<void> read_places();
  Result<bool> replaced(BytesView path, const Rank& rank) const;
  /// True if this patch is the winner at one or more of its paths.
  Result<bool> shows(const Rank& rank, const Operation& patch) const;
  Result<void> load_base();
  Result<void> save();
  Result<void> index_holders();
  Result<void> reindex();
  Bytes key(char kind, BytesView rest = {}) const;

  State& state_;
  std::string id_;
  Row row_;
  const OpContext* at_ = nullptr;  ///< Set while an operation with a Causality is applied.
  std::optional<Places> places_;   ///< All patched paths, once loaded.
  std::optional<Bytes> base_;      ///< Value of the winning `put`, once loaded.
  /// If set, the paths to apply to `row_.value`, which then need not be merged from all its parts.
  std::optional<std::vector<PatchedPlace>> delta_;
  bool new_base_ = false, changed_ = false, has_indexes_ = true;
  bool stored_apart_ = false;                    ///< Whether index row `b` exists.
  uint64_t stored_expiry_ms_ = 0;                ///< The expiry time currently stored.
  std::vector<list::PublicKey> stored_holders_;  ///< The holders currently stored.
};

}  // namespace ptwop::types
