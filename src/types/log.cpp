// State: entry → writer (32 bytes), value. It has only visible entries, so that a listing meets no
// hidden ones.
// Index, after the rows of path indexes (doc_index.h):
//   `d` entry del              → nothing: a `del` that hides the entry whoever wrote that.
//   `d` entry 0xff sender del  → nothing: a sender's `del`. It hides only that sender's entry.
//   `h` entry                  → an entry that is applied and hidden. The value is its writer if
//                                only that sender's `del` hides it, and is empty otherwise.
// A `del` has its row whether or not its entry is applied. The value of a hidden entry is read from
// its node when it is shown again.
#include "types/log.h"

#include <algorithm>

#include "base/mutant.h"
#include "ipld/dag_cbor.h"
#include "types/doc_index.h"
#include "types/keys.h"
#include "types/log_deletions.h"

namespace ptwop::types {
namespace {

constexpr std::string_view kAdd = "add";

/// Allocates once.
Bytes joined(BytesView first, BytesView second) {
  Bytes out;
  out.reserve(first.size() + second.size());
  out.append(first).append(second);
  return out;
}

Bytes del_key(BytesView entry, BytesView del = {}) { return Bytes("d").append(entry).append(del); }
/// The prefix of the senders' rows. They follow the others, because no valid time begins with 0xff.
Bytes senders_key(BytesView entry, BytesView sender = {}) {
  return del_key(entry, "\xff").append(sender);
}
Bytes del_key(BytesView entry, const OpContext& at) {
  return (at.is_senders ? senders_key(entry, at.writer.view()) : del_key(entry))
      .append(op_id_bytes(at.id));
}
Bytes hidden_key(BytesView entry) { return Bytes("h").append(entry); }

Result<void> reindex_entry(State& state, BytesView entry, BytesView value) {
  PTWOP_TRY(const DocIndexes indexes, doc_indexes(state));
  if (indexes.ready.empty() && !indexes.pending) return {};
  return doc_reindex(state, indexes.all(), entry, value);
}

Result<void> put_entry(State& state, BytesView entry, const list::PublicKey& writer,
                       BytesView value) {
  PTWOP_CHECK(reindex_entry(state, entry, value));
  return state.put(Space::state, entry, joined(writer.view(), value));
}

Result<void> erase_entry(State& state, BytesView entry) {
  PTWOP_CHECK(reindex_entry(state, entry, {}));
  return state.erase(Space::state, entry);
}

Result<LogEntry> entry_from(const OpId& id, BytesView stored) {
  if (stored.size() <= list::PublicKey::kSize) return corrupt_state("log");
  return LogEntry{id, list::PublicKey::from(stored), Bytes(stored.substr(list::PublicKey::kSize))};
}

/// The oldest deletions that hide an entry.
struct Hiders {
  std::optional<OpId> general;  ///< It hides the entry whoever wrote that.
  std::optional<OpId> own;      ///< Of the entry's writer, as a sender.
  bool any() const { return general || own; }
  std::optional<OpId> oldest() const { return !general || (own && own < general) ? own : general; }
};

/// Without the entry's `writer`, `own` stays unset. An entry without deletions costs one lookup.
Result<Hiders> hiders_of(const StateReader& state, BytesView entry,
                         const std::optional<list::PublicKey>& writer) {
  Hiders out;
  const KeyRange all = keys_with(del_key(entry));
  PTWOP_TRY(auto keys, scan_keys(state, Space::index, all, 1));
  if (keys.empty()) return out;
  out.general = op_id_from(BytesView(keys.front()).substr(all.from.size()));
  if (!writer) return out;
  const KeyRange own = keys_with(senders_key(entry, writer->view()));
  PTWOP_TRY(keys, scan_keys(state, Space::index, own, 1));
  if (!keys.empty()) out.own = op_id_from(BytesView(keys.front()).substr(own.from.size()));
  return out;
}

/// Returns how many senders have a `del` of `entry`, up to `most`.
Result<uint64_t> count_senders(const StateReader& state, BytesView entry, uint64_t most) {
  KeyRange rest = keys_with(senders_key(entry));
  const size_t prefix_bytes = rest.from.size() + list::PublicKey::kSize;
  uint64_t count = 0;
  for (; count < most && rest.from < rest.until; ++count) {
    PTWOP_TRY(const auto keys, scan_keys(state, Space::index, rest, 1));
    if (keys.empty()) break;
    rest.from = after_prefix(BytesView(keys.front()).substr(0, prefix_bytes));
  }
  return count;
}

/// Returns the writer that begins a state row or is the value of an `h` row, if it has one.
std::optional<list::PublicKey> writer_in(const std::optional<Bytes>& row) {
  if (!row || row->size() < list::PublicKey::kSize) return std::nullopt;
  return list::PublicKey::from(*row);
}

Result<void> put_hidden(State& state, BytesView entry, const list::PublicKey& writer,
                        const Hiders& hiders) {
  return state.put(Space::index, hidden_key(entry),
                   hiders.general ? Bytes() : Bytes(writer.view()));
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

/// Call after a `del` of the entry was removed. Returns true if that has made the entry visible.
Result<bool> review_hidden(State& state, const OpId& id, const NodeSource& source) {
  const Bytes entry = op_id_bytes(id);
  PTWOP_TRY(const auto hidden, state.get(Space::index, hidden_key(entry)));
  if (!hidden) return false;
  PTWOP_TRY(Hiders hiders, hiders_of(state, entry, std::nullopt));
  if (hiders.general) return false;
  PTWOP_TRY(const SourceNode node, source.node(id));
  PTWOP_TRY(hiders, hiders_of(state, entry, node.writer));
  PTWOP_CHECK(hiders.own ? put_hidden(state, entry, node.writer, hiders)
                         : show_again(state, id, source));
  return !hiders.own;
}

class LogJudge final : public Judge {
 public:
  LogJudge(const StateReader& state, const NodeSource& source, const RetentionWindow& window)
      : state_(state), source_(source), window_(window) {}

  Result<Verdict> judge(const OpContext& at, BytesView bytes) override {
    PTWOP_TRY(const Operation op, log_type().read(bytes));
    return op.word == kAdd ? judge_add(at) : judge_del(at, op.entry, bytes);
  }

 private:
  using enum Verdict::Fate;

  bool has_aged_out(const OpId& entry) const {
    return entry.time >> 16 < window_.entries_since_ms && !PTWOP_MUTANT(old_entries_stay);
  }

  Result<Verdict> judge_add(const OpContext& at) const {
    if (has_aged_out(at.id)) return Verdict{.fate = dead, .has_dead_value = true};
    PTWOP_TRY(const auto oldest, log_deletion(state_, at.id, at.writer));
    if (!oldest || oldest->time >> 16 >= window_.since_ms) return Verdict{};
    return Verdict{.fate = dead, .by = {*oldest}, .has_dead_value = true};
  }

  // A tombstone has no time of its own, so the entry's time decides when a deletion is dropped.
  Result<Verdict> judge_del(const OpContext& at, const OpId& entry, BytesView op) const {
    PTWOP_TRY(const auto here, state_.get(Space::index, hidden_key(op_id_bytes(entry))));
    if (has_aged_out(entry)) return Verdict{.fate = dead, .hides = here.has_value()};
    if (at.id.time >> 16 >= window_.since_ms) return Verdict{};
    if (!here && entry.time >> 16 < window_.horizon_ms) return Verdict{.fate = dead};
    if (!at.is_senders) return Verdict{.fate = restated, .op = Bytes(op)};
    return here ? judge_senders_del(at, entry, op) : judge_senders_miss(entry);
  }

  // A tombstone hides any writer's entry, so it may only replace a `del` that is effective. An
  // ineffective one goes only if the fingerprint stays the same without it.
  Result<Verdict> judge_senders_del(const OpContext& at, const OpId& hidden, BytesView op) const {
    PTWOP_TRY(const SourceNode node, source_.node(hidden));
    if (node.writer == at.writer) return Verdict{.fate = restated, .op = Bytes(op)};
    PTWOP_TRY(const auto general, log_deletion(state_, hidden, std::nullopt));
    return general ? Verdict{.fate = dead, .by = {*general}} : Verdict{};
  }

  // The entry is not hidden here. If it is missing, it may still arrive and be the sender's.
  Result<Verdict> judge_senders_miss(const OpId& entry) const {
    PTWOP_TRY(const auto visible, state_.get(Space::state, op_id_bytes(entry)));
    return visible ? Verdict{.fate = dead, .by = {entry}} : Verdict{};
  }

  const StateReader& state_;
  const NodeSource& source_;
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
      PTWOP_TRY(const Hiders hiders, hiders_of(state, entry, at.writer));
      if (hiders.any() && !PTWOP_MUTANT(del_comes_first))
        return put_hidden(state, entry, at.writer, hiders);
      return put_entry(state, entry, at.writer, op.value);
    }
    const Bytes entry = op_id_bytes(op.entry);
    PTWOP_CHECK(state.put(Space::index, del_key(entry, at), {}));
    PTWOP_TRY(const auto visible, state.get(Space::state, entry));
    if (at.is_senders) {
      if (writer_in(visible) != at.writer) return {};
      PTWOP_CHECK(erase_entry(state, entry));
      return put_hidden(state, entry, at.writer, {.own = at.id});
    }
    if (visible) {
      PTWOP_CHECK(erase_entry(state, entry));
    } else {
      PTWOP_TRY(const auto hidden, state.get(Space::index, hidden_key(entry)));
      if (!writer_in(hidden)) return {};
    }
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
    PTWOP_CHECK(state.erase(Space::index, del_key(entry, at)));
    // log_restrict_deletions may not have converted its row yet.
    if (at.is_senders) PTWOP_CHECK(state.erase(Space::index, del_key(entry, op_id_bytes(at.id))));
    PTWOP_CHECK(review_hidden(state, op.entry, source));
    return {};
  }

  std::unique_ptr<Judge> make_judge(const StateReader& state, const NodeSource& source,
                                    const RetentionWindow& window, const list::At&) const override {
    return std::make_unique<LogJudge>(state, source, window);
  }

  uint64_t stamp_of(const OpId&, const Operation& op) const override { return op.word != kAdd; }
  Result<Cover> cover(const StateReader& state, const OpId& id, const Operation& op, uint64_t floor,
                      BytesView) const override {
    const Bytes row = row_of(id, op);
    PTWOP_TRY(const auto entry, state.get(Space::state, row));
    std::optional<OpId> write = entry && floor == 0 ? op_id_from(row) : std::nullopt;
    if (!entry) {
      PTWOP_TRY(const auto hidden, state.get(Space::index, hidden_key(row)));
      PTWOP_TRY(const Hiders hiders, hiders_of(state, row, writer_in(hidden)));
      write = hiders.oldest();
    }
    return write ? Cover{{*write}, true} : Cover{};
  }

  // An entry never changes, so only its presence matters.
  Result<Fingerprint> fingerprint(const StateReader& state, BytesView row,
                                  uint64_t) const override {
    PTWOP_TRY(const auto stored, state.get(Space::state, row));
    if (stored) return Fingerprint{"1"};
    // A deletion matters without its entry too, because the entry may still arrive.
    PTWOP_TRY(const Hiders hiders, hiders_of(state, row, std::nullopt));
    if (hiders.general) return Fingerprint{{}, read_be64(row)};
    // Any of the senders may have written a missing entry, so none of their deletions can stand in
    // for another one. Their number changes only the bits below the millisecond.
    PTWOP_TRY(const uint64_t senders, count_senders(state, row, 0xffff));
    return Fingerprint{{}, senders ? read_be64(row) ^ senders : 0};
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
  static const Bytes head = ipld::CborWriter().array(2).text(kAdd).take();
  return joined(head, value_cbor);
}

Result<Bytes> log_del_op(std::string_view id) {
  const auto entry = log_id_from(id);
  if (!entry) return fail(Code::invalid_params, "This is not the id of a log entry.");
  return ipld::CborWriter().array(2).text("del").bytes(op_id_bytes(*entry)).take();
}

std::optional<OpId> log_deleted_entry(const CrdtType& type, const Operation& op) {
  return &type == &log_type() && op.word != kAdd ? std::optional(op.entry) : std::nullopt;
}

Result<std::optional<OpId>> log_deletion(const StateReader& state, const OpId& entry,
                                         const std::optional<list::PublicKey>& writer) {
  PTWOP_TRY(const Hiders hiders, hiders_of(state, op_id_bytes(entry), writer));
  return hiders.oldest();
}

Result<RestrictedDeletions> log_restrict_deletions(State& state, const NodeSource& source,
                                                   const SenderOf& sender_of) {
  constexpr size_t kRowsPerPage = 1'000;
  RestrictedDeletions out;
  const auto restrict_row = [&](const Bytes& key) -> Result<void> {
    const BytesView entry = BytesView(key).substr(1, kOpIdBytes);
    const auto id = op_id_from(entry), del = op_id_from(BytesView(key).substr(1 + entry.size()));
    if (!id || !del) return {};  // It is a sender's row already.
    const auto sender = sender_of(*del);
    if (sender && !*sender) return {};
    PTWOP_TRY(const auto hidden, state.get(Space::index, hidden_key(entry)));
    if (!sender || (hidden && !source.operation(*id))) {
      ++out.unread;
      return {};
    }
    PTWOP_CHECK(state.erase(Space::index, key));
    PTWOP_CHECK(state.put(Space::index, del_key(entry, {*del, **sender, nullptr, true}), {}));
    PTWOP_TRY(const bool has_returned, review_hidden(state, *id, source));
    out.returned += has_returned;
    return {};
  };
  for (KeyRange rest = keys_with(del_key({}));;) {
    PTWOP_TRY(const auto keys, scan_keys(state, Space::index, rest, kRowsPerPage));
    for (const Bytes& key : keys) PTWOP_CHECK(restrict_row(key));
    if (keys.size() < kRowsPerPage) return out;
    rest.from = keys.back() + '\0';
  }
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
