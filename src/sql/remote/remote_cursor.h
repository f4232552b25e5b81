// The local side of a cursor whose query runs on the daemon that holds the partition.
#pragma once
#include "sql/common/cursors.h"
#include "sql/remote/forwarding.h"

namespace ptwop::sqldb {

/// Requests each page from `holder`. append_page() blocks until it arrives, so it must be called on
/// a query thread. It fails with not_found if the holder is unreachable or has closed the cursor.
class RemoteCursor final : public OpenQuery {
 public:
  /// `cursor` is the holder's cursor for the query of `task`.
  RemoteCursor(const Forwarding& forwarding, const SqlTask& task, const list::PublicKey& holder,
               std::string cursor)
      : remote_{.forwarding = &forwarding, .channel = task.channel},
        partition_(task.partition),
        holder_(holder),
        cursor_(std::move(cursor)) {}

  Result<bool> append_page(const sql::Bounds& bounds, std::string& out) override;
  void close() override;

 private:
  const RemotePartitions remote_;
  const std::string partition_;
  const list::PublicKey holder_;
  std::string cursor_;
};

}  // namespace ptwop::sqldb
