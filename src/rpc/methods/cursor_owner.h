// Identifies the client that may continue a cursor.
#pragma once
#include "rpc/request.h"
#include "sql/common/task.h"

namespace ptwop::rpc {

inline sqldb::CursorOwner cursor_owner(const Request& request) {
  using Kind = sqldb::CursorOwner::Kind;
  const std::string& token = request.token().name;
  return {token.empty() ? Kind::socket : Kind::token, token};
}

}  // namespace ptwop::rpc
