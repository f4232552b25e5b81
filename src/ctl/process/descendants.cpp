#include "ctl/process/descendants.h"

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>

namespace ptwop::ctl {
namespace {

/// Returns all visible processes, by the id of their parent.
std::map<pid_t, std::vector<Descendant>> processes_by_parent() {
  std::map<pid_t, std::vector<Descendant>> children;
  std::error_code error;
  if (std::filesystem::read_symlink("/proc/self", error) != std::to_string(::getpid())) return {};
  for (std::filesystem::directory_iterator entry("/proc", error), end; !error && entry != end;
       entry.increment(error)) {
    Descendant process;
    if (!(std::istringstream(entry->path().filename().string()) >> process.id)) continue;
    // The format is "ID (NAME) STATE PARENT GROUP …", where NAME may contain any character.
    std::ifstream file(entry->path() / "stat");
    std::string stat;
    std::getline(file, stat, '\0');
    std::istringstream fields(stat.substr(stat.rfind(')') + 1));
    char state = 0;
    pid_t parent = 0;
    if (fields >> state >> parent >> process.group) children[parent].push_back(process);
  }
  return children;
}

}  // namespace

std::vector<Descendant> descendants() {
  auto children = processes_by_parent();
  std::vector<Descendant> found = std::move(children[::getpid()]);
  for (size_t i = 0; i < found.size(); ++i)
    if (const auto next = children.extract(found[i].id))
      found.insert(found.end(), next.mapped().begin(), next.mapped().end());
  return found;
}

}  // namespace ptwop::ctl
