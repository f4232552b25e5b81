#include "engine/repair/essential_rows.h"

#include "engine/common/records.h"
#include "types/doc_index.h"

namespace ptwop::engine {
namespace {

constexpr std::array kEssentialKinds{Meta::channel, Meta::own_lists_only, Meta::contacts,
                                     Meta::partition};

bool is_control_record(BytesView value) {
  const auto list = decode_list(value);
  return list && list->name.control;
}

}  // namespace

Result<std::set<uint32_t>> stored_channels(const StoreReader& store) {
  std::set<uint32_t> numbers;
  PTWOP_CHECK(scan_meta(store, Meta::channel, [&](BytesView key, BytesView) {
    if (key.size() == 1 + kNumberBytes) numbers.insert(read_be32(key.substr(1)));
    return true;
  }));
  return numbers;
}

Result<Changes> index_settings(const StoreReader& store, uint32_t channel) {
  Changes rows;
  for (const BytesView row : types::kDocIndexSettings) {
    const Bytes key = channel_prefix(channel) + Bytes(row);
    PTWOP_TRY(const auto value, store.get(Table::index, key));
    if (value) rows.push_back({Change::Kind::put, Table::index, key, *value});
  }
  return rows;
}

Result<Changes> essential_rows(const StateStore& store, uint32_t channel) {
  Changes rows;
  const auto add = [&](Table table, const Bytes& prefix) {
    return each_row(store, table, prefix, [&](BytesView key, BytesView value) -> Result<void> {
      rows.push_back({Change::Kind::put, table, Bytes(key), Bytes(value)});
      return {};
    });
  };
  for (const Meta kind : kEssentialKinds) {
    PTWOP_CHECK(add(Table::meta, meta_key(kind, channel)));
    if (rows.empty()) return rows;
  }
  PTWOP_TRY(const Changes settings, index_settings(store, channel));
  rows.insert(rows.end(), settings.begin(), settings.end());
  PTWOP_TRY(const auto lists, read_lists(store, channel));
  for (const auto& [id, list] : lists)
    if (list.name.control) PTWOP_CHECK(add(Table::nodes, list_prefix(channel, id)));
  return rows;
}

std::set<uint32_t> channels_with_new_essentials(const Changes& changes) {
  std::set<uint32_t> channels;
  for (const Change& change : changes) {
    const BytesView key = change.key;
    if (key.size() <= kNumberBytes) continue;
    if (change.table == Table::index &&
        std::ranges::count(types::kDocIndexSettings, key.substr(kNumberBytes)) > 0)
      channels.insert(read_be32(key));
    if (change.table == Table::meta &&
        (std::ranges::count(kEssentialKinds, Meta{key[0]}) > 0 ||
         (is_meta(key, Meta::list) && is_control_record(change.value))))
      channels.insert(read_be32(key.substr(1)));
  }
  return channels;
}

}  // namespace ptwop::engine
