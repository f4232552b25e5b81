#include "engine/repair/essential_rows.h"

#include "engine/common/records.h"
#include "types/doc_index.h"

namespace ptwop::engine {
namespace {

bool is_control_record(BytesView value) {
  const auto list = decode_list(value);
  return list && list->name.control;
}

Result<void> append_rows(const StoreReader& store, Table table, const Bytes& prefix,
                         Changes& rows) {
  return each_row(store, table, prefix, [&](BytesView key, BytesView value) -> Result<void> {
    rows.push_back({Change::Kind::put, table, Bytes(key), Bytes(value)});
    return {};
  });
}

// Unlike a scan, a point read finds a new row although an older file is damaged at its key.
Result<Changes> rows_of(const StoreReader& store, Meta kind, uint32_t channel) {
  Changes rows;
  const Bytes key = meta_key(kind, channel);
  if (row_kind(kind)->owner == RowOwner::many_per_channel) {
    PTWOP_CHECK(append_rows(store, Table::meta, key, rows));
  } else {
    PTWOP_TRY(auto value, store.get(Table::meta, key));
    if (value) rows.push_back({Change::Kind::put, Table::meta, key, std::move(*value)});
  }
  return rows;
}

Result<Changes> control_nodes(const StateStore& store, uint32_t channel) {
  Changes rows;
  PTWOP_TRY(const auto lists, read_lists(store, channel));
  for (const auto& [id, list] : lists)
    if (list.name.control)
      PTWOP_CHECK(append_rows(store, Table::nodes, list_prefix(channel, id), rows));
  return rows;
}

Result<Bytes> reported_kinds_in_use(const StoreReader& store, uint32_t channel,
                                    const SpareCopy& earlier) {
  Bytes kinds;
  for (const Meta kind : meta_kinds(
           [](const RowKind& one) { return one.is_reported() && one.owner != RowOwner::daemon; })) {
    bool has_row = false;
    const auto scanned = scan_prefix(store, Table::meta, meta_key(kind, channel),
                                     [&](BytesView, BytesView) { return !(has_row = true); });
    if (!scanned && !earlier.kinds_in_use) return scanned.error();
    if (!scanned) has_row = earlier.kinds_in_use->find(static_cast<char>(kind)) != Bytes::npos;
    if (has_row) kinds += static_cast<char>(kind);
  }
  return kinds;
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

Result<SpareCopy> spare_copy(const StateStore& store, uint32_t channel, const SpareCopy& earlier) {
  if (const auto record = store.get(Table::meta, meta_key(Meta::channel, channel));
      record && !*record)
    return SpareCopy();
  SpareCopy copy;
  PTWOP_TRY(copy.kinds_in_use, reported_kinds_in_use(store, channel, earlier));
  const auto add = [&](Table table, const Bytes& prefix, Result<Changes> rows) -> Result<void> {
    if (rows) {
      std::ranges::move(*rows, std::back_inserter(copy.rows));
      return {};
    }
    if (!earlier.kinds_in_use) return rows.error();
    std::ranges::copy_if(earlier.rows, std::back_inserter(copy.rows), [&](const Change& row) {
      return row.table == table && row.key.starts_with(prefix);
    });
    return {};
  };
  const Bytes prefix = channel_prefix(channel);
  for (const Meta kind : meta_kinds(IfLost::spare))
    PTWOP_CHECK(add(Table::meta, meta_key(kind, channel), rows_of(store, kind, channel)));
  PTWOP_CHECK(add(Table::index, prefix, index_settings(store, channel)));
  PTWOP_CHECK(add(Table::nodes, prefix, control_nodes(store, channel)));
  return copy;
}

SpareChanges spare_changes(const Changes& changes) {
  SpareChanges out;
  for (const Change& change : changes) {
    const BytesView key = change.key;
    if (key.size() <= kNumberBytes) continue;
    if (change.table == Table::index &&
        std::ranges::count(types::kDocIndexSettings, key.substr(kNumberBytes)) > 0)
      out.channels.insert(read_be32(key));
    const auto kind = change.table == Table::meta ? row_kind(Meta{key[0]}) : std::nullopt;
    if (!kind || kind->owner == RowOwner::daemon) continue;
    const uint32_t channel = read_be32(key.substr(1));
    if (kind->is_reported() && change.kind == Change::Kind::put)
      out.used_kinds.emplace(channel, Meta{key[0]});
    if (kind->if_lost == IfLost::spare ||
        (kind->is_reported() && change.kind == Change::Kind::erase_prefix) ||
        (is_meta(key, Meta::list) && is_control_record(change.value)))
      out.channels.insert(channel);
  }
  return out;
}

}  // namespace ptwop::engine
