#include "sql/sqlite/time_zones.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <filesystem>
#include <map>
#include <string>

namespace ptwop::sql {

Result<cctz::time_zone> find_time_zone(std::string_view name) {
  if (name == "UTC") return cctz::utc_time_zone();
  thread_local std::map<std::string, cctz::time_zone, std::less<>> loaded;
  if (const auto found = loaded.find(name); found != loaded.end()) return found->second;

  // The capital letter excludes "localtime", a link that would reveal this machine's zone.
  static const RE2 kZoneName(R"([A-Z][\w+-]{0,31}(/[\w+-]{1,32}){0,2})");
  // The Python client recognizes the start of these messages.
  if (!RE2::FullMatch({name.data(), name.size()}, kZoneName))
    return fail(Code::invalid_params, "no such time zone: use a name such as Europe/Paris");
  const std::string path = fmt::format("/usr/share/zoneinfo/{}", name);
  cctz::time_zone zone;
  std::error_code ignored;
  // cctz never frees a name that it was given, even if there is no such file.
  if (!std::filesystem::is_regular_file(path, ignored) || !cctz::load_time_zone(path, &zone))
    return fail(Code::invalid_params,
                fmt::format("no such time zone: {}. Check the name, or update tzdata on the "
                            "daemon's machine",
                            name));
  loaded.emplace(name, zone);
  return zone;
}

}  // namespace ptwop::sql
