// A mutex that clang's thread-safety analysis can check; libstdc++'s std::mutex has no annotations.
// See "Locking" in src/README.md.
#pragma once
#include <condition_variable>
#include <mutex>
#include <utility>

// scripts/lint defines PTWOP_LINT when it hashes a file, so that a changed annotation is checked.
#if defined(__clang__) || defined(PTWOP_LINT)
#define PTWOP_LOCK_ATTRIBUTE(attribute) __attribute__((attribute))
#else
#define PTWOP_LOCK_ATTRIBUTE(attribute)
#endif

/// On a variable: it may be accessed only while `mutex` is held.
#define PTWOP_GUARDED_BY(mutex) PTWOP_LOCK_ATTRIBUTE(guarded_by(mutex))
/// On a function or lambda: the caller must hold `mutex`.
#define PTWOP_REQUIRES(mutex) PTWOP_LOCK_ATTRIBUTE(requires_capability(mutex))
/// On a function or lambda: its body is not checked. A comment must say why it is safe.
#define PTWOP_LOCKS_UNCHECKED PTWOP_LOCK_ATTRIBUTE(no_thread_safety_analysis)

namespace ptwop {

/// Not recursive. Hold it with a MutexLock: the analysis does not see the standard guards.
class PTWOP_LOCK_ATTRIBUTE(capability("mutex")) Mutex {
 public:
  /// Whether a thread held the mutex during this call. The caller must not hold it.
  bool is_busy() { return !std::unique_lock(mutex_, std::try_to_lock).owns_lock(); }
  /// Tells the analysis that the caller has exclusive access by other means. Checks nothing.
  void assume_held() const PTWOP_LOCK_ATTRIBUTE(assert_capability()) {}

 private:
  friend class MutexLock;
  std::mutex mutex_;
};

/// Holds a mutex until the end of its scope, except between unlock() and lock().
class PTWOP_LOCK_ATTRIBUTE(scoped_lockable) MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) PTWOP_LOCK_ATTRIBUTE(acquire_capability(mutex))
      : lock_(mutex.mutex_) {}
  ~MutexLock() PTWOP_LOCK_ATTRIBUTE(release_capability()) = default;
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;

  void lock() PTWOP_LOCK_ATTRIBUTE(acquire_capability()) { lock_.lock(); }
  void unlock() PTWOP_LOCK_ATTRIBUTE(release_capability()) { lock_.unlock(); }

  /// Like the functions of std::condition_variable. `is_ready` runs with the mutex held.
  void wait(std::condition_variable& wake, auto is_ready) { wake.wait(lock_, std::move(is_ready)); }
  bool wait_for(std::condition_variable& wake, auto duration, auto is_ready) {
    return wake.wait_for(lock_, duration, std::move(is_ready));
  }

 private:
  std::unique_lock<std::mutex> lock_;
};

}  // namespace ptwop
