#include "sql/sqlite/client_functions.h"

#include <fmt/format.h>
#include <re2/re2.h>
#include <sqlite3.h>

#include <array>
#include <iterator>
#include <set>
#include <span>

#include "sql/sqlite/statement.h"
#include "sql/sqlite/tokens.h"

namespace ptwop::sql {
namespace {

constexpr size_t kUnsentBytesMax = 256 << 10, kArgumentBytesMax = 8 << 20;
constexpr std::array<std::string_view, 5> kMethodNames = {"call", "step", "inverse", "value",
                                                          "finalize"};

RoutineName routine_of(const FunctionSpec& spec) {
  return {lower(spec.name), spec.kind == FunctionSpec::Kind::collation};
}

std::string described(const RoutineName& routine) {
  return fmt::format("{} {}", routine.collation ? "collation" : "function", routine.name);
}

/// A schema can use these without naming them in a call.
Result<void> check_not_reserved(const RoutineName& routine) {
  const std::string& name = routine.name;
  const bool reserved = routine.collation ? name == "binary" || name == "nocase" || name == "rtrim"
                                          : name.starts_with("sqlite_") || name.starts_with("->");
  if (!reserved) return {};
  return fail(Code::invalid_params,
              "The {} cannot be user-defined. The statement was not run. Choose another name.",
              described(routine));
}

Result<void> check_definition(std::string_view sql, const NameFilter& is_clients) {
  const auto used = find_schema_call(sql, is_clients);
  if (!used) return {};
  return fail(
      Code::invalid_params,
      "A schema cannot use the user-defined {}, because other replicas could not evaluate it. The "
      "statement was not run. Call it in INSERT, UPDATE or SELECT statements instead.",
      described(*used));
}

Error used_by_schema(const RoutineName& routine, std::string_view object) {
  return fail(Code::invalid_params,
              "The {} cannot be user-defined, because the definition of {} uses that name. The "
              "statement was not run. Choose another name.",
              described(routine), quote_name(object.substr(0, 64)));
}

/// Recent versions of SQLite report a schema that uses a stand-in as damaged when they load it.
Error schema_read_error(const Error& error) {
  static const RE2 kUnsafeUse(R"(malformed database schema \((.*)\) - unsafe use of (.*)\(\))");
  std::string object, function;
  if (!RE2::PartialMatch(error.message, kUnsafeUse, &object, &function)) return error;
  return used_by_schema({lower(function), false}, object);
}

Result<void> check_schema(sqlite3* connection, const NameFilter& is_clients) {
  const auto objects = prepare(connection, "SELECT name, sql FROM sqlite_schema");
  if (!objects) return schema_read_error(objects.error());
  for (sqlite3_stmt* const row = objects->get();;) {
    PTWOP_TRY(const bool found, next_row(row));
    if (!found) return {};
    if (const auto used = find_schema_call(text_at(row, 1), is_clients))
      return used_by_schema(*used, text_at(row, 0));
  }
}

Result<std::string> encode_arguments(std::span<sqlite3_value* const> args) {
  std::string out;
  for (sqlite3_value* const value : args) {
    if (!out.empty()) out += ',';
    Value::of(value).append_json(out);
    if (out.size() > kArgumentBytesMax)
      return fail(Code::too_large, "the arguments of a user-defined function exceed 8 MiB");
  }
  return out;
}

}  // namespace

Result<void> ClientFunctions::begin_statement(sqlite3* connection, FunctionHost* host,
                                              std::string_view sql) {
  if (!host && empty()) return {};
  const auto declared = host ? std::span(host->functions()) : std::span<const FunctionSpec>();
  // All checks come first, so that a refused function leaves no stand-in.
  std::set<RoutineName> added;
  for (const FunctionSpec& spec : declared) {
    RoutineName name = routine_of(spec);
    PTWOP_CHECK(check_not_reserved(name));
    if (!stand_ins_.contains(name)) added.insert(std::move(name));
  }
  if (stand_ins_.size() + added.size() > kClientFunctionsMax)
    return fail(
        Code::too_large,
        "A transaction may use at most {} user-defined functions. The statement was not run.",
        kClientFunctionsMax);
  const NameFilter is_clients = [&](const RoutineName& name) {
    return stand_ins_.contains(name) || added.contains(name);
  };
  if (!schema_checked_ || !added.empty()) PTWOP_CHECK(check_schema(connection, is_clients));
  PTWOP_CHECK(check_definition(sql, is_clients));
  // Other statements can change the schema. ROLLBACK TO can restore an object that was dropped.
  schema_checked_ = take_token(sql).is({"select", "insert", "update", "delete", "replace", "with"});
  for (size_t i = 0; i < declared.size(); ++i) PTWOP_CHECK(declare(connection, declared[i], i));
  host_ = host;
  return {};
}

void ClientFunctions::end_statement() {
  host_ = nullptr;
  unsent_.clear();
  failed_.reset();
  for (auto& [name, by_arity] : stand_ins_)
    for (auto& [arity, stand_in] : by_arity) stand_in.index.reset();
}

Result<void> ClientFunctions::declare(sqlite3* connection, const FunctionSpec& spec, size_t index) {
  const RoutineName name = routine_of(spec);
  StandIn& stand_in = stand_ins_[name][name.collation ? 2 : spec.arity];
  stand_in.owner = this;
  if (stand_in.spec != spec) {
    // The daemon's LIKE and GLOB have exact arities, which SQLite prefers (patterns.h).
    if (!name.collation && spec.arity < 0 && (name.name == "like" || name.name == "glob"))
      for (FunctionSpec exact = spec; const int arity : {2, 3}) {
        exact.arity = arity;
        if (!stand_ins_[name].contains(arity))
          PTWOP_CHECK(checked(connection, register_with(connection, exact, &stand_in)));
      }
    PTWOP_CHECK(checked(connection, register_with(connection, spec, &stand_in)));
    stand_in.spec = spec;
  }
  stand_in.index = index;
  return {};
}

int ClientFunctions::register_with(sqlite3* connection, const FunctionSpec& spec,
                                   StandIn* stand_in) {
  using Kind = FunctionSpec::Kind;
  using Context = sqlite3_context*;
  const char* const name = spec.name.c_str();
  if (spec.kind == Kind::collation)
    return sqlite3_create_collation(
        connection, name, SQLITE_UTF8, stand_in,
        [](void* data, int left_bytes, const void* left, int right_bytes, const void* right) {
          const auto& collation = *static_cast<const StandIn*>(data);
          return collation.owner->compare(
              collation, {static_cast<const char*>(left), static_cast<size_t>(left_bytes)},
              {static_cast<const char*>(right), static_cast<size_t>(right_bytes)});
        });
  const int flags =
      SQLITE_UTF8 | SQLITE_DIRECTONLY | (spec.deterministic ? SQLITE_DETERMINISTIC : 0);
  const auto call = [](Context to, int n, sqlite3_value** v) { invoke(to, Method::call, n, v); };
  const auto step = [](Context to, int n, sqlite3_value** v) { invoke(to, Method::step, n, v); };
  const auto inverse = [](Context to, int n, sqlite3_value** v) {
    invoke(to, Method::inverse, n, v);
  };
  const auto value = [](Context to) { invoke(to, Method::value, 0, nullptr); };
  const auto finalize = [](Context to) { invoke(to, Method::finalize, 0, nullptr); };
  if (spec.kind == Kind::window)
    return sqlite3_create_window_function(connection, name, spec.arity, flags, stand_in, step,
                                          finalize, value, inverse, nullptr);
  if (spec.kind == Kind::aggregate)
    return sqlite3_create_function(connection, name, spec.arity, flags, stand_in, nullptr, step,
                                   finalize);
  return sqlite3_create_function(connection, name, spec.arity, flags, stand_in, call, nullptr,
                                 nullptr);
}

void ClientFunctions::invoke(sqlite3_context* context, Method method, int count,
                             sqlite3_value** args) {
  const auto& function = *static_cast<const StandIn*>(sqlite3_user_data(context));
  ClientFunctions& self = *function.owner;
  uint64_t instance = 0;
  if (method != Method::call) {
    const bool is_final = method == Method::finalize;
    auto* const state =
        static_cast<uint64_t*>(sqlite3_aggregate_context(context, is_final ? 0 : sizeof(uint64_t)));
    // An aggregate of no rows is NULL, as in Python's sqlite3.
    if (!state)
      return is_final ? sqlite3_result_null(context) : sqlite3_result_error_nomem(context);
    if (*state == 0 && self.host_) *state = self.host_->new_instance();
    instance = *state;
  }
  const auto done = [&]() -> Result<void> {
    PTWOP_TRY(const std::string encoded, encode_arguments({args, static_cast<size_t>(count)}));
    PTWOP_TRY(const json::Value result, self.request(function, method, instance, encoded));
    return set_result(context, result);
  }();
  if (!done) sqlite3_result_error(context, done.error().message.c_str(), -1);
}

/// SQLite gives a collation no way to fail, so a failure ends the transaction.
int ClientFunctions::compare(const StandIn& collation, std::string_view left,
                             std::string_view right) {
  std::string args;
  json::append_string(args, left);
  args += ',';
  json::append_string(args, right);
  const auto order = request(collation, Method::call, 0, args);
  if (order && order->is(json::Kind::integer)) return (order->integer > 0) - (order->integer < 0);
  if (!failed_) failed_ = fail(Code::invalid_params, "a collation must return an integer");
  ports_.abort(fail(Code::invalid_params,
                    "A user-defined collation failed: {}. The transaction was rolled back.",
                    failed_->message));
  return 0;
}

/// Returns the result of the call, or null for a step or an inverse, which may be sent later.
Result<json::Value> ClientFunctions::request(const StandIn& function, Method method,
                                             uint64_t instance, std::string_view args) {
  if (!host_ || !function.index || !ports_.runs_for_client()) {
    Error error = fail(Code::invalid_params,
                       "{} is user-defined in this transaction, but not for this statement",
                       function.spec->name);
    if (function.spec->kind == FunctionSpec::Kind::collation) failed_ = error;
    return error;
  }
  if (failed_) return *failed_;
  auto out = std::back_inserter(unsent_);
  unsent_ += unsent_.empty() ? '[' : ',';
  fmt::format_to(out, R"({{"function":{},"method":"{}","args":[{}])", *function.index,
                 kMethodNames[static_cast<size_t>(method)], args);
  if (instance != 0) fmt::format_to(out, R"(,"instance":{})", instance);
  unsent_ += '}';
  const bool has_result = method != Method::step && method != Method::inverse;
  if (!has_result && unsent_.size() < kUnsentBytesMax) return json::Value();
  unsent_ += ']';
  auto result = host_->call(unsent_, ports_.late);
  unsent_.clear();
  if (result) return has_result ? std::move(*result) : json::Value();
  failed_ = result.error();
  if (failed_->code != Code::invalid_params) ports_.abort(*failed_);
  return *failed_;
}

}  // namespace ptwop::sql
