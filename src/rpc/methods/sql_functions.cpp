// The parameter `functions` of sql.exec and sql.query, and query.resume.
#include <algorithm>
#include <array>

#include "base/json_lazy.h"
#include "rpc/methods/batch.h"
#include "rpc/methods/sql.h"
#include "sql/databases/databases.h"

namespace ptwop::rpc {
namespace {

constexpr size_t kFunctionNameBytesMax = 255, kFunctionErrorBytesMax = 1000;
constexpr int64_t kArityMax = 127;
/// In the order of sql::FunctionSpec::Kind.
constexpr std::array<std::string_view, 4> kFunctionKinds = {"scalar", "aggregate", "window",
                                                            "collation"};

Result<sql::FunctionSpec> function_of(const json::Value& declaration) {
  using json::Kind;
  PTWOP_TRY(const auto given, members(declaration, {"name", "kind", "arity", "deterministic"}));
  const json::Value *const name = given[0], *const kind = given[1], *const arity = given[2],
                           *const deterministic = given[3];
  if (!name || !name->is(Kind::string) || name->text.empty() ||
      name->text.size() > kFunctionNameBytesMax || name->text.find('\0') != std::string::npos)
    return fail(Code::invalid_params,
                "Each function must have a \"name\" of 1 to {} bytes, without NUL.",
                kFunctionNameBytesMax);
  const auto* const known =
      std::ranges::find(kFunctionKinds, kind ? std::string_view(kind->text) : kFunctionKinds[0]);
  if (known == kFunctionKinds.end())
    return fail(Code::invalid_params,
                "A function's \"kind\" must be scalar, aggregate, window or collation.");
  if (arity && (!arity->is(Kind::integer) || arity->integer < -1 || arity->integer > kArityMax))
    return fail(Code::invalid_params, "A function's \"arity\" must be from -1 to {}.", kArityMax);
  if (deterministic && !deterministic->is(Kind::boolean))
    return fail(Code::invalid_params, "A function's \"deterministic\" must be a boolean.");
  return sql::FunctionSpec{
      .name = name->text,
      .kind = static_cast<sql::FunctionSpec::Kind>(known - kFunctionKinds.begin()),
      .arity = arity ? static_cast<int>(arity->integer) : -1,
      .deterministic = deterministic && deterministic->boolean};
}

/// See sqldb::PendingRequest. An HTTP client may resume on another connection.
std::function<bool()> disconnected(const Request& request) {
  return [&backend = request.backend, ended = request.on_socket() ? request.ended() : nullptr] {
    return backend.ending() || (ended && *ended);
  };
}

}  // namespace

Result<std::vector<sql::FunctionSpec>> functions_of(const json::Value* declared) {
  std::vector<sql::FunctionSpec> functions;
  if (!declared) return functions;
  if (json::count(*declared) > sql::kClientFunctionsMax)
    return fail(Code::invalid_params, "\"functions\" must not have more than {} items.",
                sql::kClientFunctionsMax);
  for (const json::Value& declaration : json::Items(*declared)) {
    PTWOP_TRY(functions.emplace_back(), function_of(declaration));
  }
  return functions;
}

void attach_functions(Request& request, std::vector<sql::FunctionSpec> functions,
                      sqldb::SqlTask& task) {
  if (functions.empty()) return;
  request.backend.databases->callbacks().attach(task, std::move(functions), cursor_owner(request),
                                                disconnected(request));
}

Result<void> query_resume(Request& request, const QueryResumeParams& params) {
  if (params.error && params.error->size() > kFunctionErrorBytesMax)
    return fail(Code::invalid_params, "\"error\" must not exceed {} bytes.",
                kFunctionErrorBytesMax);
  Result<json::Value> result = params.value ? *params.value : json::Value();
  if (params.error) result = fail(Code::invalid_params, std::string(*params.error));
  Backend& backend = request.backend;
  const Later later = request.later(AnswerSize::large);
  backend.databases->callbacks().resume(
      cursor_owner(request), std::string(params.continuation), std::move(result),
      {.respond = [later](const Result<std::string>& response) { later.answer(response); },
       .abandoned = [&backend, later] { return backend.ending() || later.left(); },
       .disconnected = disconnected(request)});
  return {};
}

}  // namespace ptwop::rpc
