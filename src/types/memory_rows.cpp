#include "types/memory_rows.h"

namespace ptwop::types {

Result<std::optional<Bytes>> MemoryRows::get(Space space, BytesView key) const {
  const auto found = rows_.find({space, Bytes(key)});
  return found == rows_.end() ? std::nullopt : std::optional(found->second);
}

Result<void> MemoryRows::scan(Space space, BytesView from, BytesView until, bool reverse,
                              const Visit& visit) const {
  if (!until.empty() && until <= from) return {};
  const auto begin = rows_.lower_bound({space, Bytes(from)});
  const auto end = !until.empty()          ? rows_.lower_bound({space, Bytes(until)})
                   : space == Space::state ? rows_.lower_bound({Space::index, {}})
                                           : rows_.end();
  const auto show = [&](const auto& row) { return visit(row.first.second, row.second); };
  if (!reverse) {
    for (auto at = begin; at != end && show(*at);) ++at;
    return {};
  }
  for (auto at = end; at != begin && show(*std::prev(at));) --at;
  return {};
}

Result<void> MemoryRows::put(Space space, BytesView key, Bytes value) {
  rows_.insert_or_assign({space, Bytes(key)}, std::move(value));
  return {};
}

Result<void> MemoryRows::erase(Space space, BytesView key) {
  rows_.erase({space, Bytes(key)});
  return {};
}

}  // namespace ptwop::types
