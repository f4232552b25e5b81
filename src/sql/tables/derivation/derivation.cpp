#include "sql/tables/derivation/derivation.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <set>

#include "base/mutant.h"
#include "ipld/cid.h"
#include "ipld/dag_cbor.h"
#include "sql/tables/conflicts/conflicts.h"
#include "sql/tables/conflicts/duplicates.h"
#include "sql/tables/conflicts/moved_references.h"
#include "sql/tables/derivation/broken_rows.h"
#include "sql/tables/derivation/hidden_rows.h"
#include "sql/tables/derivation/unconverted_rows.h"
#include "sql/tables/schema/row.h"
#include "types/keys.h"

namespace ptwop::tables {
namespace {

using Stage = engine::DerivedStatus::Stage;

constexpr size_t kStepBytesMax = 16 << 20, kScanBytes = 256 << 10;

/// DerivedStatus::progress. It is empty when both members are.
struct Progress {
  /// For each table that is being filled, by prefix, the id at which to continue.
  std::map<std::string, std::string> filling;
  /// The NOT NULL columns in which a merged row has NULL, as prefix and member.
  std::set<std::pair<std::string, std::string>> relaxed;

  static Progress decode(BytesView bytes) {
    Progress out;
    ipld::CborReader in(bytes);
    while (in.ok() && !in.at_end()) {
      const bool is_filling = in.boolean();
      const std::pair<std::string, std::string> item{in.bytes(), in.bytes()};
      is_filling ? void(out.filling.insert(item)) : void(out.relaxed.insert(item));
    }
    return out;
  }
  Bytes encode() const {
    ipld::CborWriter out;
    for (const auto& [prefix, id] : filling) out.boolean(true).bytes(prefix).bytes(id);
    for (const auto& [prefix, member] : relaxed) out.boolean(false).bytes(prefix).bytes(member);
    return out.take();
  }
};

std::string without_not_null(const std::string& text, const Column& column) {
  const auto terms = terms_of(text);
  std::string out;
  for (size_t i = 0; i < terms.size(); ++i) {
    if (i + 1 < terms.size() && terms[i].is({"not"}) && terms[i + 1].is({"null"})) {
      i += i + 2 < terms.size() && terms[i + 2].is({"on"}) ? 4 : 1;  // ON CONFLICT action
      continue;
    }
    // Some literals, such as x'00', are several tokens, which must stay together.
    if (i > 0 && terms[i - 1].source.end() != terms[i].source.begin()) out += ' ';
    out += terms[i].source;
  }
  return fmt::format("{} CONSTRAINT {} CHECK ({} IS NOT NULL)", out,
                     sql::quote_name(fmt::format("{} {}", kRelaxedName, column.name)),
                     sql::quote_name(column.name));
}

// `excluded` would not do: SQLite 3.40 turns its integers into reals, in the wrong column, if the
// table has a virtual one.
std::string upsert_of(const Definition& table) {
  std::string updates;
  for (size_t i = 0; i < table.columns.size(); ++i) {
    const Column& column = table.columns[i];
    if (column.in_key && table.is_keyed_by_rowid) continue;
    updates += fmt::format("{}{} = ?{}", updates.empty() ? "UPDATE SET " : ", ",
                           sql::quote_name(column.name), i + 1);
  }
  return fmt::format("INSERT OR ABORT {} ON CONFLICT {} DO {}", table.into_values(),
                     table.is_own ? '(' + table.key_list() + ')' : "",
                     updates.empty() ? "NOTHING" : updates);
}

/// Returns a hash of all that decides the content of a table with `schema=own`.
Bytes signature_of(const Definition& table) {
  ipld::CborWriter out;
  out.bytes(table.sql);
  for (const Column& column : table.columns)
    out.bytes(column.member).bytes(column.in_key ? BytesView() : column.constant);
  for (const std::string& index : table.strict_indexes) out.bytes(index);
  if (!table.full_text_rules.empty()) out.bytes(table.full_text_rules);
  return ipld::sha256(out.out());
}

bool lacks_column(const Definition& table, const std::vector<StoredCell>& cells) {
  for (size_t i = 0; i < cells.size(); ++i)
    if (!table.columns[i].in_key && cells[i].strong.empty() && cells[i].weak.empty()) return true;
  return false;
}

/// A step that fails is discarded as a whole, so SQLite needs no journal.
Result<void> set_up_derivation(sqlite3* connection) {
  sqlite3_db_config(connection, SQLITE_DBCONFIG_DEFENSIVE, 0, nullptr);
  sqlite3_limit(connection, SQLITE_LIMIT_LENGTH, 4 * kMergedRowBytesMax);
  for (const char* const pragma :
       {"PRAGMA journal_mode=OFF", "PRAGMA secure_delete=ON", "PRAGMA ignore_check_constraints=ON"})
    PTWOP_CHECK(execute(connection, pragma));
  return add_full_text_function(connection);
}

class Derivation {
 public:
  Derivation(const View& view, const Schema& schema, const DerivationOptions& options,
             sqlite3* connection, DerivationStep& step)
      : view_(view), schema_(schema), options_(options), connection_(connection), step_(step) {}

  Result<engine::DerivedStatus> run() {
    engine::DerivedStatus status = view_.head().status;
    if (status.stage == Stage::invalid) status.position = view_.journal_end();
    progress_ = Progress::decode(status.progress);
    PTWOP_TRY(conflicts_, types::count_conflicts(state_));
    PTWOP_TRY(Notes stored_notes, view_.notes_between({}, {&kHiddenNote, 1}));
    PTWOP_TRY(notes_, view_.notes_between(kHiddenNotesEnd, {}));
    notes_.merge(stored_notes);
    stored_notes = notes_;
    if (schema_.own) {
      PTWOP_TRY(const uint64_t count, view_.hidden_count());
      hidden_.emplace(view_, count);
    }
    PTWOP_CHECK(create_tables());
    if (options_.indexes_first) PTWOP_CHECK(create_objects());
    if (schema_.own) PTWOP_CHECK(prepare_own());
    const auto relaxed = progress_.relaxed;
    PTWOP_CHECK(follow_journal(status.position));
    while (has_budget() && !progress_.filling.empty()) PTWOP_CHECK(fill_some());
    const auto is_complete = [&] {
      return status.position == view_.journal_end() && progress_.filling.empty() &&
             progress_.relaxed == relaxed;
    };
    if (is_complete()) PTWOP_CHECK(tighten());
    if (is_complete()) PTWOP_CHECK(create_objects());
    if (is_complete())
      PTWOP_CHECK(broken_.finish(std::bind_front(&Derivation::relaxed_text, this)));
    else
      broken_.postpone();
    if (schema_.own) PTWOP_CHECK(unconverted_.finish(is_complete(), *hidden_));
    if (schema_.own) PTWOP_CHECK(note_equal_duplicates(stored_notes));
    status.stage = is_complete() || PTWOP_MUTANT(half_is_shown) ? Stage::complete : Stage::partial;
    status.progress = progress_.encode();
    for (const auto& [key, note] : stored_notes)
      if (!notes_.contains(key)) step_.notes.emplace_back(key, "");
    std::ranges::set_difference(notes_, stored_notes, std::back_inserter(step_.notes));
    if (hidden_) std::ranges::copy(hidden_->changes(), std::back_inserter(step_.notes));
    return status;
  }

 private:
  bool has_budget() const { return rows_left_ > 0 && bytes_ < kStepBytesMax; }

  TableText relaxed_text(const Definition& table) const {
    TableText text = table.text;
    for (const Column& column : table.columns)
      if (progress_.relaxed.contains({table.prefix, column.member}))
        text.columns[column.position] = without_not_null(text.columns[column.position], column);
    return text;
  }

  std::string sql_of(const Definition& table) const {
    const TableText text = relaxed_text(table);
    return text == table.text ? table.sql : join_table(text);
  }

  /// Drops the objects that the schema lacks or defines differently. A changed table starts empty,
  /// because values can arrive before their column.
  Result<void> create_tables() {
    std::erase_if(progress_.filling,
                  [this](const auto& item) { return !schema_.tables.contains(item.first); });
    std::erase_if(progress_.relaxed, [this](const auto& item) {
      const Definition* const table = schema_.table_of(item.first);
      const Column* const column = table ? table->column_stored_as(item.second) : nullptr;
      return !column || !column->not_null;
    });
    std::map<std::string, const Definition*> missing;  // By SQL text. Null for other objects.
    for (const auto& [prefix, table] : schema_.tables) missing[sql_of(table)] = &table;
    for (const SchemaObject& object : schema_.objects) missing[object.sql] = nullptr;
    PTWOP_TRY(const auto objects, read_objects(connection_));
    std::set<std::string> kept;
    for (const SchemaObject& object : objects) {
      const auto wanted = missing.find(object.sql);
      if (wanted == missing.end() || (wanted->second && is_outdated(*wanted->second))) {
        PTWOP_CHECK(drop(object));
      } else {
        missing.erase(wanted);
        if (object.type == "table") kept.insert(lower(object.name));
      }
    }
    if (schema_.own) PTWOP_CHECK(drop_outdated_full_texts(kept));
    const auto is_kept = [&](BytesView key) {
      const Definition* const table = schema_.table_of(key.substr(1));
      return table && kept.contains(lower(table->name()));
    };
    for (const auto& [key, note] : notes_)
      if (hidden_ && key.starts_with(kTableNote) && !is_kept(key))
        PTWOP_CHECK(hidden_->release_table(key.substr(1)));
    std::erase_if(notes_, [&](const auto& note) {
      return note.first.size() > 1 && !unconverted_.keeps_note(note.first) && !is_kept(note.first);
    });
    for (const auto& [sql, table] : missing) {
      if (!table) continue;
      PTWOP_CHECK(execute(connection_, sql));
      for (const std::string& index : table->strict_indexes)
        PTWOP_CHECK(execute(connection_, index));
      if (table->is_own) notes_[kTableNote + table->prefix] = signature_of(*table);
      broken_.note_created(*table);
      if (!PTWOP_MUTANT(early_rows_lost)) progress_.filling[table->prefix] = table->prefix;
    }
    return {};
  }

  bool is_outdated(const Definition& table) const {
    return table.is_own && value_at(notes_, kTableNote + table.prefix) != signature_of(table);
  }

  Result<void> drop(const SchemaObject& object) {
    return execute(connection_,
                   fmt::format("DROP {} IF EXISTS {}", object.type, sql::quote_name(object.name)));
  }

  /// `kept` has the lower-case names of the tables that keep their rows.
  Result<void> drop_outdated_full_texts(const std::set<std::string>& kept) {
    for (const FullText& index : schema_.own->full_texts) {
      if (!kept.contains(lower(index.object.name))) continue;
      PTWOP_TRY(
          const bool is_stale,
          index.source.empty()
              ? sql::finds_row(connection_, "SELECT 1 FROM " + sql::quote_name(index.object.name))
              : !kept.contains(lower(index.source)));
      if (is_stale) PTWOP_CHECK(drop(index.object));
    }
    return {};
  }

  Result<void> prepare_own() {
    PTWOP_TRY(const auto objects, read_objects(connection_));
    for (const FullText& index : schema_.own->full_texts)
      if (std::ranges::count(objects, index.object) > 0)
        PTWOP_CHECK(maintain_full_text(connection_, index));
    return {};
  }

  Result<void> create_objects() {
    PTWOP_TRY(const auto objects, read_objects(connection_));
    for (const SchemaObject& object : schema_.objects)
      if (std::ranges::count(objects, object) == 0) PTWOP_CHECK(execute(connection_, object.sql));
    if (!schema_.own) return {};
    const Bytes hash = ipld::sha256(schema_.own->record);
    bool has_state = std::exchange(notes_[Bytes(1, kSchemaNote)], hash) == hash;
    for (const FullText& index : schema_.own->full_texts) {
      if (std::ranges::count(objects, index.object) > 0) continue;
      PTWOP_CHECK(fill_full_text(connection_, index));
      has_state = false;
    }
    if (has_state) return {};
    for (const FullText& index : schema_.own->full_texts)
      PTWOP_CHECK(reset_rank(connection_, index));
    for (const std::string& statement : schema_.own->local_state)
      PTWOP_CHECK(execute(connection_, statement));
    return {};
  }

  Result<void> follow_journal(uint64_t& position) {
    std::set<Bytes> ids;
    for (size_t bytes = 0;
         position < view_.journal_end() && ids.size() < rows_left_ && bytes < kStepBytesMax / 8;) {
      PTWOP_TRY(auto more,
                engine::read_journal(*view_.documents(), view_.channel()->number, ++position));
      for (Bytes& id : more) bytes += ids.insert(std::move(id)).first->size();
    }
    for (const Bytes& id : ids) {
      if (schema_.own) unconverted_.note_document(id);
      const Definition* const table = schema_.table_of(id);
      if (!table) continue;
      const auto filling = progress_.filling.find(table->prefix);
      if (filling != progress_.filling.end() && id >= filling->second) continue;
      PTWOP_TRY(const auto stored, state_.get(types::Space::state, id));
      PTWOP_CHECK(write_row(*table, id, stored));
    }
    return {};
  }

  Result<void> fill_some() {
    auto& [prefix, next] = *progress_.filling.begin();
    std::vector<std::pair<Bytes, std::optional<Bytes>>> rows;
    size_t bytes = 0;
    PTWOP_CHECK(state_.scan(types::Space::state, next, types::after_prefix(prefix), false,
                            [&](BytesView id, BytesView stored) {
                              rows.emplace_back(id, stored);
                              return (bytes += stored.size()) < kScanBytes;
                            }));
    const Definition& table = *schema_.table_of(prefix);
    for (const auto& [id, stored] : rows) {
      if (!has_budget()) return {};
      PTWOP_CHECK(write_row(table, id, stored));
      next = id + '\0';
    }
    if (bytes < kScanBytes) progress_.filling.erase(progress_.filling.begin());
    return {};
  }

  /// Also writes the rows that this one has hidden, or now displaces.
  Result<void> write_row(const Definition& table, const Bytes& id,
                         const std::optional<Bytes>& stored) {
    rows_left_ -= rows_left_ > 0;
    PTWOP_CHECK(write_one_row(table, id, stored));
    while (const auto other = hidden_ ? hidden_->take_retry() : std::nullopt) {
      unconverted_.note_document(*other);
      PTWOP_TRY(const auto its, state_.get(types::Space::state, *other));
      PTWOP_CHECK(write_one_row(table, *other, its));
    }
    return {};
  }

  Result<void> write_one_row(const Definition& table, const Bytes& id,
                             const std::optional<Bytes>& stored) {
    const auto key = key_of(table, id);
    if (!key) return {};
    if (&table != std::exchange(prepared_for_, &table)) {
      PTWOP_TRY(upsert_, sql::prepare(connection_, upsert_of(table)));
      PTWOP_TRY(delete_, sql::prepare(connection_, table.delete_by_key()));
    }
    if (hidden_) PTWOP_CHECK(hidden_->release(id));
    PTWOP_TRY(const auto object, document_of(state_, id, stored, table.is_own));
    PTWOP_CHECK(review_conflicts(table, id, object));
    // A table that is being filled is tested as a whole.
    const bool is_tested = !progress_.filling.contains(table.prefix);
    if (is_tested) PTWOP_CHECK(broken_.note_row(table, id, *key, !object));
    if (!object) return run_with(delete_.get(), *key);
    bytes_ += object->size();
    if (table.is_own) unconverted_.note_row(table, *object);
    std::string_view unknown;
    const auto cells = stored_cells(table, *object, table.is_own ? &unknown : nullptr);
    if (!unknown.empty() && lacks_column(table, cells))
      notes_.emplace(kMemberNote + table.prefix, unknown);
    const Cells row = row_from(table, *key, cells);
    for (size_t i = 0; i < row.size(); ++i)
      if (table.columns[i].not_null && row[i] == kNullCell &&
          progress_.relaxed.emplace(table.prefix, table.columns[i].member).second)
        outdated_.insert(&table);
    if (outdated_.contains(&table)) return {};
    Result<void> written = run_with(upsert_.get(), row);
    if (written || !hidden_ || !is_refusal(connection_, written.error())) return written;
    const auto note_removal = [&](const std::string& its_id, const Cells& its_key) {
      return is_tested ? broken_.note_row(table, its_id, its_key, true) : Result<void>();
    };
    PTWOP_CHECK(note_removal(id, *key));
    PTWOP_CHECK(run_with(delete_.get(), *key));
    return hidden_->place(connection_, table, id, row, note_removal);
  }

  Result<void> review_conflicts(const Definition& table, const Bytes& id,
                                const std::optional<Bytes>& object) {
    if (table.is_own) notes_.erase(kRepairNote + id);
    if (conflicts_ == 0) return {};
    PTWOP_TRY(auto conflicts, types::doc_conflicts(state_, id));
    if (table.is_own && !table.foreign_keys.empty()) {
      PTWOP_TRY(const MoveRepairs repairs, find_move_repairs(state_, id, conflicts));
      if (!repairs.empty()) notes_[kRepairNote + id] = "1";
    }
    for (types::DocConflict& lost : conflicts.lost)
      if (is_moot(table, object, lost)) step_.moot_conflicts.emplace_back(id, std::move(lost));
    return {};
  }

  /// Restores NOT NULL where no row violates it any more, so that the schema follows from the
  /// documents alone.
  Result<void> tighten() {
    for (auto column = progress_.relaxed.begin(); column != progress_.relaxed.end();) {
      const Definition& table = *schema_.table_of(column->first);
      const auto& name = table.column_stored_as(column->second)->name;
      // A hidden row with NULL would relax the column again.
      PTWOP_TRY(const Notes hidden,
                hidden_ ? hidden_->notes(kHiddenNote + table.prefix, 1) : Notes());
      const std::string find_null = table.select("1", sql::quote_name(name) + " IS NULL");
      PTWOP_TRY(const bool may_have_null,
                hidden.empty() ? sql::finds_row(connection_, find_null) : true);
      column = may_have_null ? std::next(column) : progress_.relaxed.erase(column);
    }
    return {};
  }

  /// A change of either row hides a duplicate again, so only those of this step need a test. A new
  /// version of any device can change the result for all.
  Result<void> note_equal_duplicates(const Notes& stored_notes) {
    const auto has_changed = [&](char kind) {
      return value_at(notes_, {kind}) != value_at(stored_notes, {kind});
    };
    const bool tests_all = has_changed(kSchemaNote) || has_changed(kVersionsNote);
    if (!tests_all && hidden_->changes().empty()) return {};
    PTWOP_TRY(const auto log, view_.schemas().get_versions(notes_[{kVersionsNote}], [this] {
      return VersionLog::load(view_);
    }));
    CellVersions versions(view_, *log, {schema_.own->steps, log->links()});
    for (const auto& [prefix, table] : schema_.tables) {
      if (!may_have_equal_duplicates(table)) continue;
      const Bytes from = kHiddenNote + prefix;
      const Notes& changes = hidden_->changes();
      PTWOP_TRY(const Notes hidden, tests_all
                                        ? hidden_->notes(from)
                                        : Notes(changes.lower_bound(from),
                                                changes.lower_bound(types::after_prefix(from))));
      for (const auto& [key, rival] : hidden) {
        PTWOP_TRY(const bool is_equal,
                  is_equal_duplicate(state_, versions, table, key.substr(1), rival));
        hidden_->set_note(kEqualNote + key.substr(1), is_equal ? "1" : "");
      }
    }
    return {};
  }

  const View& view_;
  const engine::StateView state_ = view_.state();
  const Schema& schema_;
  const DerivationOptions& options_;
  size_t rows_left_ = options_.rows_max, bytes_ = 0;
  sqlite3* const connection_;
  DerivationStep& step_;
  uint64_t conflicts_ = 0;
  Progress progress_;
  Notes notes_;  ///< All but those of `hidden_`.
  BrokenRows broken_{schema_, notes_, connection_};
  UnconvertedRows unconverted_{view_, schema_, notes_};
  std::optional<HiddenRows> hidden_;  ///< Set with `schema=own`.
  /// Tables in which this step has relaxed a column. The next step creates and fills them again.
  std::set<const Definition*> outdated_;
  const Definition* prepared_for_ = nullptr;
  sql::Statement upsert_, delete_;
};

}  // namespace

Result<DerivationStep> derive_step(View view, const DerivationOptions& options,
                                   const Clock& clock) {
  PTWOP_TRY(const bool replaces,
            view.head().status.stage == Stage::invalid ? true : lacks_hidden_index(view));
  DerivationStep step{.replaces = replaces};
  if (step.replaces) view.discard_pages();
  PTWOP_TRY(const auto schema, view.schema());
  sql::Connection connection(clock, true);
  connection.set_capacity({.written_pages = UINT32_MAX,
                           .temp_pages = UINT32_MAX,
                           .range_pages = 0,
                           .folder = options.temp_folder});
  connection.set_setup(set_up_derivation);
  PTWOP_CHECK(connection.begin(std::make_shared<View>(view), false));
  PTWOP_CHECK(
      connection.use({.until_ms = UINT64_MAX, .ending = {}}, [&](sqlite3* handle) -> Result<void> {
        sqlite3_db_config(handle, SQLITE_DBCONFIG_ENABLE_FKEY, 0, nullptr);
        sqlite3_db_config(handle, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, nullptr);
        PTWOP_TRY(step.status, Derivation(view, *schema, options, handle, step).run());
        return {};
      }));
  PTWOP_TRY(step.changes, connection.commit());
  step.status.count = step.changes.count;
  return step;
}

}  // namespace ptwop::tables
