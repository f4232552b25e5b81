// Copies the tables of one partition of a `sql` or `tables` channel.
#pragma once
#include "ctl/sqlite_copy/owned_tables.h"
#include "ctl/sqlite_copy/source.h"

namespace ptwop::ctl {

class TableCopies final : public ChannelCopy {
 public:
  /// `info` is the result of channel.info.
  TableCopies(OwnedTables& tables, CopySource& source, const json::Value& info);

  Result<void> load() override;
  Result<bool> reset() override;
  Result<void> apply(const json::Value& change) override;
  Result<bool> read_again() override;
  std::string local_state() const override { return local_state_; }
  void set_local_state(const std::string& state) override { local_state_ = state; }

 private:
  struct Layout {
    std::string table;                 ///< Quoted.
    std::vector<std::string> columns;  ///< Not quoted.
    /// The columns of the primary key. If it is empty, the rowid precedes `columns` in a row.
    std::vector<std::string> key;
    /// The columns with text affinity. There, DAG-JSON bytes may be text that is not UTF-8.
    std::set<std::string> text_columns;
    std::vector<size_t> marked;  ///< Their positions in a row of `select`, which marks their types.
    std::string select, upsert;
    /// Two conditions on the key. The first follows the collations, takes bytes for text too, and
    /// so may match several rows.
    std::string where_key, where_exact_key;
    bool has_rowid = false;  ///< False if it has a key, or columns hide all names of the rowid.
  };
  struct NamedRow {
    std::string table;
    std::vector<json::Value> key;
  };

  Result<Layout> layout_of(const std::string& table) const;
  Result<void> delete_row(const Layout& layout, const std::vector<json::Value>& key);
  /// Copies the row with this key, or all rows if `key` is empty.
  Result<void> copy_rows(const Layout& layout, const std::vector<json::Value>& key);
  Result<void> read_named();
  /// Names all tables if the device's schema or its hidden rows have changed.
  Result<void> check_local_state();

  OwnedTables& tables_;
  CopySource& source_;
  /// The feed then has the merged rows, which this device may show otherwise.
  const bool has_own_schema_;
  std::string local_state_;  ///< With `schema=own`: its version, and a hash of the hidden rows.
  bool has_warned_ = false;
  std::map<std::string, Layout, std::less<>> layouts_;

  // What the feed has named without its content.
  bool is_all_named_ = false;
  std::set<std::string> named_tables_;
  std::vector<NamedRow> named_rows_;
};

}  // namespace ptwop::ctl
