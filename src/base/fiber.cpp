#include "base/fiber.h"

#include <sys/mman.h>

#include <bit>
#include <cassert>
#include <cstdint>
#include <new>

// The sanitizers must be told of each switch. These are null in other builds.
// NOLINTBEGIN(bugprone-reserved-identifier)
extern "C" {
[[gnu::weak]] void __sanitizer_start_switch_fiber(void** saved, const void* bottom, size_t size);
[[gnu::weak]] void __sanitizer_finish_switch_fiber(void* saved, const void** bottom, size_t* size);
[[gnu::weak]] void __asan_unpoison_memory_region(const volatile void* address, size_t size);
[[gnu::weak]] void __lsan_register_root_region(const void* begin, size_t size);
[[gnu::weak]] void __lsan_unregister_root_region(const void* begin, size_t size);
[[gnu::weak]] void* __tsan_get_current_fiber();
[[gnu::weak]] void* __tsan_create_fiber(unsigned flags);
[[gnu::weak]] void __tsan_destroy_fiber(void* fiber);
[[gnu::weak]] void __tsan_switch_to_fiber(void* fiber, unsigned flags);
}
// NOLINTEND(bugprone-reserved-identifier)

namespace ptwop {
namespace {

/// As large as a thread's stack. Only the pages that are used take memory.
constexpr size_t kStackBytes = 8 << 20;
constexpr size_t kGuardBytes = 64 << 10;

}  // namespace

Fiber::Fiber()
    : memory_(mmap(nullptr, kStackBytes, PROT_READ | PROT_WRITE,
                   MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0)) {
  if (memory_ == MAP_FAILED || mprotect(memory_, kGuardBytes, PROT_NONE) != 0)
    throw std::bad_alloc();
  own_.bottom = memory_;
  own_.size = kStackBytes;
  // A paused function may hold the only pointer to an object, which is no leak.
  if (__lsan_register_root_region) __lsan_register_root_region(memory_, kStackBytes);
  if (__tsan_create_fiber) own_.thread = __tsan_create_fiber(0);
  getcontext(&own_.context);
  own_.context.uc_stack = {.ss_sp = memory_, .ss_size = kStackBytes};
  // makecontext passes only arguments of the size of an int.
  const uint64_t address = std::bit_cast<uintptr_t>(this);
  makecontext(&own_.context, reinterpret_cast<void (*)()>(&Fiber::main), 2,
              static_cast<unsigned>(address >> 32), static_cast<unsigned>(address));
  own_.context.uc_stack = {};  // Otherwise the address sanitizer forgets its frames at each switch.
}

Fiber::~Fiber() {
  assert(!function_);
  resume();  // Without a function, `main` ends.
  if (__tsan_destroy_fiber) __tsan_destroy_fiber(own_.thread);
  if (__asan_unpoison_memory_region) __asan_unpoison_memory_region(memory_, kStackBytes);
  if (__lsan_unregister_root_region) __lsan_unregister_root_region(memory_, kStackBytes);
  munmap(memory_, kStackBytes);
}

void Fiber::assign(std::function<void()> function) {
  assert(!function_ && function);
  function_ = std::move(function);
}

bool Fiber::resume() {
  if (__tsan_get_current_fiber) caller_.thread = __tsan_get_current_fiber();
  switch_stacks(caller_, own_);
  return !function_;
}

void Fiber::main(unsigned high, unsigned low) {
  Fiber& self = *std::bit_cast<Fiber*>(static_cast<uintptr_t>(uint64_t{high} << 32 | low));
  if (__sanitizer_finish_switch_fiber)
    __sanitizer_finish_switch_fiber(nullptr, &self.caller_.bottom, &self.caller_.size);
  while (self.function_) {
    self.function_();
    self.function_ = nullptr;
    self.pause();
  }
  switch_stacks(self.own_, self.caller_, true);
}

void Fiber::switch_stacks(Stack& from, Stack& to, bool is_final) {
  void* saved = nullptr;
  if (__sanitizer_start_switch_fiber)
    __sanitizer_start_switch_fiber(is_final ? nullptr : &saved, to.bottom, to.size);
  if (__tsan_switch_to_fiber) __tsan_switch_to_fiber(to.thread, 0);
  swapcontext(&from.context, &to.context);
  if (__sanitizer_finish_switch_fiber) __sanitizer_finish_switch_fiber(saved, &to.bottom, &to.size);
}

}  // namespace ptwop
