#include "sql/tables/schema/own_schema.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "base/parsing.h"
#include "ipld/dag_cbor.h"
#include "sql/sqlite/newer_definition.h"
#include "sql/tables/schema/triggers.h"

namespace ptwop::tables {
namespace {

constexpr size_t kRecordBytesMax = 2 * kSchemaBytesMax;

constexpr const char *kRunMember = "run", *kKeyMember = "key", *kDropMember = "drop",
                     *kJournalMember = "journal", *kWithdrawnMember = "withdrawn",
                     *kLostTriggerMember = "trigger";

Result<void> try_full_text(sqlite3* scratch, const FullText& index) {
  if (!index.has_content)  // FTS5 reads its columns from the content table.
    PTWOP_CHECK(execute(scratch, fmt::format("INSERT INTO {0} ({0}) VALUES ('rebuild')",
                                             sql::quote_name(index.object.name))));
  PTWOP_CHECK(fill_full_text(scratch, index));
  return maintain_full_text(scratch, index);
}

/// Does in an empty database what derivation will do.
Result<sql::Handle> try_objects(const std::vector<SchemaObject>& objects,
                                const std::vector<FullText>& full_texts) {
  PTWOP_TRY(sql::Handle scratch, open_scratch());
  PTWOP_CHECK(add_full_text_function(scratch.get()));
  for (const SchemaObject& object : objects) {
    const auto index = std::ranges::find(full_texts, object, &FullText::object);
    Result<void> done = execute(scratch.get(), object.sql);
    if (done && index != full_texts.end()) done = try_full_text(scratch.get(), *index);
    if (!done)
      return fail(done.error().code, "The {} {} must {}. Nothing was written. {}", object.type,
                  object.name,
                  object.is_virtual()
                      ? "have a content table, not a view, with a rowid and all the columns of FTS5"
                      : "work without your program's functions and collations",
                  done.error().message);
  }
  return scratch;
}

/// Whether the statement has one of the forms in the record's last array, with literals only.
bool is_local_state(std::string_view sql, const Schema::Own& own) {
  const Journals& journals = own.history.journals;
  for (const std::string_view pragma : {"PRAGMA user_version = ", "PRAGMA application_id = "})
    if (sql.starts_with(pragma))
      return parse_integer<int32_t>(sql.substr(pragma.size())).has_value();
  const auto terms = terms_of(sql);
  if (terms.size() < 3 || has_token(sql, {"select", "with", ";"})) return false;
  if (sql.starts_with("DELETE FROM "))
    return terms.size() == 3 && journals.contains(name_of(terms[2]));
  const std::string table = parse_insert(terms).name;
  return journals.contains(table) ||
         std::ranges::any_of(own.full_texts, [&table](const FullText& index) {
           return table == index.object.name;
         });
}

/// Whether each table and column has a name of its own in storage, which an operation can carry.
bool has_valid_names(const StorageNames& names) {
  std::set<std::string_view> tables;
  const auto is_new = [](std::set<std::string_view>& known, const std::string& name) {
    return check_name(name) && known.insert(name).second;
  };
  for (const auto& [name, table] : names) {
    std::set<std::string_view> members;
    if (name.starts_with(replaced_key("")) && table.columns.empty()) continue;
    if (!is_new(tables, table.name)) return false;
    for (const auto& [column, stored] : table.columns)
      if (!is_new(members, stored.member) ||
          !(stored.constant.empty() ||
            (decode_cell(stored.constant) && ipld::check_dag_cbor(stored.constant))))
        return false;
  }
  return true;
}

/// Whether another device's statement only creates an object, and so is safe to try.
bool only_defines(const SchemaObject& object) {
  const bool is_plain_table = object.type == "table" && !object.is_virtual();
  return lower(object.sql).starts_with("create ") &&
         (is_plain_table ? split_table(object.sql).has_value() : as_insert(object.sql).empty());
}

/// Reads the first array of a record.
std::vector<SchemaObject> read_definitions(ipld::CborReader& in) {
  std::vector<SchemaObject> objects;
  const auto text = [&in] { return std::string(in.bytes()); };
  for (size_t left = in.array() / 3; left > 0; --left) objects.push_back({text(), text(), text()});
  return objects;
}

void read_history(const StoredTable& entries, MigrationHistory& history) {
  for (const auto& [name, entry] : entries.columns) {
    if (entry.member == kRunMember) history.runs.insert(name);
    if (entry.member == kKeyMember) history.former_keys.insert(name);
    if (entry.member == kDropMember) history.dropped.insert(name);
    if (entry.member == kWithdrawnMember && name.size() == sizeof(Step))
      history.withdrawn.insert(read_be64(name));
    if (entry.member == kLostTriggerMember) history.lost_triggers.insert(name);
    if (entry.member == kJournalMember) history.journals.named = name;
  }
}

}  // namespace

Result<std::vector<std::string>> read_local_state(sqlite3* connection,
                                                  const std::vector<SchemaObject>& objects,
                                                  const Journals& journals) {
  std::vector<std::string> out;
  for (const char* const pragma : {"PRAGMA user_version", "PRAGMA application_id"}) {
    PTWOP_TRY(const auto value, read_rows(connection, pragma));
    for (const TextRow& row : value) out.push_back(fmt::format("{} = {}", pragma, row[0]));
  }
  for (const SchemaObject& object : objects) {
    if (object.type != "table" || !journals.contains(object.name)) continue;
    const std::string name = sql::quote_name(object.name);
    PTWOP_TRY(const auto columns, read_rows(connection, kColumnNames, object.name));
    std::string values;
    for (const TextRow& column : columns)
      values += fmt::format("{}quote({})", values.empty() ? "" : " || ',' || ",
                            sql::quote_name(column[0]));
    PTWOP_TRY(const auto rows,
              read_rows(connection, fmt::format("SELECT {} FROM {}", values, name)));
    out.push_back("DELETE FROM " + name);
    for (const TextRow& row : rows)
      out.push_back(fmt::format("INSERT INTO {} VALUES ({})", name, row[0]));
  }
  return out;
}

Result<Bytes> encode_own_schema(sqlite3* connection, std::vector<SchemaObject> objects,
                                const std::vector<FullText>& full_texts, StorageNames names,
                                const MigrationHistory& history) {
  // After a rebuild, a table can follow the objects that depend on it.
  std::ranges::stable_sort(objects, {}, [](const SchemaObject& one) {
    return std::tuple(one.type == "trigger", one.type != "table", one.is_virtual());
  });
  PTWOP_CHECK(try_objects(objects, full_texts));
  PTWOP_TRY(auto state, read_local_state(connection, objects, history.journals));
  for (const FullText& index : full_texts) {
    PTWOP_TRY(auto settings, read_full_text_settings(connection, index.object.name));
    std::ranges::move(settings, std::back_inserter(state));
  }
  for (const std::string& run : history.runs) names[""].columns[run].member = kRunMember;
  for (const std::string& key : history.former_keys) names[""].columns[key].member = kKeyMember;
  for (const std::string& column : history.dropped) names[""].columns[column].member = kDropMember;
  for (const Step step : history.withdrawn) names[""].columns[be64(step)].member = kWithdrawnMember;
  for (const std::string& index : history.lost_triggers)
    names[""].columns[index].member = kLostTriggerMember;
  if (!history.journals.named.empty())
    names[""].columns[history.journals.named].member = kJournalMember;
  ipld::CborWriter out;
  size_t tokens = 0;
  out.array(3 * objects.size());
  for (const auto& [type, name, sql] : objects) {
    out.bytes(type).bytes(name).bytes(sql);
    tokens += count_tokens(sql);
  }
  out.array(3 * names.size());
  for (const auto& [name, table] : names) {
    out.bytes(name).bytes(table.name).array(3 * table.columns.size());
    for (const auto& [column, stored] : table.columns)
      out.bytes(column).bytes(stored.member).bytes(stored.constant);
  }
  out.array(state.size());
  for (const std::string& statement : state) out.bytes(statement);
  if (tokens > kSchemaTokensMax || out.out().size() > kRecordBytesMax) return schema_too_large();
  return out.take();
}

Result<Schema> decode_own_schema(Bytes record, const std::string& journal,
                                 TriedDefinitions& tried) {
  Schema schema{.own = Schema::Own{std::move(record)}};
  Schema::Own& own = *schema.own;
  own.history.journals.named = journal;
  if (own.record.empty()) return schema;
  ipld::CborReader in(own.record);
  const auto text = [&in] { return std::string(in.bytes()); };
  schema.objects = read_definitions(in);
  for (size_t tables = in.array() / 3; tables > 0; --tables) {
    StoredTable& table = own.names[text()];
    table.name = text();
    for (size_t left = in.array() / 3; left > 0; --left) {
      StoredColumn& column = table.columns[text()];
      column = {text(), text()};
    }
  }
  for (size_t left = in.array(); left > 0; --left) own.local_state.push_back(text());
  PTWOP_CHECK(in.finish("the replica's schema", Code::corrupt));

  if (own.names.contains(journal)) own.history.journals = {};
  if (const auto history = own.names.extract("")) read_history(history.mapped(), own.history);
  const Journals& journals = own.history.journals;
  own.steps = steps_in(schema.objects, own.local_state, journals);

  NameTracker names(own.names);
  PTWOP_TRY(auto tables, describe_own_tables(schema.objects, journals, names, tried));
  PTWOP_TRY(own.full_texts, describe_full_texts(schema.objects, tables));
  for (FullText& index : own.full_texts)
    index.has_lost_trigger = own.history.lost_triggers.contains(index.object.name);
  for (const auto& [name, table] : tables) schema.tables.emplace(table.prefix, table);
  std::erase_if(schema.objects, std::bind_front(&Journals::replicates, &journals));
  own.triggers = copy_triggers(schema.objects, tables, false);
  return schema;
}

Result<void> check_foreign_record(const Bytes& record) {
  const Error malformed = fail(Code::invalid_params, "The shared schema is malformed.");
  TriedDefinitions tried;
  PTWOP_TRY(const Schema schema, decode_own_schema(record, {}, tried));
  std::vector<SchemaObject> objects;
  objects.reserve(schema.tables.size() + schema.objects.size());
  for (const auto& [prefix, table] : schema.tables)
    objects.push_back({"table", table.name(), table.sql});
  for (const SchemaObject& object : schema.objects) {
    if (!only_defines(object)) return malformed;
    objects.push_back(object);
  }
  if (record.empty() || !has_valid_names(schema.own->names)) return malformed;
  PTWOP_TRY(const sql::Handle scratch, try_objects(objects, schema.own->full_texts));
  PTWOP_TRY(const auto created, read_objects(scratch.get()));
  if (!std::ranges::is_permutation(created, objects)) return malformed;
  sqlite3_db_config(scratch.get(), SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, nullptr);
  for (const std::string& sql : schema.own->local_state) {
    if (!is_local_state(sql, *schema.own)) return malformed;
    if (!sql.starts_with("PRAGMA")) PTWOP_CHECK(execute(scratch.get(), sql));
  }
  return {};
}

Result<void> check_sqlite_version(const Bytes& record, uint32_t writer, std::string_view remedy) {
  const auto scratch = open_scratch();
  ipld::CborReader in(record);
  for (const SchemaObject& object : read_definitions(in)) {
    if (!scratch || !only_defines(object)) break;
    const auto created = execute(scratch->get(), object.sql);
    if (created) continue;
    if (!sql::needs_newer_sqlite(created.error(), writer)) break;
    return sql::newer_definition(object.name, created.error(), writer, remedy);
  }
  return {};
}

void ignore_journal_references(Definition& table, const Journals& journals) {
  std::erase_if(table.foreign_keys,
                [&](const ForeignKey& key) { return journals.contains(key.parent); });
}

Result<NamedTables> describe_own_tables(const std::vector<SchemaObject>& objects,
                                        const Journals& journals, NameTracker& names,
                                        TriedDefinitions& tried) {
  NamedTables out;
  auto earlier = std::exchange(tried.tables, {});
  for (const SchemaObject& object : objects) {
    if (!journals.replicates(object)) continue;
    if (!tried.tables.insert(earlier.extract(object.sql)).inserted) {
      PTWOP_TRY(Definition described, describe_table(object.sql, SchemaKind::own));
      tried.tables.emplace(object.sql, std::move(described));
    }
    Definition& table = out[lower(object.name)] = *tried.tables.at(object.sql);
    std::vector<std::string> columns;
    columns.reserve(table.columns.size());
    for (const Column& column : table.columns) columns.push_back(column.member);
    apply_names(table, names.declare(lower(object.name), columns));
    ignore_journal_references(table, journals);
  }
  for (const SchemaObject& object : objects) {
    const auto table =
        object.type == "index" ? out.find(lower(table_of_index(object.sql))) : out.end();
    if (table != out.end()) add_index(table->second, object.sql);
  }
  return out;
}

}  // namespace ptwop::tables
