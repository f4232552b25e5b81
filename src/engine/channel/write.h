// A local write on its way to its channel.
#pragma once
#include "engine/engine.h"

namespace ptwop::engine {

struct Write {
  const types::CrdtType& type;
  std::vector<Bytes> ops;  ///< All of them go into one node.
  std::string request;     ///< Exactly-once id, or empty.
  Done<Written> done;
  Engine::Admit admit;
  ClosedFlag keeper;             ///< Null: none.
  std::optional<int64_t> value;  ///< See Engine::write.
};

}  // namespace ptwop::engine
