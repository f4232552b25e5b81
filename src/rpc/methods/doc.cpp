#include "types/doc.h"

#include <ranges>

#include "access/identity.h"
#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "ipld/dag_json.h"
#include "ipld/json_pointer.h"
#include "rpc/methods/batch.h"
#include "rpc/methods/reads.h"
#include "rpc/reply.h"
#include "types/doc_conflicts.h"
#include "types/repeated_winners.h"

namespace ptwop::rpc {
namespace {

Error no_document(std::string_view id) {
  return fail(Code::not_found, "There is no document \"{}\".", shown(id));
}

/// `value` is the document, or a part of it.
Result<void> write_document(EntryWriter& w, const types::DocEntry& entry, BytesView value) {
  w.members("id", entry.id);
  PTWOP_CHECK(w.cbor("value", value));
  w.writer(entry.writer).members("time_ms", entry.time_ms, "version", entry.version);
  w.expiry(entry.expires_ms);
  return {};
}

Result<void> render_at(std::string_view path, std::string_view id, const ReadView& view,
                       EntryWriter& w) {
  PTWOP_TRY(const auto entry, types::doc_get(view.state, id, view.now_ms));
  if (!entry) return no_document(id);
  const auto value = ipld::at_pointer(entry->value, path);
  if (!value)
    return fail(Code::not_found, "The document \"{}\" has no {}.", shown(id), shown(path));
  return write_document(w, *entry, *value);
}

/// Writes `conflicts`, with at most a page of them.
Result<void> write_conflicts(EntryWriter& w, const types::DocConflicts& conflicts) {
  const size_t size_max = w.size() + limits::kPageBytesMax;
  w.key("conflicts").array();
  for (const types::DocConflict& conflict : conflicts.lost | std::views::take(limits::kPageMax)) {
    if (w.size() >= size_max) break;
    w.object().members("path", types::pointer_to(conflict.path));
    if (conflict.value.empty())
      w.members("deleted", true);
    else
      PTWOP_CHECK(w.cbor("value", conflict.value));
    w.writer(conflict.writer).members("time_ms", conflict.time_ms()).end_object();
  }
  w.end_array();
  return {};
}

/// Like render_at(), with the conflicts of the whole document. If that finds nothing, they go into
/// the error.
Result<void> render_with_conflicts(std::string_view path, std::string_view id, const ReadView& view,
                                   EntryWriter& w) {
  PTWOP_TRY(const bool has_expired, types::has_expired(view.state, id, view.now_ms));
  if (has_expired) return no_document(id);
  PTWOP_TRY(const auto conflicts, types::doc_conflicts(view.state, id));
  const auto rendered = render_at(path, id, view, w);
  if (rendered) return write_conflicts(w, conflicts);
  Error error = rendered.error();
  EntryWriter data(error.data);
  if (error.code == Code::not_found && !conflicts.lost.empty())
    PTWOP_CHECK(write_conflicts(data, conflicts));
  return error;
}

Result<void> render_conflicted(const Page& page, const ReadView& view, EntryWriter& w) {
  PTWOP_TRY(const auto found,
            types::conflicted_docs(view.state, page.prefix, page.after, page.limit));
  w.key("entries").array();
  for (const auto& [id, conflicts] : found) {
    PTWOP_TRY(const bool has_expired, types::has_expired(view.state, id, view.now_ms));
    if (has_expired) continue;
    w.object().members("id", id);
    PTWOP_CHECK(write_conflicts(w, conflicts));
    w.end_object();
  }
  const auto last = found.empty() ? page.after : found.back().first;
  PTWOP_TRY(const auto rest, types::conflicted_docs(view.state, page.prefix, last, 1));
  end_page(w, page, rest.empty() ? std::nullopt : last);
  return {};
}

Result<void> render_documents(const Page& page, const ReadView& view, EntryWriter& w) {
  PTWOP_TRY(const auto found, types::doc_list(view.state, page.prefix, page.after, page.limit,
                                              page.reverse, view.now_ms));
  const auto next = found.more ? std::optional(found.entries.back().id) : view.stopped();
  return write_page(w, page, found.entries, next, [](EntryWriter& to, const auto& entry) {
    return write_document(to, entry, entry.value);
  });
}

Result<uint64_t> version_of_doc(const types::StateReader& state, std::string_view id,
                                uint64_t now_ms) {
  PTWOP_TRY(const auto row, types::Document::row(state, id));
  return row && row->live(now_ms) ? row->version() : 0;
}

Result<void> write_doc_change(EntryWriter& w, const types::DocChange& change) {
  if (change.word == types::DocWord::del)
    w.members("deleted", true);
  else
    PTWOP_CHECK(w.cbor(change.word == types::DocWord::put ? "put" : "patch", change.value));
  w.writer(change.writer).members("time_ms", change.time_ms);
  return {};
}

Result<void> render_doc_history(const Page& page, const ReadView& view, EntryWriter& w) {
  PTWOP_TRY(const auto changes,
            types::doc_history(view.state, *view.source, page.prefix, page.after, page.limit));
  if (!changes) return no_document(page.prefix);
  const auto next = changes->more ? std::optional(changes->entries.back().place) : std::nullopt;
  return write_page(w, page, changes->entries, next, write_doc_change);
}

/// Encodes a document or patch as DAG-CBOR; it must be an object. `what` names it in error
/// messages. A size violation is recorded in `write.size` instead of being returned.
Result<Bytes> object_from(Write& write, std::string_view id, const json::Value& value,
                          std::string_view what) {
  if (!value.is(json::Kind::object))
    return fail(Code::invalid_params, "{} must be an object.", what);
  PTWOP_TRY(Bytes object, ipld::cbor_from_json(value));
  if (ipld::CborReader(object).peek() != ipld::CborKind::map)
    return fail(Code::invalid_params, "{} must be a plain object, not bytes or a link.", what);
  if (write.size.ok()) write.size = check_key_size(id);
  if (write.size.ok()) write.size = check_value_size(object);
  return object;
}

Result<void> append_put(Write& write, std::string_view id, const json::Value& value,
                        std::optional<uint64_t> expires_ms) {
  PTWOP_TRY(const Bytes object, object_from(write, id, value, "A document"));
  write.ops.push_back(types::doc_put_op(id, object, expires_ms, write.owner != nullptr));
  return {};
}

Result<void> append_patch(Write& write, std::string_view id, const json::Value& value) {
  PTWOP_TRY(const Bytes patch, object_from(write, id, value, "\"patch\""));
  if (write.size.ok() && !types::has_short_paths(patch))
    write.size = fail(Code::too_large,
                      "A field path in a patch must be at most 2 KiB. Use doc.put instead.");
  write.ops.push_back(types::doc_patch_op(id, patch));
  return {};
}

/// Records in `write.size` if its patches together exceed kPatchKeyBytesMax.
void check_patch_keys(Write& write) {
  if (!write.size.ok()) return;
  size_t bytes = 0;
  for (const Bytes& op : write.ops) {
    ipld::CborReader in(op);
    in.array();
    if (in.text() != "patch") continue;
    const std::string_view id = in.text();
    bytes += types::patch_key_bytes(id, in.item());
  }
  if (bytes > types::kPatchKeyBytesMax)
    write.size = fail(
        Code::too_large,
        "The paths of the patched fields, each with its document's ID, total {} bytes, and at most "
        "{} are allowed. Nothing was written. Use doc.put, or patch fewer fields at a time.",
        bytes, types::kPatchKeyBytesMax);
}

/// A patch applies only to the document that its writer saw, so it is lost if that one was deleted
/// and created again. During the first sync, this replica may not have seen that.
Result<void> await_data_for_patches(const Request& request, const Write& write) {
  const bool has_patch = std::ranges::any_of(write.ops, [](const Bytes& op) {
    ipld::CborReader in(op);
    in.array();
    return in.text() == "patch";
  });
  return has_patch ? await_data_for_write(request, types::doc_type()) : Result<void>();
}

/// Parses one element of doc.batch's `ops` and appends it to `write`.
Result<void> append_doc_op(Write& write, const Clock& clock, const json::Value& op) {
  PTWOP_TRY(const auto one, one_member(op, {"put", "patch", "del"}));
  if (one[0]) {
    PTWOP_TRY(const auto put,
              members(*one[0], {"id", "value", "ttl_ms", "if_version", "expires_ms"}));
    PTWOP_TRY(const auto id, op_key("id", put[0]));
    if (!put[1]) return fail(Code::invalid_params, "A \"put\" needs a \"value\".");
    PTWOP_TRY(const auto expires, expiry(clock, put[2], put[4]));
    PTWOP_CHECK(expect_version(write, id, optional_integer(put[3])));
    return append_put(write, id, *put[1], expires);
  }
  if (one[1]) {
    PTWOP_TRY(const auto patch, members(*one[1], {"id", "patch", "if_version"}));
    PTWOP_TRY(const auto id, op_key("id", patch[0]));
    if (!patch[1]) return fail(Code::invalid_params, "A \"patch\" needs a \"patch\".");
    PTWOP_CHECK(expect_version(write, id, optional_integer(patch[2])));
    return append_patch(write, id, *patch[1]);
  }
  PTWOP_TRY(const auto del, members(*one[2], {"id", "if_version"}));
  PTWOP_TRY(const auto id, op_key("id", del[0]));
  PTWOP_CHECK(expect_version(write, id, optional_integer(del[1])));
  if (write.size.ok()) write.size = check_key_size(id);
  write.ops.push_back(types::doc_del_op(id));
  return {};
}

/// Returns a write whose operations are rebuilt on the engine thread, against the documents' state
/// at the time of the write.
Result<Write> doc_write(const Request& request, std::optional<std::string_view> request_id) {
  PTWOP_TRY(Write write, new_write(request, types::doc_type(), request_id));
  write.admit = [&clock = *request.backend.clock](const types::StateReader& state,
                                                  std::vector<Bytes>& ops) -> Result<void> {
    const uint64_t now_ms = clock.wall_ms();
    PTWOP_TRY(ops, types::doc_ops_upon(state, ops, now_ms));
    return types::keep_repeated_winners(state, ops, now_ms);
  };
  return write;
}

template <class Params>
Result<void> submit_if_version(Request& request, Write write, const Params& params) {
  PTWOP_CHECK(expect_version(write, params.id, params.if_version));
  return submit_if(request, std::move(write), version_of_doc);
}

}  // namespace

Result<void> doc_put(Request& request, const DocPutParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_key(params.id, "id"));
  PTWOP_TRY(const auto expires, expiry(*request.backend.clock, params.ttl_ms));
  PTWOP_TRY(Write write, doc_write(request, params.request));
  if (params.held && !request.on_socket())
    return fail(Code::not_permitted,
                "An ephemeral (\"held\") document needs a connection to the unix socket. Use "
                "ptwopctl keep.");
  if (params.held) {
    // The holder needs read access to notice when the document is deleted.
    PTWOP_CHECK(readable_channel(request, types::doc_type()));
    write.owner = request.ended();
  }
  PTWOP_CHECK(append_put(write, params.id, params.value, expires));
  return submit_if_version(request, std::move(write), params);
}

Result<void> doc_patch(Request& request, const DocPatchParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_key(params.id, "id"));
  PTWOP_TRY(Write write, doc_write(request, params.request));
  PTWOP_CHECK(append_patch(write, params.id, params.patch));
  check_patch_keys(write);
  PTWOP_CHECK(await_data_for_patches(request, write));
  return submit_if_version(request, std::move(write), params);
}

Result<void> doc_del(Request& request, const DocDelParams& params) {
  const std::string_view id = params.id;
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_CHECK(check_key(id, "id"));
  Write write{std::string(params.channel), &types::doc_type(), {types::doc_del_op(id)}};
  write.size = check_key_size(id);
  write.admit = [&clock = *request.backend.clock, id = std::string(id)](
                    const types::StateReader& state, std::vector<Bytes>&) -> Result<void> {
    PTWOP_TRY(const auto row, types::Document::row(state, id));
    return row && row->live(clock.wall_ms()) ? Result<void>() : no_document(id);
  };
  PTWOP_CHECK(await_data_for_write(request, types::doc_type()));
  return submit_if_version(request, std::move(write), params);
}

Result<void> doc_batch(Request& request, const DocBatchParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_TRY(Write write, doc_write(request, params.request));
  PTWOP_CHECK(read_ops(request, params.ops, write, append_doc_op));
  check_patch_keys(write);
  PTWOP_CHECK(await_data_for_patches(request, write));
  return submit_if(request, std::move(write), version_of_doc);
}

Result<void> doc_get(Request& request, const DocGetParams& params) {
  const std::string_view id = params.id, path = params.path.value_or("");
  PTWOP_CHECK(check_key(id, "id"));
  if (!ipld::valid_pointer(path)) return no_pointer();
  if (params.conflicts && params.as_of)
    return fail(
        Code::invalid_params,
        "\"conflicts\" cannot be combined with \"as_of\". doc.history lists earlier changes.");
  PTWOP_TRY(const auto as_of, moment(request, params.as_of));
  const types::Type& type = types::doc_type();
  const bool is_plain = !params.conflicts && !as_of;
  PTWOP_TRY(const engine::ChannelRef channel,
            is_plain ? channel_to_look_up(request, type) : channel_to_read(request, type));
  PTWOP_CHECK(check_key_size(id));
  const auto render =
      std::bind_front(params.conflicts ? render_with_conflicts : render_at, std::string(path));
  if (is_plain) return read_point(request, channel, id, render);
  return read_with_history(request, channel, as_of, std::bind_front(render, std::string(id)));
}

Result<void> doc_list(Request& request, const DocListParams& params) {
  PTWOP_TRY(const auto as_of, moment(request, params.as_of));
  PTWOP_TRY(const Page page, page_to_read(request, types::doc_type(), params));
  const auto render = std::bind_front(render_documents, page);
  if (as_of) return read_with_history(request, page.channel, as_of, render);
  return read_scan(request, page.channel, render);
}

Result<void> doc_conflicts(Request& request, const DocConflictsParams& params) {
  PTWOP_TRY(const Page page, page_to_read(request, types::doc_type(), params));
  return read_with_history(request, page.channel, {}, std::bind_front(render_conflicted, page));
}

Result<void> doc_resolve(Request& request, const DocResolveParams& params) {
  PTWOP_CHECK(check_key(params.id, "id"));
  PTWOP_CHECK(check_key_size(params.id));
  if (!ipld::valid_pointer(params.path.value_or(""))) return no_pointer();
  PTWOP_TRY(Write write, doc_write(request, params.request));
  PTWOP_CHECK(channel_to_read(request, types::doc_type()));
  write.admit = [rebase = std::move(write.admit), &clock = *request.backend.clock,
                 id = std::string(params.id), path = std::optional<std::string>(params.path),
                 writer = std::optional<std::string>(params.writer), restore = params.restore](
                    const types::StateReader& state, std::vector<Bytes>& ops) -> Result<void> {
    PTWOP_TRY(types::DocConflicts chosen, types::doc_conflicts(state, id));
    PTWOP_TRY(const bool has_expired, types::has_expired(state, id, clock.wall_ms()));
    std::erase_if(chosen.lost, [&](const types::DocConflict& one) {
      return (path && types::pointer_to(one.path) != *path) ||
             (writer && access::did_from(one.writer) != *writer);
    });
    if (chosen.lost.empty() || has_expired)
      return fail(Code::not_found,
                  "The document \"{}\" has no such conflict, so nothing was written. doc.conflicts "
                  "lists them.",
                  shown(id));
    PTWOP_TRY(ops, types::resolving_ops(state, id, chosen, restore));
    return rebase(state, ops);
  };
  return submit_if_version(request, std::move(write), params);
}

Result<void> doc_history(Request& request, const DocHistoryParams& params) {
  PTWOP_CHECK(check_key(params.id, "id"));
  PTWOP_TRY(const Page page, page_to_read(request, types::doc_type(), {params, params.id}));
  PTWOP_CHECK(check_key_size(page.prefix));
  return read_with_history(request, page.channel, {}, std::bind_front(render_doc_history, page));
}

}  // namespace ptwop::rpc
