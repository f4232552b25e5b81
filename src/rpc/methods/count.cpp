#include "types/count.h"

#include "rpc/methods/batch.h"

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
  return read_point(request, channel, key,
                    [](const types::StateReader& state, std::string_view wanted,
                       std::string& out) -> Result<void> {
                      PTWOP_TRY(const auto count, types::count_get(state, wanted));
                      json::Writer w(out);
                      w.object().key("value").number(count.value);
                      if (count.saturated) w.key("saturated").boolean(true);
                      w.end_object();
                      return {};
                    });
}

Result<void> count_list(Request& request, const CountListParams& params) {
  PTWOP_TRY(const Page page, page_to_read(request, types::count_type(), params));
  read_scan(
      request, page.channel,
      [page](const types::StateReader& state, std::string& out) -> Result<void> {
        PTWOP_TRY(const auto found, types::count_list(state, page.prefix, page.after, page.limit));
        json::Writer w(out);
        w.object().key("entries").array();
        for (const auto& [key, count] : found.entries)
          w.object().key("key").string(key).key("value").number(count.value).end_object();
        end_page(out, page, found.more ? std::optional(found.entries.back().first) : std::nullopt);
        return {};
      });
  return {};
}

}  // namespace ptwop::rpc
