#include "sql/tables/import/import_plan.h"

#include <fmt/format.h>

#include <ranges>

#include "sql/tables/schema/own_schema.h"

namespace ptwop::tables {
namespace {

/// Returns those results of read_local_state() that a migration has set. They identify the version
/// of an app's schema, and are empty if the app records none.
std::set<std::string> schema_version(const std::vector<std::string>& local_state) {
  std::set<std::string> out;
  for (const std::string& sql : local_state)
    if (sql.starts_with("INSERT") || (sql.starts_with("PRAGMA") && !sql.ends_with(" = 0")))
      out.insert(sql);
  return out;
}

class ImportPlanner {
 public:
  ImportPlanner(sqlite3* file, const Schema& schema, std::vector<SchemaObject> objects)
      : file_(file), schema_(schema), objects_(std::move(objects)) {
    for (const auto& [prefix, table] : schema.tables)
      present_[{false, lower(table.name())}] = table.sql;
    for (const SchemaObject& object : schema.objects) present_[name_key(object)] = object.sql;
  }

  Result<ImportPlan> run(bool replace) {
    const auto taken = std::ranges::find_if(
        objects_, [&](const SchemaObject& one) { return present_.contains(name_key(one)); });
    if (taken != objects_.end() && !replace)
      return fail(Code::exists,
                  "The channel already has {}, so nothing was changed. Import into a new "
                  "channel, or pass replace=true to overwrite its rows.",
                  taken->name);
    std::vector<std::string> state;
    if (schema_.own) {
      const Journals& journals = schema_.own->history.journals;
      PTWOP_TRY(state, read_local_state(file_, objects_, journals));
      plan_.file_version = steps_in(objects_, state, journals);
      compare_versions(schema_version(state), schema_version(schema_.own->local_state));
    }
    // After a rebuild, a table can follow a trigger that writes to it.
    std::ranges::stable_partition(objects_,
                                  [](const SchemaObject& one) { return one.type != "trigger"; });
    for (const SchemaObject& object : objects_) {
      const std::string subject = fmt::format("{} {}", object.type, object.name);
      if (schema_.replicates(object))
        if (const auto added = add_table(object); !added)
          return refuse_import(subject, added.error());
      if (present_.contains(name_key(object))) continue;
      if (creates_)
        plan_.steps.push_back({subject, object.sql});
      else
        plan_.omitted.push_back(subject);
    }
    if (schema_.own) PTWOP_CHECK(add_full_texts());
    if (takes_version_)
      for (std::string& sql : state) plan_.steps.push_back({"journal", std::move(sql)});
    plan_.is_first_schema = schema_.own && schema_.own->record.empty() && !plan_.steps.empty();
    return std::move(plan_);
  }

 private:
  /// Triggers have a namespace of their own.
  using NameKey = std::pair<bool, std::string>;
  static NameKey name_key(const SchemaObject& object) {
    return {object.type == "trigger", lower(object.name)};
  }

  /// Whether the device has a table with this name, or has renamed or dropped one.
  bool knows_table(const std::string& name) const {
    return std::ranges::any_of(schema_.own->names, [&](const auto& one) {
      return one.first == name || one.second.name == name;
    });
  }

  bool file_has_table(const std::string& name) const {
    return std::ranges::any_of(objects_, [&](const SchemaObject& one) {
      return one.type == "table" && lower(one.name) == lower(name);
    });
  }

  void compare_versions(const std::set<std::string>& file, const std::set<std::string>& device) {
    bool has_known_table = false, has_new_table = false;
    size_t equal = 0, different = 0;  // Definitions that both have.
    for (const SchemaObject& object : objects_) {
      if (schema_.replicates(object))
        (knows_table(lower(object.name)) ? has_known_table : has_new_table) = true;
      if (const auto found = present_.find(name_key(object)); found != present_.end())
        ++(found->second == object.sql ? equal : different);
    }
    // Otherwise the file may be a backup, and the device may have dropped what it lacks.
    const bool is_addition = has_new_table || !has_known_table;
    // An import that stopped under format 6 left the tables, without the triggers and the version.
    const bool is_unfinished = equal == present_.size();
    is_other_version_ = file != device;
    takes_version_ =
        device.empty() && !file.empty() && different == 0 && (is_addition || is_unfinished);
    creates_ = takes_version_ || (is_addition && (file.empty() || file == device));
  }

  static Error does_not_fit(std::string_view problem) {
    return fail(Code::invalid_params,
                "{}. Bring the file to the channel's schema, for example with your app's "
                "migrations, and import it again.",
                problem);
  }

  /// A name may have passed to another table or column between two versions.
  Result<void> check_names(const Definition& source, const Definition& target) const {
    for (const Column& column : source.columns) {
      if (column.name == kHiddenKey) continue;
      const Column* const same = target.column_named(column.name);
      if (!same)
        return does_not_fit(fmt::format("The channel's table has no column {}", column.name));
      const Column* const first = target.column_stored_as(lower(column.name));
      if (is_other_version_ && first && !source.column_named(first->name))
        return does_not_fit(
            fmt::format("This device has renamed the column {} to {}", column.name, first->name));
    }
    const std::string stored = lower(source.name()) + kSeparator;
    for (const auto& [prefix, table] : schema_.tables)
      if (is_other_version_ && prefix.starts_with(stored) && !file_has_table(table.name()))
        return does_not_fit("This device has renamed the table to " + table.name());
    return {};
  }

  Result<void> add_table(const SchemaObject& object) {
    PTWOP_TRY(Definition source, describe_table(object.sql, schema_.kind()));
    PTWOP_TRY(const uint64_t rows, count_rows(file_, object.name));
    const Definition* const target = schema_.finder()(lower(object.name));
    if (schema_.own) sources_[lower(object.name)] = source;
    if (rows == 0) return {};
    if (target)
      PTWOP_CHECK(check_names(source, *target));
    else if (!creates_ || present_.contains(name_key(object)))
      return does_not_fit("The channel has no such table");
    plan_.tables.emplace_back(std::move(source), rows, target);
    return {};
  }

  /// Derivation fills the indexes, so the file's must hold nothing else.
  Result<void> add_full_texts() {
    const auto indexes = describe_full_texts(objects_, sources_);
    if (!indexes) return refuse_import("virtual table", indexes.error());
    for (const FullText& index : *indexes) {
      const std::string subject = "table " + index.object.name;
      const auto checked = index.has_content && !index.problem.empty()
                               ? check_trigger(index)
                               : check_texts(file_, index, nullptr, true);
      if (!checked) return refuse_import(subject, checked.error());
      if (!creates_ || present_.contains(name_key(index.object))) continue;
      PTWOP_TRY(auto settings, read_full_text_settings(file_, index.object.name));
      for (std::string& sql : settings) plan_.steps.push_back({subject, std::move(sql)});
    }
    return {};
  }

  sqlite3* const file_;
  const Schema& schema_;
  std::vector<SchemaObject> objects_;       ///< The file's.
  std::map<NameKey, std::string> present_;  ///< The channel's definitions.
  NamedTables sources_;                     ///< The file's, with `schema=own`.
  bool creates_ = true;         ///< The channel gets the file's objects that it lacks...
  bool takes_version_ = false;  ///< ...and its journals, `user_version` and `application_id`.
  bool is_other_version_ = false;
  ImportPlan plan_;
};

}  // namespace

Result<ImportPlan> plan_import(sqlite3* file, const Schema& schema, bool replace) {
  PTWOP_TRY(auto objects, read_objects(file));
  return ImportPlanner(file, schema, std::move(objects)).run(replace);
}

Error refuse_import(const std::string& subject, const Error& cause) {
  return fail(cause.code, "Nothing was imported, because of the file's {}. {}", subject,
              cause.message);
}

}  // namespace ptwop::tables
