#include "engine/common/directory.h"

#include "engine/common/records.h"

namespace ptwop::engine {

Result<bool> has_channels(const StateStore& store) { return has_meta(store, Meta::channel); }

// The rows of a `log` begin with the time at which they were written.
Bytes first_shown(uint64_t keep_ms, uint64_t wall_ms) {
  return keep_ms && keep_ms < wall_ms ? be64((wall_ms - keep_ms) << 16) : Bytes();
}

Result<std::optional<Bytes>> StateView::get(types::Space space, BytesView key) const {
  if (space == types::Space::state && key < first_) return std::optional<Bytes>();
  return store_.get(table_of(space), state_key(channel_, key), mode_);
}

Result<void> StateView::scan(types::Space space, BytesView from, BytesView until, bool reverse,
                             const types::Visit& visit) const {
  if (mode_ == ReadMode::memory)
    return fail(Code::overloaded, "a scan cannot be served from memory alone");
  if (space == types::Space::state) from = std::max<BytesView>(from, first_);
  if (!until.empty() && until <= from) return {};
  const StateBounds bounds(channel_, from, until);
  const auto each = [&](BytesView key, BytesView value) { return visit(key.substr(4), value); };
  if (omit_ && space == types::Space::state)
    return store_.scan_omitting(Table::state, bounds.from, bounds.until, reverse, *omit_, each);
  return store_.scan(table_of(space), bounds.from, bounds.until, reverse, each);
}

void StateView::omit_gone(const types::Type& type, uint64_t now_ms,
                          std::function<bool()> cancelled) {
  omit_ = Omit{now_ms, [&type](BytesView stored) { return type.gone_ms(stored); },
               std::move(cancelled)};
}

Result<void> check_joined(const StoreReader& store, uint32_t channel, ReadMode mode) {
  PTWOP_TRY(const auto record, store.get(Table::meta, meta_key(Meta::channel, channel), mode));
  if (record) return {};
  return fail(Code::no_channel, "this replica left the channel during the request");
}

// A replaced state is erased in one batch, so a read that found a row has seen all of it.
Result<std::optional<Bytes>> LatestState::get(types::Space space, BytesView key) const {
  for (;;) {
    const uint32_t number = channel_.state;
    auto row = StateView(store_, number, mode_, first_shown(channel_, wall_ms_)).get(space, key);
    if (!row || *row) return row;
    if (number != channel_.state) continue;
    PTWOP_CHECK(check_joined(store_, channel_.number, mode_));
    return row;
  }
}

Result<void> LatestState::scan(types::Space space, BytesView from, BytesView until, bool reverse,
                               const types::Visit& visit) const {
  for (bool found = false;;) {
    const uint32_t number = channel_.state;
    StateView view(store_, number, mode_, first_shown(channel_, wall_ms_));
    view.omit_gone(*channel_.type.load(), wall_ms_);
    PTWOP_CHECK(view.scan(space, from, until, reverse, [&](BytesView key, BytesView value) {
      found = true;
      return visit(key, value);
    }));
    if (found || number == channel_.state) return check_joined(store_, channel_.number, mode_);
  }
}

Result<std::optional<uint32_t>> partition_number(const StoreReader& store, uint32_t channel,
                                                 std::string_view partition) {
  PTWOP_TRY(const auto stored,
            store.get(Table::meta, meta_key(Meta::partition, channel, partition)));
  if (!stored) return std::optional<uint32_t>();
  PTWOP_TRY(const PartitionRecord record, decode_partition(*stored));
  return std::optional(record.state);
}

Result<std::vector<std::string>> partitions_held(const StoreReader& store, uint32_t channel) {
  std::vector<std::string> out;
  const Bytes prefix = meta_key(Meta::partition, channel);
  PTWOP_CHECK(scan_prefix(store, Table::meta, prefix, [&](BytesView key, BytesView) {
    if (key.size() > prefix.size()) out.emplace_back(key.substr(prefix.size()));
    return true;
  }));
  return out;
}

}  // namespace ptwop::engine
