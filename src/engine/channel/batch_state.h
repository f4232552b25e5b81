// A channel's state as one local write sees it. It remembers what was not found, so that the
// operations of a batch do not search the store for it again.
#pragma once
#include <algorithm>
#include <optional>
#include <unordered_set>
#include <vector>

#include "types/keys.h"
#include "types/type.h"

namespace ptwop::engine {

/// While it is in use, `state` must change only through it.
class BatchState final : public types::State {
 public:
  /// Without `is_batch`, all calls only pass through.
  BatchState(types::State& state, bool is_batch)
      : state_(state), is_batch_(is_batch), is_checking_(is_batch) {}
  /// A batch is checked before it is applied, and both steps read each key of Space::state. Keys
  /// that are first read from now on are not remembered.
  void end_checks() { is_checking_ = false; }

  Result<std::optional<Bytes>> get(types::Space space, BytesView key) const override {
    if (space == types::Space::index) return get_index(key);
    if (space != types::Space::state || (!is_checking_ && absent_.empty()))
      return state_.get(space, key);
    Bytes owned(key);
    if (absent_.contains(owned)) return std::optional<Bytes>();
    auto found = state_.get(space, key);
    if (is_checking_ && found && !*found) absent_.insert(std::move(owned));
    return found;
  }

  Result<void> scan(types::Space space, BytesView from, BytesView until, bool reverse,
                    const types::Visit& visit) const override {
    if (space != types::Space::index || !is_batch_ || from.empty() || until.empty())
      return state_.scan(space, from, until, reverse, visit);
    if (++index_scans_ == kScansBeforeGap) PTWOP_CHECK(find_gap(from));
    if (from >= gap_from_ && until <= gap_until_) return {};
    return state_.scan(space, from, until, reverse, visit);
  }

  Result<void> put(types::Space space, BytesView key, Bytes value) override {
    if (space == types::Space::state && !absent_.empty()) absent_.erase(Bytes(key));
    if (space == types::Space::index) {
      std::erase(absent_in_index_, key);
      if (key >= gap_from_ && key < gap_until_) gap_until_ = key;
    }
    return state_.put(space, key, std::move(value));
  }
  Result<void> erase(types::Space space, BytesView key) override {
    return state_.erase(space, key);
  }
  Result<void> erase_prefix(types::Space space, BytesView prefix) override {
    return state_.erase_prefix(space, prefix);
  }

 private:
  static constexpr size_t kIndexKeysMax = 4, kScansBeforeGap = 16;

  /// Every operation reads the same few keys, such as the list of indexes. So the first ones do.
  Result<std::optional<Bytes>> get_index(BytesView key) const {
    if (std::ranges::find(absent_in_index_, key) != absent_in_index_.end())
      return std::optional<Bytes>();
    auto found = state_.get(types::Space::index, key);
    if (is_batch_ && found && !*found && absent_in_index_.size() < kIndexKeysMax)
      absent_in_index_.emplace_back(key);
    return found;
  }

  /// Finds the empty range that begins at `from`, among the keys with the same first byte. A log
  /// looks for the deletions of each new entry, and their keys ascend, so one range has them all.
  Result<void> find_gap(BytesView from) const {
    const types::KeyRange rest{Bytes(from), types::after_prefix(from.substr(0, 1))};
    PTWOP_TRY(const auto next, types::scan_keys(state_, types::Space::index, rest, 1));
    gap_from_ = rest.from;
    gap_until_ = next.empty() ? rest.until : next.front();
    return {};
  }

  types::State& state_;
  const bool is_batch_;
  bool is_checking_;
  mutable std::unordered_set<Bytes> absent_;  ///< Keys of Space::state.
  mutable std::vector<Bytes> absent_in_index_;
  mutable size_t index_scans_ = 0;
  /// Space::index has no key in this range. An empty `gap_until_` means that none is known.
  mutable Bytes gap_from_, gap_until_;
};

}  // namespace ptwop::engine
