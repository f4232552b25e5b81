#include "sql/remote/forwarding.h"

#include <algorithm>
#include <array>

#include "base/json.h"
#include "base/json_lazy.h"
#include "base/json_text.h"
#include "base/limits.h"
#include "engine/engine.h"
#include "ipld/dag_cbor.h"

namespace ptwop::sqldb {
namespace {

using ipld::CborReader;
using ipld::CborWriter;

constexpr std::string_view kQuery = "ask", kExec = "exec", kPageRequest = "page";
constexpr uint64_t kRowsServedMax = 100'000;
constexpr uint64_t kApplyWaitMs = 5'000, kCloseCursorMs = 5'000;
constexpr size_t kStatementsServedMax = 1000;
/// Errors that concern only this daemon. The request is declined, so that its sender tries another.
constexpr std::array kLocalErrors = {Code::shutting_down, Code::no_read_key, Code::disk_full,
                                     Code::corrupt, Code::outdated};

Bytes encode_request(const SqlTask& task) {
  CborWriter out;
  const size_t extra = task.busy_ms ? 1 : 0;
  if (task.kind == SqlTask::Kind::query)
    out.array(4 + extra)
        .text(kQuery)
        .text(task.statements)
        .unsigned_integer(task.rows)
        .boolean(task.stale);
  else
    out.array(3 + extra).text(kExec).text(task.statements).text(task.request);
  if (extra > 0) out.unsigned_integer(task.busy_ms);
  return out.take();
}

/// Encodes a response from its CBOR `item` or an error. Returns nullopt to decline the request.
std::optional<Bytes> encode_response(const Result<Bytes>& item) {
  if (item) return CborWriter().array(1).raw(*item).take();
  const Error& error = item.error();
  if (std::ranges::find(kLocalErrors, error.code) != kLocalErrors.end()) return std::nullopt;
  return CborWriter()
      .array(3)
      .integer(static_cast<int>(error.code))
      .text(error.message)
      .text(error.data)
      .take();
}

/// Whether `text` is one JSON object without control characters. A response is passed to the client
/// unchanged, so a line break in it would break the framing.
bool is_json_object(std::string_view text) {
  return text.starts_with('{') && json::valid(text) &&
         std::ranges::none_of(text, [](char c) { return static_cast<unsigned char>(c) < ' '; });
}

Error error_from(CborReader& in) {
  const int64_t code = in.integer();
  Error error{Code::internal, std::string(in.text()), std::string(in.text())};
  const ErrorTable known;
  const auto* const row = std::ranges::find_if(
      known, [&](const ErrorRow& one) { return static_cast<int>(one.code) == code; });
  if (!in.ok() || !in.at_end() || row == known.end() || !is_json_object('{' + error.data + '}'))
    return malformed_response();
  error.code = row->code;
  return error;
}

Result<std::string> text_from(BytesView bytes) {
  CborReader in(bytes);
  if (in.array() != 1) return error_from(in);
  const std::string_view text = in.text();
  if (!in.ok() || !in.at_end() || !is_json_object(text)) return malformed_response();
  return std::string(text);
}

/// Validates forwarded statements, and returns whether they ask for a cursor.
Result<bool> check_statements(std::string_view text) {
  PTWOP_TRY(const json::Value statements, json::parse_lazy(text));
  const auto good = [](const json::Value& one) {
    const json::Value *const sql = one.find("sql"), *const args = one.find("args");
    return sql && sql->is(json::Kind::string) &&
           (!args || args->is(json::Kind::null) || args->is(json::Kind::array) ||
            args->is(json::Kind::object));
  };
  const size_t count = statements.is(json::Kind::array) ? json::count(statements) : 0;
  if (count == 0 || count > kStatementsServedMax ||
      !std::ranges::all_of(json::with_items(statements).items, good))
    return fail(Code::invalid_params, "The forwarded request has an invalid list of statements.");
  return json::with_items(statements).items.front().find("cursor") != nullptr;
}

CursorOwner owner_of(const engine::IncomingRequest& call) {
  return {CursorOwner::Kind::daemon, Bytes(call.from.view()) + call.channel->address};
}

bool is_page_request(BytesView request) {
  CborReader in(request);
  return in.array() == 3 && in.text() == kPageRequest;
}

/// The local side of a cursor whose query runs on `holder`. append_page() blocks until the page
/// arrives, so it must be called on a query thread.
class RemoteCursor final : public OpenQuery {
 public:
  /// `cursor` is the holder's cursor for the query of `task`.
  RemoteCursor(const Forwarding& forwarding, const SqlTask& task, const list::PublicKey& holder,
               std::string cursor)
      : remote_{.forwarding = &forwarding, .channel = task.channel},
        partition_(task.partition),
        holder_(holder),
        cursor_(std::move(cursor)) {}

  Result<bool> append_page(const sql::Bounds& bounds, std::string& out) override {
    RemotePartitions remote = remote_;
    remote.until_ms = bounds.until_ms;
    remote.late = [&bounds, &clock = remote.forwarding->ports().clock] {
      return clock.mono_ms() >= bounds.until_ms || bounds.ending();
    };
    PTWOP_TRY(const auto response,
              remote.wait(remote.send(partition_, page_request(bounds.rows), holder_)));
    if (!response)
      return fail(Code::not_found,
                  "This cursor is lost, because the daemon that ran its query no longer serves the "
                  "partition or is unreachable. Run the query again.");
    CborReader in(response->bytes);
    std::string page(in.text());
    if (!in.ok() || !is_json_object(page)) return malformed_response();
    cursor_ = Cursors::remove_from(page);
    const bool more = !cursor_.empty();
    if (json::member_text(page, "more") != (more ? "true" : "false")) return malformed_response();
    out.append(page, 1, page.size() - 2);
    return more;
  }

  bool is_suspended() const override { return false; }

  /// If the request is lost, the holder's cursor expires.
  void close() override {
    const engine::ForwardRequest request{.partition = partition_,
                                         .bytes = page_request(0),
                                         .timeout_ms = kCloseCursorMs,
                                         .only = holder_};
    remote_.forwarding->ports().submit(
        [channel = remote_.channel, request](engine::Engine& engine) {
          engine.forward(channel->address, request, [](const auto&) {});
        });
  }

 private:
  Bytes page_request(size_t rows) const {
    return CborWriter().array(3).text(kPageRequest).text(cursor_).unsigned_integer(rows).take();
  }

  const RemotePartitions remote_;
  const std::string partition_;
  const list::PublicKey holder_;
  std::string cursor_;
};

}  // namespace

engine::ForwardRequest Forwarding::request_for(const SqlTask& task) const {
  const bool writes = task.kind == SqlTask::Kind::exec;
  return {.partition = task.partition,
          .bytes = encode_request(task),
          .timeout_ms = task.left_ms(ports_.clock.mono_ms()),
          .writes = writes,
          .again = !writes || !task.request.empty(),
          .abandoned = writes && !task.cancels_on_close ? nullptr : task.abandoned};
}

void Forwarding::run(SqlTask task) const {
  engine::ForwardRequest request = request_for(task);
  ports_.submit([this, request = std::move(request),
                 task = std::move(task)](engine::Engine& engine) {
    engine.forward(
        task.channel->address, request,
        [this, task](const Result<std::optional<engine::ForwardResponse>>& answer) {
          if (!answer) return task.done(answer.error());
          if (!*answer) {
            SqlTask its = task;
            its.local = true;
            its.start_waiting(ports_.clock.mono_ms());
            return run_locally_(std::move(its));
          }
          ports_.run([this, task, response = **answer] { task.done(result_for(task, response)); });
        });
  });
}

void Forwarding::run_on_leader(const SqlTask& task, LeaderDone done) const {
  engine::ForwardRequest request = request_for(task);
  request.to_leader = true;
  request.again = false;  // A broken stream must not look like a refusal.
  const auto on_response = [this, task, done = std::move(done)](
                               const Result<std::optional<engine::ForwardResponse>>& response) {
    if (response ? !*response : response.error().code == Code::overloaded)
      return done(std::nullopt);
    if (!response) return done(Result<std::string>(response.error()));
    ports_.run([this, task, done, bytes = (*response)->bytes] {
      auto text = text_from(bytes);
      text ? await_commit(task, std::move(*text), done) : done(text);
    });
  };
  ports_.submit(
      [channel = task.channel, request = std::move(request), on_response](engine::Engine& engine) {
        engine.forward(channel->address, request, on_response);
      });
}

void Forwarding::await_commit(const SqlTask& task, std::string response, LeaderDone done) const {
  const auto parsed = json::parse_lazy(response);
  const json::Value* const at = parsed ? parsed->find("at") : nullptr;
  if (!at) return done(Result<std::string>(malformed_response()));
  const uint64_t left_ms = task.left_ms(ports_.clock.mono_ms());
  ports_.submit([channel = task.channel, at = at->text, left_ms, response = std::move(response),
                 done = std::move(done)](engine::Engine& engine) {
    // The transaction has committed, even if this wait fails.
    engine.wait(channel->address, {at}, std::min(left_ms, kApplyWaitMs), "",
                [response, done](const Result<bool>&) { done(Result<std::string>(response)); });
  });
}

/// Decodes the holder's response, and replaces its cursor with one of this daemon.
Result<std::string> Forwarding::result_for(const SqlTask& task,
                                           const engine::ForwardResponse& response) const {
  PTWOP_TRY(std::string text, text_from(response.bytes));
  if (!task.cursor) return text;
  if (std::string cursor = Cursors::remove_from(text); !cursor.empty())
    cursors_.add(*task.cursor,
                 std::make_unique<RemoteCursor>(*this, task, response.from, std::move(cursor)),
                 text);
  return text;
}

Result<std::string> Forwarding::next_page(const engine::IncomingRequest& call) const {
  CborReader in(call.question);
  in.array(3);
  in.text();
  const std::string cursor(in.text());
  const size_t rows = std::min(in.unsigned_integer(), kRowsServedMax);
  PTWOP_CHECK(in.finish("question"));
  PTWOP_TRY(auto query, cursors_.take(owner_of(call), cursor));
  if (rows == 0) return std::string("{}");
  return cursors_.page(owner_of(call), std::move(query),
                       {rows, kPageOfRowsBytes, ports_.clock.mono_ms() + call.timeout_ms,
                        [left = call.left] { return left->load(); }});
}

void Forwarding::serve(const engine::IncomingRequest& call) {
  const Done done = [this, call](const std::optional<Bytes>& answer) {
    ports_.submit([call, answer](engine::Engine& engine) { engine.answer(call, answer); });
  };
  if (const auto stale = ServedRows::stale(call.question)) return serve_rows(call, *stale, done);
  const auto respond = [done](const Result<std::string>& text) {
    done(encode_response(text ? Result<Bytes>(CborWriter().text(*text).take()) : text.error()));
  };
  if (is_page_request(call.question))
    return ports_.serve([this, call, respond] { respond(next_page(call)); });
  auto task = task_of(call);
  if (!task) return respond(task.error());
  task->done = respond;
  run_locally_(std::move(*task));
}

void Forwarding::serve_rows(const engine::IncomingRequest& call, bool stale, const Done& done) {
  const auto answer = [this, call, done](const Result<std::string>& at) {
    if (!at) return done(encode_response(at.error()));
    ports_.serve([this, call, done] { done(encode_response(rows_.answer(call))); });
  };
  ports_.submit([call, stale, answer](engine::Engine& engine) {
    const engine::GroupRef of(call.channel->address, call.partition);
    stale ? engine.applied(of, answer) : engine.read_barrier(of, call.timeout_ms, answer);
  });
}

Result<SqlTask> Forwarding::task_of(const engine::IncomingRequest& call) const {
  CborReader in(call.question);
  const size_t items = in.array();
  const std::string_view kind = in.text();
  SqlTask task{.kind = kind == kQuery ? SqlTask::Kind::query : SqlTask::Kind::exec,
               .channel = call.channel,
               .partition = call.partition,
               .statements = std::string(in.text()),
               .until_ms = ports_.clock.mono_ms() + call.timeout_ms,
               .local = true,
               .abandoned = [left = call.left] { return left->load(); },
               .dispatch =
                   [this](std::function<void()> job) {
                     ports_.serve(std::move(job));
                     return true;
                   }};
  if (task.kind == SqlTask::Kind::query) {
    task.rows = std::min(in.unsigned_integer(), kRowsServedMax);
    task.stale = in.boolean();
  } else {
    task.request = in.text();
  }
  const size_t required = kind == kQuery ? 4 : 3;
  if (items == required + 1) task.busy_ms = std::min(in.unsigned_integer(), call.timeout_ms);
  task.start_waiting(ports_.clock.mono_ms());
  const bool known =
      (kind == kQuery || kind == kExec) && (items == required || items == required + 1);
  if (!known || task.request.size() > limits::kRequestIdBytesMax) in.fail();
  PTWOP_CHECK(in.finish("question"));
  if (task.kind == SqlTask::Kind::exec && !call.may_write)
    return fail(Code::no_write_role,
                "The daemon that forwarded the request has no write access to this channel.");
  PTWOP_TRY(const bool cursor, check_statements(task.statements));
  if (cursor && task.kind == SqlTask::Kind::query) task.cursor = owner_of(call);
  return task;
}

Forwarding::PendingResponse RemotePartitions::send(const std::string& partition, Bytes request,
                                                   std::optional<list::PublicKey> only) const {
  auto waiting = std::make_shared<Answers<std::optional<engine::ForwardResponse>>>(1);
  const std::weak_ptr weak = waiting;
  const uint64_t now = forwarding->ports().clock.mono_ms();
  engine::ForwardRequest sent{.partition = partition,
                              .bytes = std::move(request),
                              .timeout_ms = until_ms - std::min(now, until_ms),
                              .only = only};
  sent.abandoned = [weak] { return weak.expired(); };
  forwarding->ports().submit([to = channel, sent = std::move(sent), weak](engine::Engine& engine) {
    engine.forward(to->address, sent, [weak](auto answer) {
      if (const auto wanted = weak.lock()) wanted->bring(0, std::move(answer));
    });
  });
  return waiting;
}

Result<std::optional<engine::ForwardResponse>> RemotePartitions::wait(
    const Forwarding::PendingResponse& waiting) const {
  forwarding->ports().wait(true);
  auto all = waiting->wait(late);
  forwarding->ports().wait(false);
  if (!all)
    return fail(Code::timed_out, "A daemon that holds a remote partition did not respond in time.");
  PTWOP_TRY(auto answer, std::move(*(*all)[0]));
  if (!answer) return std::optional<engine::ForwardResponse>();
  CborReader in(answer->bytes);
  if (in.array() != 1) return error_from(in);
  answer->bytes = Bytes(in.item());
  if (!in.ok() || !in.at_end()) return malformed_response();
  return std::optional(std::move(answer));
}

Error malformed_response() {
  return fail(Code::internal, "The daemon that holds this partition sent a malformed response.");
}

}  // namespace ptwop::sqldb
