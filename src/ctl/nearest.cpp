#include "ctl/nearest.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kLongestWord = 64;

// Verbs that other tools use for the same action. In each row, ptwopctl's own verbs come first.
using Synonyms = std::array<std::string_view, 8>;
constexpr std::array kSynonyms = {
    Synonyms{"put", "add", "set", "write", "store", "save", "update", "insert"},
    Synonyms{"add", "append", "push", "put", "incr", "increment", "inc"},
    Synonyms{"del", "leave", "delete", "remove", "rm", "unset", "drop", "erase"},
    Synonyms{"get", "info", "show", "read", "cat", "fetch", "view", "status"},
    Synonyms{"list", "members", "ls", "all", "keys", "entries", "dump"},
    Synonyms{"create", "new", "make", "init", "add", "open"},
    Synonyms{"leave", "exit", "quit", "forget"},
    Synonyms{"revoke", "kick", "ban", "deny"},
    Synonyms{"grant", "allow", "share", "permit"},
    Synonyms{"stop", "shutdown", "quit", "halt"}};

/// Edit distance. Inserting, deleting or replacing a letter, or swapping two adjacent letters,
/// costs 1.
size_t distance(std::string_view a, std::string_view b) {
  std::vector<size_t> before, above(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j) above[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    std::vector<size_t> row(b.size() + 1, i);
    for (size_t j = 1; j <= b.size(); ++j) {
      const bool same = a[i - 1] == b[j - 1];
      row[j] = std::min({above[j] + 1, row[j - 1] + 1, above[j - 1] + (same ? 0 : 1)});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
        row[j] = std::min(row[j], before[j - 2] + 1);
    }
    before = std::exchange(above, std::move(row));
  }
  return above.back();
}

}  // namespace

std::string_view nearest(std::string_view word, std::span<const std::string_view> candidates) {
  std::string_view best;
  size_t best_distance = 3;
  if (word.size() <= kLongestWord)
    for (const std::string_view candidate : candidates)
      if (const size_t d = distance(word, candidate); d < best_distance && d < candidate.size()) {
        best = candidate;
        best_distance = d;
      }
  return best;
}

std::string_view nearest_verb(std::string_view word, std::span<const std::string_view> verbs) {
  for (const Synonyms& row : kSynonyms)
    if (!word.empty() && std::ranges::find(row, word) != row.end())
      for (const std::string_view synonym : row)
        if (std::ranges::find(verbs, synonym) != verbs.end()) return synonym;
  return nearest(word, verbs);
}

std::string_view command_meant(std::string_view word) {
  constexpr std::array<std::string_view, 10> kCommands = {
      "kv put",       "kv get",         "kv del",       "channel list", "channel create",
      "channel join", "channel invite", "system ready", "system info",  "--version"};
  if (word == "set") word = "put";
  if (word == "ping") word = "ready";
  for (const std::string_view command : kCommands)
    if (command.substr(command.find_last_of(" -") + 1) == word) return command;
  return "";
}

bool may_mean(std::string_view word, std::string_view name) {
  if (word.size() > kLongestWord) return false;
  std::string plain = lower(std::string(word));
  std::ranges::replace(plain, '-', '_');
  if (plain == name || plain + "_ms" == name) return true;
  constexpr size_t kShort = 2, kLong = 6;  // letters
  return name.size() > kShort && distance(plain, name) <= (name.size() < kLong ? 1 : 2);
}

}  // namespace ptwop::ctl
