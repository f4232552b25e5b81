#include "ctl/sql/transaction.h"

#include <algorithm>
#include <functional>

#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kRequestStatementsMax = 1000, kRequestBytesMax = 3 << 20;
constexpr int kAttemptsMax = 3;

json::Value statement_value(const SqlStatement& statement) {
  json::Value out = object_value();
  set(out, "sql", text_value(statement.sql));
  if (statement.args) set(out, "args", *statement.args);
  return out;
}

}  // namespace

void SqlTransaction::remove_last() {
  pause();
  statements_.pop_back();
  row_hashes_.erase(statements_.size());
  sent_ = std::min(sent_, statements_.size());
  reported_ = std::min(reported_, statements_.size());
}

bool SqlTransaction::has_full_request() const { return pending_bytes_ >= kRequestBytesMax; }

void SqlTransaction::roll_back() {
  if (tx_.empty()) return;
  // on failure, the daemon times it out
  (void)session_.call("sql.rollback", object_value({{"tx", text_value(std::exchange(tx_, {}))}}));
}

Result<Answer> SqlTransaction::commit() {
  if (!tx_.empty() || !row_hashes_.empty()) return advance(true);
  // Send the whole transaction as one request if it fits. Then other writers do not wait for our
  // round trips, and the daemon retries it after a conflict.
  json::Value all = request_from(0);
  if (all.items.size() < statements_.size()) return advance(true);
  auto answer = session_.execute(std::move(all), start_);
  if (!answer || !answer->ok) return answer;
  json::Value results = member(answer->body, "results");
  results.items.erase(
      results.items.begin(),
      results.items.begin() + static_cast<ptrdiff_t>(std::min(reported_, results.items.size())));
  set(answer->body, "results", std::move(results));
  return answer;
}

/// The statements from `first` on that fit into one request; at least one.
json::Value SqlTransaction::request_from(size_t first) const {
  json::Value list{.kind = json::Kind::array};
  size_t bytes = 0;
  for (size_t i = first; i < statements_.size() && i - first < kRequestStatementsMax; ++i) {
    json::Value statement = statement_value(statements_[i]);
    bytes += to_json(statement).size();
    if (bytes > kRequestBytesMax && i > first) break;
    list.items.push_back(std::move(statement));
  }
  return list;
}

/// Runs a statement in `tx_` that a replay omits. Returns false if it fails.
bool SqlTransaction::run_unrecorded(std::string sql) {
  json::Value params = session_.database(), list{.kind = json::Kind::array};
  list.items.push_back(statement_value({std::move(sql), {}, 0}));
  set(params, "statements", std::move(list));
  set(params, "tx", text_value(tx_));
  session_.add_timeout(params);
  const auto answer = session_.call("sql.exec", params);
  return answer && answer->ok;
}

Result<Answer> SqlTransaction::advance(bool commit) {
  for (int attempts = 1;; ++attempts) {
    const bool can_undo = is_immediate_ && !commit && !tx_.empty() &&
                          sent_ + 1 == statements_.size() &&
                          run_unrecorded("SAVEPOINT ptwop_shell");
    auto answer = attempt(commit, attempts > 1);
    if (answer && answer->ok) {
      reported_ = statements_.size();
      pending_bytes_ = 0;
      return answer;
    }
    // A mistake at the prompt does not cost the lock. A statement that is not removed runs again.
    if (can_undo && says(answer, Code::invalid_params) &&
        run_unrecorded("ROLLBACK TO ptwop_shell")) {
      --sent_;
      return answer;
    }
    // Unless roll_back() has cleared it, the daemon has ended this transaction.
    const bool ended = says(answer, Code::not_found) || says(answer, Code::other_version);
    if (!ended || tx_.empty() || attempts == kAttemptsMax || session_.is_migration()) {
      // An immediate transaction still has to reproduce its rows when COMMIT is repeated.
      is_immediate_ ? roll_back() : release();
      return answer;
    }
    tx_.clear();
  }
}

Result<Answer> SqlTransaction::attempt(bool commit, bool is_replay) {
  if (tx_.empty()) {
    PTWOP_TRY(Answer begun, session_.begin(is_immediate_ || is_replay));
    if (!begun.ok) return begun;
    tx_ = member_text(begun.body, "tx");
    sent_ = 0;
  }
  json::Value results{.kind = json::Kind::array};
  while (sent_ < statements_.size()) {
    PTWOP_TRY(Answer sent, send_next(results));
    if (!sent.ok) return sent;
  }
  if (commit) {
    PTWOP_TRY(Answer committed, session_.commit(tx_));
    if (!committed.ok) return committed;
    tx_.clear();
  }
  for (size_t i = 0; i < results.items.size(); ++i)
    if (const json::Value* const rows = results.items[i].find("rows"))
      row_hashes_[reported_ + i] = std::hash<std::string>()(to_json(*rows));
  Answer answer{.ok = true, .body = object_value()};
  set(answer.body, "results", std::move(results));
  return answer;
}

/// Sends one request in `tx_`, and appends the results that were not returned before.
Result<Answer> SqlTransaction::send_next(json::Value& results) {
  json::Value params = session_.database(), list = request_from(sent_);
  const size_t first = std::exchange(sent_, sent_ + list.items.size());
  set(params, "statements", std::move(list));
  set(params, "tx", text_value(tx_));
  set(params, "session", first == 0 ? start_ : object_value());
  session_.add_timeout(params);
  PTWOP_TRY(Answer answer, session_.call("sql.exec", params));
  if (!answer.ok) {
    json::Value data = answer.body.find("data") ? member(answer.body, "data") : object_value();
    const int64_t number = static_cast<int64_t>(first) + member_integer(data, "statement", 1);
    set(data, "statement", integer_value(number));
    set(answer.body, "data", std::move(data));
    return answer;
  }
  session_.update_state(answer.body);
  size_t index = first;
  for (const json::Value& result : member(answer.body, "results").items) {
    const auto shown = row_hashes_.find(index);
    if (shown != row_hashes_.end() &&
        shown->second != std::hash<std::string>()(to_json(member(result, "rows")))) {
      roll_back();
      return error_answer(Code::other_version,
                          "The transaction had to run again because of another writer or a long "
                          "pause, and no longer returns the rows that were printed. Nothing was "
                          "written: run it again. BEGIN IMMEDIATE makes other writers wait.");
    }
    if (index++ >= reported_) results.items.push_back(result);
  }
  return answer;
}

}  // namespace ptwop::ctl
