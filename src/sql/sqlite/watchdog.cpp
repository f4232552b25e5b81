#include "sql/sqlite/watchdog.h"

#include <pthread.h>
#include <sqlite3.h>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <utility>
#include <vector>

namespace ptwop::sql {
namespace {

constexpr std::chrono::milliseconds kPollInterval{25};

struct WatchStack;

struct WatchRegistry {
  std::mutex mutex;
  std::condition_variable wake;
  std::vector<WatchStack*> stacks;
  /// A watch has begun since the last poll, or was found by it. An idle daemon does not poll.
  std::atomic<bool> active = false;
};

WatchRegistry& watch_registry() {
  static WatchRegistry registry;
  return registry;
}

/// The watches of one thread. Each stack has its own mutex, because a query may begin a watch for
/// every row.
struct WatchStack {
  WatchStack() {
    const std::scoped_lock lock(registry.mutex);
    registry.stacks.push_back(this);
  }
  ~WatchStack() {
    const std::scoped_lock lock(registry.mutex);
    std::erase(registry.stacks, this);
  }
  WatchStack(const WatchStack&) = delete;
  WatchStack& operator=(const WatchStack&) = delete;

  WatchRegistry& registry = watch_registry();
  std::mutex mutex;
  Watch* innermost = nullptr;
};

WatchStack& own_watches() {
  thread_local WatchStack stack;
  return stack;
}

}  // namespace

Watchdog::Watchdog(const std::atomic<bool>& stopping)
    : stopping_(stopping), thread_([this] { run(); }) {
  pthread_setname_np(thread_.native_handle(), "ptwop-sql-watch");
}

Watchdog::~Watchdog() {
  WatchRegistry& registry = watch_registry();
  {
    const std::scoped_lock lock(registry.mutex);
    quit_ = true;
  }
  registry.wake.notify_one();
  thread_.join();
}

void Watchdog::run() {
  WatchRegistry& registry = watch_registry();
  std::unique_lock lock(registry.mutex);
  for (;;) {
    registry.wake.wait(lock, [&] { return quit_ || registry.active; });
    if (registry.wake.wait_for(lock, kPollInterval, [this] { return quit_; })) return;
    registry.active = false;
    if (poll()) registry.active = true;
  }
}

/// Returns whether there is any watch. The caller must hold the registry's mutex.
bool Watchdog::poll() {
  bool found = false;
  for (WatchStack* const stack : watch_registry().stacks) {
    const std::scoped_lock lock(stack->mutex);
    for (Watch* watch = stack->innermost; watch; watch = watch->outer_) {
      found = true;
      if (stopping_ || watch->interrupted_ || watch->late_()) watch->interrupt();
    }
  }
  return found;
}

Watch::Watch(sqlite3* connection, std::function<bool()> late)
    : connection_(connection), late_(std::move(late)) {
  WatchStack& stack = own_watches();
  {
    const std::scoped_lock lock(stack.mutex);
    outer_ = std::exchange(stack.innermost, this);
  }
  if (stack.registry.active) return;
  const std::scoped_lock lock(stack.registry.mutex);
  stack.registry.active = true;
  stack.registry.wake.notify_one();
}

bool Watch::finish() {
  if (!std::exchange(finished_, true)) {
    WatchStack& stack = own_watches();
    const std::scoped_lock lock(stack.mutex);
    stack.innermost = outer_;
  }
  return !interrupted_;
}

bool Watch::interrupted() {
  const Watch* const watch = own_watches().innermost;
  return watch && watch->interrupted_;
}

/// Repeated at each poll, because SQLite clears its interrupt flag when a statement starts.
void Watch::interrupt() {
  interrupted_ = true;
  sqlite3_interrupt(connection_);
  // SQLite checks that flag only at the end of a loop, but an expression can hold thousands of slow
  // calls. With these limits, the next call that matches a pattern or produces a string fails, and
  // so does a statement that is still being compiled. sqlite3_limit() only stores an integer, which
  // SQLite compares with and never sizes an existing buffer by.
  for (const int limit : {SQLITE_LIMIT_LENGTH, SQLITE_LIMIT_LIKE_PATTERN_LENGTH,
                          SQLITE_LIMIT_VDBE_OP, SQLITE_LIMIT_VARIABLE_NUMBER})
    sqlite3_limit(connection_, limit, 1);
}

}  // namespace ptwop::sql
