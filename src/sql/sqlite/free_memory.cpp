#include "sql/sqlite/free_memory.h"

#include <sys/resource.h>

#include <algorithm>
#include <fstream>
#include <optional>
#include <sstream>

/// Null unless the program allocates with jemalloc.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, size_t*, void*, size_t);

namespace ptwop::sql {
namespace {

constexpr uint64_t kMemoryReserveBytes = 48 << 20;

std::string kernel_file(const std::string& path) {
  std::ostringstream text;
  text << '\n' << std::ifstream(path).rdbuf();
  return text.str();
}

/// Returns the number that follows `name` at the start of a line.
std::optional<uint64_t> kernel_figure(const std::string& text, const std::string& name = {}) {
  const size_t at = text.find('\n' + name);
  uint64_t figure = 0;
  if (at == std::string::npos || !(std::istringstream(text.substr(at + 1 + name.size())) >> figure))
    return std::nullopt;
  return figure;
}

uint64_t left_of_limit(uint64_t limit, uint64_t used) { return limit - std::min(limit, used); }

uint64_t left_in_machine(const std::string& root) {
  const std::string info = kernel_file(root + "/proc/meminfo");
  const auto kib = kernel_figure(info, "MemAvailable:");
  return kib ? (*kib + kernel_figure(info, "SwapFree:").value_or(0)) << 10 : UINT64_MAX;
}

uint64_t left_in_process(const std::string& root) {
  uint64_t left = UINT64_MAX;
  for (const auto& [resource, field] : {std::pair(RLIMIT_DATA, "VmData:"), {RLIMIT_AS, "VmSize:"}})
    if (rlimit limit{}; ::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) {
      const auto kib = kernel_figure(kernel_file(root + "/proc/self/status"), field);
      left = std::min(left, left_of_limit(limit.rlim_cur, kib.value_or(0) << 10));
    }
  return left;
}

/// The names that differ between the two versions of cgroups.
struct CgroupNames {
  const char *controller, *mount, *limit, *anonymous, *shared;
};

// The kernel reclaims a cgroup's cached files before it kills a process, so they count as free.
uint64_t left_in_cgroups(const std::string& root, const CgroupNames& names) {
  constexpr uint64_t kUnlimited = uint64_t{1} << 62;  // Version 1 shows a number for "max".
  const std::string groups = kernel_file(root + "/proc/self/cgroup");
  const std::string_view controller = names.controller;
  const size_t at = groups.find(controller);
  if (at == std::string::npos) return UINT64_MAX;
  const size_t from = at + controller.size();
  uint64_t left = UINT64_MAX;
  for (std::string path = groups.substr(from, groups.find('\n', from) - from);;
       path.erase(path.rfind('/'))) {
    const std::string folder = (root + names.mount).append(path);
    if (const auto limit = kernel_figure(kernel_file(folder + names.limit));
        limit && *limit < kUnlimited) {
      const std::string stat = kernel_file(folder + "/memory.stat");
      left =
          std::min(left, left_of_limit(*limit, kernel_figure(stat, names.anonymous).value_or(0) +
                                                   kernel_figure(stat, names.shared).value_or(0)));
    }
    if (path.size() <= 1 || path.front() != '/') return left;
  }
}

}  // namespace

uint64_t free_memory(const std::string& root) {
  return std::min(
      {left_in_machine(root), left_in_process(root),
       left_in_cgroups(root, {"\n0::", "/sys/fs/cgroup", "/memory.max", "anon ", "shmem "}),
       left_in_cgroups(root, {":memory:", "/sys/fs/cgroup/memory", "/memory.limit_in_bytes",
                              "total_rss ", "total_shmem "})});
}

Result<void> check_free_memory(uint64_t bytes) {
  const uint64_t needed = bytes + kMemoryReserveBytes;
  if (free_memory() >= needed) return {};
  // jemalloc keeps freed memory for a while. 4096 stands for all arenas.
  if (mallctl) mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
  const uint64_t left = free_memory();
  if (left >= needed) return {};
  return fail(Code::too_large,
              "The transaction does not fit into memory, so it was rolled back. It needs at least "
              "{} MiB more, and the daemon has {} MiB left. Change fewer rows at a time, or give "
              "the daemon more memory.",
              (needed >> 20) + 1, left >> 20);
}

}  // namespace ptwop::sql
