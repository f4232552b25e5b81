#include "app/open_files.h"

#include <sys/resource.h>

#include "base/log.h"

namespace ptwop::app {

OpenFiles raise_open_files() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return {1024};
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  if (::setrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur = before;
  const OpenFiles files{static_cast<size_t>(limit.rlim_cur)};
  if (files.clients() < rpc::kConnectionsMax)
    log::warn("app", "the open file limit is low (ulimit -n, LimitNOFILE); accepting fewer clients",
              {{"files", files.all}, {"clients", files.clients()}});
  return files;
}

}  // namespace ptwop::app
