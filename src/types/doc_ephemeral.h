// The engine's interface to ephemeral documents, which exist only while they have a holder.
#pragma once
#include "types/type.h"

namespace ptwop::types {

const EphemeralRules& doc_ephemeral_rules();

/// Returns the index key which records that `holder` holds document `id`.
inline Bytes doc_held_key(const list::PublicKey& holder, std::string_view id) {
  return Bytes("h").append(holder.view()).append(id);
}

}  // namespace ptwop::types
