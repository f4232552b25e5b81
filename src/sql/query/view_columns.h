// The affinity and collation of a view's columns. SQLite has no interface that reports them, so
// they are found by comparisons that read no row of the view. These are plain queries, which any
// daemon that serves the partition can run.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "sql/query/rows.h"
#include "sql/remote/table_kind.h"

namespace ptwop::query {

/// Handles one table or view name across all partitions of a channel.
class ViewColumns {
 public:
  /// Prepares a query on one partition; `columns` is the number of its result columns.
  using Prepare = std::function<Result<std::unique_ptr<Rows>>(std::string sql, size_t columns)>;

  explicit ViewColumns(std::string name) : name_(std::move(name)) {}

  /// Completes `kind` if the name is a view in that partition.
  Result<void> complete(sqldb::TableKind& kind, const Prepare& prepare);

 private:
  Result<Bytes> schema_if_view(const Prepare& prepare) const;
  Result<void> probe(sqldb::TableKind& kind, size_t first, const Prepare& prepare) const;

  const std::string name_;
  std::map<Bytes, sqldb::TableKind>
      by_schema_;  ///< Partitions with the same schema are probed once.
};

}  // namespace ptwop::query
