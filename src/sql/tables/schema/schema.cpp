#include "sql/tables/schema/schema.h"

#include <fmt/format.h>

#include <ranges>

#include "ipld/cid.h"
#include "ipld/dag_cbor.h"
#include "sql/sqlite/newer_definition.h"
#include "sql/tables/schema/own_schema.h"
#include "sql/tables/schema/row.h"
#include "types/tables.h"

namespace ptwop::tables {
namespace {

Error malformed_definition() { return fail(Code::invalid_params, "The definition is malformed."); }

std::string hashed_id(char kind, std::string_view text) {
  constexpr size_t kHashDigits = 32;
  return fmt::format("{}{}{}", kSchemaId, kind, hex(ipld::sha256(text)).substr(0, kHashDigits));
}

/// Returns the schema documents, oldest first.
Result<std::vector<SchemaEntry>> read_entries(const types::StateReader& state) {
  std::vector<std::pair<Bytes, Bytes>> rows;
  PTWOP_CHECK(state.scan(types::Space::state, Bytes(1, kSchemaId), Bytes(1, kSchemaId + 1), false,
                         [&](BytesView id, BytesView stored) {
                           rows.emplace_back(id, stored);
                           return true;
                         }));
  std::map<types::Rank, size_t> by_rank;
  for (size_t i = 0; i < rows.size(); ++i) {
    PTWOP_TRY(const types::DocRow row, types::doc_row_from(rows[i].second));
    if (types::has_put(row)) by_rank[row.root] = i;
  }
  std::vector<SchemaEntry> entries;
  size_t bytes = 0;
  for (const auto& [rank, index] : by_rank) {
    const auto& [id, stored] = rows[index];
    if (is_dismissal(id)) entries.push_back({id});
    PTWOP_TRY(const auto object, document_of(state, id, stored, false));
    ipld::CborReader in(object ? BytesView(*object) : BytesView());
    in.map(1);
    const std::string_view sql = in.expect_key("sql").text();
    if (!in.ok()) continue;
    bytes += sql.size();
    entries.push_back({id, std::string(bytes > kSchemaBytesMax ? std::string_view() : sql),
                       types::doc_row_from(stored)->shown_writer, rank.id.time >> 16});
  }
  return entries;
}

/// Creates an index or a view in an empty database, after the statements in `tables`.
Result<SchemaObject> try_object(const SchemaObject& object, const std::set<std::string>& tables) {
  PTWOP_TRY(const sql::Handle scratch, open_scratch({tables.begin(), tables.end()}));
  PTWOP_CHECK(execute(scratch.get(), object.sql));
  PTWOP_TRY(const auto objects, read_objects(scratch.get()));
  if (std::ranges::find(objects, object) == objects.end()) return malformed_definition();
  if (object.type == "index") PTWOP_CHECK(check_index(scratch.get(), object.name));
  return object;
}

/// Returns the name in a CREATE statement, as sqlite_schema stores it.
std::string created_name(std::string_view sql) {
  const auto terms = terms_of(sql);
  const size_t at = sql.starts_with("CREATE UNIQUE ") ? 3 : 2;
  return at < terms.size() ? name_of(terms[at]) : "";
}

/// Moves the result for `key` from `earlier` to `now`, or computes it.
template <class T, class Compute>
Result<T> remembered(std::map<std::string, Result<T>>& earlier,
                     std::map<std::string, Result<T>>& now, const std::string& key,
                     Compute compute) {
  now.insert(earlier.extract(key));
  if (const auto known = now.find(key); known != now.end()) return known->second;
  Result<T> result = compute();
  if (result || result.error().code == Code::invalid_params) now.emplace(key, result);
  return result;
}

class SchemaMerger {
 public:
  explicit SchemaMerger(TriedDefinitions& tried)
      : earlier_(std::exchange(tried, {})), tried_(tried) {}

  Result<Schema> run(const std::vector<SchemaEntry>& entries) {
    std::vector<const SchemaEntry*> objects;
    for (const SchemaEntry& entry : entries) {
      schema_.bytes += entry.sql.size();
      if (entry.sql.empty() && is_dismissal(entry.id))
        schema_.dismissed.insert(entry.id);
      else if (entry.sql.empty())
        PTWOP_CHECK(unless_refused(entry, schema_too_large()));
      else if (entry.id == definition_id(entry.sql))
        PTWOP_CHECK(unless_refused(entry, add_version(entry)));
      else
        objects.push_back(&entry);
    }
    for (const std::string& prefix : created_ | std::views::reverse)
      PTWOP_CHECK(unless_refused(*versions_[prefix].back().entry, add_table(versions_[prefix])));
    for (const SchemaEntry* entry : objects)
      PTWOP_CHECK(unless_refused(*entry, add_object(*entry)));
    std::erase_if(schema_.conflicts, [this](const SchemaConflict& one) {
      return schema_.dismissed.contains(one.dismissal());
    });
    return std::move(schema_);
  }

 private:
  struct Version {
    Definition table;
    const SchemaEntry* entry;
  };

  /// Turns a refusal into a conflict. Other errors, such as a lack of memory, do not happen on all
  /// replicas, so they must not decide the schema.
  Result<void> unless_refused(const SchemaEntry& entry, Result<void> outcome) {
    if (outcome || outcome.error().code != Code::invalid_params) return outcome;
    // A member writes only definitions that its own SQLite has accepted.
    const bool is_newer = sql::needs_newer_sqlite(outcome.error(), 0);
    if (is_newer)
      outcome =
          sql::newer_definition(created_name(entry.sql), outcome.error(), 0, sql::kDropDefinition);
    schema_.conflicts.push_back({"", "", outcome.error().message, entry, is_newer});
    return {};
  }

  Result<void> spend_tokens(std::string_view sql) {
    const size_t count = count_tokens(sql);
    if (count > tokens_left_) return schema_too_large();
    tokens_left_ -= count;
    return {};
  }

  Result<Definition> describe(const std::string& sql) {
    return remembered(earlier_.tables, tried_.tables, sql, [&] { return describe_table(sql); });
  }

  Result<void> add_version(const SchemaEntry& entry) {
    PTWOP_TRY(Definition table, describe(entry.sql));
    if (table.is_displaced()) return fail(Code::invalid_params, "The table's name is reserved.");
    std::vector<Version>& versions = versions_[table.prefix];
    if (versions.empty()) created_.push_back(table.prefix);
    schema_.definition_ids.emplace(table.prefix, entry.id);
    versions.push_back({std::move(table), &entry});
    return {};
  }

  /// Returns the union of the columns and constraints. The newest version of a column wins. Columns
  /// are ordered by their lowest position in any version, which a later ALTER TABLE preserves.
  TableText merge(const std::vector<Version>& versions) {
    TableText merged = versions.back().table.text;
    struct Part {
      size_t position;
      std::string text;
    };
    std::map<std::string, Part> columns;
    std::set<std::string> constraints;
    for (const std::string& text : merged.constraints) constraints.insert(normalized(text));
    for (const auto& [table, entry] : versions | std::views::reverse) {
      for (size_t i = 0; i < table.columns.size(); ++i) {
        const std::string& text = table.text.columns[i];
        Part& part = columns.try_emplace(table.columns[i].member, Part{i, text}).first->second;
        part.position = std::min(part.position, i);
        if (!table.columns[i].in_key && text != part.text &&
            normalized(text) != normalized(part.text))
          schema_.conflicts.push_back({merged.name, table.columns[i].name,
                                       "The column was also defined as: " + part.text, *entry});
      }
      for (const std::string& text : table.text.constraints)
        if (!has_term(text, {"primary", "unique"}) && constraints.insert(normalized(text)).second)
          merged.constraints.push_back(text);
    }
    std::multimap<size_t, std::string> in_order;
    for (auto& [member, part] : columns) in_order.emplace(part.position, std::move(part.text));
    merged.columns.clear();
    for (auto& [position, text] : in_order) merged.columns.push_back(std::move(text));
    return merged;
  }

  /// Of two tables with one name, the one that is added first keeps it.
  Result<void> add_table(const std::vector<Version>& versions) {
    const auto& [newest, entry] = versions.back();
    const TableText text = merge(versions);
    const auto same = std::ranges::find(versions, text, [](auto& one) { return one.table.text; });
    auto table = same != versions.end() ? same->table : describe(join_table(text));
    if (table && table->prefix != newest.prefix)
      table = fail(Code::invalid_params, "The table's definitions disagree on its key.");
    if (!table) {
      PTWOP_CHECK(unless_refused(*versions.front().entry, table.error()));
      table = newest;
    }
    if (!names_.insert(lower(table->name())).second) {
      table = displace(*table);
      if (!table) return table.error();
      schema_.conflicts.push_back(
          {newest.name(), "",
           fmt::format("A table with this name and another primary key was created later. The rows "
                       "of this one are in {}.",
                       table->name()),
           *entry});
    }
    PTWOP_CHECK(spend_tokens(table->sql));
    if (!sql_by_name_.emplace(lower(table->name()), table->sql).second)
      return fail(Code::invalid_params, "The table {} exists already.", table->name());
    schema_.tables.emplace(newest.prefix, std::move(*table));
    return {};
  }

  Result<void> add_object(const SchemaEntry& entry) {
    PTWOP_TRY(SchemaObject object, describe_object(entry.sql));
    PTWOP_CHECK(spend_tokens(object.sql));
    // Only an index's own table matters, and one with the object's name.
    std::set<std::string> tables;
    for (const std::string& name :
         {object.name, object.type == "index" ? table_of_index(object.sql) : ""})
      if (const auto table = sql_by_name_.find(lower(name)); table != sql_by_name_.end())
        tables.insert(table->second);
    std::string key = fmt::format("{} {}", object.sql.size(), object.sql);
    for (const std::string& table : tables) key += table;
    PTWOP_TRY(object, remembered(earlier_.objects, tried_.objects, key,
                                 [&] { return try_object(object, tables); }));
    if (entry.id != object_id(object.name)) return malformed_definition();
    schema_.objects.push_back(std::move(object));
    return {};
  }

  TriedDefinitions earlier_;
  TriedDefinitions& tried_;
  Schema schema_;
  std::map<std::string, std::vector<Version>> versions_;  ///< By prefix, oldest first.
  std::vector<std::string> created_;                      ///< Those prefixes, oldest first.
  std::set<std::string> names_;
  size_t tokens_left_ = kSchemaTokensMax;
  std::map<std::string, std::string> sql_by_name_;  ///< Of `schema_.tables`, in lower case.
};

}  // namespace

Error schema_too_large() {
  return fail(Code::invalid_params,
              "The definitions of a tables channel may total 2 MiB, and 100,000 words and symbols. "
              "Drop views or indexes, or use another channel.");
}

std::string definition_id(std::string_view sql) { return hashed_id('t', sql); }
std::string dismissal_id(std::string_view conflict) { return hashed_id('d', conflict); }
bool is_dismissal(std::string_view id) {
  return id.size() > 1 && id[0] == kSchemaId && id[1] == 'd';
}

std::string object_id(const std::string& name) {
  return fmt::format("{}o{}", kSchemaId, lower(name));
}

Bytes schema_document(std::string_view sql) {
  return ipld::CborWriter().map(1).key("sql").text(sql).take();
}

const Definition* Schema::table_of(std::string_view id) const {
  const auto found = tables.find(prefix_of(id));
  return found == tables.end() ? nullptr : &found->second;
}

const Definition* Schema::stored_as(std::string_view name) const {
  const auto found = tables.lower_bound(std::string(name) + kSeparator);
  return found != tables.end() && stored_name(found->first) == name ? &found->second : nullptr;
}

FindTable Schema::finder() const {
  return [this](const std::string& name) -> const Definition* {
    for (const auto& [prefix, table] : tables)
      if (sql::Token{.source = table.name()}.is({name})) return &table;
    return nullptr;
  };
}

std::vector<const Definition*> Schema::children_of(const Definition& parent) const {
  const std::string name = lower(parent.name());
  std::vector<const Definition*> children;
  for (const auto& [prefix, table] : tables)
    if (std::ranges::any_of(table.foreign_keys, [&name](const ForeignKey& key) {
          return sql::Token{.source = key.parent}.is({name});
        }))
      children.push_back(&table);
  return children;
}

bool Schema::has_dropped(const std::string& name) const {
  return own && !stored_as(name) &&
         (own->names.contains(replaced_key(name)) ||
          std::ranges::count(own->names | std::views::values, name, &StoredTable::name) > 0);
}

Result<std::shared_ptr<const Schema>> SchemaCache::get(const types::StateReader& state) {
  PTWOP_TRY(auto entries, read_entries(state));
  const MutexLock lock(mutex_);
  if (schema_ && entries == entries_) return schema_;
  PTWOP_TRY(Schema schema, SchemaMerger(tried_).run(entries));
  entries_ = std::move(entries);
  return schema_ = std::make_shared<const Schema>(std::move(schema));
}

Result<std::shared_ptr<const Schema>> SchemaCache::get_own(Bytes record,
                                                           const std::string& journal) {
  const MutexLock lock(mutex_);
  if (schema_ && schema_->own->record == record && journal_ == journal) return schema_;
  PTWOP_TRY(Schema schema, decode_own_schema(std::move(record), journal, tried_));
  journal_ = journal;
  return schema_ = std::make_shared<const Schema>(std::move(schema));
}

SchemaCache::Versions SchemaCache::get_versions(const Bytes& key,
                                                const std::function<Versions()>& load) {
  const MutexLock lock(mutex_);
  if (!key.empty() && key == versions_key_) return versions_;
  PTWOP_TRY(versions_, load());
  versions_key_ = key;
  return versions_;
}

}  // namespace ptwop::tables
