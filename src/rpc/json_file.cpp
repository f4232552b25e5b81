#include "rpc/json_file.h"

#include "base/files.h"
#include "base/spare_file.h"

namespace ptwop::rpc {
namespace {

Result<void> check_against_spare(const std::string& path) {
  if (!files::spare_if_damaged(path)) return {};
  return fail(Code::corrupt, "{} is damaged or missing, and was not changed: run ptwopctl repair",
              path);
}

/// Accepts a file that was rewritten without its spare copy, by an editor or under a format that
/// had none. Damage keeps the length of a file, or leaves no valid JSON.
Result<void> adopt_json_file(const std::string& path) {
  const auto spare = files::spare_if_damaged(path);
  const auto text = files::read_all(path);
  const bool rewritten = spare && text && spare->size() != text->size() && json::parse(*text);
  return rewritten ? files::remove_spare(path) : Result<void>();
}

}  // namespace

Result<json::Value> JsonFile::read(std::string path, const Error& damaged) {
  path_ = std::move(path);
  was_denied_ = files::is_denied(path_);
  PTWOP_CHECK(files::check_permitted(path_));
  PTWOP_CHECK(adopt_json_file(path_));
  PTWOP_CHECK(check_against_spare(path_));
  const auto text = files::read_all(path_);
  if (!text && text.error().code == Code::not_found) return json::Value();
  if (!text) return text.error();
  auto content = json::parse(*text);
  if (!content) return damaged;
  return content;
}

Result<void> JsonFile::write(std::string_view text) const {
  PTWOP_CHECK(files::check_permitted(path_));
  if (was_denied_)
    return fail(Code::overloaded, "{} is not loaded yet, and was not changed: try again", path_);
  PTWOP_CHECK(check_against_spare(path_));
  PTWOP_CHECK(files::replace(path_, text));
  return check_against_spare(path_);
}

}  // namespace ptwop::rpc
