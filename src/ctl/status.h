// `ptwopctl status`: one screen.
#pragma once
#include <string>
#include <vector>

#include "base/json_value.h"
#include "ctl/connection.h"

namespace ptwop::ctl {

/// What the daemon says of itself and its channels. Parts that it did not answer are null.
struct Overview {
  json::Value ready, info, stats, health;
  std::vector<json::Value> channels;  ///< channel.info of each, at most `kChannelsShown`.
  size_t channels_left = 0;           ///< Those beyond.
  bool is_listed = true;              ///< False if channel.list has failed.
};
inline constexpr size_t kChannelsShown = 1000;

/// Returns null if the daemon responds with an error. Fails if it cannot be used at all.
Result<json::Value> result_or_null(Connection& connection, std::string_view method,
                                   const json::Value& params = json::object_value());
/// The error says that the daemon cannot be talked to. An answer that is an error leaves its part
/// null. `all_lists` is passed to channel.info.
Result<Overview> read_overview(Connection& connection, bool all_lists);
std::string status_text(const Overview& overview, int64_t now_ms, size_t columns);
std::string status_json(const Overview& overview);
/// Warns on standard error if the overview does not cover all channels.
void warn_if_channels_left(const Overview& overview);

int64_t unix_now_ms();

}  // namespace ptwop::ctl
