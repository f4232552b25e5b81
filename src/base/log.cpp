#include "base/log.h"

#include <fmt/chrono.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <iterator>

#include "base/bytes.h"
#include "base/json.h"

namespace ptwop::log {
namespace {

constexpr std::string_view kNames[] = {"debug", "info", "warn", "error"};

std::atomic<Level> threshold{Level::info};

void append_time(std::string& line) {
  using namespace std::chrono;
  const auto now = system_clock::now();
  const auto ms = duration_cast<milliseconds>(now.time_since_epoch()).count() % 1000;
  fmt::format_to(std::back_inserter(line), "{:%FT%T}.{:03}Z",
                 fmt::gmtime(system_clock::to_time_t(now)), ms);
}

bool is_control(char c) { return static_cast<unsigned char>(c) < ' ' || c == 0x7f; }

bool plain(std::string_view text) {
  const auto needs_quotes = [](char c) {
    return is_control(c) || c == ' ' || c == '"' || c == '\\';
  };
  return !text.empty() && valid_utf8(text) && std::ranges::none_of(text, needs_quotes);
}

}  // namespace

std::optional<Level> level_from(std::string_view name) {
  for (size_t i = 0; i < std::size(kNames); ++i)
    if (kNames[i] == name) return static_cast<Level>(i);
  return std::nullopt;
}

void set_level(Level level) { threshold = level; }
bool enabled(Level level) { return level >= threshold.load(std::memory_order_relaxed); }

void write(Level level, std::string_view where, std::string_view message,
           std::initializer_list<Field> fields) {
  std::string line;
  append_time(line);
  fmt::format_to(std::back_inserter(line), " {} {}: ", kNames[static_cast<size_t>(level)], where);
  // What a stranger sent must not forge a second line or drive a terminal.
  for (const char c : message) line += is_control(c) ? ' ' : c;
  for (const Field& field : fields) {
    line += ' ';
    line += field.name;
    line += '=';
    if (plain(field.value))
      line += field.value;
    else
      json::append_string(line, field.value);
  }
  line += '\n';
  // One call, so that lines of several threads do not mix; a log that cannot be written is nobody's
  // error.
  [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), line.size());
}

}  // namespace ptwop::log
