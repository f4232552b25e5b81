// Ends SQL statements from outside, when they are past their deadline or their client has left.
//
// SQLite calls a progress handler after a number of instructions, but one instruction can take
// seconds. So a separate thread polls the running statements.
#pragma once
#include <atomic>
#include <functional>
#include <thread>

struct sqlite3;

namespace ptwop::sql {

/// The thread that polls each Watch of the process. At most one may exist. Without one, as in the
/// simulators, a Watch has no effect.
class Watchdog {
 public:
  /// Interrupts every statement while `stopping` is true. The flag must outlive the watchdog.
  explicit Watchdog(const std::atomic<bool>& stopping);
  ~Watchdog();
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

 private:
  void run();

  const std::atomic<bool>& stopping_;
  bool quit_ = false;  ///< Guarded by the mutex of the registry in watchdog.cpp.
  std::thread thread_;
};

/// Lets the watchdog interrupt the calling thread's work on `connection` once `late` returns true.
/// `late` is called on the watchdog's thread, so it must be thread-safe, and must not need a lock
/// that the caller holds. Watches of different connections may nest.
class Watch {
 public:
  Watch(sqlite3* connection, std::function<bool()> late);
  ~Watch() { (void)finish(); }
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

  /// Ends the watch. Returns false if the work was interrupted. Its results and errors are then
  /// meaningless, even if SQLite reported success, and the connection must not be used again.
  [[nodiscard]] bool finish();

  /// Whether the calling thread's innermost watch was interrupted. For long SQL functions.
  static bool interrupted();

 private:
  friend class Watchdog;
  void interrupt();

  sqlite3* const connection_;
  const std::function<bool()> late_;
  Watch* outer_ = nullptr;
  std::atomic<bool> interrupted_ = false;
  bool finished_ = false;
};

}  // namespace ptwop::sql
