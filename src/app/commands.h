// What ptwopd does with a data folder on the terminal, and ends.
#pragma once
#include "app/config.h"

namespace ptwop::app {

/// Puts the data folder's private key under another passphrase or into clear, and says so, or what
/// is wrong. Returns the exit code.
int change_passphrase(const Config& config);

/// Writes the data folder's private key to the file `config.export_identity`, under a passphrase of
/// its own, and says so, or what is wrong. Returns the exit code.
int export_identity(const Config& config);

/// Makes the data folder from the backup `config.restore` and says so, or what is wrong. Returns
/// the exit code.
int restore(const Config& config);

/// --repair
int repair(const Config& config);

}  // namespace ptwop::app
