#include "types/kv.h"

#include "ipld/dag_cbor.h"
#include "types/keys.h"
#include "types/lww_type.h"

namespace ptwop::types {
namespace {

constexpr std::string_view kPut = "put";

class Kv final : public LwwType {
 public:
  std::string_view name() const override { return "kv"; }
  Features features() const override { return {Feature::keys, Feature::revert}; }
  std::span<const Form> forms() const override {
    static constexpr Form kForms[] = {{kPut, {Item::key, Item::value}},
                                      {kPut, {Item::key, Item::value, Item::time_ms}},  // expires
                                      {kDel, {Item::key}}};
    return kForms;
  }
};

const Kv& kv() {
  static const Kv type;
  return type;
}

}  // namespace

const CrdtType& kv_type() { return kv(); }

const KvFormat& kv_format() {
  static const KvFormat format{kv(), kv_entry_from, kv_siblings, kv_history};
  return format;
}

Bytes kv_put_op(std::string_view key, BytesView value_cbor, std::optional<uint64_t> expires_ms) {
  ipld::CborWriter out;
  out.array(expires_ms ? 4 : 3).text(kPut).text(key).raw(value_cbor);
  if (expires_ms) out.unsigned_integer(*expires_ms);
  return out.take();
}

Bytes kv_del_op(std::string_view key) {
  return ipld::CborWriter().array(2).text(kDel).text(key).take();
}

uint64_t KvEntry::version() const { return version_of(signed_ms ? record_mark : mark_of(id)); }

Result<KvEntry> kv_entry_from(Bytes stored) {
  const auto winner = winner_from(stored);
  if (!winner) return corrupt_state("kv");
  KvEntry entry{winner->at.id, winner->at.writer, winner->deleted, winner->expires_ms, {}};
  const size_t head = stored.size() - winner->value.size();
  entry.value = std::move(stored.erase(0, head));
  return entry;
}

Result<std::optional<KvEntry>> kv_get(const StateReader& state, std::string_view key,
                                      const KvFormat& format) {
  PTWOP_TRY(auto stored, state.get(Space::state, key));
  if (!stored) return std::optional<KvEntry>();
  PTWOP_TRY(auto entry, format.entry_from(std::move(*stored)));
  return std::optional(std::move(entry));
}

Result<std::vector<KvEntry>> kv_siblings(const StateReader& state, const NodeSource& source,
                                         std::string_view key) {
  PTWOP_TRY(const auto stored, kv().siblings(state, source, key));
  std::vector<KvEntry> entries;
  for (const Bytes& one : stored) {
    PTWOP_TRY(entries.emplace_back(), kv_entry_from(one));
  }
  return entries;
}

Result<std::optional<KvHistory>> kv_history(const StateReader& state, const NodeSource& source,
                                            std::string_view key,
                                            const std::optional<std::string>& after, size_t limit) {
  PTWOP_TRY(const auto found,
            kv().operations(state, key, after ? rank_from(*after) : std::nullopt, limit + 1));
  if (found.empty() && !after) return std::optional<KvHistory>();
  KvHistory history;
  size_t bytes = 0;
  for (size_t i = 0; i < found.size(); ++i) {
    PTWOP_TRY(Bytes stored, kv().winner_of(source, found[i].id, key));
    PTWOP_TRY(KvEntry entry, kv_entry_from(std::move(stored)));
    bytes += entry.value.size();
    if (page_full(i, limit, bytes)) {
      history.next = rank_bytes(found[i - 1]);
      break;
    }
    history.entries.push_back(std::move(entry));
  }
  return std::optional(std::move(history));
}

Result<KvPage> kv_list(const StateReader& state, std::string_view prefix,
                       const std::optional<std::string>& after, size_t limit, bool reverse,
                       uint64_t now_ms, const KvFormat& format) {
  KvPage page;
  size_t bytes = 0;
  const auto add = [&](BytesView key, BytesView stored) -> Result<bool> {
    PTWOP_TRY(KvEntry entry, format.entry_from(Bytes(stored)));
    if (!entry.live(now_ms)) return true;
    page.more = page_full(page.entries.size(), limit, bytes += entry.value.size());
    if (!page.more) page.entries.emplace_back(key, std::move(entry));
    return !page.more;
  };
  PTWOP_CHECK(try_scan(state, Space::state, page_range(prefix, after, reverse), reverse, add));
  return page;
}

}  // namespace ptwop::types
