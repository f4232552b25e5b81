#include "sql_clients.h"

#include <fmt/format.h>

#include <array>

#include "base/json.h"

namespace ptwop::sim {
namespace {

constexpr size_t kClients = 6;

/// What the last statement's row says.
std::string seen_in(const std::string& answer) {
  return json::parse(answer)->find("results")->items.back().find("rows")->items[0].items[0].text;
}

}  // namespace

SqlClients::SqlClients(uint64_t seed, SqlReplicas& replicas)
    : random_(mix(seed, 4)),
      replicas_(replicas),
      uses_lease_(seed % 3 == 0),
      large_in_(seed % 8 ? "" : random_.pick<const char*>({kMain, kMoves, kEnds})) {}

void SqlClients::begin() {
  if (busy_ >= kClients) return;
  const size_t at = random_.below(SqlReplicas::kCount);
  const std::string database = random_.pick<const char*>({kMain, kMoves, kEnds});
  if (random_.below(4) == 0) return read(at, database);
  std::vector<std::string> statements;
  for (size_t left = 1 + random_.below(4); left > 0; --left)
    statements.push_back(statement(database));
  const size_t number = add(database, std::move(statements));
  random_.below(4) ? once(at, number, false) : over_calls(at, number);
}

void SqlClients::write_all() {
  for (size_t at = 0; at < SqlReplicas::kCount; ++at)
    for (const char* const database : {kMain, kMoves, kEnds}) once(at, add(database, {}), true);
}

// --- what they write -----------------------------------------------------------------------------

/// It goes into the order in parts, and after a few of them the log loses its beginning.
std::string SqlClients::large_statement() {
  std::string noise(400'000, ' ');
  for (char& c : noise) c = static_cast<char>('A' + random_.below(26));
  return fmt::format("insert or replace into item values ({}, '{}', 1)", 1'000 + random_.below(3),
                     noise);
}

std::string SqlClients::statement(const std::string& database) {
  const uint64_t id = random_.below(100), many = 1 + random_.below(9);
  if (database == large_in_ && random_.below(20) == 0) return large_statement();
  switch (random_.below(12)) {
    case 0:
      return fmt::format("delete from item where id between {} and {}", id, id + many);
    case 1:
      return fmt::format("update item set count = count + {0} where id % {0} = 1", many);
    case 2:
      return fmt::format("insert into item(name, count) select name || 'x', 1 from item limit {}",
                         many);
    case 3:
      return "create index if not exists by_count on item(count)";
    case 4:
      return "drop index if exists by_count";
    case 5:
    case 6:
    case 7:
      return fmt::format("update item set count = count - {} where id = {}", many, id);
    default:
      return fmt::format("insert or replace into item values ({}, 'name {}', {})", id,
                         random_.below(200), many);
  }
}

size_t SqlClients::add(const std::string& database, std::vector<std::string> statements) {
  ++busy_;
  const size_t number = history_.all.size();
  history_.all.push_back({.database = database,
                          .statements = numbered(number, std::move(statements)),
                          .begun_ms = replicas_.now_ms()});
  return number;
}

sqldb::SqlTask SqlClients::task_of(size_t number) const {
  sqldb::SqlTask task;
  task.partition = history_.all[number].database;
  for (const std::string& statement : history_.all[number].statements) {
    task.statements += task.statements.empty() ? R"([{"sql":)" : R"(,{"sql":)";
    json::append_string(task.statements, statement);
    task.statements += '}';
  }
  task.statements += ']';
  return task;
}

// --- what they are told --------------------------------------------------------------------------

void SqlClients::end(size_t number, Fate fate, const std::string& answer) {
  SqlHistory::Transaction& its = history_.all[number];
  its.fate = fate;
  if (fate != Fate::unknown) its.ended_ms = replicas_.now_ms();
  if (fate == Fate::done) its.seen = seen_in(answer);
  replicas_.say(fmt::format("{} in {} is {}: {}", number, its.database,
                            std::array{"unknown", "done", "not done"}[static_cast<size_t>(fate)],
                            answer));
  --busy_;
}

/// Nothing that happens to replicas makes these.
void SqlClients::check(const Error& error) {
  if (error.code == Code::internal || error.code == Code::corrupt) replicas_.fail(error.message);
}

/// Asked until it is known what became of it, anywhere.
void SqlClients::once(size_t at, size_t number, bool unsure) {
  sqldb::SqlTask task = task_of(number);
  task.request = std::to_string(number);
  replicas_.say(fmt::format("{} is asked of {}", number, at));
  replicas_.ask(at, 0, std::move(task), [=, this](const Result<std::string>& answer) {
    if (answer) return end(number, Fate::done, *answer);
    check(answer.error());
    const Code code = answer.error().code;
    const bool unknown = code == Code::outcome_unknown || code == Code::shutting_down;
    if (code == Code::invalid_params || !(unsure || unknown))
      return end(number, Fate::not_done, answer.error().message);
    replicas_.say(fmt::format("{} is not known: {}", number, answer.error().message));
    once(random_.below(SqlReplicas::kCount), number, true);
  });
}

void SqlClients::over_calls(size_t at, size_t number) {
  replicas_.say(fmt::format("{} is asked of {}, in steps", number, at));
  const auto not_done = [=, this](const Error& error) {
    check(error);
    end(number, Fate::not_done, error.message);
  };
  replicas_.catch_up(
      at, history_.all[number].database, [=, this](const Result<std::string>& there) {
        if (!there) return not_done(there.error());
        sqldb::SqlTask task = task_of(number);
        task.kind = sqldb::SqlTask::Kind::begin;
        task.is_immediate = uses_lease_ && random_.below(2);
        replicas_.ask(at, 0, task, [=, this](const Result<std::string>& begun) mutable {
          if (!begun) return not_done(begun.error());
          task.kind = sqldb::SqlTask::Kind::exec;
          task.is_immediate = false;
          task.tx = json::parse(*begun)->find("tx")->text;
          replicas_.ask(at, random_.below(500), task, [=, this](const Result<std::string>& answer) {
            const bool commits = answer && random_.below(8);
            if (commits) return commit(at, number, task.tx, *answer);
            sqldb::SqlTask back{.kind = sqldb::SqlTask::Kind::rollback, .tx = task.tx};
            replicas_.ask(at, 0, back, [](const auto&) {});
            not_done(answer ? fail(Code::not_found, "rolled back") : answer.error());
          });
        });
      });
}

void SqlClients::commit(size_t at, size_t number, const std::string& tx, const std::string& seen) {
  replicas_.ask(at, random_.below(500), {.kind = sqldb::SqlTask::Kind::commit, .tx = tx},
                [=, this](const Result<std::string>& answer) {
                  if (answer) return end(number, Fate::done, seen);
                  check(answer.error());
                  const Code code = answer.error().code;
                  if (code == Code::outcome_unknown) return commit(at, number, tx, seen);
                  if (code == Code::shutting_down) return recall(at, number, tx, seen);
                  end(number, Fate::not_done, answer.error().message);
                });
}

/// Finds out the outcome of a commit after its daemon has crashed, as sql.outcome does.
void SqlClients::recall(size_t at, size_t number, const std::string& tx, const std::string& seen) {
  replicas_.ask(
      at, 0,
      {.kind = sqldb::SqlTask::Kind::recall, .tx = tx, .partition = history_.all[number].database},
      [=, this](const Result<std::string>& answer) {
        if (answer) return end(number, Fate::done, seen);
        check(answer.error());
        if (answer.error().code != Code::not_found) return recall(at, number, tx, seen);
        end(number, Fate::not_done, answer.error().message);
      });
}

void SqlClients::read(size_t at, const std::string& database) {
  ++busy_;
  replicas_.catch_up(
      at, database, [=, this, begun_ms = replicas_.now_ms()](const Result<std::string>& there) {
        --busy_;
        if (!there) return check(there.error());
        history_.reads.push_back({database, order_in(replicas_.pages(at, database)), begun_ms});
      });
}

}  // namespace ptwop::sim
