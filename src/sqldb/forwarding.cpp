#include "sqldb/forwarding.h"

#include <algorithm>
#include <array>

#include "base/json.h"
#include "base/limits.h"
#include "engine/engine.h"
#include "ipld/dag_cbor.h"

namespace ptwop::sqldb {
namespace {

using ipld::CborReader;
using ipld::CborWriter;

constexpr std::string_view kAsk = "ask", kExec = "exec";
constexpr uint64_t kRowsServedMax = 100'000;
constexpr size_t kStatementsServedMax = 1000;
/// Another daemon may know better.
constexpr std::array kNotHere = {Code::shutting_down, Code::no_read_key, Code::disk_full,
                                 Code::corrupt};

Bytes question_of(const SqlTask& task) {
  CborWriter out;
  if (task.kind == SqlTask::Kind::ask)
    out.array(4).text(kAsk).text(task.statements).unsigned_integer(task.rows).boolean(task.stale);
  else
    out.array(3).text(kExec).text(task.statements).text(task.request);
  return out.take();
}

/// `item`: as it stands in the answer. Nothing: another daemon is to be asked.
std::optional<Bytes> answer_of(const Result<Bytes>& item) {
  if (item) return CborWriter().array(1).raw(*item).take();
  const Error& error = item.error();
  if (std::ranges::find(kNotHere, error.code) != kNotHere.end()) return std::nullopt;
  return CborWriter()
      .array(3)
      .integer(static_cast<int>(error.code))
      .text(error.message)
      .text(error.data)
      .take();
}

/// It goes to a client as it is: one document without line ends.
bool is_object(std::string_view text) {
  return text.starts_with('{') && json::valid(text) &&
         std::ranges::none_of(text, [](char c) { return static_cast<unsigned char>(c) < ' '; });
}

Error error_from(CborReader& in) {
  const int64_t code = in.integer();
  Error error{Code::internal, std::string(in.text()), std::string(in.text())};
  const ErrorTable known;
  const auto* const row = std::ranges::find_if(
      known, [&](const ErrorRow& one) { return static_cast<int>(one.code) == code; });
  if (!in.ok() || !in.at_end() || row == known.end() || !is_object('{' + error.data + '}'))
    return no_sense();
  error.code = row->code;
  return error;
}

Result<std::string> text_from(BytesView bytes) {
  CborReader in(bytes);
  if (in.array() != 1) return error_from(in);
  const std::string_view text = in.text();
  if (!in.ok() || !in.at_end() || !is_object(text)) return no_sense();
  return std::string(text);
}

Result<void> check_statements(std::string_view text) {
  PTWOP_TRY(const json::Value statements, json::parse(text));
  const auto good = [](const json::Value& one) {
    const json::Value *const sql = one.find("sql"), *const args = one.find("args");
    return sql && sql->is(json::Kind::string) &&
           (!args || args->is(json::Kind::null) || args->is(json::Kind::array) ||
            args->is(json::Kind::object));
  };
  const auto& all = statements.items;
  if (all.empty() || all.size() > kStatementsServedMax || !std::ranges::all_of(all, good))
    return fail(Code::invalid_params, "These are no statements.");
  return {};
}

}  // namespace

void Elsewhere::run(SqlTask task) const {
  const uint64_t now = ports_.clock.mono_ms();
  const bool writes = task.kind == SqlTask::Kind::exec;
  engine::ForwardRequest question{.partition = task.partition,
                                  .bytes = question_of(task),
                                  .timeout_ms = task.until_ms - std::min(now, task.until_ms),
                                  .writes = writes,
                                  .again = !writes || !task.request.empty()};
  ports_.submit([this, question = std::move(question),
                 task = std::move(task)](engine::Engine& engine) {
    engine.forward(task.channel->address, question,
                   [this, task](const Result<std::optional<engine::ForwardResponse>>& answer) {
                     if (!answer) return task.done(answer.error());
                     if (!*answer) {
                       SqlTask its = task;
                       its.here = true;
                       return here_(std::move(its));
                     }
                     ports_.run([task, bytes = (*answer)->bytes] { task.done(text_from(bytes)); });
                   });
  });
}

void Elsewhere::serve(const engine::IncomingRequest& call) {
  const Done done = [this, call](const std::optional<Bytes>& answer) {
    ports_.submit([call, answer](engine::Engine& engine) { engine.answer(call, answer); });
  };
  if (const auto stale = ServedRows::stale(call.question)) return serve_rows(call, *stale, done);
  auto task = task_of(call);
  if (!task) return done(answer_of(task.error()));
  task->done = [done](const Result<std::string>& text) {
    done(answer_of(text ? Result<Bytes>(CborWriter().text(*text).take()) : text.error()));
  };
  here_(std::move(*task));
}

void Elsewhere::serve_rows(const engine::IncomingRequest& call, bool stale, const Done& done) {
  const auto answer = [this, call, done](const Result<std::string>& at) {
    if (!at) return done(answer_of(at.error()));
    ports_.serve([this, call, done] { done(answer_of(rows_.answer(call))); });
  };
  ports_.submit([call, stale, answer](engine::Engine& engine) {
    const engine::GroupRef of(call.channel->address, call.partition);
    stale ? engine.applied(of, answer) : engine.read_barrier(of, call.timeout_ms, answer);
  });
}

Result<SqlTask> Elsewhere::task_of(const engine::IncomingRequest& call) const {
  CborReader in(call.question);
  const size_t items = in.array();
  const std::string_view kind = in.text();
  SqlTask task{.kind = kind == kAsk ? SqlTask::Kind::ask : SqlTask::Kind::exec,
               .channel = call.channel,
               .partition = call.partition,
               .statements = std::string(in.text()),
               .until_ms = ports_.clock.mono_ms() + call.timeout_ms,
               .here = true,
               .left = [left = call.left] { return left->load(); },
               .thread =
                   [this](std::function<void()> job) {
                     ports_.serve(std::move(job));
                     return true;
                   }};
  if (task.kind == SqlTask::Kind::ask) {
    task.rows = std::min(in.unsigned_integer(), kRowsServedMax);
    task.stale = in.boolean();
  } else {
    task.request = in.text();
  }
  const bool known = (kind == kAsk && items == 4) || (kind == kExec && items == 3);
  if (!known || task.request.size() > limits::kRequestIdBytesMax) in.fail();
  PTWOP_CHECK(in.finish("question"));
  if (task.kind == SqlTask::Kind::exec && !call.may_write)
    return fail(Code::no_write_role, "The daemon that asked may not write in this channel.");
  PTWOP_CHECK(check_statements(task.statements));
  return task;
}

Elsewhere::Waiting Elsewhere::ask(const engine::ChannelRef& channel,
                                  engine::ForwardRequest question) const {
  auto waiting = std::make_shared<Answers<std::optional<engine::ForwardResponse>>>(1);
  ports_.submit([channel, question = std::move(question), waiting](engine::Engine& engine) {
    engine.forward(channel->address, question,
                   [waiting](auto answer) { waiting->bring(0, std::move(answer)); });
  });
  return waiting;
}

Elsewhere::Waiting Far::ask(const std::string& partition, Bytes question,
                            std::optional<list::PublicKey> only) const {
  const uint64_t now = elsewhere->ports().clock.mono_ms();
  return elsewhere->ask(channel, {.partition = partition,
                                  .bytes = std::move(question),
                                  .timeout_ms = until_ms - std::min(now, until_ms),
                                  .only = only});
}

Result<std::optional<engine::ForwardResponse>> Far::wait(const Elsewhere::Waiting& waiting) const {
  elsewhere->ports().wait(true);
  auto all = waiting->wait(late);
  elsewhere->ports().wait(false);
  if (!all)
    return fail(Code::timed_out, "Who has a partition that is not here did not answer in time.");
  PTWOP_TRY(auto answer, std::move(*(*all)[0]));
  if (!answer) return std::optional<engine::ForwardResponse>();
  CborReader in(answer->bytes);
  if (in.array() != 1) return error_from(in);
  answer->bytes = Bytes(in.item());
  if (!in.ok() || !in.at_end()) return no_sense();
  return std::optional(std::move(answer));
}

Error no_sense() {
  return fail(Code::internal, "What the daemon that has this partition answered makes no sense.");
}

}  // namespace ptwop::sqldb
