#include "engine/common/derived.h"

#include "base/json_lazy.h"
#include "engine/common/records.h"
#include "ipld/dag_cbor.h"

namespace ptwop::engine {
namespace {

Error damaged_journal() {
  return fail(Code::corrupt,
              "the journal of the channel's tables is damaged: run ptwopctl system repair");
}

}  // namespace

Bytes derived_head_key(uint32_t channel) { return state_key(channel, "Dh"); }
Bytes derived_pages_prefix(uint32_t channel) { return state_key(channel, "Dp"); }
Bytes journal_end_key(uint32_t channel) { return state_key(channel, kJournalEndRow); }

Bytes derived_page_key(uint32_t channel, uint32_t number) {
  Bytes key = derived_pages_prefix(channel);
  append_be32(key, number);
  return key;
}

Bytes derived_note_key(uint32_t channel, BytesView key) {
  return state_key(channel, "Dn").append(key);
}

Bytes journal_key(uint32_t channel, uint64_t number) {
  return state_key(channel, "Dj") + be64(number);
}

ResponseContent content_of(const types::OpResult& response) {
  if (!response.id || !response.id->starts_with('{')) return ResponseContent::no_rows;
  const auto whole = json::parse_lazy(*response.id + R"("at":null})");
  if (!whole) return ResponseContent::unreadable;
  if (const json::Value* const results = whole->find("results"))
    for (const json::Value& result : json::Items(*results))
      for (const json::Member& member : json::Members(result))
        if (member.name == "rows" && json::count(member.value) > 0) return ResponseContent::rows;
  return ResponseContent::no_rows;
}

Bytes encode(const DerivedHead& head) {
  const DerivedStatus& status = head.status;
  ipld::CborWriter out;
  out.array(7).unsigned_integer(head.version).unsigned_integer(static_cast<uint8_t>(status.stage));
  out.unsigned_integer(status.position).unsigned_integer(status.count).bytes(status.progress);
  return out.text(head.at).unsigned_integer(head.purged_ms).take();
}

Result<DerivedHead> decode_derived_head(const std::optional<Bytes>& row) {
  DerivedHead head;
  if (!row) return head;
  ipld::CborReader in(*row);
  in.array(7);
  head.version = in.unsigned_integer();
  const uint64_t stage = in.unsigned_integer();
  if (stage > static_cast<uint8_t>(DerivedStatus::Stage::complete)) in.fail();
  head.status.stage = static_cast<DerivedStatus::Stage>(stage);
  head.status.position = in.unsigned_integer();
  head.status.count = static_cast<uint32_t>(in.unsigned_integer());
  head.status.progress = in.bytes();
  head.at = in.text();
  head.purged_ms = in.unsigned_integer();
  PTWOP_CHECK(in.finish("head of the derived database", Code::corrupt));
  return head;
}

Result<uint64_t> decode_journal_end(const std::optional<Bytes>& row) {
  if (row && row->size() != sizeof(uint64_t)) return damaged_journal();
  return row ? read_be64(*row) : 0;
}

Result<std::vector<Bytes>> read_journal(const StoreReader& store, uint32_t channel,
                                        uint64_t number) {
  PTWOP_TRY(const auto entry, store.get(Table::index, journal_key(channel, number)));
  if (!entry) return damaged_journal();
  std::vector<Bytes> keys;
  for (BytesView rest = *entry; !rest.empty();) {
    const auto size = read_varint(rest);
    if (!size || *size > rest.size()) return damaged_journal();
    keys.emplace_back(rest.substr(0, *size));
    rest.remove_prefix(*size);
  }
  return keys;
}

}  // namespace ptwop::engine
