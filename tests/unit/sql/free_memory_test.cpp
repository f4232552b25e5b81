#include "sql/sqlite/free_memory.h"

#include <doctest/doctest.h>

#include "support/temp_folder.h"

using namespace ptwop;

TEST_CASE("the free memory is the least that the machine and any enclosing cgroup have left") {
  const test::TempFolder root;
  const auto write = [&root](const std::string& name, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root.path + name).parent_path());
    root.file(name, text);
  };
  write("/proc/meminfo", "MemTotal: 900 kB\nMemAvailable:     90 kB\nSwapFree:  10 kB\n");
  CHECK(sql::free_memory(root.path) == 102'400);

  write("/proc/self/cgroup", "4:memory:/old\n0::/slice/service\n");
  write("/sys/fs/cgroup/slice/service/memory.max", "max\n");
  write("/sys/fs/cgroup/memory/old/memory.limit_in_bytes", "9223372036854771712\n");
  CHECK(sql::free_memory(root.path) == 102'400);

  write("/sys/fs/cgroup/slice/memory.max", "50000\n");
  write("/sys/fs/cgroup/slice/memory.stat", "anon 8000\nfile 40000\nshmem 2000\nanon_thp 1\n");
  CHECK(sql::free_memory(root.path) == 40'000);

  write("/sys/fs/cgroup/memory.max", "30000\n");  // In a container, that is the own cgroup.
  CHECK(sql::free_memory(root.path) == 30'000);

  write("/sys/fs/cgroup/memory/old/memory.limit_in_bytes", "20000\n");
  write("/sys/fs/cgroup/memory/old/memory.stat", "rss 1\ntotal_rss 25000\n");
  CHECK(sql::free_memory(root.path) == 0);
}
