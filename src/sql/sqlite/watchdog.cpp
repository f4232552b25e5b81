#include "sql/sqlite/watchdog.h"

#include <pthread.h>
#include <sqlite3.h>

#include <chrono>
#include <condition_variable>
#include <utility>
#include <vector>

#include "base/mutex.h"

namespace ptwop::sql {
namespace {

constexpr std::chrono::milliseconds kPollInterval{25};

struct WatchStack;

struct WatchRegistry {
  Mutex mutex;
  std::condition_variable wake;
  std::vector<WatchStack*> stacks PTWOP_GUARDED_BY(mutex);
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
    const MutexLock lock(registry.mutex);
    registry.stacks.push_back(this);
  }
  ~WatchStack() {
    const MutexLock lock(registry.mutex);
    std::erase(registry.stacks, this);
  }
  WatchStack(const WatchStack&) = delete;
  WatchStack& operator=(const WatchStack&) = delete;

  WatchRegistry& registry = watch_registry();
  Mutex mutex;
  Watch* innermost PTWOP_GUARDED_BY(mutex) = nullptr;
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
    const MutexLock lock(registry.mutex);
    quit_ = true;
  }
  registry.wake.notify_one();
  thread_.join();
}

void Watchdog::run() {
  WatchRegistry& registry = watch_registry();
  MutexLock lock(registry.mutex);
  for (;;) {
    lock.wait(registry.wake, [&] { return quit_ || registry.active; });
    if (lock.wait_for(registry.wake, kPollInterval, [this] { return quit_; })) return;
    registry.active = false;
    for (WatchStack* const stack : registry.stacks) {
      const MutexLock stack_lock(stack->mutex);
      if (stack->innermost) registry.active = true;
      for (Watch* watch = stack->innermost; watch; watch = watch->outer_)
        if (stopping_ || watch->interrupted_ || watch->late_()) watch->interrupt();
    }
  }
}

Watch::Watch(sqlite3* connection, std::function<bool()> late)
    : connection_(connection), late_(std::move(late)) {
  WatchStack& stack = own_watches();
  {
    const MutexLock lock(stack.mutex);
    outer_ = std::exchange(stack.innermost, this);
  }
  if (stack.registry.active) return;
  const MutexLock lock(stack.registry.mutex);
  stack.registry.active = true;
  stack.registry.wake.notify_one();
}

bool Watch::finish() {
  if (!std::exchange(finished_, true)) {
    WatchStack& stack = own_watches();
    const MutexLock lock(stack.mutex);
    stack.innermost = outer_;
  }
  return !interrupted_;
}

bool Watch::interrupted() {
  const WatchStack& stack = own_watches();
  stack.mutex.assume_held();  // Only this thread changes its stack.
  const Watch* const watch = stack.innermost;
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
