#include "rpc/key_prefixes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/json_lazy.h"
#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "rpc/reply.h"
#include "types/owned_paths.h"

namespace ptwop::rpc {
namespace {

constexpr size_t kPrefixesMax = 64;

Result<void> check_within(const Prefixes& prefixes, std::string_view key, std::string_view what) {
  if (std::ranges::any_of(prefixes, [&](const std::string& one) { return key.starts_with(one); }))
    return {};
  return fail(Code::not_permitted,
              "Access is limited to keys that start with \"{}\", and the {} \"{}\" does not. The "
              "request was not carried out.",
              fmt::join(prefixes, "\" or \""), what, shown(key));
}

/// Checks operations such as {"put": {"key": …}}. Their method refuses malformed ones.
Result<void> check_ops_within(const Prefixes& prefixes, const json::Value& ops) {
  for (const json::Value& op : json::Items(ops))
    for (const json::Member& verb : json::Members(op))
      for (const auto& [name, value] : json::Members(verb.value))
        if ((name == "key" || name == "id") && value.is(json::Kind::string))
          PTWOP_CHECK(check_within(prefixes, value.text, "key"));
  return {};
}

bool reads_by_path(const Method& method, const Bound& bound) {
  return method.name == "owned.count" ||
         ((method.name == "kv.list" || method.name == "channel.changes") &&
          bound_param(method, bound, "path"));
}

}  // namespace

Result<std::string> key_of_record(std::string_view text) {
  const Bytes bytes = from_base64url(without_padding(text)).value_or("");
  ipld::CborReader in(bytes);
  in.array();
  in.text();
  std::string key(in.text());
  if (in.ok()) return key;
  return fail(Code::invalid_params,
              "\"record\" must be a signed record in base64url. Nothing was written.");
}

Result<Prefixes> prefixes_from(const json::Value& list) {
  const Error invalid = fail(
      Code::invalid_params,
      "\"prefixes\" must be a list of 1 to {} strings of 1 to {} bytes. Omit it to allow all keys.",
      kPrefixesMax, limits::kKeyBytesMax);
  Prefixes out;
  for (const json::Value& item : json::Items(list)) {
    if (!item.is(json::Kind::string) || item.text.empty() ||
        item.text.size() > limits::kKeyBytesMax || out.size() == kPrefixesMax)
      return invalid;
    out.push_back(item.text);
  }
  if (out.empty()) return invalid;
  std::ranges::sort(out);
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

Result<void> check_prefixes(const Prefixes& prefixes, const Method& method, const Bound& bound,
                            const engine::ChannelRef& channel) {
  if (prefixes.empty()) return {};
  if (!method.keys)
    return fail(Code::not_permitted,
                "Access is limited to key prefixes, and {} cannot be limited to them. Use a token "
                "without prefixes.",
                method.name);
  const std::string_view param = *method.keys;
  if (param.empty()) return {};
  if (const types::Type* type = channel ? channel->type.load() : nullptr;
      type && !type->has(types::Feature::keys))
    return fail(Code::not_permitted,
                "Access is limited to key prefixes, and this channel has no keys. Use a token "
                "without prefixes.");
  const json::Value* const value = bound_param(method, bound, param);
  if (param == "ops") return check_ops_within(prefixes, *value);
  if (param == "keys") {
    for (const json::Value& key : json::Items(*value))
      PTWOP_CHECK(check_within(prefixes, key.text, "key"));
    return {};
  }
  if (param == "record") {
    PTWOP_TRY(const std::string key, key_of_record(value->text));
    return check_within(prefixes, key, "key");
  }
  const std::string_view key = value ? std::string_view(value->text) : "";
  if (reads_by_path(method, bound) && types::kAllAuthors.starts_with(key))
    return check_within(prefixes, types::kAllAuthors, "prefix of all authors");
  return check_within(prefixes, key, param);
}

std::optional<std::string> confined_idempotency_key(const Prefixes& prefixes,
                                                    std::string_view key) {
  if (key.empty() || key.size() > limits::kRequestIdBytesMax) return std::nullopt;
  std::string all;
  json::Writer(all).object().members("prefixes", json::or_null(prefixes));
  return base64url(ipld::sha256(all.append(key)));
}

}  // namespace ptwop::rpc
