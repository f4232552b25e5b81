#include "sql/tables/schema/storage_names.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

namespace ptwop::tables {
namespace {

/// Returns `name`, with a number if one of the entries is stored under it.
template <class Entries, class Field>
std::string unused_name(const std::string& name, const Entries& entries, Field stored) {
  const auto values = std::views::values(entries);
  std::string out = name;
  for (int number = 2; std::ranges::find(values, out, stored) != values.end(); ++number)
    out = fmt::format("{}#{}", name, number);
  return out;
}

/// Applies all renames at once, so that two columns can trade names.
void rename_columns(StoredTable& table, const std::map<std::string, std::string>& renamed) {
  std::map<std::string, StoredColumn> moved;
  for (const auto& [to, from] : renamed)
    if (auto entry = table.columns.extract(from)) moved[to] = std::move(entry.mapped());
  moved.merge(table.columns);
  table.columns = std::move(moved);
}

/// Returns true if the column is new.
bool declare_column(StoredTable& table, const std::string& name) {
  if (table.columns.contains(name)) return false;
  std::string member = unused_name(name, table.columns, &StoredColumn::member);
  table.columns[name].member = std::move(member);
  return true;
}

}  // namespace

const StoredTable& NameTracker::declare(const std::string& table,
                                        const std::vector<std::string>& columns) {
  if (!names_.contains(table)) {
    std::string stored = unused_name(table, names_, &StoredTable::name);
    names_[table].name = std::move(stored);
    created_.insert(table);
  }
  dropping_.erase(table);
  StoredTable& entry = names_[table];
  std::map<std::string, std::string>& added = added_[entry.name];
  std::set<std::string> present;
  for (const std::string& column : columns) {
    if (declare_column(entry, column)) added[entry.columns[column].member].clear();
    present.insert(entry.columns[column].member);
  }
  for (const std::string& column : columns) {
    const auto copy = added.find(entry.columns[column].member);
    if (copy == added.end() || copy->second.empty() || !present.insert(copy->second).second)
      continue;
    std::erase_if(entry.columns,
                  [&](const auto& one) { return one.second.member == copy->second; });
    entry.columns[column].member = std::move(added.extract(copy).mapped());
  }
  return entry;
}

void NameTracker::rename_table(const std::string& from, const std::string& to) {
  auto entry = names_.extract(from);
  const auto copy = copies_.extract(from);
  const bool is_new = created_.erase(from) > 0;
  if (copy && copy.mapped().source == to) return take_over(to, copy.mapped());
  if (is_new && names_.contains(to)) return take_over(to, {{}, names_[to].name});
  if (!entry) return;
  if (names_.contains(to)) names_.try_emplace(replaced_key(names_[to].name));
  names_[to] = std::move(entry.mapped());
  former_[to] = from;
  dropped_.erase(from) ? void(dropped_.insert(to)) : void(dropped_.erase(to));
}

void NameTracker::note_column_copy(const std::string& table, const std::string& from,
                                   const std::string& to) {
  const StoredTable& entry = names_.at(table);
  auto& added = added_[entry.name];
  if (const auto copy = added.find(entry.columns.at(to).member); copy != added.end())
    copy->second = entry.columns.at(from).member;
}

void NameTracker::drop_table(const std::string& table) {
  const auto is_heir = [&](const auto& one) {
    return one.second.source == table && one.second.keeps_rows && created_.contains(one.first);
  };
  if (std::ranges::count_if(copies_, is_heir) == 1) {
    const auto heir = copies_.extract(std::ranges::find_if(copies_, is_heir));
    take_over(heir.key(), heir.mapped());
    former_[heir.key()] = table;
  }
  copies_.erase(table);
  former_.erase(table);
  created_.erase(table);
  dropping_.insert(table);
}

void NameTracker::rename_column(const std::string& table, const std::string& from,
                                const std::string& to) {
  if (names_.contains(table)) rename_columns(names_[table], {{to, from}});
}

void NameTracker::set_constant(const std::string& table, const std::string& column, Bytes cell) {
  declare_column(names_.at(table), column);
  names_[table].columns[column].constant = std::move(cell);
}

void NameTracker::note_copy(const std::string& target, TableCopy copy) {
  if (has_copy(target)) return;
  Copy noted{copy, names_.at(copy.source).name};
  if (const auto former = former_.find(copy.source);
      former != former_.end() && former->second == target)
    return take_over(target, noted);
  const auto earlier = copies_.find(copy.source);
  if (earlier == copies_.end() || earlier->second.source != target) {
    copies_.emplace(target, std::move(noted));
    return;
  }
  Copy both = earlier->second;
  both.constants = std::move(copy.constants);
  both.renamed.clear();
  for (const auto& [to, between] : copy.renamed)
    if (const auto from = earlier->second.renamed.find(between);
        from != earlier->second.renamed.end())
      both.renamed[to] = from->second;
  take_over(target, both);
}

void NameTracker::end_step() {
  copies_.clear();
  former_.clear();
  created_.clear();
  added_.clear();
  dropped_.merge(std::exchange(dropping_, {}));
}

// If the source still exists, it becomes a new table.
void NameTracker::take_over(const std::string& table, const Copy& copy) {
  const auto source = std::ranges::find(names_, copy.stored_source,
                                        [](const auto& entry) { return entry.second.name; });
  if (source == names_.end()) return;
  StoredTable entry = std::move(names_.extract(source).mapped());
  rename_columns(entry, copy.renamed);
  names_[table] = std::move(entry);
  for (const auto& [column, cell] : copy.constants) set_constant(table, column, cell);
  created_.erase(table);
  dropped_.erase(table);
}

}  // namespace ptwop::tables
