// channel.adopt. On the files' thread, because it takes many turns of the engine.
#include "rpc/methods/channels.h"
#include "rpc/methods/work.h"
#include "rpc/reply.h"
#include "sql/tables/row.h"
#include "sql/tables/schema.h"

namespace ptwop::rpc {
namespace {

/// Names the writes of a `tables` channel in terms of SQL. An insert is an `over` and a `put`.
void name_rows(std::vector<engine::Adopted::Write>& writes) {
  std::vector<engine::Adopted::Write> named;
  for (const auto& [op, id, time_ms] : writes) {
    const bool is_schema = id.starts_with(tables::kSchemaId);
    std::string key = is_schema ? "schema" : tables::describe_row(id);
    if (op == "put" && !named.empty() && named.back().op == "delete" && named.back().key == key)
      named.pop_back();
    const char* const verb = op == "put" ? "insert" : op == "patch" ? "update" : "delete";
    named.push_back({is_schema ? "change" : verb, std::move(key), time_ms});
  }
  writes = std::move(named);
}

Result<engine::Adopted> adopt_all(Backend& backend, const std::string& channel,
                                  const engine::AdoptRequest& request) {
  Shown shown(backend, "channel.adopt");
  engine::Adopted state;
  do {
    PTWOP_TRY(state, ask_engine<engine::Adopted>(backend, [=](engine::Engine& engine, auto done) {
                engine.adopt(channel, request, state, done);
              }));
    shown.tell(state.writes, 0);
  } while (!state.cursor.empty());
  if (const auto view = backend.directory->find(channel); view && view->is_derived())
    name_rows(state.first);
  return state;
}

void render_adopted(json::Writer& w, const engine::Adopted& adopted) {
  w.key("writes").number(adopted.writes).key("skipped").number(adopted.skipped);
  if (!adopted.at.empty()) w.key("at").string(adopted.at);
  w.key("first").array();
  for (const auto& [op, key, time_ms] : adopted.first)
    w.object_of("op", op, "key", key, "time_ms", time_ms);
  w.end_array();
}

}  // namespace

Result<void> channel_adopt(Request& request, const ChannelAdoptParams& params) {
  using Action = engine::AdoptRequest::Action;
  PTWOP_CHECK(check_channel(params.channel));
  engine::AdoptRequest what;
  PTWOP_TRY(what.writer, access::key_from_did(params.id));
  what.action = params.dry_run ? Action::list : params.discard ? Action::discard : Action::adopt;
  const auto render = [action = what.action](json::Writer& w, const engine::Adopted& adopted) {
    w.key("outcome").string(action == Action::list      ? "listed"
                            : action == Action::discard ? "discarded"
                                                        : "adopted");
    render_adopted(w, adopted);
  };
  request.backend.work([&backend = request.backend, what, channel = std::string(params.channel),
                        done = request.later().done<engine::Adopted>(render)] {
    done(adopt_all(backend, channel, what));
  });
  return {};
}

}  // namespace ptwop::rpc
