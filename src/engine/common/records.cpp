#include "engine/common/records.h"

#include "engine/common/retained.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

using ipld::CborReader;
using ipld::CborWriter;
using list::read_cid;
using list::read_octets;
using list::read_position;
using list::write_position;

}  // namespace

list::ListId raft_log_id(const ipld::Cid& channel, std::string_view partition, uint64_t made) {
  Bytes name = "ptwop/order/1" + Bytes(channel.bytes()) + Bytes(partition);
  if (!partition.empty()) append_be64(name, made);
  return list::ListId::from(ipld::sha256(name));
}

Error channel_left(const std::string& name) {
  return fail(Code::no_channel, "this daemon left the channel '{}' during the request", name);
}

Bytes encode(const ChannelRecord& record) {
  CborWriter w;
  w.array(6).text(record.name).bytes(record.cid.bytes()).bytes(record.manifest);
  w.bytes(record.data.view()).bytes(record.control.view()).array(record.kept.size());
  for (const KeptKey& key : record.kept)
    w.array(3).bytes(key.sealed).text(access::role_name(key.role)).unsigned_integer(key.expires_ms);
  return w.take();
}

Result<ChannelRecord> decode_channel(BytesView bytes) {
  CborReader r(bytes);
  ChannelRecord record;
  r.array(6);
  record.name = std::string(r.text());
  record.cid = read_cid(r);
  record.manifest = Bytes(r.bytes());
  record.data = read_octets<list::Incarnation>(r);
  record.control = read_octets<list::Incarnation>(r);
  for (size_t left = r.array(); left > 0 && r.ok(); --left) {
    KeptKey& key = record.kept.emplace_back();
    r.array(3);
    key.sealed = Bytes(r.bytes());
    key.role = access::role_from(r.text()).value_or(access::Role::none);
    key.expires_ms = r.unsigned_integer();
  }
  PTWOP_CHECK(r.finish("channel record", Code::corrupt));
  return record;
}

Bytes encode(const ListRecord& record) {
  CborWriter w;
  const bool compacted = record.compacted.number > 0;
  w.array(compacted      ? 11
          : record.grant ? 10
                         : 9)
      .bytes(record.name.writer.view())
      .bytes(record.name.incarnation.view())
      .boolean(record.name.control);
  write_position(w, record.held);
  w.bytes(record.head.bytes()).unsigned_integer(record.time);
  write_position(w, record.applied);
  w.unsigned_integer(record.cut).unsigned_integer(record.limit);
  if (record.grant)
    list::write_at(w, *record.grant);
  else if (compacted)
    w.null();
  if (compacted) write_position(w, record.compacted);
  return w.take();
}

Result<ListRecord> decode_list(BytesView bytes) {
  CborReader r(bytes);
  ListRecord record;
  const size_t members = r.array();
  if (members < 9 || members > 11) r.fail();
  record.name.writer = read_octets<list::PublicKey>(r);
  record.name.incarnation = read_octets<list::Incarnation>(r);
  record.name.control = r.boolean();
  record.held = read_position(r);
  record.head = read_cid(r);
  record.time = r.unsigned_integer();
  record.applied = read_position(r);
  record.cut = r.unsigned_integer();
  record.limit = r.unsigned_integer();
  if (members == 10 || (members == 11 && !r.try_null())) record.grant = list::read_at(r);
  if (members == 11) record.compacted = read_position(r);
  PTWOP_CHECK(r.finish("list record", Code::corrupt));
  return record;
}

Result<ChannelRecord> read_channel_record(const StoreReader& store, uint32_t channel,
                                          const std::string& name) {
  PTWOP_TRY(const auto bytes, store.get(Table::meta, meta_key(Meta::channel, channel)));
  if (!bytes) return channel_left(name);
  return decode_channel(*bytes);
}

Result<std::optional<ListRecord>> read_list_record(const StoreReader& store, uint32_t channel,
                                                   const list::ListId& list) {
  PTWOP_TRY(const auto bytes, store.get(Table::meta, meta_key(Meta::list, channel, list.view())));
  if (!bytes) return std::optional<ListRecord>();
  PTWOP_TRY(const ListRecord record, decode_list(*bytes));
  return std::optional(record);
}

Result<std::map<list::ListId, ListRecord>> read_lists(const StoreReader& store, uint32_t channel) {
  std::map<list::ListId, ListRecord> lists;
  const Bytes prefix = meta_key(Meta::list, channel);
  const auto add = [&](BytesView key, BytesView value) -> Result<void> {
    const auto record = decode_list(value);
    if (!record || key.size() != prefix.size() + list::ListId::kSize)
      return fail(Code::corrupt,
                  "a list record is damaged: nothing was changed; restore the data folder "
                  "from a backup");
    lists.emplace(list::ListId::from(key.substr(prefix.size())), *record);
    return {};
  };
  PTWOP_CHECK(try_scan(store, Table::meta, prefix, add));
  return lists;
}

Bytes encode(const RetentionMarks& marks) {
  ipld::CborWriter w;
  w.array(7).unsigned_integer(marks.skipped_ms).unsigned_integer(marks.dropped_stamp);
  w.unsigned_integer(marks.erased_bytes).unsigned_integer(marks.reclaimed_ms);
  w.unsigned_integer(marks.late_nodes).unsigned_integer(marks.late_seen_ms);
  return w.bytes(marks.late_writer.view()).take();
}

Result<RetentionMarks> decode_marks(BytesView bytes) {
  ipld::CborReader r(bytes);
  RetentionMarks marks;
  r.array(7);
  for (uint64_t* field : {&marks.skipped_ms, &marks.dropped_stamp, &marks.erased_bytes,
                          &marks.reclaimed_ms, &marks.late_nodes, &marks.late_seen_ms})
    *field = r.unsigned_integer();
  marks.late_writer = list::read_octets<list::PublicKey>(r);
  if (!r.finish("retention record")) return fail(Code::corrupt, "a retention record is damaged");
  return marks;
}

Bytes encode(const ScanRecord& record) {
  ipld::CborWriter w;
  w.array(5).unsigned_integer(record.number).unsigned_integer(record.swept_ms);
  w.unsigned_integer(record.next_ms).unsigned_integer(record.interval_ms);
  return w.text(record.why).take();
}

Result<ScanRecord> decode_scan(BytesView bytes) {
  ipld::CborReader r(bytes);
  ScanRecord record;
  r.array(5);
  for (uint64_t* field : {&record.number, &record.swept_ms, &record.next_ms, &record.interval_ms})
    *field = r.unsigned_integer();
  record.why = r.text();
  if (record.why == "older_member") record.why = retained::kPending;  // Up to format 8.
  if (!r.finish("scan record")) return fail(Code::corrupt, "a scan record is damaged");
  return record;
}

Bytes encode(const PartitionRecord& record) {
  CborWriter w;
  w.array(3).unsigned_integer(record.number).unsigned_integer(record.state);
  return w.unsigned_integer(record.made).take();
}

Result<PartitionRecord> decode_partition(BytesView bytes) {
  CborReader r(bytes);
  r.array(3);
  const PartitionRecord record{static_cast<uint32_t>(r.unsigned_integer()),
                               static_cast<uint32_t>(r.unsigned_integer()), r.unsigned_integer()};
  PTWOP_CHECK(r.finish("partition", Code::corrupt));
  return record;
}

Bytes encode(const LossRecord& record) {
  CborWriter w;
  w.array(5).array(record.missing.size());
  for (const list::At& at : record.missing) list::write_at(w, at);
  w.boolean(record.uncertain).boolean(record.accepted);
  return w.unsigned_integer(record.saved_values).unsigned_integer(record.missing_when_saved).take();
}

Result<LossRecord> decode_loss(BytesView bytes) {
  CborReader r(bytes);
  LossRecord record;
  r.array(5);
  record.missing = r.array_of(SIZE_MAX, list::read_at);
  for (bool* flag : {&record.uncertain, &record.accepted}) *flag = r.boolean();
  record.saved_values = r.unsigned_integer();
  record.missing_when_saved = r.unsigned_integer();
  PTWOP_CHECK(r.finish("loss record", Code::corrupt));
  return record;
}

Result<uint64_t> last_accepted_loss_ms(const StoreReader& store) {
  uint64_t last_ms = 0;
  PTWOP_CHECK(scan_meta(store, Meta::loss_accepted, [&](BytesView, BytesView row) {
    if (row.size() == sizeof last_ms) last_ms = std::max(last_ms, read_be64(row));
    return true;
  }));
  return last_ms;
}

Bytes encode(const RequestRecord& record) {
  CborWriter w;
  const auto& [id, value] = record.written.result;
  w.array(record.fingerprint ? 5 : 4).unsigned_integer(record.wall_ms).text(record.written.at);
  id ? w.text(*id) : w.null();
  value ? w.integer(*value) : w.null();
  if (record.fingerprint) w.unsigned_integer(record.fingerprint);
  return w.take();
}

Result<RequestRecord> decode_request(BytesView bytes) {
  CborReader r(bytes);
  RequestRecord record;
  const size_t items = r.array();
  if (items != 4 && items != 5) r.fail();
  record.wall_ms = r.unsigned_integer();
  record.written.at = std::string(r.text());
  if (!r.try_null()) record.written.result.id = std::string(r.text());
  if (!r.try_null()) record.written.result.value = r.integer();
  if (items == 5) record.fingerprint = r.unsigned_integer();
  PTWOP_CHECK(r.finish("request record", Code::corrupt));
  return record;
}

Bytes state_key(uint32_t channel, BytesView key) {
  Bytes out;
  out.reserve(sizeof channel + key.size());
  append_be32(out, channel);
  out += key;
  return out;
}

StateBounds::StateBounds(uint32_t channel, BytesView from_key, BytesView until_key)
    : from(state_key(channel, from_key)),
      until(until_key.empty() ? after_prefix(channel_prefix(channel))
                              : state_key(channel, until_key)) {}

Result<void> scan_meta(const StoreReader& store, Meta kind, const StoreReader::Visit& visit) {
  return scan_prefix(store, Table::meta, meta_key(kind), visit);
}

Result<bool> has_meta(const StoreReader& store, Meta kind) {
  bool none = true;
  PTWOP_CHECK(scan_meta(store, kind, [&](BytesView, BytesView) { return none = false; }));
  return !none;
}

Bytes meta_key(Meta kind, uint32_t channel, BytesView rest) {
  Bytes key = meta_key(kind);
  append_be32(key, channel);
  key += rest;
  return key;
}

Bytes after_prefix(BytesView prefix) {
  Bytes key(prefix);
  while (!key.empty() && static_cast<unsigned char>(key.back()) == 0xff) key.pop_back();
  if (!key.empty()) ++key.back();
  return key;
}

Result<void> try_scan(const StoreReader& store, Table table, BytesView prefix,
                      const TryVisit& visit) {
  Result<void> visited;
  PTWOP_CHECK(scan_prefix(store, table, prefix, [&](BytesView key, BytesView value) {
    visited = visit(key, value);
    return visited.ok();
  }));
  return visited;
}

Result<void> each_row(const StoreReader& store, Table table, BytesView prefix,
                      const TryVisit& visit) {
  for (Bytes from(prefix);;) {
    std::vector<std::pair<Bytes, Bytes>> piece;
    size_t bytes = 0;
    PTWOP_CHECK(
        store.scan(table, from, after_prefix(prefix), false, [&](BytesView key, BytesView value) {
          piece.emplace_back(key, value);
          bytes += key.size() + value.size();
          return bytes < kPieceBytes;
        }));
    for (const auto& [key, value] : piece) PTWOP_CHECK(visit(key, value));
    if (bytes < kPieceBytes) return {};
    from = piece.back().first + '\0';
  }
}

}  // namespace ptwop::engine
