// The fingerprint of a write to a CRDT channel tells its retries from other writes with the same
// idempotency key. It covers the parameters, because the operations depend on the time and the
// state. It is stored for a day, so the next release must compute the same one.
#include "base/json_lazy.h"
#include "ipld/cid.h"
#include "ipld/dag_cbor.h"
#include "ipld/dag_json.h"
#include "rpc/request.h"

namespace ptwop::rpc {
namespace {

/// The channel may be given by its name or its address. The HTTP server and the browser mirror read
/// `if_version` again before they retry.
bool may_differ_in_retry(std::string_view name) {
  return name == "channel" || name == "request" || name == "timeout_ms" || name == "stale" ||
         name == "if_version";
}

bool is_default(const Param& param, const json::Value& value) {
  if (param.fallback.empty()) return false;
  std::string text;
  json::append(text, value);
  return text == param.fallback;
}

/// The encoding does not depend on white space, or on the order of an object's members. It omits an
/// invalid value, for which the method refuses the write.
void write_canonical(ipld::CborWriter& out, std::string_view name, const json::Value& value) {
  out.text(name);
  if (const auto cbor = ipld::cbor_from_json(value)) out.raw(*cbor);
}

/// Takes one element of a batch's `ops`: {verb: {parameter: value…}}.
void write_canonical_op(ipld::CborWriter& out, const json::Value& op) {
  for (const auto& [verb, params] : json::Members(op)) {
    std::vector<Bytes> sorted;
    for (const auto& [name, value] : json::Members(params)) {
      if (may_differ_in_retry(name)) continue;
      ipld::CborWriter one;
      write_canonical(one, name, value);
      sorted.push_back(one.take());
    }
    std::ranges::sort(sorted);
    out.text(verb).unsigned_integer(sorted.size());
    for (const Bytes& one : sorted) out.raw(one);
  }
}

uint64_t hash_of_canonical(BytesView all) { return read_be64(ipld::sha256(all)) | 1; }

}  // namespace

uint64_t Request::fingerprint() const {
  ipld::CborWriter all;
  all.text(method());
  for (size_t i = 0; i < call_.method.params.size(); ++i) {
    const Param& param = call_.method.params[i];
    const json::Value* value = bound_[i];
    if (!value || may_differ_in_retry(param.name) || is_default(param, *value)) continue;
    if (param.name == "ops")
      for (const json::Value& op : json::Items(*value)) write_canonical_op(all, op);
    else
      write_canonical(all, param.name, *value);
  }
  return hash_of_canonical(all.out());
}

uint64_t Request::fingerprint_of_log_batch(const std::vector<Bytes>& values) const {
  const Bytes add = ipld::CborWriter().text("add").unsigned_integer(1).text("value").take();
  Bytes all = ipld::CborWriter().text(method()).take();
  for (const Bytes& value : values) all.append(add).append(value);
  return hash_of_canonical(all);
}

}  // namespace ptwop::rpc
