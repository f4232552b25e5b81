#include "query/rows.h"

#include <fmt/format.h>

#include <algorithm>

#include "sql/statement.h"

namespace ptwop::query {

Error nobody_has(const std::string& partition) {
  return fail(Code::no_majority,
              fmt::format("Nobody who has the partition \"{}\" can be asked now.", partition));
}

Result<void> RowsHere::begin(const std::vector<sqlite3_value*>& args) {
  sqlite3_stmt* const statement = statement_.get();
  sqlite3_reset(statement);
  const size_t wanted = static_cast<size_t>(sqlite3_bind_parameter_count(statement));
  for (size_t i = 0; i < std::min(args.size(), wanted); ++i)
    if (const int code = sqlite3_bind_value(statement, static_cast<int>(i + 1), args[i]))
      return connection_->why(code);
  return {};
}

Result<bool> RowsHere::next() {
  const int code = sqlite3_step(statement_.get());
  if (code == SQLITE_ROW || code == SQLITE_DONE) return code == SQLITE_ROW;
  return connection_->why(code);
}

Result<void> RowsElsewhere::begin(const std::vector<sqlite3_value*>& args) {
  ipld::CborWriter question;
  question.array(4).text("rows").text(sql_).array(args.size());
  for (sqlite3_value* const arg : args) sqldb::Value::of(arg).write(question);
  question.boolean(far_.stale);
  waiting_ = far_.ask(partition_, question.take());
  next_ = left_ = 0;
  return {};
}

Result<bool> RowsElsewhere::next() {
  while (left_ == 0) {
    if (!waiting_ && next_ == 0) return false;
    if (!waiting_)
      waiting_ =
          far_.ask(partition_,
                   ipld::CborWriter().array(2).text("next").unsigned_integer(next_).take(), from_);
    PTWOP_CHECK(take_page());
  }
  --left_;
  rest_->array(values_.size());
  for (sqldb::Value& value : values_) value = sqldb::Value::read(*rest_);
  return rest_->ok() ? Result<bool>(true) : sqldb::no_sense();
}

Result<void> RowsElsewhere::take_page() {
  PTWOP_TRY(auto answer, far_.wait(std::exchange(waiting_, nullptr)));
  if (!answer) return nobody_has(partition_);
  from_ = answer->from;
  page_ = std::move(answer->bytes);
  rest_.emplace(page_);
  rest_->array(2);
  next_ = rest_->unsigned_integer();
  left_ = rest_->array();
  return rest_->ok() ? Result<void>() : sqldb::no_sense();
}

}  // namespace ptwop::query
