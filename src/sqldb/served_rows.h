// Tables and rows of this replica's databases, as other daemons ask for them who see all partitions
// of a channel as one (rows.h). What gives many rows stays open from page to page, and sees one
// moment. Strict DAG-CBOR:
//   ["table", name, stale]          what it is like (table_kind.h)
//   ["rows", sql, [value…], stale]  [next, [row's values…]…], a page: `next` is 0 after the last
//   one
//   ["next", next]                  the page after that
#pragma once
#include <map>
#include <memory>
#include <mutex>

#include "engine/forwarding.h"
#include "sql/bounds.h"
#include "sqldb/task.h"

namespace ptwop::sqldb {

class ServedRows {
 public:
  explicit ServedRows(const SqlPorts& ports);
  ~ServedRows();

  /// Whether what is applied here will do; nothing: it is none of these questions.
  static std::optional<bool> stale(BytesView question);
  /// On a thread that may take as long as the question.
  Result<Bytes> answer(const engine::IncomingRequest& call);
  /// Closes the queries that wait for their next page. Must be called before the store closes.
  void clear();

 private:
  struct Open;
  using Key = std::pair<list::PublicKey, uint64_t>;

  std::unique_ptr<Open> take(const Key& key);
  sql::Bounds bounds_of(const engine::IncomingRequest& call) const;
  Result<std::unique_ptr<Open>> open(const engine::IncomingRequest& call) const;
  Result<Bytes> page(const engine::IncomingRequest& call, std::unique_ptr<Open> its);
  void forget_idle();

  const SqlPorts& ports_;
  std::mutex mutex_;
  std::map<Key, std::unique_ptr<Open>> open_;  ///< By who asks, between two pages.
  uint64_t last_ = 0;
  bool watched_ = false;
};

}  // namespace ptwop::sqldb
