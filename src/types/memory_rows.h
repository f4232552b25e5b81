// An in-memory State, intended for a small number of rows.
#pragma once
#include <map>

#include "types/type.h"

namespace ptwop::types {

class MemoryRows final : public State {
 public:
  using Rows = std::map<std::pair<Space, Bytes>, Bytes>;
  const Rows& all() const { return rows_; }

  Result<std::optional<Bytes>> get(Space space, BytesView key) const override {
    const auto found = rows_.find({space, Bytes(key)});
    return found == rows_.end() ? std::nullopt : std::optional(found->second);
  }

  Result<void> scan(Space space, BytesView from, BytesView until, bool reverse,
                    const Visit& visit) const override {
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

  Result<void> put(Space space, BytesView key, Bytes value) override {
    rows_.insert_or_assign({space, Bytes(key)}, std::move(value));
    return {};
  }

  Result<void> erase(Space space, BytesView key) override {
    rows_.erase({space, Bytes(key)});
    return {};
  }

 private:
  Rows rows_;
};

}  // namespace ptwop::types
