#include "types/count.h"

#include "rpc/methods/batch.h"
#include "rpc/methods/reads.h"

namespace ptwop::rpc {
namespace {

Result<void> append_count_op(Write& write, const Clock&, const json::Value& op) {
  PTWOP_TRY(const auto verb, one_member(op, {"add"}));
  PTWOP_TRY(const auto add, members(*verb[0], {"key", "by"}));
  PTWOP_TRY(const auto key, op_key("key", add[0]));
  if (!add[1] || !add[1]->is(json::Kind::integer))
    return fail(Code::invalid_params, "An \"add\" needs \"by\", a 64-bit integer.");
  if (write.size.ok()) write.size = check_key_size(key);
  write.ops.push_back(types::count_add_op(key, add[1]->integer));
  return {};
}

Result<void> render_count(std::string_view key, const ReadView& view, EntryWriter& w) {
  PTWOP_TRY(const auto count, types::count_get(view.state, key));
  w.members("value", count.value);
  if (count.saturated) w.members("saturated", true);
  return {};
}

Result<void> render_counts(const Page& page, const ReadView& view, EntryWriter& w) {
  PTWOP_TRY(const auto found, types::count_list(view.state, page.prefix, page.after, page.limit));
  w.key("entries").array();
  for (const auto& [key, count] : found.entries) w.object_of("key", key, "value", count.value);
  end_page(w, page, found.more ? std::optional(found.entries.back().first) : std::nullopt);
  return {};
}

}  // namespace

Result<void> count_add(Request& request, const CountAddParams& params) {
  const std::string_view channel = params.channel, key = params.key;
  PTWOP_CHECK(check_channel(channel));
  PTWOP_CHECK(check_key(key));
  PTWOP_TRY(Write write, new_write(request, types::count_type(), params.request));
  write.size = check_key_size(key);
  if (write.size.ok()) write.ops.push_back(types::count_add_op(key, params.by));
  return submit_write(request, std::move(write));
}

Result<void> count_batch(Request& request, const CountBatchParams& params) {
  PTWOP_TRY(Write write, read_additions(request, params.ops, params.request, types::count_type(),
                                        append_count_op));
  write.admit = types::count_check_overflow;
  return submit_write(request, std::move(write));
}

Result<void> count_get(Request& request, const CountGetParams& params) {
  const std::string_view key = params.key;
  PTWOP_CHECK(check_key(key));
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::count_type()));
  PTWOP_CHECK(check_key_size(key));
  return read_point(request, channel, key, render_count);
}

Result<void> count_list(Request& request, const CountListParams& params) {
  PTWOP_TRY(const Page page, page_to_read(request, types::count_type(), params));
  return read_scan(request, page.channel, std::bind_front(render_counts, page));
}

}  // namespace ptwop::rpc
