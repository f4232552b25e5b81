// Creates, drops and lists the path indexes of `doc` and `log` channels.

#include "ipld/json_pointer.h"
#include "rpc/methods/channels.h"
#include "types/doc.h"
#include "types/log.h"

namespace ptwop::rpc {
namespace {

constexpr int64_t kIndexWaitMsMax = 600'000;
/// Longer than any index build, and small enough to be added to a time.
constexpr uint64_t kUntilBuiltMs = UINT64_MAX / 2;

void render_indexes(json::Writer& w, const engine::IndexStatus& status) {
  w.members("paths", status.ready);
  if (status.building.empty()) return;
  w.key("building").object_of("paths", status.building, "done", status.done, "total", status.total);
}

template <class Params>
Result<void> change_index(Request& request, const types::Type& type, const Params& params) {
  const std::string path(params.path.value_or(""));
  if (!ipld::valid_pointer(path)) return no_pointer();
  if (params.drop && path.empty()) return fail(Code::invalid_params, "\"drop\" needs a \"path\".");
  if (params.wait_ms) PTWOP_CHECK(check_range("wait_ms", *params.wait_ms, 0, kIndexWaitMsMax));
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, type));
  const engine::IndexRequest change{
      path, params.drop, params.wait_ms ? static_cast<uint64_t>(*params.wait_ms) : kUntilBuiltMs};
  request.backend.submit(
      [later = request.later(), address = channel->address, change](engine::Engine& engine) {
        engine.index(address, change, later.done<engine::IndexStatus>(render_indexes),
                     [later] { return later.left(); });
      });
  return {};
}

}  // namespace

Result<void> doc_index(Request& request, const DocIndexParams& params) {
  return change_index(request, types::doc_type(), params);
}

Result<void> log_index(Request& request, const LogIndexParams& params) {
  return change_index(request, types::log_type(), params);
}

}  // namespace ptwop::rpc
