// An in-memory State, intended for a small number of rows.
#pragma once
#include <map>

#include "types/type.h"

namespace ptwop::types {

class MemoryRows final : public State {
 public:
  using Rows = std::map<std::pair<Space, Bytes>, Bytes>;
  const Rows& all() const { return rows_; }
  Result<std::optional<Bytes>> get(Space space, BytesView key) const override;
  Result<void> scan(Space space, BytesView from, BytesView until, bool reverse,
                    const Visit& visit) const override;
  Result<void> put(Space space, BytesView key, Bytes value) override;
  Result<void> erase(Space space, BytesView key) override;

 private:
  Rows rows_;
};

}  // namespace ptwop::types
