#include "app/restore_access.h"

#include <fmt/format.h>
#include <unistd.h>

#include <iostream>

#include "base/json_value.h"
#include "rpc/access_tokens.h"
#include "rpc/openings.h"

namespace ptwop::app {
namespace {

/// Returns a line for each entry of a file that holds a JSON array.
std::string list_entries(std::string_view file, const std::optional<Bytes>& text,
                         std::string (*describe)(const json::Value& stored)) {
  if (!text) return "";
  const auto stored = json::parse(*text);
  if (!stored) return fmt::format("  the file {}, which is not valid JSON\n", file);
  std::string lines;
  for (const json::Value& entry : stored->items) lines += "  " + describe(entry) + '\n';
  return lines;
}

}  // namespace

std::string AccessChoice::report() const {
  if (listing.empty()) return "The backup has no HTTP access tokens or open channels.\n";
  return (keeps ? "These access tokens and open channels are in effect again:\n"
                : "These were dropped. Use ptwopctl token add and ptwopctl gateway open for those "
                  "that you need:\n") +
         listing;
}

Result<AccessChoice> choose_access(const store::BackupAccess& access, std::string_view given) {
  const std::string listing =
      list_entries(store::kHttpTokens, access.tokens, rpc::describe_stored_token) +
      list_entries(store::kOpenChannels, access.open_channels, rpc::describe_stored_opening);
  if (listing.empty() || !given.empty()) return AccessChoice{listing, given != "drop"};
  std::string finding = fmt::format(
      "The backup has these HTTP access tokens and open channels (gateways). Some may have been "
      "removed or closed since it was made:\n{}",
      listing);
  if (::isatty(STDIN_FILENO) == 1 && ::isatty(STDERR_FILENO) == 1) {
    fmt::print(stderr, "{}Keep them all, or drop them all? (keep/drop)\n", finding);
    std::string answer;
    std::getline(std::cin, answer);
    if (answer == "keep" || answer == "drop") return AccessChoice{listing, answer == "keep"};
    finding = "The answer was neither keep nor drop. ";
  }
  return fail(Code::invalid_params,
              "{}Nothing was restored. Add --access keep to put them into effect again, or "
              "--access drop to restore the data without them.",
              finding);
}

}  // namespace ptwop::app
