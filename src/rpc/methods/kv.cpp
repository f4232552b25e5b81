// The kv.* methods, for `kv` and `owned` channels. Writes are `kv` operations in both: the engine
// signs them in an `owned` channel.
#include "types/kv.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/json_lazy.h"
#include "base/limits.h"
#include "ipld/dag_json.h"
#include "rpc/methods/batch.h"
#include "rpc/methods/past.h"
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

/// Appends `"writer":…,"time_ms":…`.
void append_origin(std::string& out, const types::KvEntry& entry) {
  out += R"("writer":)";
  append_writer(out, entry.writer);
  out += R"(,"time_ms":)";
  out += std::to_string(entry.time_ms());
}

void append_version(std::string& out, const types::KvEntry& entry) {
  out += R"(,"version":)";
  out += std::to_string(entry.version());
}

/// Appends `"value":…,"writer":…,"time_ms":…`.
Result<void> append_entry(std::string& out, const types::KvEntry& entry) {
  out += R"("value":)";
  PTWOP_CHECK(ipld::append_json_from_cbor(out, entry.value));
  out += ',';
  append_origin(out, entry);
  return {};
}

/// Appends the result of kv.get without its closing brace.
Result<void> begin_value(std::string& out, const types::KvEntry& entry) {
  PTWOP_CHECK(append_entry(out += '{', entry));
  append_version(out, entry);
  append_expiry(out, entry.expires_ms);
  return {};
}

/// Appends `"siblings":[…]`: those after the first that have not expired.
Result<void> append_siblings(std::string& out, const std::vector<types::KvEntry>& entries,
                             uint64_t now_ms) {
  out += R"("siblings":[)";
  bool first = true;
  for (size_t i = 1; i < entries.size(); ++i) {
    const types::KvEntry& entry = entries[i];
    if (!entry.deleted && !entry.live(now_ms)) continue;
    out += std::exchange(first, false) ? "{" : ",{";
    if (entry.deleted) {
      out += R"("deleted":true,)";
      append_origin(out, entry);
    } else {
      PTWOP_CHECK(append_entry(out, entry));
    }
    out += '}';
  }
  out += ']';
  return {};
}

Result<void> render_value(const KvFormat& format, const ReadView& view, std::string_view key,
                          std::string& out) {
  PTWOP_TRY(const auto entry, types::kv_get(view.state, key, format));
  if (!entry || !entry->live(view.now_ms)) return no_key(key);
  PTWOP_CHECK(begin_value(out, *entry));
  out += '}';
  return {};
}

Result<void> render_siblings(const KvFormat& format, const ReadView& view, std::string_view key,
                             std::string& out) {
  PTWOP_TRY(const auto entries, format.siblings(view.state, *view.source, key));
  const uint64_t now_ms = view.now_ms;
  if (!entries.empty() && entries.front().live(now_ms)) {
    PTWOP_CHECK(begin_value(out, entries.front()));
    out += ',';
    PTWOP_CHECK(append_siblings(out, entries, now_ms));
    out += '}';
    return {};
  }
  Error error = no_key(key);
  if (entries.size() > 1) PTWOP_CHECK(append_siblings(error.data, entries, now_ms));
  return error;
}

Result<void> render_entries(const KvFormat& format, const ReadView& view,
                            const types::KvPage& found, bool details, std::string& out) {
  out += R"({"entries":[)";
  for (const auto& [key, entry] : found.entries) {
    if (out.back() == '}') out += ',';
    json::Writer(out).object().key("key").string(key).key("value");
    PTWOP_CHECK(ipld::append_json_from_cbor(out, entry.value));
    append_expiry(out, entry.expires_ms);
    if (details) {
      out += ',';
      append_origin(out, entry);
      append_version(out, entry);
      PTWOP_TRY(const auto all, format.siblings(view.state, *view.source, key));
      const bool conflict = std::ranges::any_of(all, [&](const types::KvEntry& one) {
        return one.id != all.front().id && (one.deleted || one.live(view.now_ms));
      });
      out += conflict ? R"(,"conflict":true)" : R"(,"conflict":false)";
    }
    out += '}';
  }
  return {};
}

Result<void> render_page(const KvFormat& format, const ReadView& view, const Page& page,
                         bool details, std::string& out) {
  PTWOP_TRY(const auto found, types::kv_list(view.state, page.prefix, page.after, page.limit,
                                             page.reverse, view.now_ms, format));
  const auto next = found.more ? std::optional(found.entries.back().first) : view.stopped();
  PTWOP_CHECK(render_entries(format, view, found, details, out));
  end_page(out, page, next);
  return {};
}

Result<void> render_path_page(const types::PathRange& range, const ReadView& view, const Page& page,
                              bool details, std::string& out) {
  PTWOP_TRY(auto listed,
            types::keys_by_path(view.state, range, page.after, page.limit, view.now_ms));
  types::KvPage found;
  size_t bytes = 0;
  for (const std::string& key : listed.keys) {
    PTWOP_TRY(auto entry, types::kv_get(view.state, key, types::owned_format()));
    if (!entry) return types::corrupt_state("owned");
    bytes += entry->value.size();
    if (types::page_full(found.entries.size(), page.limit, bytes)) {
      listed.next = found.entries.back().first;
      break;
    }
    found.entries.emplace_back(key, std::move(*entry));
  }
  PTWOP_CHECK(render_entries(types::owned_format(), view, found, details, out));
  end_page(out, page, listed.next);
  return {};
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
  read_with_history(
      request, page.channel, {},
      [range, page, details = params.details](const ReadView& view, std::string& out) {
        return render_path_page(range, view, page, details, out);
      });
  return {};
}

Result<void> render_many(const KvFormat& format, const ReadView& view,
                         const std::vector<std::string>& keys, std::string& out) {
  out += R"({"entries":[)";
  size_t next = 0;
  for (size_t bytes = 0; next < keys.size() && bytes <= limits::kPageBytesMax; ++next) {
    PTWOP_TRY(const auto entry, types::kv_get(view.state, keys[next], format));
    if (!entry || !entry->live(view.now_ms)) continue;
    bytes += entry->value.size();
    if (out.back() == '}') out += ',';
    json::Writer(out).object().key("key").string(keys[next]).key("value");
    PTWOP_CHECK(ipld::append_json_from_cbor(out, entry->value));
    append_version(out, *entry);
    append_expiry(out, entry->expires_ms);
    out += '}';
  }
  out += next < keys.size() ? fmt::format(R"(],"next":{}}})", next) : R"(],"next":null})";
  return {};
}

/// One element of `ops`, appended to the write.
Result<void> append_op(Write& write, const Clock& clock, const json::Value& op) {
  PTWOP_TRY(const auto either, one_member(op, {"put", "del"}));
  Result<void> size;
  if (either[1]) {
    PTWOP_TRY(const auto del, members(*either[1], {"key", "if_version"}));
    PTWOP_TRY(const auto key, op_key("key", del[0]));
    PTWOP_CHECK(expect_version(write, key, del[1]));
    size = check_key_size(key);
    write.ops.push_back(types::kv_del_op(key));
  } else {
    PTWOP_TRY(const auto put,
              members(*either[0], {"key", "value", "ttl_ms", "if_version", "expires_ms"}));
    PTWOP_TRY(const auto key, op_key("key", put[0]));
    PTWOP_CHECK(expect_version(write, key, put[3]));
    if (!put[1]) return fail(Code::invalid_params, "A \"put\" needs a \"value\".");
    PTWOP_TRY(const Bytes value, ipld::cbor_from_json(*put[1]));
    PTWOP_TRY(const auto expires, expiry(clock, put[2], put[4]));
    size = check_key_size(key);
    if (size.ok()) size = check_value_size(value);
    write.ops.push_back(types::kv_put_op(key, value, expires));
  }
  if (write.size.ok()) write.size = size;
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
                                std::string_view prefix, uint64_t now_ms) {
  // Leaves room in the batch for the signatures of an `owned` channel.
  constexpr size_t kKeyBytesPerWrite = limits::kBatchBytesMax / 2;
  PTWOP_TRY(const auto page, types::kv_list(state, prefix, std::nullopt, limits::kPageMax,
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
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, format.type));
  PTWOP_CHECK(check_key_size(key));
  if (const bool siblings = params.siblings; siblings || as_of) {
    read_with_history(
        request, channel, as_of,
        [&format, siblings, wanted = std::string(key)](const ReadView& view, std::string& out) {
          return siblings ? render_siblings(format, view, wanted, out)
                          : render_value(format, view, wanted, out);
        });
    return {};
  }
  return read_point(
      request, channel, key,
      [&format, clock = request.backend.clock](const types::StateReader& state,
                                               std::string_view wanted, std::string& out) {
        return render_value(format, {state, clock->wall_ms()}, wanted, out);
      });
}

Result<void> kv_get_many(Request& request, const KvGetManyParams& params) {
  const Error invalid =
      fail(Code::invalid_params,
           fmt::format("\"keys\" must be a list of 1 to {} non-empty strings.", limits::kPageMax));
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
  read_with_history(request, channel, {},
                    [&format, keys = std::move(keys)](const ReadView& view, std::string& out) {
                      return render_many(format, view, keys, out);
                    });
  return {};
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
  const KvFormat& format = format_of(request);
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, format.type));
  request.reader()([later = request.later(), &backend = request.backend, &format, channel,
                    prefix = std::string(params.prefix)] {
    const uint64_t now_ms = backend.clock->wall_ms();
    auto found = deletions_for(format, engine::LatestState(*backend.store, *channel, now_ms),
                               prefix, now_ms);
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
    if (!entry || !entry->live(clock->wall_ms())) return no_key(key);
    return {};
  };
  PTWOP_CHECK(expect_version(write, key, params.if_version));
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
  read_with_history(
      request, page.channel, {},
      [&format, page](const ReadView& view, std::string& out) -> Result<void> {
        PTWOP_TRY(const auto history,
                  format.history(view.state, *view.source, page.prefix, page.after, page.limit));
        if (!history) return no_key(page.prefix);
        out += R"({"entries":[)";
        for (const types::KvEntry& entry : history->entries) {
          if (out.back() == '}') out += ',';
          out += entry.deleted ? R"({"deleted":true,)" : R"({"put":)";
          if (!entry.deleted) {
            PTWOP_CHECK(ipld::append_json_from_cbor(out, entry.value));
            out += ',';
          }
          append_origin(out, entry);
          out += '}';
        }
        end_page(out, page, history->next);
        return {};
      });
  return {};
}

Result<void> kv_list(Request& request, const KvListParams& params) {
  if (params.path) return list_by_path(request, params, *params.path);
  PTWOP_TRY(const auto as_of, moment(request, params.as_of));
  const KvFormat& format = format_of(request);
  PTWOP_TRY(const Page page, page_to_read(request, format.type, params));
  if (const bool details = params.details; details || as_of) {
    read_with_history(request, page.channel, as_of,
                      [&format, page, details](const ReadView& view, std::string& out) {
                        return render_page(format, view, page, details, out);
                      });
    return {};
  }
  read_scan(request, page.channel,
            [&format, page, &clock = *request.backend.clock](const types::StateReader& state,
                                                             std::string& out) {
              return render_page(format, {state, clock.wall_ms()}, page, false, out);
            });
  return {};
}

}  // namespace ptwop::rpc
