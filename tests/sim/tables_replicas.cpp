#include "tables_replicas.h"

#include <fmt/format.h>

#include "base/json_value.h"

namespace ptwop::sim {
namespace {

constexpr uint64_t kTablesPatienceMs = 300'000;

std::string statements_json(const std::vector<std::string>& statements) {
  std::string out;
  json::Writer w(out);
  w.array();
  for (const std::string& sql : statements) w.object().key("sql").string(sql).end_object();
  w.end_array();
  return out;
}

}  // namespace

TablesReplicas::TablesReplicas(size_t count, uint64_t seed, test::Faults faults, bool streams,
                               const std::string& type)
    : net(count, seed, faults, streams), databases_(count) {
  for (size_t i = 0; i < count; ++i) {
    disks_.push_back(std::make_unique<Moments>(mix(seed, i)));
    net[i].restart_on(*disks_[i]);
    open(i);
  }
  const std::string address = net[0].create("c", type)->address;
  for (size_t i = 1; i < count; ++i) {
    net[i].join(address, "c");
    must(net[0].grant("c", net[i].did(), "write"));
  }
  sync();
}

void TablesReplicas::open(size_t i) {
  const auto later = [this, i](uint64_t ms, std::function<void()> job) {
    net.later(i, ms, [job = std::move(job)](engine::Engine&) { job(); });
  };
  databases_[i] = std::make_unique<sqldb::Databases>(
      sqldb::SqlPorts{.clock = net[i].clock(),
                      .entropy = net[i].entropy(),
                      .store = *disks_[i],
                      .submit = [this, i](auto job) { net.later(i, 1, std::move(job)); },
                      .run = [later](std::function<void()> job) { later(1, std::move(job)); },
                      .after = later,
                      .derived_rows_per_step = 7,
                      .derived_pages_per_turn = 4});
  databases_[i]->start();
}

void TablesReplicas::restart(size_t i, bool keeps_unsynced) {
  disk(i).full = false;
  disk(i).crash_after(0);
  disk(i).restart(keeps_unsynced);
  net[i].restart();
  open(i);
}

void TablesReplicas::run_ms(uint64_t ms) {
  constexpr uint64_t kStepMs = 20;
  for (uint64_t left = ms; left > 0; left -= std::min(left, kStepMs)) {
    net.run_ms(std::min(left, kStepMs));
    for (size_t i = 0; i < net.size(); ++i)
      if (disk(i).dead()) restart(i, net.random() % 2 == 0);
  }
}

void TablesReplicas::separate() {
  for (size_t i = 0; i < net.size(); ++i) net[i].set_side(static_cast<int>(i));
}

void TablesReplicas::sync() {
  const auto heads = [&](size_t i) {
    std::map<std::string, std::string> out;
    for (const engine::ListInfo& list : net[i].info("c").lists)
      if (list.cut.empty() && list.count > 0) out[list.list] = list.head;
    return out;
  };
  for (size_t i = 0; i < net.size(); ++i) {
    net[i].set_side(0);
    disk(i).full = false;
    disk(i).crash_after(0);
  }
  const uint64_t end_ms = net.now_ms + kTablesPatienceMs;
  for (int agreed = 0; agreed < 2;) {
    if (net.now_ms > end_ms) throw std::runtime_error("the replicas do not get the same nodes");
    run_ms(1'000);
    ++agreed;
    for (size_t i = 1; i < net.size(); ++i)
      if (!channel(i)->type.load() || heads(i) != heads(0)) agreed = 0;
  }
}

void TablesReplicas::discard_pages(size_t i) {
  const Bytes key = engine::derived_head_key(channel(i)->number);
  auto head = must(engine::decode_derived_head(must(disk(i).get(engine::Table::index, key))));
  head.status.stage = engine::DerivedStatus::Stage::invalid;
  ++head.version;
  if (!disk(i).commit({{engine::Change::Kind::put, engine::Table::index, key, encode(head)}}, true))
    throw std::runtime_error("the head was not written");
}

Result<std::string> TablesReplicas::ask(size_t i, sqldb::SqlTask task) {
  const auto response = std::make_shared<std::optional<Result<std::string>>>();
  task.channel = channel(i);
  task.partition = "main";
  task.until_ms = net.now_ms + 30'000;
  task.rows = 100'000;
  task.abandoned = [] { return false; };
  task.done = [response, &its = disk(i)](const Result<std::string>& outcome) {
    if (!its.dead()) response->emplace(outcome);
  };
  task.dispatch = [this, i](std::function<void()> job) {
    net.later(i, 1, [job = std::move(job)](engine::Engine&) { job(); });
    return true;
  };
  databases_[i]->run(std::move(task));
  for (const uint64_t end_ms = net.now_ms + kTablesPatienceMs; !*response; net.run_ms(1)) {
    if (net.now_ms > end_ms) throw std::runtime_error("a request gets no response");
    if (!disk(i).dead()) continue;
    run_ms(1);
    return fail(Code::shutting_down, "the process has died");
  }
  return **response;
}

Result<std::string> TablesReplicas::exec(size_t i, const std::vector<std::string>& statements,
                                         const std::string& tx, const std::string& request) {
  return ask(i, {.tx = tx, .statements = statements_json(statements), .request = request});
}

Result<std::string> TablesReplicas::migrate(size_t i, const std::vector<std::string>& statements,
                                            const std::string& request) {
  return ask(i,
             {.statements = statements_json(statements), .request = request, .is_migration = true});
}

std::string TablesReplicas::begin(size_t i, bool splits, bool is_migration) {
  const auto response = must(ask(i, {.kind = sqldb::SqlTask::Kind::begin,
                                     .is_immediate = true,
                                     .splits = splits,
                                     .is_migration = is_migration}));
  return must(json::parse(response)).find("tx")->text;
}

Result<std::string> TablesReplicas::commit(size_t i, const std::string& tx) {
  return ask(i, {.kind = sqldb::SqlTask::Kind::commit, .tx = tx});
}

void TablesReplicas::roll_back(size_t i, const std::string& tx) {
  must(ask(i, {.kind = sqldb::SqlTask::Kind::rollback, .tx = tx}));
}

Result<std::string> TablesReplicas::query(size_t i, const std::string& sql) {
  PTWOP_TRY(const std::string response,
            ask(i, {.kind = sqldb::SqlTask::Kind::query, .statements = statements_json({sql})}));
  const size_t from = response.find(R"("rows":)") + 7;
  return response.substr(from, response.rfind(R"(,"more":)") - from);
}

std::string TablesReplicas::dump(size_t i) {
  return dump_with([&](const std::string& sql) { return must(query(i, sql)); });
}

std::string dump_with(const std::function<std::string(const std::string&)>& query) {
  std::string out =
      query("SELECT name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' ORDER BY name");
  const json::Value selects = must(json::parse(query(R"(
      SELECT printf('SELECT %s FROM "%w" ORDER BY 1', group_concat(
          printf('typeof("%w") || iif(typeof("%w") = ''real'', quote("%w"), hex("%w"))',
                 c.name, c.name, c.name, c.name), ' || '' '' || '), t.name)
      FROM sqlite_schema t, pragma_table_info(t.name) c
      WHERE t.type = 'table' AND t.name NOT LIKE 'sqlite%' GROUP BY t.name ORDER BY t.name)")));
  for (const json::Value& select : selects.items) out += '\n' + query(select.items[0].text);
  return out;
}

}  // namespace ptwop::sim
