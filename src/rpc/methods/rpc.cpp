#include "rpc/method_params.h"
#include "rpc/schema.h"

namespace ptwop::rpc {

Result<void> rpc_discover(Request& request, const RpcDiscoverParams&) {
  request.result() += openrpc_document();
  return {};
}

}  // namespace ptwop::rpc
