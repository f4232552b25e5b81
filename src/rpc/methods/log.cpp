#include "types/log.h"

#include "base/limits.h"
#include "ipld/dag_json.h"
#include "ipld/text_encoder.h"
#include "rpc/methods/batch.h"
#include "rpc/methods/reads.h"
#include "rpc/reply.h"

namespace ptwop::rpc {
namespace {

Result<void> write_log_entry(EntryWriter& w, const types::LogEntry& entry) {
  w.members("id", types::log_id(entry.id));
  PTWOP_CHECK(w.cbor("value", entry.value));
  w.writer(entry.writer).members("time_ms", entry.time_ms());
  return {};
}

Result<void> render_log_entry(std::string_view id, const ReadView& view, EntryWriter& w) {
  // Ids are opaque: one that is none names no entry.
  const auto place = types::log_id_from(id);
  if (!place) return fail(Code::not_found, "There is no entry \"{}\".", shown(id));
  PTWOP_TRY(const auto entry, types::log_get(view.state, *place));
  return write_log_entry(w, entry);
}

Result<void> append_log_op(Write& write, const Clock&, const json::Value& op) {
  PTWOP_TRY(const auto verb, one_member(op, {"add"}));
  PTWOP_TRY(const auto add, members(*verb[0], {"value"}));
  if (!add[0]) return fail(Code::invalid_params, "An \"add\" needs a \"value\".");
  PTWOP_TRY(const Bytes value, ipld::cbor_from_json(*add[0]));
  if (write.size.ok()) write.size = check_value_size(value);
  write.ops.push_back(types::log_add_op(value));
  return {};
}

/// Encodes the values of a batch straight from its text, which is several times faster than
/// read_additions. Returns nothing unless all operations are valid and plainly written, and the
/// batch is within the limits: read_additions then handles it, and words the errors.
std::vector<Bytes> plain_log_values(const json::Value& ops) {
  const size_t op_overhead = types::log_add_op({}).size();
  std::vector<Bytes> values;
  size_t bytes = 0;
  ipld::TextEncoder encoder;
  json::Scanner in(ops.text);
  const auto opens = [&](std::string_view name) {
    return in.take('{') && in.peek() == '"' && in.value() == name && in.take(':');
  };
  if (!ops.is(json::Kind::array) || !in.take('[')) return {};
  while (in.more()) {
    if (!opens(R"("add")") || !opens(R"("value")")) return {};
    const auto value = encoder.encode(in);
    if (!value || !check_value_size(*value) || !in.take('}') || !in.take('}')) return {};
    bytes += op_overhead + value->size();
    if (bytes > limits::kBatchBytesMax) return {};
    values.emplace_back(*value);
  }
  return values;
}

Result<Write> read_log_batch(const Request& request, const LogBatchParams& params) {
  const std::vector<Bytes> values = plain_log_values(params.ops);
  if (values.empty())
    return read_additions(request, params.ops, params.request, types::log_type(), append_log_op);
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_request_id(params.request));
  Write write{std::string(params.channel), &types::log_type()};
  write.time_ms = static_cast<int64_t>(request.backend.clock->wall_ms());
  if (params.request) {
    write.request = *params.request;
    write.fingerprint = request.fingerprint_of_log_batch(values);
  }
  write.ops.reserve(values.size());
  for (const Bytes& value : values) write.ops.push_back(types::log_add_op(value));
  return write;
}

}  // namespace

Result<void> log_add(Request& request, const LogAddParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_TRY(const Bytes value, ipld::cbor_from_json(params.value));
  PTWOP_TRY(Write write, new_write(request, types::log_type(), params.request));
  write.size = check_value_size(value);
  if (write.size.ok()) write.ops.push_back(types::log_add_op(value));
  return submit_write(request, std::move(write));
}

Result<void> log_batch(Request& request, const LogBatchParams& params) {
  PTWOP_TRY(Write write, read_log_batch(request, params));
  return submit_write(request, std::move(write));
}

Result<void> log_del(Request& request, const LogDelParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_TRY(const Bytes op, types::log_del_op(params.id));
  PTWOP_CHECK(await_data_for_write(request, types::log_type()));
  return submit_write(request, {std::string(params.channel), &types::log_type(), {op}});
}

Result<void> log_get(Request& request, const LogGetParams& params) {
  const std::string_view id = params.id;
  if (id.empty()) return fail(Code::invalid_params, "An entry's \"id\" must not be empty.");
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_look_up(request, types::log_type()));
  return read_point(request, channel, id, render_log_entry);
}

Result<void> log_list(Request& request, const LogListParams& params) {
  PTWOP_TRY(const auto since, time_bound(request, params.since));
  PTWOP_TRY(const auto until, time_bound(request, params.until));
  PTWOP_TRY(const Page page, page_to_read(request, types::log_type(), params));
  std::optional<types::OpId> after;
  if (page.after) {
    after = types::log_id_from(*page.after);
    if (!after)
      return fail(Code::invalid_params, "\"after\" must be the \"next\" of an earlier page.");
  }
  const auto render = [=](const ReadView& view, EntryWriter& w) -> Result<void> {
    PTWOP_TRY(const auto found, types::log_list(view.state, after, page.limit, page.reverse,
                                                since.value_or(0), until.value_or(UINT64_MAX)));
    const auto next =
        found.more ? std::optional(types::log_id(found.entries.back().id)) : std::nullopt;
    return write_page(w, page, found.entries, next, write_log_entry);
  };
  return read_scan(request, page.channel, render);
}

}  // namespace ptwop::rpc
