#include "sql/sqlite/json_patch.h"

#include <sqlite3.h>

#include <map>
#include <vector>

#include "sql/sqlite/watchdog.h"

namespace ptwop::sql {
namespace {

/// Returns the offset of the `:`, `,` or `}` that follows the key or value at `at`.
size_t end_of_json(std::string_view text, size_t at) {
  for (int depth = 0;; ++at) {
    const char c = text[at];
    if (depth == 0 && (c == ':' || c == ',' || c == '}')) return at;
    if (c == '{' || c == '[') ++depth;
    if (c == '}' || c == ']') --depth;
    if (c != '"') continue;
    for (++at; text[at] != '"'; ++at)
      if (text[at] == '\\') ++at;
  }
}

struct JsonMembers {
  std::vector<std::string_view> keys;  ///< In their order, with quotes.
  std::map<std::string_view, std::string_view> values;
};

/// A value that is not an object has no members. Returns nullopt if keys may be equal.
std::optional<JsonMembers> members_of(std::string_view json) {
  // SQLite 3.40 compares keys as they are written. Later versions may resolve escapes first.
  const bool resolves_escapes = sqlite3_libversion_number() >= 3'041'000;
  JsonMembers out;
  for (size_t at = 1; json.starts_with('{') && at + 1 < json.size();) {
    const size_t colon = end_of_json(json, at), end = end_of_json(json, colon + 1);
    const std::string_view key = out.keys.emplace_back(json.substr(at, colon - at));
    if (!out.values.emplace(key, json.substr(colon + 1, end - colon - 1)).second ||
        (resolves_escapes && key.find('\\') != key.npos))
      return std::nullopt;
    at = end + 1;
  }
  return out;
}

bool append_patched(std::string& out, std::string_view target, std::string_view patch) {
  if (!patch.starts_with('{')) {
    out += patch;
    return true;
  }
  if (Watch::interrupted()) return false;
  auto members = members_of(target);
  const auto changes = members_of(patch);
  if (!members || !changes) return false;
  for (const std::string_view key : changes->keys)
    if (members->values.emplace(key, "").second) members->keys.push_back(key);
  out += '{';
  const size_t first = out.size();
  for (const std::string_view key : members->keys) {
    const auto change = changes->values.find(key);
    const bool changed = change != changes->values.end();
    if (changed && change->second == "null") continue;
    out.append(out.size() > first ? "," : "").append(key).append(":");
    if (!changed)
      out += members->values[key];
    else if (!append_patched(out, members->values[key], change->second))
      return false;
  }
  out += '}';
  return true;
}

}  // namespace

std::optional<std::string> patch_json(std::string_view target, std::string_view patch) {
  std::string out;
  return append_patched(out, target, patch) ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace ptwop::sql
