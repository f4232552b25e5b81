// Chooses how a channel's table finds its rows: in the order of the keys, or through one index.
#pragma once
#include "sql/query/channel_scan.h"

namespace ptwop::query {

/// Column numbers. The paths follow from kFirstPath on, and then a log's `log_order`.
enum ChannelColumn { kKey, kValue, kWriter, kTime, kFirstPath };

struct ChannelColumns {
  const types::Type* type = nullptr;
  std::vector<std::string> paths;
  int indexed = 0;  ///< The number of leading `paths` that have an index.
  bool indexes_have_nulls = false;

  const std::string& path(int column) const {
    return paths[static_cast<size_t>(column - kFirstPath)];
  }
  bool is_log() const { return type->has(types::Feature::sequence); }
  /// The column whose order is exactly that of the store's keys.
  int order_column() const { return is_log() ? kFirstPath + static_cast<int>(paths.size()) : kKey; }
  /// Returns the name of a column that lookups can use.
  std::string name(int column) const;
};

struct Lookup {
  int column = kKey;  ///< kKey, or the path whose index is read.
  /// Each holds one equality, or any number of bounds. A log's key includes its time.
  std::vector<Condition> on_key, on_path;
  /// The order that SQLite relies on. Rows with equal values follow their keys.
  enum class Order : uint8_t { none, key, path } order = Order::none;
  bool backwards = false;
  bool without_nulls = false;  ///< The query has `path IS NOT NULL`.
};

/// For xBestIndex: chooses a lookup, and fills in the outputs of `info` except idxNum.
Lookup choose_lookup(const ChannelColumns& columns, const SqlText& query, sqlite3_index_info* info);

/// For xFilter: returns the scan that finds the rows for these operands.
Result<ScanPlan> plan_scan(const ChannelColumns& columns, const Lookup& lookup,
                           sqlite3_value** operands, const types::StateReader& state);

}  // namespace ptwop::query
