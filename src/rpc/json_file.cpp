#include "rpc/json_file.h"

#include <fmt/format.h>

#include "base/spare_file.h"

namespace ptwop::rpc {
namespace {

Result<void> check_against_spare(const std::string& path) {
  if (!files::spare_if_damaged(path)) return {};
  return fail(
      Code::corrupt,
      fmt::format("{} is damaged or missing, and was not changed: run ptwopctl repair", path));
}

/// Accepts a file that an editor or an earlier release has rewritten. Damage keeps the length of a
/// file, or leaves no valid JSON.
Result<void> adopt_json_file(const std::string& path) {
  const auto spare = files::spare_if_damaged(path);
  const auto text = files::read_all(path);
  const bool rewritten = spare && text && spare->size() != text->size() && json::parse(*text);
  return rewritten ? files::remove_spare(path) : Result<void>();
}

}  // namespace

Result<json::Value> read_json_file(const std::string& path, const Error& damaged) {
  PTWOP_CHECK(adopt_json_file(path));
  PTWOP_CHECK(check_against_spare(path));
  const auto text = files::read_all(path);
  if (!text && text.error().code == Code::not_found) return json::Value();
  if (!text) return text.error();
  auto content = json::parse(*text);
  if (!content) return damaged;
  return content;
}

Result<void> write_json_file(const std::string& path, std::string_view text) {
  PTWOP_CHECK(check_against_spare(path));
  PTWOP_CHECK(files::replace(path, text));
  return check_against_spare(path);
}

}  // namespace ptwop::rpc
