// The part of RowRepair that finds the channels.
#include "engine/repair/row_repair.h"

#include <cassert>

#include <fmt/format.h>

#include "access/manifest.h"
#include "engine/repair/essential_rows.h"

namespace ptwop::engine {
namespace {

std::string recovered_name(uint32_t number) { return fmt::format("recovered-{}", number); }

}  // namespace

Result<std::vector<RepairedChannel>> RowRepair::run() {
  PTWOP_CHECK(restore_spare_rows());
  PTWOP_CHECK(recover_channel_records());
  PTWOP_TRY(auto channels, read_channels());
  std::vector<RepairedChannel> repaired;
  for (size_t i = 0; i < channels.size(); ++i) {
    PTWOP_CHECK(input_.progress("checking channels", i, channels.size()));
    PTWOP_TRY(const bool touched, repair_channel(channels[i]));
    if (touched) repaired.push_back(std::move(channels[i]));
  }
  assert(std::ranges::all_of(repaired, [&](auto& one) { return owned_.contains(one.number); }));
  PTWOP_CHECK(erase_unowned());
  if (!repaired.empty() || damage_.touches(Table::meta, meta_key(Meta::restored)))
    PTWOP_CHECK(rows_.put(Table::meta, meta_key(Meta::restored), be64(world_.wall_ms())));
  PTWOP_CHECK(rows_.flush());
  return repaired;
}

/// A folder that was damaged in format 6 or earlier has no spare rows, but nodes name their
/// channel. The manifest then comes from Kubo or from a member.
Result<void> RowRepair::recover_channel_records() {
  if (!input_.spare_copies.empty()) return {};
  PTWOP_TRY(const auto known, stored_channels(store_));
  PTWOP_TRY(const auto prefixes, parts_after(Table::nodes, {}, kNumberBytes));
  for (const Bytes& prefix : prefixes) {
    const uint32_t number = read_be32(prefix);
    if (known.contains(number) ||
        !(damage_.commits_lost || is_meta_damaged({Meta::channel}, number)))
      continue;
    ChannelRecord record{.name = recovered_name(number)};
    PTWOP_CHECK(scan_prefix(store_, Table::nodes, prefix, [&](BytesView, BytesView block) {
      if (const auto node = list::decode(block)) record.cid = node->channel;
      return !record.cid;
    }));
    if (record.cid)
      PTWOP_CHECK(rows_.put(Table::meta, meta_key(Meta::channel, number), encode(record)));
  }
  return rows_.flush();
}

/// A channel that was left may be back. The newer channel then keeps its name and its address.
Result<std::vector<RepairedChannel>> RowRepair::read_channels() {
  PTWOP_TRY(const auto numbers, stored_channels(store_));
  std::vector<RepairedChannel> channels;
  std::set<std::string> names;
  std::set<ipld::Cid> addresses;
  for (auto number = numbers.rbegin(); number != numbers.rend(); ++number) {
    PTWOP_TRY(const auto row, store_.get(Table::meta, meta_key(Meta::channel, *number)));
    PTWOP_TRY(ChannelRecord record, decode_channel(row.value_or(Bytes())));
    if (!addresses.insert(record.cid).second) continue;
    if (!names.insert(record.name).second) record.name = recovered_name(*number);
    channels.push_back({.number = *number, .record = std::move(record)});
  }
  std::ranges::sort(channels, {}, [](const auto& channel) { return channel.record.name; });
  return channels;
}

Result<bool> RowRepair::repair_channel(RepairedChannel& channel) {
  const uint32_t number = channel.number;
  owned_.insert(number);
  PTWOP_TRY(const auto earlier, store_.get(Table::meta, meta_key(Meta::loss, number)));
  if (earlier) {
    PTWOP_TRY(channel.loss, decode_loss(*earlier));
  }
  const auto manifest = access::read_manifest(channel.record.manifest);
  const types::Type* type = manifest ? types::find_type(manifest->type) : nullptr;
  PTWOP_TRY(bool touched, repair_lists(channel, type));
  if (type && !type->is_crdt()) {
    PTWOP_TRY(const bool groups_touched, repair_groups(channel));
    touched |= groups_touched;
  }
  PTWOP_TRY(const bool has_lost_state, find_lost_state(channel, type));
  PTWOP_TRY(const bool has_pins, repair_pins(channel));
  channel.may_keep_old_pin = !has_pins;
  if (!touched && !has_lost_state && has_pins) return false;
  // As after a restore: other replicas may hold more of this daemon's lists, so it starts new ones.
  for (list::Incarnation* own : {&channel.record.data, &channel.record.control})
    world_.ports.entropy.fill(own->raw.data(), list::Incarnation::kSize);
  PTWOP_CHECK(rows_.put(Table::meta, meta_key(Meta::channel, number), encode(channel.record)));
  PTWOP_CHECK(rows_.put(Table::meta, meta_key(Meta::loss, number), encode(channel.loss)));
  PTWOP_CHECK(rows_.put(Table::meta, meta_key(Meta::traceless, number), be64(world_.wall_ms())));
  return true;
}

/// Erases the rows that belong to no channel, and makes sure that no number is used again.
Result<void> RowRepair::erase_unowned() {
  PTWOP_CHECK(rows_.flush());
  PTWOP_TRY(const auto stored, store_.get(Table::meta, meta_key(Meta::next_number)));
  uint32_t next = stored && stored->size() == kNumberBytes ? read_be32(*stored) : 1;
  if (!owned_.empty()) next = std::max(next, *owned_.rbegin() + 1);
  const auto erase_below = [&](Table table, const Bytes& prefix) -> Result<void> {
    PTWOP_TRY(const auto numbers, parts_after(table, prefix, kNumberBytes));
    for (const Bytes& number : numbers) {
      next = std::max(next, read_be32(number) + 1);
      if (!owned_.contains(read_be32(number)))
        PTWOP_CHECK(rows_.erase_prefix(table, prefix + number));
    }
    return {};
  };
  for (uint8_t table = 0; table < kTables; ++table)
    if (if_lost(Table{table})) PTWOP_CHECK(erase_below(Table{table}, {}));
  for (const Meta kind :
       meta_kinds([](const RowKind& one) { return one.owner != RowOwner::daemon; }))
    PTWOP_CHECK(erase_below(Table::meta, meta_key(kind)));
  // These name states that were just erased. An outdated one could name a state that is in use.
  PTWOP_CHECK(rows_.erase_prefix(Table::meta, meta_key(Meta::spare_state)));
  return rows_.put(Table::meta, meta_key(Meta::next_number), channel_prefix(next));
}

Result<std::vector<Bytes>> RowRepair::parts_after(Table table, const Bytes& prefix,
                                                  size_t size) const {
  std::vector<Bytes> parts;
  Bytes from = prefix;
  do {
    Bytes next;
    PTWOP_CHECK(
        store_.scan(table, from, after_prefix(prefix), false, [&](BytesView key, BytesView) {
          if (key.size() < prefix.size() + size) return true;
          next = after_prefix(prefix + parts.emplace_back(key.substr(prefix.size(), size)));
          return false;
        }));
    from = std::move(next);
  } while (!from.empty() && from.starts_with(prefix));
  return parts;
}

}  // namespace ptwop::engine
