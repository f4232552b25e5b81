// channel.adopt. On the files' thread, because it takes many turns of the engine.
#include "rpc/methods/channels.h"
#include "rpc/methods/work.h"
#include "sql/tables/schema/row.h"
#include "sql/tables/schema/schema.h"

namespace ptwop::rpc {
namespace {

using Action = engine::AdoptRequest::Action;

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

std::string render_adopted(Action action, const engine::Adopted& adopted) {
  std::string out;
  json::Writer w(out);
  w.object().key("outcome").string(action == Action::list      ? "listed"
                                   : action == Action::discard ? "discarded"
                                                               : "adopted");
  w.members("writes", adopted.writes, "skipped", adopted.skipped);
  if (!adopted.at.empty()) w.key("at").string(adopted.at);
  w.key("first").array();
  for (const auto& [op, key, time_ms] : adopted.first)
    w.object_of("op", op, "key", key, "time_ms", time_ms);
  w.end_array().end_object();
  return out;
}

Result<std::string> adopt_all(Backend& backend, const std::string& channel,
                              const engine::AdoptRequest& request) {
  Shown shown(backend, "channel.adopt");
  engine::Adopted state;
  do {
    PTWOP_TRY(state, ask_engine<engine::Adopted>(backend, &engine::Engine::adopt, channel, request,
                                                 state));
    shown.tell(state.writes, 0);
  } while (!state.cursor.empty());
  if (const auto view = backend.directory->find(channel); view && view->is_derived())
    name_rows(state.first);
  return render_adopted(request.action, state);
}

}  // namespace

Result<void> channel_adopt(Request& request, const ChannelAdoptParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  engine::AdoptRequest what;
  PTWOP_TRY(what.writer, access::key_from_did(params.id));
  what.action = params.dry_run ? Action::list : params.discard ? Action::discard : Action::adopt;
  return run_job(request, adopt_all, std::string(params.channel), what);
}

}  // namespace ptwop::rpc
