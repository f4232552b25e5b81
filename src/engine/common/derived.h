// The stored form of a derived database: the SQLite pages that a replica computes from the state of
// a `tables` channel (sql/tables/README.md). The engine stores the pages, and never interprets
// them.
//
// Its rows are in the channel's index, so they are erased together with the state:
//   "Dh"             → DerivedHead
//   "Dp" number(4)   → a page
//   "Dn" key         → a note, which derivation keeps beside the pages
//   "Dj" number(8)   → a journal entry: keys of state rows that changed, each after its length
//   "De"             → the number of the last journal entry (8 bytes)
#pragma once
#include "engine/common/channel_results.h"
#include "engine/common/ports.h"
#include "types/doc_conflicts.h"

namespace ptwop::engine {

/// The part of the head that describes the pages.
struct DerivedStatus {
  enum class Stage : uint8_t {
    invalid,   ///< The pages must be derived again from nothing.
    partial,   ///< They are a sound database, but may hold a part of a transaction.
    complete,  ///< They match the state as it was when the journal ended at `position`.
  };
  Stage stage = Stage::invalid;
  uint64_t position = 0;  ///< The last journal entry that the pages include.
  uint32_t count = 0;     ///< The number of pages.
  Bytes progress;         ///< Opaque to the engine.
};

struct DerivedHead {
  uint64_t version = 0;  ///< Random, and replaced by each change.
  DerivedStatus status;
  std::string at;          ///< The position token of the newest node at that change.
  uint64_t purged_ms = 0;  ///< The last purge for which the pages were discarded.
};

/// An atomic change to the pages and their status.
struct PageUpdate {
  uint64_t base = 0;     ///< It applies only to this version of the head...
  uint64_t version = 0;  ///< ...and gives it this one.
  DerivedStatus status;
  bool replaces = false;  ///< The old pages are erased first.
  std::vector<std::pair<uint32_t, Bytes>> pages;
  /// Conflicts to erase, by row, because the schema shows that they have lost nothing.
  std::vector<std::pair<std::string, types::DocConflict>> moot_conflicts = {};
  /// Notes to write, by key. An empty one is erased. They are replaced together with the pages.
  std::vector<std::pair<Bytes, Bytes>> notes = {};
};

/// A local SQL transaction.
struct RowCommit {
  std::vector<Bytes> ops;      ///< May be empty.
  std::vector<size_t> splits;  ///< The indices in `ops` at which another node may begin.
  Admit admit;
  /// The effect of `ops` on the pages. If it is missing or does not apply, the rows are journaled.
  std::optional<PageUpdate> update;
  Bytes own_schema;              ///< Unless it is empty, it replaces the row Meta::own_schema.
  bool is_first_schema = false;  ///< `own_schema` applies only if that row is missing.
  std::string request;           ///< An idempotency key, or empty.
  types::OpResult response;      ///< Recorded under that key (request_key()).
};

/// What the stored response to a request holds (RowCommit::response).
enum class ResponseContent : uint8_t {
  no_rows,     ///< Only counts, the mark of a failure, or nothing.
  rows,        ///< A statement returned at least one row.
  unreadable,  ///< It may hold rows.
};
/// The stored text is a JSON object without its last member and closing brace. It must be decoded,
/// because the replicated RequestRecord has no other field for these values.
ResponseContent content_of(const types::OpResult& response);

inline constexpr BytesView kJournalEndRow = "De";
/// The key of the note that has the SHA-256 of the row Meta::own_schema, once the pages follow it.
inline constexpr char kSchemaNote = 's';
Bytes derived_head_key(uint32_t channel);
Bytes derived_pages_prefix(uint32_t channel);
Bytes derived_page_key(uint32_t channel, uint32_t number);
Bytes derived_note_key(uint32_t channel, BytesView key = {});
Bytes journal_key(uint32_t channel, uint64_t number);
Bytes journal_end_key(uint32_t channel);

Bytes encode(const DerivedHead& head);
/// These take the stored row, or nullopt if there is none.
Result<DerivedHead> decode_derived_head(const std::optional<Bytes>& row);
Result<uint64_t> decode_journal_end(const std::optional<Bytes>& row);

/// Returns the keys in a journal entry.
Result<std::vector<Bytes>> read_journal(const StoreReader& store, uint32_t channel,
                                        uint64_t number);

}  // namespace ptwop::engine
