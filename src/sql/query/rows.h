// Iterates over the result of a query on one partition, which is local or served by another daemon
// (sql/remote/served_rows.h). Internal to this module.
#pragma once
#include <sqlite3.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/remote/forwarding.h"
#include "sql/remote/table_kind.h"

namespace ptwop::query {

/// The no_majority error for a partition none of whose holders is reachable.
inline Error partition_unreachable(const std::string& partition) {
  return fail(Code::no_majority,
              "No daemon that holds the partition \"{}\" is reachable, so the result would be "
              "incomplete. Retry later, or pass stale=true to leave out such partitions.",
              partition);
}

class Rows {
 public:
  virtual ~Rows() = default;
  /// Starts or restarts the query with these arguments.
  virtual Result<void> begin(const std::vector<sqlite3_value*>& args) = 0;
  /// Advances to the next row. Returns false at the end.
  virtual Result<bool> next() = 0;
  /// Returns a column of the current row. The value is valid until the next call of next().
  virtual sql::Value value(int column) const = 0;
};

class LocalRows final : public Rows {
 public:
  LocalRows(std::shared_ptr<sql::Connection> connection, sql::Statement statement)
      : connection_(std::move(connection)), statement_(std::move(statement)) {}

  Result<void> begin(const std::vector<sqlite3_value*>& args) override {
    sqlite3_stmt* const statement = statement_.get();
    sqlite3_reset(statement);
    const size_t wanted = static_cast<size_t>(sqlite3_bind_parameter_count(statement));
    for (size_t i = 0; i < std::min(args.size(), wanted); ++i)
      if (const int code = sqlite3_bind_value(statement, static_cast<int>(i + 1), args[i]))
        return connection_->step_error(code);
    return {};
  }

  Result<bool> next() override { return connection_->step_query(statement_.get()); }
  sql::Value value(int column) const override { return sql::Value::at(statement_.get(), column); }

 private:
  const std::shared_ptr<sql::Connection> connection_;
  const sql::Statement statement_;  ///< Must be destroyed before `connection_`.
};

/// Rows of a remote partition. next() blocks while it waits for a page.
class RemoteRows final : public Rows {
 public:
  /// `columns` is the number of values in each row.
  RemoteRows(const sqldb::RemotePartitions& remote, std::string partition, std::string sql,
             size_t columns)
      : remote_(remote), partition_(std::move(partition)), sql_(std::move(sql)), values_(columns) {}

  Result<void> begin(const std::vector<sqlite3_value*>& args) override {
    ipld::CborWriter request;
    request.array(4).text("rows").text(sql_).array(args.size());
    for (sqlite3_value* const arg : args) sqldb::write_value(request, sql::Value::of(arg));
    request.boolean(remote_.stale);
    pending_ = remote_.send(partition_, request.take());
    next_ = left_ = 0;
    return {};
  }

  Result<bool> next() override {
    while (left_ == 0) {
      if (!pending_ && next_ == 0) return false;
      if (!pending_)
        pending_ = remote_.send(
            partition_, ipld::CborWriter().array(2).text("next").unsigned_integer(next_).take(),
            from_);
      PTWOP_CHECK(take_page());
    }
    --left_;
    rest_->array(values_.size());
    for (sql::Value& value : values_) value = sqldb::read_value(*rest_);
    return rest_->ok() ? Result<bool>(true) : sqldb::malformed_response();
  }

  sql::Value value(int column) const override { return values_[static_cast<size_t>(column)]; }

 private:
  Result<void> take_page() {
    PTWOP_TRY(auto response, remote_.wait(std::exchange(pending_, nullptr)));
    if (!response) return partition_unreachable(partition_);
    from_ = response->from;
    page_ = std::move(response->bytes);
    rest_.emplace(page_);
    rest_->array(2);
    next_ = rest_->unsigned_integer();
    left_ = rest_->array();
    return rest_->ok() ? Result<void>() : sqldb::malformed_response();
  }

  const sqldb::RemotePartitions& remote_;
  const std::string partition_, sql_;
  sqldb::Forwarding::PendingResponse pending_;  ///< The page request in flight, if any.
  uint64_t next_ = 0;  ///< The cursor for the next page; 0 after the last page.
  list::PublicKey from_;
  Bytes page_;
  std::optional<ipld::CborReader> rest_;  ///< The unread part of `page_`.
  size_t left_ = 0;                       ///< Rows remaining in `page_`.
  std::vector<sql::Value> values_;
};

}  // namespace ptwop::query
