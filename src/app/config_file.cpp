#include "app/config_file.h"

#include <fmt/format.h>

#include <toml++/toml.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>

#include "base/settings.h"

namespace ptwop::app {
namespace {

constexpr size_t kBytesMax = 1 << 20;

Result<std::string> content(const std::string& path) {
  errno = 0;
  std::ifstream file(path, std::ios::binary);
  std::string text(kBytesMax + 1, '\0');
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!file.is_open() || file.bad())
    return fail(Code::not_found, "the configuration file {} cannot be read: {}", path,
                errno ? std::strerror(errno) : "input error");
  text.resize(static_cast<size_t>(file.gcount()));
  if (text.size() > kBytesMax)
    return fail(Code::invalid_params,
                "the configuration file {} is larger than 1 MiB: check the path", path);
  return text;
}

/// Returns the setting's values as strings, or an empty vector if its TOML type does not fit
/// `form`.
std::vector<std::string> values_of(const toml::node& node, Setting::Form form) {
  std::vector<std::string> out;
  if (const auto* text = node.as_string()) {
    out.push_back(text->get());
  } else if (const auto* number = node.as_integer(); number && form == Setting::number) {
    out.push_back(std::to_string(number->get()));
  } else if (const auto* is = node.as_boolean(); is && form == Setting::boolean) {
    out.emplace_back(is->get() ? "true" : "false");
  } else if (const auto* array = node.as_array(); array && form == Setting::texts) {
    for (const toml::node& item : *array) {
      if (!item.is_string()) return {};
      out.push_back(item.as_string()->get());
    }
  }
  return out;
}

}  // namespace

Error wrong_line(const std::string& path, uint32_t line, std::string_view why) {
  return fail(Code::invalid_params, "invalid configuration file: {}, line {}: {}", path, line, why);
}

Result<std::map<std::string, FileSetting>> read_config_file(const std::string& path) {
  PTWOP_TRY(const std::string text, content(path));
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
    return wrong_line(path, 1, "the file is UTF-16 (it has a byte-order mark): save it as UTF-8");
  toml::table table;
  try {
    table = toml::parse(text);
  } catch (const toml::parse_error& error) {
    return wrong_line(path, error.source().begin.line,
                      fmt::format("{} (expected TOML lines of the form NAME = VALUE, with strings "
                                  "in quotes, such as: log-level = \"info\")",
                                  error.description()));
  }
  std::map<std::string, FileSetting> settings;
  for (const auto& [key, node] : table) {
    const uint32_t line = key.source().begin.line;
    const auto* const known =
        std::ranges::find(kSettings, std::string_view(key.str()), &Setting::name);
    if (known == kSettings.end() || !known->is_in_file()) {
      std::string names;
      for (const Setting& one : kSettings)
        if (one.is_in_file()) names += fmt::format("{}{}", names.empty() ? "" : ", ", one.name);
      return wrong_line(
          path, line,
          fmt::format("unknown setting {}; valid settings: {}", toml_string(key.str()), names));
    }
    FileSetting setting{values_of(node, known->form), line};
    const auto* const array = node.as_array();
    if (setting.values.empty() && !(array && array->empty() && known->form == Setting::texts))
      return wrong_line(path, line,
                        fmt::format("invalid value for {}; example: {} = {}", known->name,
                                    known->name, known->example));
    settings.emplace(known->name, std::move(setting));
  }
  return settings;
}

std::string toml_string(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f)
      out += fmt::format("\\u{:04x}", c);
    else
      out += c;
  }
  return out + '"';
}

}  // namespace ptwop::app
