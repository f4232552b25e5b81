// What ptwopd does with a data folder on the terminal, and ends.
#pragma once
#include "app/config.h"

namespace ptwop::app {

/// Runs --restore, --repair, --set-passphrase, --remove-passphrase or --export-identity, and prints
/// the outcome. Returns the exit code, or nothing if `config` has none of these.
std::optional<int> run_command(const Config& config);

}  // namespace ptwop::app
