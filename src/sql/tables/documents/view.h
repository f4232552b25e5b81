// A snapshot of a `tables` channel: the pages of its derived database, and its merged documents.
#pragma once
#include "engine/common/derived.h"
#include "engine/common/directory.h"
#include "engine/common/meta_rows.h"
#include "engine/common/roster.h"
#include "sql/sqlite/pages.h"
#include "sql/tables/schema/schema.h"
#include "types/keys.h"

namespace ptwop::tables {

/// What derivation keeps beside the pages. A key is one of these, followed by:
using Notes = std::map<Bytes, Bytes>;
/// a row's id → the id of the row that hides it, or a zero byte and SQLite's error
inline constexpr char kHiddenNote = 'h';
/// a hash of a row's id, and an id that it hides → "1"
inline constexpr char kDuplicateNote = 'i';
inline constexpr char kEqualNote = 'j';  ///< a hidden row's id → "1": see is_equal_duplicate()
/// A whole key → the number of hidden rows, unless it is 0. A release that does not maintain
/// kDuplicateNote erases this note in each step, because its key names no table.
inline constexpr BytesView kHiddenCountNote = "k#";
/// The keys from kHiddenNote up to this one belong to hidden_rows.h.
inline constexpr BytesView kHiddenNotesEnd = "l";
inline constexpr char kTableNote = 't';  ///< Definition::prefix → a hash of the table's definition
/// Definition::prefix → an unknown member of a row that also lacks a column
inline constexpr char kMemberNote = 'm';
/// Definition::prefix and a Flag → the flagged rows, and the rule that they follow (flagged_rows.h)
inline constexpr char kFlaggedNote = 'f', kTestedNote = 'g';
/// Definition::prefix → "1": a row of the table has had Mark::doubt
inline constexpr char kDoubtNote = 'd';
/// Definition::prefix → TableAudit::rule(), and the operations that upkeep must write
inline constexpr char kAuditNote = 'a';
/// a row's id → a patch that upkeep must write: see Doubts::find_outdated_result()
inline constexpr char kOutdatedNote = 'o';
inline constexpr char kRepairNote = 'r';    ///< a row's id → "1": see moved_references.h
inline constexpr char kVersionsNote = 'v';  ///< → a value that changes with the VersionLog
using engine::kSchemaNote;

class View final : public sql::Pages {
 public:
  using Store = std::shared_ptr<const engine::StoreReader>;

  /// Reads both the pages and the documents from `store`.
  static Result<View> open(Store store, engine::ChannelRef channel,
                           std::shared_ptr<SchemaCache> schemas) {
    using engine::Table;
    View view;
    PTWOP_CHECK(engine::check_joined(*store, channel->number));
    PTWOP_TRY(const auto head, store->get(Table::index, engine::derived_head_key(channel->number)));
    PTWOP_TRY(view.head_, engine::decode_derived_head(head));
    PTWOP_TRY(const auto end, store->get(Table::index, engine::journal_end_key(channel->number)));
    PTWOP_TRY(view.journal_end_, engine::decode_journal_end(end));
    view.pages_ = view.documents_ = std::move(store);
    view.channel_ = std::move(channel);
    view.schemas_ = std::move(schemas);
    return view;
  }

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

  Result<Bytes> page(uint32_t number) const override {
    PTWOP_TRY(auto page, pages_->get(engine::Table::index,
                                     engine::derived_page_key(channel_->number, number)));
    return page ? std::move(*page) : Bytes(sql::kPageBytes, '\0');
  }

  const Store& documents() const { return documents_; }
  uint64_t journal_end() const { return journal_end_; }
  engine::StateView state() const { return {*documents_, channel_->number}; }

  Result<std::shared_ptr<const Schema>> schema() const {
    if (!channel_->has(types::Feature::own_schema)) return schemas_->get(state());
    PTWOP_TRY(Bytes record, own_record());
    const auto roster = channel_->roster();
    return schemas_->get_own(std::move(record), roster ? roster->journal : "");
  }
  /// Returns the record of own_schema.h, or an empty string if the replica has none.
  Result<Bytes> own_record() const {
    const Bytes key = engine::meta_key(engine::Meta::own_schema, channel_->number);
    PTWOP_TRY(auto record, documents_->get(engine::Table::meta, key));
    return std::move(record).value_or(Bytes());
  }

  SchemaCache& schemas() const { return *schemas_; }

  /// Returns an empty string if there is no such note.
  Result<Bytes> note(BytesView key) const {
    if (count() == 0) return Bytes();
    PTWOP_TRY(auto note,
              pages_->get(engine::Table::index, engine::derived_note_key(channel_->number, key)));
    return std::move(note).value_or(Bytes());
  }
  /// Returns the notes that begin with `prefix`.
  Result<Notes> notes(BytesView prefix, size_t limit = SIZE_MAX) const {
    return notes_between(prefix, types::after_prefix(Bytes(prefix)), limit);
  }
  /// Returns the notes from the key `from` up to `until`, or to the end if that is empty.
  Result<Notes> notes_between(BytesView from, BytesView until, size_t limit = SIZE_MAX) const {
    Notes out;
    if (count() == 0) return out;
    const Bytes all = engine::derived_note_key(channel_->number);
    PTWOP_CHECK(pages_->scan(engine::Table::index, all + Bytes(from),
                             until.empty() ? types::after_prefix(all) : all + Bytes(until), false,
                             [&](BytesView key, BytesView note) {
                               out.emplace_hint(out.end(), key.substr(all.size()), note);
                               return out.size() < limit;
                             }));
    return out;
  }
  /// Returns the number of hidden rows in all tables.
  Result<uint64_t> hidden_count() const {
    PTWOP_TRY(const Bytes number, note(kHiddenCountNote));
    return number.size() == sizeof(uint64_t) ? read_be64(number) : 0;
  }

 private:
  Store pages_, documents_;
  engine::ChannelRef channel_;
  std::shared_ptr<SchemaCache> schemas_;
  engine::DerivedHead head_;
  uint64_t journal_end_ = 0;
};

}  // namespace ptwop::tables
