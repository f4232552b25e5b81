// Writes any number of rows in commits of bounded size, for a store that nobody else uses.
#pragma once
#include <cassert>
#include <utility>

#include "engine/common/ports.h"

namespace ptwop::engine {

/// Changes are visible after `flush`, and may be earlier. They are not synced.
class RowWriter {
 public:
  explicit RowWriter(StateStore& store) : store_(store) {}

  Result<void> add(Change change) {
    bytes_ += change.key.size() + change.value.size();
    changes_.push_back(std::move(change));
    return bytes_ < kCommitBytes ? Result<void>() : flush();
  }
  Result<void> put(Table table, BytesView key, BytesView value) {
    return add({Change::Kind::put, table, Bytes(key), Bytes(value)});
  }
  Result<void> erase(Table table, BytesView key) {
    return add({Change::Kind::erase, table, Bytes(key), {}});
  }
  Result<void> erase_prefix(Table table, BytesView prefix) {
    assert(!prefix.empty());  // Channels that the damage has not touched stay as they are.
    return add({Change::Kind::erase_prefix, table, Bytes(prefix), {}});
  }
  Result<void> flush() {
    bytes_ = 0;
    return changes_.empty() ? Result<void>() : store_.commit(std::exchange(changes_, {}), false);
  }

 private:
  static constexpr size_t kCommitBytes = 1 << 20;

  StateStore& store_;
  Changes changes_;
  size_t bytes_ = 0;
};

}  // namespace ptwop::engine
