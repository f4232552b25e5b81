// Documents that exist only while somebody holds them: what the engine asks of them (Holding).
#pragma once
#include "types/type.h"

namespace ptwop::types {

const EphemeralRules& doc_ephemeral_rules();

/// The row of the index that says that this one holds the document.
Bytes doc_held_key(const list::PublicKey& holder, std::string_view id);

}  // namespace ptwop::types
