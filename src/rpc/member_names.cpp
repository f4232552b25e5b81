#include "rpc/member_names.h"

#include "base/json_value.h"

namespace ptwop::rpc {
namespace {

constexpr size_t kMemberNamesMax = 10'000;

}  // namespace

Result<void> MemberNames::load(std::string path) {
  const MutexLock lock(mutex_);
  const Error damaged = fail(Code::corrupt, "{} is damaged: run ptwopctl member name again", path);
  PTWOP_TRY(const json::Value stored, file_.read(std::move(path), damaged));
  DidByName loaded;
  for (const json::Value& entry : stored.items) {
    const std::string name(json::member_text(entry, "name")), did(json::member_text(entry, "did"));
    if (name.empty() || did.empty()) return damaged;
    loaded[name] = did;
  }
  names_ = std::move(loaded);
  return {};
}

Result<void> MemberNames::set(const std::string& did, const std::string& name) {
  DidByName names = all();
  std::erase_if(names, [&](const auto& entry) { return entry.second == did; });
  if (!name.empty() && !names.emplace(name, did).second)
    return fail(Code::exists,
                "\"{}\" is already the name of {}, so nothing was changed. Choose another name.",
                name, names[name]);
  if (names.size() > kMemberNamesMax)
    return fail(Code::too_large,
                "At most {} members can have names, so nothing was changed. Remove a name first.",
                kMemberNamesMax);
  std::string text;
  json::Writer w(text);
  w.array();
  for (const auto& [its_name, its_did] : names) w.object_of("name", its_name, "did", its_did);
  w.end_array();
  PTWOP_CHECK(file_.write(text));
  const MutexLock lock(mutex_);
  names_ = std::move(names);
  return {};
}

}  // namespace ptwop::rpc
