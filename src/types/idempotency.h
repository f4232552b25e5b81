// What all channel types share about idempotency keys.
#pragma once
#include "base/error.h"

namespace ptwop::types {

/// The error for a write whose idempotency key belongs to another write.
inline Error key_reused() {
  return {Code::invalid_params,
          "This idempotency key (\"request\") was already used for a different request, so nothing "
          "was written. Give each write its own key, and repeat a key only to retry that write."};
}

}  // namespace ptwop::types
