// Decides which operations on documents compaction may drop or reduce. README.md states the rules.
#pragma once
#include "types/type.h"

namespace ptwop::types {

/// Implements CrdtType::make_judge for `doc` channels.
std::unique_ptr<Judge> make_doc_judge(const StateReader& state, const NodeSource& source,
                                      const RetentionWindow& window);

}  // namespace ptwop::types
