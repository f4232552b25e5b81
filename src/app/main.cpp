#include "app/commands.h"
#include "app/config.h"
#include "app/daemon.h"

#include <malloc.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <cstdio>

#ifdef PTWOP_JEMALLOC
// A handful of threads needs no more arenas, and each costs memory; what is freed goes back to the
// system soon, also when nobody calls any more. It is unmapped, or it would still count against
// RLIMIT_DATA and RLIMIT_AS (sql/sqlite/free_memory.h).
extern "C" const char* malloc_conf;
const char* malloc_conf =
    "narenas:2,dirty_decay_ms:500,muzzy_decay_ms:0,background_thread:true,max_background_threads:1,"
    "retain:false";

// conda-forge's jemalloc replaces free() but not aligned_alloc(), which Asio calls. Freeing the C
// library's memory with jemalloc would crash.
extern "C" void* aligned_alloc(size_t alignment, size_t size) noexcept {
  return ::memalign(alignment, size);
}
#endif

// What is in memory stays there: no core dumps, and no other process of this user may look into
// this one.
static void keep_memory_private() {
  const rlimit none{};
  (void)::setrlimit(RLIMIT_CORE, &none);
  (void)::prctl(PR_SET_DUMPABLE, 0);
}

int main(int argc, char** argv) {
  keep_memory_private();
  int exit_code = ptwop::app::kExitOther;
  const auto config = ptwop::app::read_config(argc, argv, exit_code);
  if (!config) return exit_code;
  if (config->check) {
    std::fputs(ptwop::app::describe(*config).c_str(), stdout);
    return ptwop::app::kExitStopped;
  }
  ::umask(0077);
  if (const auto ended = ptwop::app::run_command(*config)) return *ended;
  return ptwop::app::serve(*config);
}
