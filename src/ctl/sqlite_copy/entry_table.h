// Copies a channel without tables into one table, with a column for each field of its values.
#pragma once
#include <unordered_map>

#include "ctl/sqlite_copy/owned_tables.h"
#include "ctl/sqlite_copy/source.h"

namespace ptwop::ctl {

class EntryTable final : public ChannelCopy {
 public:
  /// `info` is the result of channel.info.
  EntryTable(OwnedTables& tables, const json::Value& info);

  Result<void> load() override;
  Result<bool> reset() override;
  Result<void> apply(const json::Value& change) override;
  Result<void> expire(int64_t before_ms) override;

 private:
  /// Adds a column for each field that has none, as far as its name and the limit allow.
  Result<void> add_columns(const json::Value& value);
  void note_column(const std::string& name);

  OwnedTables& tables_;
  std::string name_;
  bool is_log_;
  /// The members of a change that have columns. The key is first, and `value` is last.
  std::vector<std::string> fixed_;

  std::vector<std::string> columns_;                ///< All of them, quoted.
  std::set<std::string> taken_;                     ///< The names in use, in lower case.
  std::unordered_map<std::string, size_t> fields_;  ///< The index of each field's column.
  std::string upsert_;                              ///< Empty after a change of the columns.
};

/// Returns the statement that inserts a row, or updates the one with the same key. The names are
/// quoted.
std::string upsert_statement(const std::string& table, const std::vector<std::string>& columns,
                             const std::vector<std::string>& key);

}  // namespace ptwop::ctl
