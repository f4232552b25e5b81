// SQL functions and collations that a client implements. SQLite calls a stand-in, which asks the
// client for the result.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/json.h"
#include "sql/sqlite/handle.h"
#include "sql/sqlite/schema_calls.h"

namespace ptwop::sql {

/// The most functions that one request, or one transaction, may declare.
inline constexpr size_t kClientFunctionsMax = 256;

struct FunctionSpec {
  enum class Kind : uint8_t { scalar, aggregate, window, collation };
  std::string name;
  Kind kind = Kind::scalar;
  int arity = -1;  ///< -1 for any number of arguments.
  bool deterministic = false;
  bool operator==(const FunctionSpec&) const = default;
};

/// The client that sent the running statement.
class FunctionHost {
 public:
  virtual ~FunctionHost() = default;
  virtual const std::vector<FunctionSpec>& functions() const = 0;
  /// Returns a new number for the state of an aggregate.
  virtual uint64_t new_instance() = 0;
  /// Sends `calls`, a JSON array as in rpc-schema/common.json, and blocks until the result of the
  /// last call arrives. Errors: invalid_params with the client's message if a call failed;
  /// timed_out once `late` returns true or the client has gone.
  virtual Result<json::Value> call(std::string_view calls, const std::function<bool()>& late) = 0;
};

/// The stand-ins on one SQLite connection. They last until it closes: SQLite cannot restore a
/// built-in function that was overridden. The connection must not serve another client meanwhile.
///
/// No name of a stand-in may appear in the schema. So other replicas can evaluate the schema, and a
/// client's function never computes an index entry or a constraint.
class ClientFunctions {
 public:
  struct Ports {
    std::function<bool()> late;  ///< Whether the running statement must abort.
    /// Whether the running statement is the client's, and not one of the daemon's own.
    std::function<bool()> runs_for_client;
    std::function<void(Error)> abort;  ///< Ends the transaction with this error.
  };
  explicit ClientFunctions(Ports ports) : ports_(std::move(ports)) {}
  ClientFunctions(const ClientFunctions&) = delete;
  ClientFunctions& operator=(const ClientFunctions&) = delete;

  /// Makes the functions of `host`, which may be null, available to the statement `sql` until
  /// end_statement(). Fails if the schema uses one of their names, or would after the statement.
  Result<void> begin_statement(sqlite3* connection, FunctionHost* host, std::string_view sql);
  void end_statement();
  bool empty() const { return stand_ins_.empty(); }
  bool overrides(const std::string& function) const { return stand_ins_.contains({function}); }
  /// Call after the connection has closed.
  void clear() { stand_ins_.clear(); }

 private:
  struct StandIn {
    ClientFunctions* owner = nullptr;
    std::optional<FunctionSpec> spec;  ///< As registered with SQLite.
    std::optional<size_t> index;       ///< In the functions of `host_`.
  };
  enum class Method : uint8_t { call, step, inverse, value, finalize };

  Result<void> declare(sqlite3* connection, const FunctionSpec& spec, size_t index);
  static int register_with(sqlite3* connection, const FunctionSpec& spec, StandIn* stand_in);
  static void invoke(sqlite3_context* context, Method method, int count, sqlite3_value** args);
  int compare(const StandIn& collation, std::string_view left, std::string_view right);
  Result<json::Value> request(const StandIn& function, Method method, uint64_t instance,
                              std::string_view args);

  const Ports ports_;
  std::map<RoutineName, std::map<int, StandIn>> stand_ins_;  ///< By name and arity.
  bool schema_checked_ = false;
  FunctionHost* host_ = nullptr;
  /// Calls that need no result, without the array's closing bracket. They go with the next call.
  std::string unsent_;
  std::optional<Error> failed_;  ///< After a failure, the statement makes no further calls.
};

}  // namespace ptwop::sql
