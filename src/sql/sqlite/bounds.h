// Resource limits for one statement.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>

namespace ptwop::sql {

class FunctionHost;
class Spool;

struct Bounds {
  size_t rows = 0, bytes = 0;
  uint64_t until_ms = 0;  ///< Deadline on the monotonic clock.
  /// Returns true if the statement must abort now. The Watchdog calls it too, on its own thread.
  std::function<bool()> ending;
  Spool* spool = nullptr;             ///< If set, it receives the rows beyond `rows` and `bytes`.
  FunctionHost* functions = nullptr;  ///< Set if the client has declared functions of its own.
};

}  // namespace ptwop::sql
