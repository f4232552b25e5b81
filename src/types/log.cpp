// State: id → writer (32 bytes), value; visible entries only, so that a listing meets no hidden
// ones. Index: `d` id-of-entry id-of-del → nothing: every `del`, whether or not its entry is here;
//        `h` id-of-entry → nothing: an entry that is here and hidden. Its value is read from its
//        node when the last `del` is undone.
// The rows of path indexes (doc_index.h) precede these.
#include "types/log.h"

#include <algorithm>

#include "base/mutant.h"
#include "ipld/dag_cbor.h"
#include "types/doc_index.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

constexpr std::string_view kAdd = "add";

Bytes del_key(BytesView entry, BytesView del = {}) { return Bytes("d").append(entry).append(del); }
Bytes hidden_key(BytesView entry) { return Bytes("h").append(entry); }

Result<void> reindex_entry(State& state, BytesView entry, BytesView value) {
  PTWOP_TRY(const DocIndexes indexes, doc_indexes(state));
  if (indexes.ready.empty() && !indexes.pending) return {};
  return doc_reindex(state, indexes.all(), entry, value);
}

Result<void> put_entry(State& state, BytesView entry, const list::PublicKey& writer,
                       BytesView value) {
  PTWOP_CHECK(reindex_entry(state, entry, value));
  return state.put(Space::state, entry, Bytes(writer.view()).append(value));
}

Result<void> erase_entry(State& state, BytesView entry) {
  PTWOP_CHECK(reindex_entry(state, entry, {}));
  return state.erase(Space::state, entry);
}

Result<LogEntry> entry_from(const OpId& id, BytesView stored) {
  if (stored.size() <= list::PublicKey::kSize) return corrupt_state("log");
  return LogEntry{id, list::PublicKey::from(stored), Bytes(stored.substr(list::PublicKey::kSize))};
}

/// Returns the encoded id of the oldest `del` of `entry`, if there is one.
Result<std::optional<Bytes>> first_del(const StateReader& state, BytesView entry) {
  const KeyRange dels = keys_with(del_key(entry));
  PTWOP_TRY(const auto keys, scan_keys(state, Space::index, dels, 1));
  return keys.empty() ? std::nullopt : std::optional(keys.front().substr(dels.from.size()));
}

Result<void> show_again(State& state, const OpId& id, const NodeSource& source) {
  PTWOP_TRY(const SourceNode node, source.node(id));
  PTWOP_TRY(const Bytes bytes, source.operation(id));
  PTWOP_TRY(const Operation add, log_type().read(bytes));
  if (add.word != kAdd) return corrupt_state("log");
  const Bytes entry = op_id_bytes(id);
  PTWOP_CHECK(state.erase(Space::index, hidden_key(entry)));
  return put_entry(state, entry, node.writer, add.value);
}

class LogJudge final : public Judge {
 public:
  LogJudge(const StateReader& state, const RetentionWindow& window)
      : state_(state), window_(window) {}

  Result<Verdict> judge(const OpContext& at, BytesView bytes) override {
    PTWOP_TRY(const Operation op, log_type().read(bytes));
    return op.word == kAdd ? judge_add(at.id) : judge_del(at.id, op.entry, bytes);
  }

 private:
  using enum Verdict::Fate;

  bool has_aged_out(const OpId& entry) const {
    return entry.time >> 16 < window_.entries_since_ms && !PTWOP_MUTANT(old_entries_stay);
  }

  Result<Verdict> judge_add(const OpId& id) const {
    if (has_aged_out(id)) return Verdict{.fate = dead, .has_dead_value = true};
    PTWOP_TRY(const auto del, first_del(state_, op_id_bytes(id)));
    const auto oldest = del ? op_id_from(*del) : std::nullopt;
    if (!oldest || oldest->time >> 16 >= window_.since_ms) return Verdict{};
    return Verdict{.fate = dead, .by = {*oldest}, .has_dead_value = true};
  }

  // A tombstone has no time of its own, so the entry's time decides when a deletion is dropped.
  Result<Verdict> judge_del(const OpId& id, const OpId& entry, BytesView op) const {
    PTWOP_TRY(const auto here, state_.get(Space::index, hidden_key(op_id_bytes(entry))));
    if (has_aged_out(entry)) return Verdict{.fate = dead, .hides = here.has_value()};
    if (id.time >> 16 >= window_.since_ms) return Verdict{};
    if (!here && entry.time >> 16 < window_.horizon_ms) return Verdict{.fate = dead};
    return Verdict{.fate = restated, .op = Bytes(op)};
  }

  const StateReader& state_;
  const RetentionWindow window_;
};

class Log final : public CrdtType {
 public:
  std::string_view name() const override { return "log"; }
  Features features() const override { return {Feature::ids, Feature::sequence}; }

  std::span<const Form> forms() const override {
    static constexpr Form kForms[] = {{kAdd, {Item::value}}, {"del", {Item::entry}}};
    return kForms;
  }

  Result<void> apply(State& state, const OpContext& at, BytesView bytes) const override {
    PTWOP_TRY(const Operation op, read(bytes));
    if (op.word == kAdd) {
      const Bytes entry = op_id_bytes(at.id);
      PTWOP_TRY(const auto hidden, first_del(state, entry));
      if (hidden && !PTWOP_MUTANT(del_comes_first))
        return state.put(Space::index, hidden_key(entry), {});
      return put_entry(state, entry, at.writer, op.value);
    }
    const Bytes entry = op_id_bytes(op.entry);
    PTWOP_CHECK(state.put(Space::index, del_key(entry, op_id_bytes(at.id)), {}));
    PTWOP_TRY(const auto visible, state.get(Space::state, entry));
    if (!visible) return {};
    PTWOP_CHECK(erase_entry(state, entry));
    return state.put(Space::index, hidden_key(entry), {});
  }

  Result<void> undo(State& state, const OpContext& at, BytesView bytes,
                    const NodeSource& source) const override {
    PTWOP_TRY(const Operation op, read(bytes));
    if (op.word == kAdd) {
      const Bytes entry = op_id_bytes(at.id);
      PTWOP_CHECK(state.erase(Space::index, hidden_key(entry)));
      return erase_entry(state, entry);
    }
    const Bytes entry = op_id_bytes(op.entry);
    PTWOP_CHECK(state.erase(Space::index, del_key(entry, op_id_bytes(at.id))));
    PTWOP_TRY(const auto still_hidden, first_del(state, entry));
    if (still_hidden) return {};
    PTWOP_TRY(const auto here, state.get(Space::index, hidden_key(entry)));
    return here ? show_again(state, op.entry, source) : Result<void>();
  }

  std::unique_ptr<Judge> make_judge(const StateReader& state, const NodeSource&,
                                    const RetentionWindow& window, const list::At&) const override {
    return std::make_unique<LogJudge>(state, window);
  }

  uint64_t stamp_of(const OpId&, const Operation& op) const override { return op.word != kAdd; }
  Result<Cover> cover(const StateReader& state, const OpId& id, const Operation& op, uint64_t floor,
                      BytesView) const override {
    const Bytes row = row_of(id, op);
    PTWOP_TRY(const auto entry, state.get(Space::state, row));
    std::optional<OpId> write = entry && floor == 0 ? op_id_from(row) : std::nullopt;
    PTWOP_TRY(const auto del, first_del(state, row));
    if (del) write = op_id_from(*del);
    return write ? Cover{{*write}, true} : Cover{};
  }

  // An entry never changes, so only its presence matters.
  Result<Fingerprint> fingerprint(const StateReader& state, BytesView row,
                                  uint64_t) const override {
    PTWOP_TRY(const auto stored, state.get(Space::state, row));
    if (stored) return Fingerprint{"1"};
    // A deletion matters without its entry too, because the entry may still arrive.
    PTWOP_TRY(const auto deleted, first_del(state, row));
    return Fingerprint{{}, deleted ? read_be64(row) : 0};
  }

  std::optional<BytesView> past_prefix() const override { return "d"; }

  Bytes row_of(const OpId& id, const Operation& op) const override {
    return op_id_bytes(op.word == kAdd ? id : op.entry);
  }
  std::string place_name(BytesView row) const override { return base64url(row); }
  std::optional<Bytes> row_named(std::string_view name) const override {
    const auto id = log_id_from(name);
    return id ? std::optional(op_id_bytes(*id)) : std::nullopt;
  }
  Result<std::optional<VisibleValue>> show(const StateReader&, BytesView row, BytesView stored,
                                           uint64_t) const override {
    PTWOP_TRY(LogEntry entry, entry_from(op_id_from(row).value_or(OpId{}), stored));
    return std::optional(VisibleValue{std::move(entry.value), entry.writer, entry.time_ms()});
  }

  Result<OpResult> result(const StateReader&, const OpContext& at, BytesView bytes) const override {
    PTWOP_TRY(const Operation op, read(bytes));
    return op.word == kAdd ? OpResult{.id = log_id(at.id)} : OpResult{};
  }
};

}  // namespace

const CrdtType& log_type() {
  static const Log type;
  return type;
}

Bytes log_add_op(BytesView value_cbor) {
  return ipld::CborWriter().array(2).text(kAdd).raw(value_cbor).take();
}

Result<Bytes> log_del_op(std::string_view id) {
  const auto entry = log_id_from(id);
  if (!entry) return fail(Code::invalid_params, "This is not the id of a log entry.");
  return ipld::CborWriter().array(2).text("del").bytes(op_id_bytes(*entry)).take();
}

std::string log_id(const OpId& id) { return base64url(op_id_bytes(id)); }

std::optional<OpId> log_id_from(std::string_view text) {
  const auto bytes = from_base64url(text);
  return bytes ? op_id_from(*bytes) : std::nullopt;
}

Bytes log_key_at(uint64_t time_ms) {
  return time_ms > UINT64_MAX >> 16 ? Bytes(kOpIdBytes + 1, '\xff') : be64(time_ms << 16);
}

Result<LogEntry> log_get(const StateReader& state, const OpId& id) {
  PTWOP_TRY(const auto stored, state.get(Space::state, op_id_bytes(id)));
  if (!stored) return fail(Code::not_found, "There is no such entry.");
  return entry_from(id, *stored);
}

Result<LogPage> log_list(const StateReader& state, const std::optional<OpId>& after, size_t limit,
                         bool reverse, uint64_t since_ms, uint64_t until_ms) {
  LogPage page;
  size_t bytes = 0;
  const auto position = after ? std::optional<std::string>(op_id_bytes(*after)) : std::nullopt;
  KeyRange range = page_range({}, position, reverse);
  range.from = std::max(range.from, log_key_at(since_ms));
  if (const Bytes end = log_key_at(until_ms); range.until.empty() || end < range.until)
    range.until = end;
  if (range.until <= range.from) return page;
  const auto add = [&](BytesView key, BytesView stored) -> Result<bool> {
    page.more = page_full(page.entries.size(), limit, bytes += stored.size());
    if (page.more) return false;
    const auto id = op_id_from(key);
    if (!id) return corrupt_state("log");
    PTWOP_TRY(LogEntry entry, entry_from(*id, stored));
    page.entries.push_back(std::move(entry));
    return true;
  };
  PTWOP_CHECK(try_scan(state, Space::state, range, reverse, add));
  return page;
}

}  // namespace ptwop::types
