// The kv.* methods, for `kv` and `owned` channels. Writes are `kv` operations in both: the engine
// signs them in an `owned` channel.
#include "types/kv.h"

#include <algorithm>
#include <ranges>

#include "base/json_lazy.h"
#include "base/limits.h"
#include "ipld/dag_json.h"
#include "rpc/methods/batch.h"
#include "rpc/methods/reads.h"
#include "rpc/reply.h"
#include "types/keys.h"
#include "types/owned.h"
#include "types/owned_paths.h"

namespace ptwop::rpc {
namespace {

using types::KvFormat;

/// Returns the format of `kv` unless the request's channel is `owned`. A missing channel or another
/// type is reported later, in the usual order of errors.
const KvFormat& format_of(const Request& request) {
  const engine::ChannelRef channel = request.backend.directory->find(request.channel());
  return channel && channel->type.load() == &types::owned_type() ? types::owned_format()
                                                                 : types::kv_format();
}

VersionAt version_in(const KvFormat& format) {
  return [&format](const types::StateReader& state, std::string_view key,
                   uint64_t now_ms) -> Result<uint64_t> {
    PTWOP_TRY(const auto entry, types::kv_get(state, key, format));
    return entry && entry->live(now_ms) ? entry->version() : 0;
  };
}

/// Writes the result of kv.get.
Result<void> write_value(EntryWriter& w, const types::KvEntry& entry) {
  PTWOP_CHECK(w.cbor("value", entry.value));
  w.writer(entry.writer).members("time_ms", entry.time_ms(), "version", entry.version());
  w.expiry(entry.expires_ms);
  return {};
}

/// Writes a deletion, or a put with its value under `name`.
Result<void> write_put_or_del(std::string_view name, EntryWriter& w, const types::KvEntry& entry) {
  if (entry.deleted)
    w.members("deleted", true);
  else
    PTWOP_CHECK(w.cbor(name, entry.value));
  w.writer(entry.writer).members("time_ms", entry.time_ms());
  return {};
}

/// Writes `siblings`: the entries after the first that have not expired.
Result<void> write_siblings(EntryWriter& w, const std::vector<types::KvEntry>& entries,
                            uint64_t now_ms) {
  w.key("siblings").array();
  for (const types::KvEntry& entry : entries | std::views::drop(1)) {
    if (!entry.deleted && !entry.live(now_ms)) continue;
    w.object();
    PTWOP_CHECK(write_put_or_del("value", w, entry));
    w.end_object();
  }
  w.end_array();
  return {};
}

Result<void> render_value(const KvFormat& format, std::string_view key, const ReadView& view,
                          EntryWriter& w) {
  PTWOP_TRY(const auto entry, types::kv_get(view.state, key, format));
  if (!entry || !entry->live(view.now_ms)) return no_key(key);
  return write_value(w, *entry);
}

Result<void> render_siblings(const KvFormat& format, std::string_view key, const ReadView& view,
                             EntryWriter& w) {
  PTWOP_TRY(const auto entries, format.siblings(view.state, *view.source, key));
  if (!entries.empty() && entries.front().live(view.now_ms)) {
    PTWOP_CHECK(write_value(w, entries.front()));
    return write_siblings(w, entries, view.now_ms);
  }
  Error error = no_key(key);
  EntryWriter data(error.data);
  if (entries.size() > 1) PTWOP_CHECK(write_siblings(data, entries, view.now_ms));
  return error;
}

Result<void> write_listed(const KvFormat& format, const ReadView& view, bool details,
                          EntryWriter& w, const std::pair<std::string, types::KvEntry>& listed) {
  const auto& [key, entry] = listed;
  w.members("key", key);
  PTWOP_CHECK(w.cbor("value", entry.value));
  w.expiry(entry.expires_ms);
  if (!details) return {};
  w.writer(entry.writer).members("time_ms", entry.time_ms(), "version", entry.version());
  PTWOP_TRY(const auto all, format.siblings(view.state, *view.source, key));
  const bool conflict = std::ranges::any_of(all, [&](const types::KvEntry& one) {
    return one.id != all.front().id && (one.deleted || one.live(view.now_ms));
  });
  w.members("conflict", conflict);
  return {};
}

Result<void> render_page(const KvFormat& format, const Page& page, bool details,
                         const ReadView& view, EntryWriter& w) {
  PTWOP_TRY(const auto found, types::kv_list(view.state, page.prefix, page.after, page.limit,
                                             page.reverse, view.now_ms, format));
  const auto next = found.more ? std::optional(found.entries.back().first) : view.stopped();
  return write_page(w, page, found.entries, next,
                    std::bind_front(write_listed, std::cref(format), view, details));
}

Result<void> render_path_page(const types::PathRange& range, const Page& page, bool details,
                              const ReadView& view, EntryWriter& w) {
  const KvFormat& format = types::owned_format();
  PTWOP_TRY(auto listed,
            types::keys_by_path(view.state, range, page.after, page.limit, view.now_ms));
  types::KvPage found;
  size_t bytes = 0;
  for (const std::string& key : listed.keys) {
    PTWOP_TRY(auto entry, types::kv_get(view.state, key, format));
    if (!entry) return types::corrupt_state("owned");
    bytes += entry->value.size();
    if (types::page_full(found.entries.size(), page.limit, bytes)) {
      listed.next = found.entries.back().first;
      break;
    }
    found.entries.emplace_back(key, std::move(*entry));
  }
  return write_page(w, page, found.entries, listed.next,
                    std::bind_front(write_listed, std::cref(format), view, details));
}

Result<void> render_key_history(const KvFormat& format, const Page& page, const ReadView& view,
                                EntryWriter& w) {
  PTWOP_TRY(const auto history,
            format.history(view.state, *view.source, page.prefix, page.after, page.limit));
  if (!history) return no_key(page.prefix);
  return write_page(w, page, history->entries, history->next,
                    std::bind_front(write_put_or_del, "put"));
}

Result<void> list_by_path(Request& request, const KvListParams& params, std::string_view path) {
  if (params.as_of)
    return fail(Code::invalid_params,
                R"(The path index has no history. Give "path" or "as_of", not both.)");
  const types::Type& type = format_of(request).type;
  const std::string_view prefix = params.prefix.value_or("");
  // Ties the cursor to both. No key contains this byte.
  const std::string scope = std::string(prefix).append("\xff").append(path);
  PageParams paging(params);
  paging.prefix = scope;
  PTWOP_TRY(const Page page, page_to_read(request, type, paging));
  PTWOP_TRY(const auto range, types::PathRange::of(type, path, prefix, params.reverse));
  return read_with_history(request, page.channel, {},
                           std::bind_front(render_path_page, range, page, params.details));
}

Result<void> render_many(const KvFormat& format, const std::vector<std::string>& keys,
                         const ReadView& view, EntryWriter& w) {
  w.key("entries").array();
  size_t next = 0;
  for (size_t bytes = 0; next < keys.size() && bytes <= limits::kPageBytesMax; ++next) {
    PTWOP_TRY(const auto entry, types::kv_get(view.state, keys[next], format));
    if (!entry || !entry->live(view.now_ms)) continue;
    bytes += entry->value.size();
    w.object().members("key", keys[next]);
    PTWOP_CHECK(w.cbor("value", entry->value));
    w.members("version", entry->version());
    w.expiry(entry->expires_ms);
    w.end_object();
  }
  w.end_array().members("next", next < keys.size() ? std::optional(next) : std::nullopt);
  return {};
}

/// One element of `ops`, appended to the write.
Result<void> append_op(Write& write, const Clock& clock, const json::Value& op) {
  PTWOP_TRY(const auto either, one_member(op, {"put", "del"}));
  if (either[1]) {
    PTWOP_TRY(const auto del, members(*either[1], {"key", "if_version"}));
    PTWOP_TRY(const auto key, op_key("key", del[0]));
    PTWOP_CHECK(expect_version(write, key, optional_integer(del[1])));
    if (write.size.ok()) write.size = check_key_size(key);
    write.ops.push_back(types::kv_del_op(key));
  } else {
    PTWOP_TRY(const auto put,
              members(*either[0], {"key", "value", "ttl_ms", "if_version", "expires_ms"}));
    PTWOP_TRY(const auto key, op_key("key", put[0]));
    PTWOP_CHECK(expect_version(write, key, optional_integer(put[3])));
    if (!put[1]) return fail(Code::invalid_params, "A \"put\" needs a \"value\".");
    PTWOP_TRY(const Bytes value, ipld::cbor_from_json(*put[1]));
    PTWOP_TRY(const auto expires, expiry(clock, put[2], put[4]));
    if (write.size.ok()) write.size = check_key_size(key);
    if (write.size.ok()) write.size = check_value_size(value);
    write.ops.push_back(types::kv_put_op(key, value, expires));
  }
  return {};
}

/// Gives the put the expiry that the key has when the engine runs the write.
engine::Admit with_current_expiry(const KvFormat& format, const Clock& clock, std::string key,
                                  Bytes value) {
  return [&format, &clock, key = std::move(key), value = std::move(value)](
             const types::StateReader& state, std::vector<Bytes>& ops) -> Result<void> {
    PTWOP_TRY(const auto entry, types::kv_get(state, key, format));
    if (entry && entry->live(clock.wall_ms()) && entry->expires_ms)
      ops = {types::kv_put_op(key, value, entry->expires_ms)};
    return {};
  };
}

/// The operations that delete the first keys with a prefix.
struct Deletions {
  std::vector<Bytes> ops;
  bool more = false;
};

Result<Deletions> deletions_for(const KvFormat& format, const types::StateReader& state,
                                std::string_view prefix, size_t limit, uint64_t now_ms) {
  // Leaves room in the batch for the signatures of an `owned` channel.
  constexpr size_t kKeyBytesPerWrite = limits::kBatchBytesMax / 2;
  PTWOP_TRY(const auto page, types::kv_list(state, prefix, std::nullopt, limit,
                                            /*reverse=*/false, now_ms, format));
  Deletions out;
  size_t bytes = 0;
  for (const auto& [key, entry] : page.entries) {
    bytes += key.size();
    if (bytes > kKeyBytesPerWrite) break;
    out.ops.push_back(types::kv_del_op(key));
  }
  out.more = page.more || out.ops.size() < page.entries.size();
  return out;
}

/// Replaces the type's own check, which decodes the operation only to refuse the deletion of a
/// missing key.
Result<void> admit_always(const types::StateReader&, std::vector<Bytes>&) { return {}; }

}  // namespace

Result<void> kv_put(Request& request, const KvPutParams& params) {
  const std::string_view channel = params.channel, key = params.key;
  PTWOP_CHECK(check_channel(channel));
  PTWOP_CHECK(check_key(key));
  PTWOP_TRY(const Bytes value, ipld::cbor_from_json(params.value));
  PTWOP_TRY(const auto expires, expiry(*request.backend.clock, params.ttl_ms));
  const KvFormat& format = format_of(request);
  PTWOP_TRY(Write write, new_write(request, format.type, params.request));
  write.size = check_key_size(key);
  if (write.size.ok()) write.size = check_value_size(value);
  if (write.size.ok()) write.ops.push_back(types::kv_put_op(key, value, expires));
  PTWOP_CHECK(expect_version(write, key, params.if_version));
  write.admit = admit_always;
  if (params.keep_ttl) {
    if (expires)
      return fail(Code::invalid_params,
                  R"(Give "ttl_ms" or "keep_ttl", not both: nothing was written.)");
    PTWOP_CHECK(channel_to_read(request, format.type));  // the expiry has to be readable
    write.admit = with_current_expiry(format, *request.backend.clock, std::string(key), value);
  }
  return submit_if(request, std::move(write), version_in(format));
}

Result<void> kv_get(Request& request, const KvGetParams& params) {
  const std::string_view key = params.key;
  PTWOP_CHECK(check_key(key));
  PTWOP_TRY(const auto as_of, moment(request, params.as_of));
  const KvFormat& format = format_of(request);
  const bool is_plain = !params.siblings && !as_of;
  PTWOP_TRY(const engine::ChannelRef channel, is_plain ? channel_to_look_up(request, format.type)
                                                       : channel_to_read(request, format.type));
  PTWOP_CHECK(check_key_size(key));
  const auto render =
      std::bind_front(params.siblings ? render_siblings : render_value, std::cref(format));
  if (is_plain) return read_point(request, channel, key, render);
  return read_with_history(request, channel, as_of, std::bind_front(render, std::string(key)));
}

Result<void> kv_get_many(Request& request, const KvGetManyParams& params) {
  const Error invalid =
      fail(Code::invalid_params, "\"keys\" must be a list of 1 to {} non-empty strings.",
           limits::kPageMax);
  std::vector<std::string> keys;
  for (const json::Value& key : json::Items(params.keys)) {
    if (!key.is(json::Kind::string) || key.text.empty() || keys.size() == limits::kPageMax)
      return invalid;
    keys.push_back(key.text);
  }
  if (keys.empty()) return invalid;
  const KvFormat& format = format_of(request);
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, format.type));
  for (const std::string& key : keys) PTWOP_CHECK(check_key_size(key));
  return read_with_history(request, channel, {},
                           std::bind_front(render_many, std::cref(format), std::move(keys)));
}

Result<void> kv_expire(Request& request, const KvExpireParams& params) {
  const std::string_view key = params.key;
  PTWOP_CHECK(check_key(key));
  const Clock& clock = *request.backend.clock;
  PTWOP_TRY(const auto expires, expiry(clock, params.ttl_ms));
  const KvFormat& format = format_of(request);
  Write write{std::string(params.channel), &format.type, {}, {}, check_key_size(key), {}};
  PTWOP_CHECK(expect_version(write, key, params.if_version));
  PTWOP_CHECK(channel_to_read(request, format.type));
  write.admit = [&format, &clock, expires, key = std::string(key)](
                    const types::StateReader& state, std::vector<Bytes>& ops) -> Result<void> {
    PTWOP_TRY(const auto entry, types::kv_get(state, key, format));
    if (!entry || !entry->live(clock.wall_ms())) return no_key(key);
    ops = {types::kv_put_op(key, entry->value, expires)};
    return {};
  };
  return submit_if(request, std::move(write), version_in(format));
}

// The scan runs on the reader's thread, so that it cannot delay other writes.
Result<void> kv_del_prefix(Request& request, const KvDelPrefixParams& params) {
  PTWOP_CHECK(check_range("limit", params.limit, 1, limits::kPageMax));
  const KvFormat& format = format_of(request);
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, format.type));
  request.reader()([later = request.later(), &backend = request.backend, &format, channel,
                    prefix = std::string(params.prefix),
                    limit = static_cast<size_t>(params.limit)] {
    const uint64_t now_ms = backend.clock->wall_ms();
    auto found = deletions_for(format, engine::LatestState(*backend.store, *channel, now_ms),
                               prefix, limit, now_ms);
    if (!found) return later.fail(found.error());
    if (found->ops.empty()) return later.result(R"({"deleted":0,"more":false})");
    auto done =
        later.done<engine::Written>([deleted = uint64_t{found->ops.size()}, more = found->more](
                                        json::Writer& w, const engine::Written& written) {
          w.key("deleted").number(deleted).key("more").boolean(more).key("at").string(written.at);
        });
    backend.submit([&format, channel, ops = std::move(found->ops),
                    done = std::move(done)](engine::Engine& engine) mutable {
      engine.write(channel->address, format.type, std::move(ops), "", std::move(done),
                   admit_always);
    });
  });
  return {};
}

Result<void> kv_del(Request& request, const KvDelParams& params) {
  const std::string_view channel = params.channel, key = params.key;
  PTWOP_CHECK(check_channel(channel));
  PTWOP_CHECK(check_key(key));
  const KvFormat& format = format_of(request);
  Write write{std::string(channel), &format.type, {}, {}, check_key_size(key), {}};
  if (write.size.ok()) write.ops.push_back(types::kv_del_op(key));
  // An expired put is no key any more; only the caller has a clock, so the type would let it pass.
  write.admit = [&format, clock = request.backend.clock, key = std::string(key)](
                    const types::StateReader& state, std::vector<Bytes>&) -> Result<void> {
    PTWOP_TRY(const auto entry, types::kv_get(state, key, format));
    return entry && entry->live(clock->wall_ms()) ? Result<void>() : no_key(key);
  };
  PTWOP_CHECK(expect_version(write, key, params.if_version));
  PTWOP_CHECK(await_data_for_write(request, format.type));
  return submit_if(request, std::move(write), version_in(format));
}

Result<void> kv_batch(Request& request, const KvBatchParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  const KvFormat& format = format_of(request);
  PTWOP_TRY(Write write, new_write(request, format.type, params.request));
  PTWOP_CHECK(read_ops(request, params.ops, write, append_op));
  write.admit = admit_always;
  return submit_if(request, std::move(write), version_in(format));
}

Result<void> kv_history(Request& request, const KvHistoryParams& params) {
  PTWOP_CHECK(check_key(params.key));
  const KvFormat& format = format_of(request);
  PTWOP_TRY(const Page page, page_to_read(request, format.type, {params, params.key}));
  PTWOP_CHECK(check_key_size(page.prefix));
  return read_with_history(request, page.channel, {},
                           std::bind_front(render_key_history, std::cref(format), page));
}

Result<void> kv_list(Request& request, const KvListParams& params) {
  if (params.path) return list_by_path(request, params, *params.path);
  PTWOP_TRY(const auto as_of, moment(request, params.as_of));
  const KvFormat& format = format_of(request);
  PTWOP_TRY(const Page page, page_to_read(request, format.type, params));
  const auto render = std::bind_front(render_page, std::cref(format), page, params.details);
  if (params.details || as_of) return read_with_history(request, page.channel, as_of, render);
  return read_scan(request, page.channel, render);
}

}  // namespace ptwop::rpc
