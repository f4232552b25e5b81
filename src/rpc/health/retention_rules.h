// The advice of the retention rules that channel.purge repeats.
#pragma once
#include <string>
#include <string_view>

namespace ptwop::rpc::health {

/// Returns what `doctor` advises for lists that stay for this reason (engine/common/retained.h), or
/// an empty string.
std::string stay_remedy(std::string_view why, std::string_view channel);

}  // namespace ptwop::rpc::health
