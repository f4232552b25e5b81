#include "engine/consensus/group_record.h"

#include "engine/common/records.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {

Bytes encode(const GroupRecord& record) {
  ipld::CborWriter out;
  out.array(11).unsigned_integer(record.persistent.term);
  out.bytes(record.persistent.voted ? record.persistent.voted->view() : "");
  write_members(out, record.members);
  out.unsigned_integer(record.committed).unsigned_integer(record.time_ms);
  out.unsigned_integer(record.base.term).unsigned_integer(record.base.index);
  out.unsigned_integer(record.applied.number).unsigned_integer(record.applied.tag);
  return out.boolean(record.lost_log).take();
}

Result<GroupRecord> decode_group(BytesView bytes) {
  ipld::CborReader in(bytes);
  GroupRecord record;
  in.array(11);
  record.persistent.term = in.unsigned_integer();
  if (const BytesView voted = in.bytes(); voted.size() == raft::Id::kSize)
    record.persistent.voted = raft::Id::from(voted);
  record.members = raft::read_members(in);
  record.committed = in.unsigned_integer();
  record.time_ms = in.unsigned_integer();
  record.base = {in.unsigned_integer(), in.unsigned_integer()};
  record.applied = {in.unsigned_integer(), in.unsigned_integer()};
  record.lost_log = in.boolean();
  PTWOP_CHECK(in.finish("Raft state", Code::corrupt));
  return record;
}

Result<GroupRecord> read_group(const StoreReader& store, uint32_t number) {
  PTWOP_TRY(const auto stored, store.get(Table::meta, meta_key(Meta::group, number)));
  if (!stored) return fail(Code::corrupt, "a partition's Raft state is missing");
  return decode_group(*stored);
}

Result<std::map<std::string, GroupHome>> read_group_homes(const StoreReader& store,
                                                          uint32_t channel, const ipld::Cid& cid) {
  std::map<std::string, GroupHome> homes{{"", {channel, channel, raft_log_id(cid)}}};
  const Bytes prefix = meta_key(Meta::partition, channel);
  const auto add = [&](BytesView key, BytesView value) -> Result<void> {
    const std::string name(key.substr(prefix.size()));
    PTWOP_TRY(const PartitionRecord row, decode_partition(value));
    homes[name] = {row.number, row.state, raft_log_id(cid, name, row.made)};
    return {};
  };
  PTWOP_CHECK(each_row(store, Table::meta, prefix, add));
  return homes;
}

}  // namespace ptwop::engine
