// Runs a function on a stack of its own, so that the function can pause and be resumed later. It
// runs on the caller's thread, and only during the caller's call, so it needs no locks.
#pragma once
#include <ucontext.h>

#include <cstddef>
#include <functional>

namespace ptwop {

class Fiber {
 public:
  Fiber();
  /// The function must not be paused.
  ~Fiber();
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;

  /// Sets the function that `resume` begins. The previous one must have returned.
  void assign(std::function<void()> function);
  /// Runs the function until it pauses or returns. Returns true if it has returned.
  bool resume();
  /// Called by the function. Returns at the next `resume`.
  void pause() { switch_stacks(own_, caller_); }

 private:
  struct Stack {
    ucontext_t context{};
    // For the sanitizers:
    const void* bottom = nullptr;
    size_t size = 0;
    void* thread = nullptr;
  };
  static void main(unsigned high, unsigned low);
  static void switch_stacks(Stack& from, Stack& to, bool is_final = false);

  void* memory_;
  Stack own_, caller_;
  std::function<void()> function_;
};

}  // namespace ptwop
