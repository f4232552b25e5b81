#include "sql/query/rows.h"

#include <sqlite3.h>

#include <algorithm>

#include "sql/sqlite/statement.h"

namespace ptwop::query {

Error partition_unreachable(const std::string& partition) {
  return fail(Code::no_majority, "No daemon that holds the partition \"{}\" is reachable.",
              partition);
}

Result<void> LocalRows::begin(const std::vector<sqlite3_value*>& args) {
  sqlite3_stmt* const statement = statement_.get();
  sqlite3_reset(statement);
  const size_t wanted = static_cast<size_t>(sqlite3_bind_parameter_count(statement));
  for (size_t i = 0; i < std::min(args.size(), wanted); ++i)
    if (const int code = sqlite3_bind_value(statement, static_cast<int>(i + 1), args[i]))
      return connection_->step_error(code);
  return {};
}

Result<void> RemoteRows::begin(const std::vector<sqlite3_value*>& args) {
  ipld::CborWriter request;
  request.array(4).text("rows").text(sql_).array(args.size());
  for (sqlite3_value* const arg : args) sqldb::write_value(request, sql::Value::of(arg));
  request.boolean(remote_.stale);
  pending_ = remote_.send(partition_, request.take());
  next_ = left_ = 0;
  return {};
}

Result<bool> RemoteRows::next() {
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

Result<void> RemoteRows::take_page() {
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

}  // namespace ptwop::query
