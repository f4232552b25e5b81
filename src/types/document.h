// What a replica keeps of one document, and how an operation changes it.
//
// A document is what its changes give, made one after the other in the order of their ranks
// (lww.h): `put` sets the whole, `patch` some places. `over` says that its writer found the
// document deleted or expired and begins it anew: with what was there all patches go that were made
// upon it, later ones too. Therefore a patch names what it stands on: the stamp of the last `put`
// or `over` that its writer saw there. (Who cannot read names none: such a one stands on whatever
// is older than itself.) `del` counts only as the last word: else somebody went on with the
// document who had not seen it, or who had, and began it anew.
//
// `!hold` is a `put` that names its writer as one who holds the document; `!free` says that
// somebody holds it no more. With the last one it is over, and all that was made upon it. A `put`
// takes the holders away. So what one of these does depends on all before it: where another comes
// late, the document is worked out anew.
//
// State: id → DocRow. Index: a letter, the id after its length, and
//   o rank → each operation on it but the last, which the row names;
//   b → the value of the `put` that counts, where the row does not have it;
//   p path → the latest patch of a place, unless a later one replaced what it is in;
//   h holder id → nothing, for each who holds it;
//   m → the document has to be worked out anew, since something was undone;
// what expires (keys.h), and what is at indexed paths (doc_index.h).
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

  /// Nothing where no operation named the id.
  static Result<std::optional<Row>> row(const StateReader& state, std::string_view id);
  /// The value of a document that is there.
  static Result<Bytes> value(const StateReader& state, std::string_view id, const Row& row);
  /// The operations on it, the last one first, as long as `visit` gives true. `before`: only those
  /// of a lower rank.
  using Visit = std::function<bool(const Rank&, DocWord)>;
  static Result<void> operations(const StateReader& state, std::string_view id, const Row& row,
                                 const std::optional<Rank>& before, const Visit& visit);

  /// What was written before that time after which nothing before it matters, such as that
  /// operation. (It does not look far.)
  static Result<std::optional<OpId>> replaced(const StateReader& state, std::string_view id,
                                              const Row& row, const Rank& rank, uint64_t until_ms);

  /// Some patches above that rank: those that count at `path` and above it, then the next few.
  static Result<std::vector<Rank>> later_patches(const StateReader& state, std::string_view id,
                                                 const Row& row, const Rank& rank, BytesView path);

  static Result<Document> open(State& state, std::string_view id);
  Result<void> apply(const OpContext& at, const Operation& op);
  /// `rebuild` has to follow, once for many, where any are marked.
  Result<void> undo(const OpContext& at, const Operation& op, const NodeSource& source);
  static Result<bool> any_marked(const StateReader& state);
  using Read = std::function<Result<Operation>(BytesView op)>;
  static Result<void> rebuild(State& state, const NodeSource& source, const Read& read);

 private:
  Document(State& state, std::string_view id) : state_(state), id_(id) {}
  Result<void> count(const OpContext& at, const Operation& op);
  Result<void> count_put(const Rank& rank, const Operation& op);
  Result<void> count_patch(const Rank& rank, const Operation& op);
  Result<void> count_over(const Rank& rank);
  Result<void> count_free(const Rank& rank, const list::PublicKey& holder);
  bool comes_too_late(const Rank& rank, DocWord word) const;
  Result<void> begin_anew();
  Result<void> forget();
  Result<void> mark();
  Result<void> work_out(const NodeSource& source, const Read& read);
  /// Takes the patches of this place and of all below it away that are older than `until`.
  Result<void> drop_places(BytesView path, const std::optional<Rank>& until);
  struct Patched {
    Rank rank;
    uint64_t bytes = 0;
  };
  using Places = std::map<Path, Patched, std::less<>>;
  Result<Places> places_in(BytesView path) const;
  /// From then on they are looked for in memory.
  Result<void> read_places();
  Result<bool> replaced(BytesView path, const Rank& rank) const;
  /// This patch is the one that counts at one of its places.
  Result<bool> shows(const Rank& rank, const Operation& patch) const;
  Result<void> load_base();
  Result<void> save();
  Result<void> name_holders();
  Result<void> reindex();
  Bytes key(char kind, BytesView rest = {}) const;

  State& state_;
  std::string id_;
  Row row_;
  std::optional<Places> places_;  ///< All that are patched, once they were read.
  std::optional<Bytes> base_;     ///< The value of `put`, once it was looked at.
  bool new_base_ = false, changed_ = false;
  bool stored_apart_ = false;                    ///< The store has `b`.
  uint64_t stored_expiry_ms_ = 0;                ///< As the store has it.
  std::vector<list::PublicKey> stored_holders_;  ///< The same.
};

}  // namespace ptwop::types
