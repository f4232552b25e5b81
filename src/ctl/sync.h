// The flag --sync.
#pragma once
#include <string_view>

#include "ctl/connection.h"

namespace ptwop::ctl {

/// Waits until the peer that --sync names has the write `token`. Reports a failure on standard
/// error. Returns the exit code.
int wait_for_peer(const Options& options, Connection& connection, const json::Value& channel,
                  std::string_view token);

}  // namespace ptwop::ctl
