#include "engine/common/databases.h"

#include "engine/common/directory.h"
#include "engine/common/records.h"
#include "ipld/dag_cbor.h"
#include "types/sql.h"

namespace ptwop::engine {

Result<Bytes> copy_id(const StoreReader& store, uint32_t channel, const std::string& partition) {
  const bool is_main = partition == "main";
  PTWOP_TRY(const auto moved, partition_number(store, channel, is_main ? "" : partition));
  if (!moved && !is_main) return Bytes();
  const uint32_t state = moved.value_or(channel);
  const auto head = types::sql_head(StateView(store, state), partition);
  if (!head && head.error().code != Code::corrupt) return head.error();
  return channel_prefix(state) + (head ? head->place : "");
}

Change integrity_row(uint32_t channel, const Integrity& checked) {
  const Bytes key = meta_key(Meta::corrupt_database, channel, checked.partition);
  if (checked.fault.empty()) return {Change::Kind::erase, Table::meta, key, {}};
  ipld::CborWriter row;
  row.array(2).bytes(checked.copy).bytes(checked.fault);
  return {Change::Kind::put, Table::meta, key, row.take()};
}

Result<std::map<std::string, std::string>> corrupt_databases(const StoreReader& store,
                                                             uint32_t channel) {
  std::map<std::string, std::string> faults;
  const Bytes prefix = meta_key(Meta::corrupt_database, channel);
  const auto add = [&](BytesView key, BytesView row) -> Result<void> {
    const std::string partition(key.substr(prefix.size()));
    ipld::CborReader in(row);
    in.array(2);
    const BytesView checked = in.bytes(), fault = in.bytes();
    PTWOP_CHECK(in.finish("integrity record", Code::corrupt));
    PTWOP_TRY(const Bytes current, copy_id(store, channel, partition));
    if (checked == current) faults.emplace(partition, fault);
    return {};
  };
  PTWOP_CHECK(each_row(store, Table::meta, prefix, add));
  return faults;
}

Bytes kept_database_key(uint32_t channel, uint32_t state) {
  return meta_key(Meta::kept_database, channel, channel_prefix(state));
}

Result<std::map<uint32_t, std::string>> kept_databases(const StoreReader& store, uint32_t channel) {
  std::map<uint32_t, std::string> kept;
  const Bytes prefix = meta_key(Meta::kept_database, channel);
  PTWOP_CHECK(each_row(store, Table::meta, prefix, [&](BytesView key, BytesView partition) {
    if (key.size() == prefix.size() + kNumberBytes)
      kept.emplace(read_be32(key.substr(prefix.size())), partition);
    return Result<void>();
  }));
  return kept;
}

}  // namespace ptwop::engine
