#include "sql/remote/remote_cursor.h"

#include "base/json_text.h"
#include "engine/engine.h"
#include "ipld/dag_cbor.h"

namespace ptwop::sqldb {
namespace {

constexpr uint64_t kCloseCursorMs = 5'000;

Bytes page_request(const std::string& cursor, size_t rows) {
  return ipld::CborWriter().array(3).text(kPageRequest).text(cursor).unsigned_integer(rows).take();
}

}  // namespace

Result<bool> RemoteCursor::append_page(const sql::Bounds& bounds, std::string& out) {
  RemotePartitions remote = remote_;
  remote.until_ms = bounds.until_ms;
  remote.late = [&bounds, &clock = remote.forwarding->ports().clock] {
    return clock.mono_ms() >= bounds.until_ms || bounds.ending();
  };
  PTWOP_TRY(const auto response,
            remote.wait(remote.send(partition_, page_request(cursor_, bounds.rows), holder_)));
  if (!response)
    return fail(Code::not_found,
                "This cursor is lost, because the daemon that ran its query no longer serves the "
                "partition or is unreachable. Run the query again.");
  ipld::CborReader in(response->bytes);
  std::string page(in.text());
  if (!in.ok() || !is_json_object(page)) return malformed_response();
  cursor_ = Cursors::remove_from(page);
  const bool more = !cursor_.empty();
  if (json::member_text(page, "more") != (more ? "true" : "false")) return malformed_response();
  out.append(page, 1, page.size() - 2);
  return more;
}

/// If the request is lost, the holder's cursor expires.
void RemoteCursor::close() {
  const engine::ForwardRequest request{.partition = partition_,
                                       .bytes = page_request(cursor_, 0),
                                       .timeout_ms = kCloseCursorMs,
                                       .only = holder_};
  remote_.forwarding->ports().submit([channel = remote_.channel, request](engine::Engine& engine) {
    engine.forward(channel->address, request, [](const auto&) {});
  });
}

}  // namespace ptwop::sqldb
