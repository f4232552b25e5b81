// A snapshot of a `tables` channel: the pages of its derived database, and its merged documents.
#pragma once
#include "engine/common/derived.h"
#include "engine/common/directory.h"
#include "sql/sqlite/pages.h"
#include "sql/tables/schema.h"

namespace ptwop::tables {

/// What derivation keeps beside the pages with `schema=own`. A key is one of these, followed by:
using Notes = std::map<Bytes, Bytes>;
/// a row's id → the id of the row that hides it, or a zero byte and SQLite's error
inline constexpr char kHiddenNote = 'h';
inline constexpr char kTableNote = 't';  ///< Definition::prefix → a hash of the table's definition
/// Definition::prefix → an unknown member of a row that also lacks a column
inline constexpr char kMemberNote = 'm';
inline constexpr char kStateNote = 's';  ///< nothing → a hash of the schema, once it is applied

class View final : public sql::Pages {
 public:
  using Store = std::shared_ptr<const engine::StoreReader>;
  /// Reads both the pages and the documents from `store`.
  static Result<View> open(Store store, engine::ChannelRef channel,
                           std::shared_ptr<SchemaCache> schemas);

  /// Takes the documents from an earlier view instead.
  void use_documents_of(const View& earlier) {
    documents_ = earlier.documents_;
    journal_end_ = earlier.journal_end_;
  }
  /// Makes the pages count as an empty, invalid database.
  void discard_pages() { head_.status = {}; }

  const engine::ChannelRef& channel() const { return channel_; }
  const engine::DerivedHead& head() const { return head_; }
  bool is_complete() const { return head_.status.stage == engine::DerivedStatus::Stage::complete; }
  /// Whether the pages match the documents.
  bool is_current() const { return is_complete() && head_.status.position == journal_end_; }
  uint32_t count() const override { return head_.status.count; }
  Result<Bytes> page(uint32_t number) const override;

  const Store& documents() const { return documents_; }
  uint64_t journal_end() const { return journal_end_; }
  engine::StateView state() const { return {*documents_, channel_->number}; }
  Result<std::shared_ptr<const Schema>> schema() const;
  /// Returns the notes that begin with `prefix`.
  Result<Notes> notes(BytesView prefix, size_t limit = SIZE_MAX) const;

 private:
  Store pages_, documents_;
  engine::ChannelRef channel_;
  std::shared_ptr<SchemaCache> schemas_;
  engine::DerivedHead head_;
  uint64_t journal_end_ = 0;
};

}  // namespace ptwop::tables
