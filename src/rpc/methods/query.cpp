#include "sql/query/query.h"
#include "access/identity.h"
#include "access/known_members.h"
#include "base/json_lazy.h"
#include "base/json_value.h"
#include "rpc/first_sync.h"
#include "rpc/machine_names.h"
#include "rpc/methods/channels.h"
#include "rpc/methods/sql.h"
#include "rpc/methods/tables.h"
#include "sql/databases/databases.h"

namespace ptwop::rpc {
namespace {

constexpr int64_t kRowsMax = 100'000, kTimeMsMax = 600'000;

/// Returns the present and former members of the channels that the token may access.
std::vector<query::MemberRow> member_rows(const Backend& backend, const AccessToken& token) {
  const MachineNames names(backend, token);
  std::map<std::string, std::map<std::string, access::Role>> all;
  for (const auto& [did, name] : names.by_identity()) all.try_emplace(did);
  for (const auto& [name, channel] : backend.directory->all()) {
    const auto known = channel->known_members();
    if (!known || !token.sees(channel->address)) continue;
    for (const auto& [key, member] : known->by_key) {
      auto& roles = all[access::did_from(key)];
      if (member.role != access::Role::none) roles[name] = member.role;
    }
  }
  std::vector<query::MemberRow> rows;
  rows.reserve(all.size());
  for (const auto& [did, roles] : all) {
    json::Writer w(rows.emplace_back(query::MemberRow{did, std::string(names.of(did)), {}}).roles);
    w.object();
    for (const auto& [channel, role] : roles) w.key(channel).string(access::role_name(role));
    w.end_object();
  }
  return rows;
}

query::Channels readable(const Backend& backend, const AccessToken& token, bool stale) {
  query::Channels out{.forwarding = &backend.databases->forwarding(),
                      .databases = backend.databases,
                      .allows_stale = stale};
  out.members = [&backend, token] { return member_rows(backend, token); };
  const auto all = backend.directory->all();
  // Before the snapshot, which must have all the data of the other channels.
  for (const auto& [name, channel] : all)
    if (!stale && lacks_first_sync(backend, *channel))
      out.incomplete.emplace(channel->number, first_sync_pending(*channel));
  out.store = backend.store->as_now();
  for (const auto& [name, channel] : all)
    if (const types::Type* type = channel->type.load(); type && types::find_type(type->name()) &&
                                                        channel->readable &&
                                                        token.sees(channel->address)) {
      channel->read = true;
      out.by_name.emplace(name, channel);
    }
  return out;
}

using QueryToRead = std::function<Result<std::unique_ptr<query::OpenQuery>>(const query::Bounds&)>;

/// Responds with the next page of the query that `open` returns, on one of the query threads.
/// If `keep` is set and rows remain, the response includes a cursor.
Result<void> respond_with_page(Request& request, int64_t rows, int64_t time_ms, bool keep,
                               QueryToRead open) {
  PTWOP_CHECK(check_range("limit", rows, 1, kRowsMax));
  PTWOP_CHECK(check_range("timeout_ms", time_ms, 1, kTimeMsMax));
  Backend& backend = request.backend;
  const Later later = request.later(AnswerSize::large);
  const auto page = [&backend, owner = cursor_owner(request), later, rows, time_ms, keep,
                     open = std::move(open)]() -> Result<std::string> {
    const query::Bounds bounds{static_cast<size_t>(rows), sqldb::kPageOfRowsBytes,
                               backend.clock->mono_ms() + static_cast<uint64_t>(time_ms),
                               [&] { return backend.ending() || later.left(); }};
    PTWOP_TRY(auto query, open(bounds));
    if (keep) return backend.databases->cursors().page(owner, std::move(query), bounds);
    std::string out = "{";
    PTWOP_CHECK(query->append_page(bounds, out));
    return out += '}';
  };
  if (!backend.ask([later, page] { later.answer(page()); }, !request.on_socket()))
    later.fail(fail(Code::overloaded, "Too many queries are waiting. Retry later."));
  return {};
}

}  // namespace

Result<void> query_run(Request& request, const QueryRunParams& params) {
  if (params.args && !params.args->is(json::Kind::array) && !params.args->is(json::Kind::object))
    return fail(Code::invalid_params,
                "\"args\" must be an array, or an object for :name parameters.");
  std::string args = params.args ? json::to_json(*params.args) : "null";
  const auto open = [&backend = request.backend, token = request.token(),
                     sql = std::string(params.sql), stale = params.stale,
                     args = std::move(args)](const query::Bounds& bounds) {
    const auto given = json::parse_lazy(args);
    const json::Value* const its = given && !given->is(json::Kind::null) ? &*given : nullptr;
    const query::Channels channels = readable(backend, token, stale);
    auto query = query::open_query(channels, sql, its, bounds, *backend.clock);
    if (query) return query;
    Error error = query.error();
    for (const auto& [name, channel] : channels.by_name)
      for (const std::string& prefix : {name, channel->address})
        error = explain_missing_table(backend, channel, std::move(error), prefix + '.');
    return decltype(query)(error);
  };
  if (!params.stale) request.allow_late_wait();
  return respond_with_page(request, params.limit, params.timeout_ms, params.cursor, open);
}

Result<void> query_next(Request& request, const QueryNextParams& params) {
  const auto take = [&cursors = request.backend.databases->cursors(), owner = cursor_owner(request),
                     cursor = std::string(params.cursor)](const query::Bounds&) {
    return cursors.take(owner, cursor);
  };
  return respond_with_page(request, params.limit, params.timeout_ms, true, take);
}

Result<void> query_close(Request& request, const QueryCloseParams& params) {
  const auto query =
      request.backend.databases->cursors().take(cursor_owner(request), std::string(params.cursor));
  if (query) (*query)->close();
  json::Writer(request.result()).object().key("closed").boolean(query.ok()).end_object();
  return {};
}

}  // namespace ptwop::rpc
