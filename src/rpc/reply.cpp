#include "rpc/reply.h"

#include <algorithm>

#include "base/json.h"

namespace ptwop::rpc {

namespace {

constexpr std::string_view kBeforeId = R"({"jsonrpc":"2.0","id":)", kBeforeResult = R"(,"result":)";

}  // namespace

void begin_result(std::string& out, std::string_view id) {
  out += kBeforeId;
  out += id;
  out += kBeforeResult;
}

std::string_view result_in(std::string_view answer, std::string_view id) {
  answer.remove_prefix(std::min(kBeforeId.size() + id.size(), answer.size()));
  if (!answer.starts_with(kBeforeResult)) return {};
  return answer.substr(kBeforeResult.size(), answer.size() - kBeforeResult.size() - 1);
}

void append_error(std::string& out, std::string_view id, const Error& error) {
  const ErrorRow& row = error_row(error.code);
  out += kBeforeId;
  out += id;
  out += R"(,"error":)";
  json::Writer w(out);
  w.object().members("code", static_cast<int>(row.code), "message", error.message);
  w.key("data").object().members("kind", row.kind, "retryable", row.retryable);
  if (!error.data.empty()) out += ',' + error.data;
  w.end_object().end_object();
  out += '}';
}

}  // namespace ptwop::rpc
