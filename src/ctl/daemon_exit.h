// Waits for a daemon to exit, so that the next command finds its data folder free.
#pragma once
#include "ctl/connection.h"

namespace ptwop::ctl {

/// Whether this response announces that the daemon exits, as that of system.stop does.
bool announces_exit(const Answer& answer);

/// Call after such a response. Returns kDone once the daemon has exited, or reports a timeout and
/// returns kUnreachable. Never connects again, because that could start a socket-activated daemon.
///
/// The daemon keeps the connection open until it exits.
int wait_for_exit(Connection& connection);

}  // namespace ptwop::ctl
