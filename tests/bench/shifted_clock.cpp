// Shifts a program's wall clock, when it is loaded before libc (LD_PRELOAD). The file that
// PTWOP_SHIFTED_CLOCK names holds the seconds as one int64_t, which may be overwritten in place.
// Unlike tests/live/wrong_clock.cpp, it adds no system call, so it does not distort CPU times.
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

namespace {

int (*real_clock_gettime)(clockid_t, timespec*) = nullptr;
const volatile int64_t* shift_s = nullptr;

[[gnu::constructor]] void load() {
  real_clock_gettime =
      reinterpret_cast<decltype(real_clock_gettime)>(::dlsym(RTLD_NEXT, "clock_gettime"));
  const char* const path = ::getenv("PTWOP_SHIFTED_CLOCK");
  const int fd = path ? ::open(path, O_RDONLY | O_CLOEXEC) : -1;
  void* const memory = ::mmap(nullptr, sizeof(int64_t), PROT_READ, MAP_SHARED, fd, 0);
  if (memory == MAP_FAILED) ::abort();
  ::close(fd);
  shift_s = static_cast<const int64_t*>(memory);
}

}  // namespace

extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
  // The allocator asks for the time before `load` has run, and `dlsym` may allocate.
  if (!shift_s) return static_cast<int>(::syscall(SYS_clock_gettime, clock, now));
  const int result = real_clock_gettime(clock, now);
  if (result == 0 && clock == CLOCK_REALTIME) now->tv_sec += *shift_s;
  return result;
}
