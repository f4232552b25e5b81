// The stored row that summarises one document's state (document.h).
#pragma once
#include <vector>

#include "types/lww.h"

namespace ptwop::types {

enum class DocWord : uint8_t { put, patch, del, over, hold, free };
DocWord doc_word(const Operation& op);

/// In the fields below, a default-constructed Rank means "none".
struct DocRow {
  static constexpr size_t kSmallBytes = 4096;

  Rank last;  ///< The highest-ranked operation on the document.
  DocWord last_word = DocWord::put;
  list::PublicKey last_writer;
  Rank over, root;  ///< The last operation that ended the document; the winning `put`.
  Rank del;         ///< The `del` in effect, if no later change overrides it.
  Rank shown;       ///< The latest change that took effect.
  list::PublicKey shown_writer;
  uint64_t expires_ms = 0;                    ///< Expiry time; 0: never.
  uint64_t places = 0;                        ///< Number of patched paths.
  uint64_t base_bytes = 0, places_bytes = 0;  ///< Size of the `put` value; of the patched paths.
  uint64_t marks = 0;                         ///< Sum of mark_of() over the patched paths.
  Bytes value;                                ///< The merged DAG-CBOR value, if has_value().
  /// The part of `places_bytes` that removed fields take. Rows of format 4 lack it until they
  /// are written again.
  std::optional<uint64_t> removed_bytes = 0;

  struct Holds {
    Rank last;                             ///< The last `!hold` or `!free`.
    std::vector<list::PublicKey> holders;  ///< Sorted.
  };
  std::optional<Holds> holds;  ///< Set if the document has had a holder since the last `over`.

  bool small() const { return base_bytes + places_bytes <= kSmallBytes; }
  /// True if the row is to hold the merged value: it is small, or mostly removed fields.
  bool wants_value() const {
    return small() || 4 * removed_bytes.value_or(0) >= 3 * (base_bytes + places_bytes);
  }
  bool has_value() const { return small() || !value.empty(); }
  /// About as large as the merged value, or larger.
  uint64_t bytes() const { return value.empty() ? base_bytes + places_bytes : value.size(); }
  /// True if the value of the winning `put` is stored separately, in index row `b` (document.h).
  bool apart() const { return root != Rank{} && (places > 0 || !small()); }
  /// False if the document never existed, has ended or is deleted. Ignores expiry.
  bool there() const { return shown != Rank{} && del == Rank{}; }
  /// The time at which the document expires; 0 if it never does or does not exist.
  uint64_t expiry_ms() const { return there() ? expires_ms : 0; }
  bool live(uint64_t now_ms) const { return there() && (expires_ms == 0 || now_ms < expires_ms); }
  uint64_t version() const { return version_of(marks + mark_of(root.id) + mark_of(shown.id)); }
  /// The base stamp that a patch written now must carry.
  uint64_t upon() const { return std::max(over, root).stamp; }
};

Bytes encode(const DocRow& row);
Result<DocRow> doc_row_from(BytesView stored);
/// Implements Type::gone_ms. Decodes only the fields that DocRow::live needs.
uint64_t doc_row_gone_ms(BytesView stored);

}  // namespace ptwop::types
