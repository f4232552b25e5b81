// Finds the cause in the error text of swarm/connect, which lists one result per address.
#pragma once
#include <optional>

#include "engine/common/connectivity.h"

namespace ptwop::kubo {

/// `addresses` are those that were dialled, best first. There is at least one. Returns nothing if
/// our Kubo did not try the address that decides.
std::optional<engine::DialFailure> read_dial_failure(std::string_view error,
                                                     const std::vector<std::string>& addresses);

}  // namespace ptwop::kubo
