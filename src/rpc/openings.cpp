#include "rpc/openings.h"

#include <fmt/format.h>

#include "base/json_value.h"
#include "rpc/key_prefixes.h"

namespace ptwop::rpc {
namespace {

/// Returns null if the entry is damaged.
OpeningRef stored_opening(const json::Value& stored, const Clock& clock) {
  const auto number = [&](std::string_view name) {
    return static_cast<uint64_t>(std::max<int64_t>(json::member_integer(stored, name), 0));
  };
  const auto opening = std::make_shared<Opening>();
  opening->address = json::member_text(stored, "address");
  opening->local_name = json::member_text(stored, "name");
  opening->number = static_cast<uint32_t>(number("number"));
  opening->write = json::member_true(stored, "write");
  const json::Value* prefixes = stored.find("prefixes");
  if (!prefixes) return nullptr;
  if (!prefixes->is(json::Kind::null)) {
    auto read = prefixes_from(*prefixes);
    if (!read) return nullptr;
    opening->prefixes = std::move(*read);
  }
  for (const auto& [name, limit] : kVisitorLimits) {
    if (stored.find(name)) opening->limits.*limit = number(name);
    if (opening->limits.*limit == 0) return nullptr;
  }
  opening->allowances =
      std::make_shared<Allowances>(clock, Allowances::Daily{number("day"), number("day_bytes")});
  return opening;
}

}  // namespace

std::string describe_stored_opening(const json::Value& stored) {
  const auto as_json = [&](std::string_view name) { return to_json(json::member(stored, name)); };
  return fmt::format(
      "gateway {}{}: anyone may {} {}", stored.find("name") ? as_json("name") + " at " : "",
      as_json("address"), json::member_true(stored, "write") ? "read and write" : "read",
      json::member(stored, "prefixes").items.empty() ? "all of it"
                                                     : "the prefixes " + as_json("prefixes"));
}

Result<void> Openings::load(std::string path, const Clock& clock) {
  const MutexLock lock(mutex_);
  const Error damaged = fail(Code::corrupt, "{} is damaged: run ptwopctl gateway open again", path);
  PTWOP_TRY(const json::Value all, file_.read(std::move(path), damaged));
  std::map<std::string, OpeningRef> loaded;
  for (const json::Value& stored : all.items) {
    const OpeningRef opening = stored_opening(stored, clock);
    if (!opening) return damaged;
    loaded[opening->address] = opening;
  }
  by_address_ = std::move(loaded);
  return {};
}

Result<void> Openings::save() const {
  std::string text;
  json::Writer w(text);
  w.array();
  MutexLock lock(mutex_);
  for (const auto& [address, opening] : by_address_) {
    w.object().key("address").string(address).key("number").number(uint64_t{opening->number});
    if (!opening->local_name.empty()) w.key("name").string(opening->local_name);
    opening->write_settings(w);
    const Allowances::Daily used = opening->allowances->to_save();
    w.key("day").number(used.day).key("day_bytes").number(used.bytes).end_object();
  }
  lock.unlock();
  w.end_array();
  return file_.write(text);
}

void Openings::open(const std::shared_ptr<Opening>& opening, const Clock& clock) {
  const MutexLock lock(mutex_);
  OpeningRef& current = by_address_[opening->address];
  if (current) current->state = Opening::State::replaced;
  opening->allowances =
      current ? current->allowances : std::make_shared<Allowances>(clock, Allowances::Daily{});
  current = opening;
}

void Openings::close(const OpeningRef& opening) {
  const MutexLock lock(mutex_);
  if (opening->state != Opening::State::open) return;
  opening->state = Opening::State::closed;
  by_address_.erase(opening->address);
}

OpeningRef Openings::find(const engine::ChannelRef& channel) const {
  if (!channel) return nullptr;
  const MutexLock lock(mutex_);
  const auto found = by_address_.find(channel->address);
  return found != by_address_.end() && found->second->number == channel->number ? found->second
                                                                                : nullptr;
}

std::vector<OpeningRef> Openings::all(const engine::Directory* directory) {
  const MutexLock lock(mutex_);
  if (directory)
    std::erase_if(by_address_, [&](const auto& item) {
      const engine::ChannelRef channel = directory->find(item.first);
      if (channel && channel->number == item.second->number) return false;
      item.second->state = Opening::State::closed;
      return true;
    });
  std::vector<OpeningRef> out;
  out.reserve(by_address_.size());
  for (const auto& [address, opening] : by_address_) out.push_back(opening);
  return out;
}

}  // namespace ptwop::rpc
