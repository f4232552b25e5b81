#include "types/owned.h"

#include <cassert>

#include "ipld/dag_cbor.h"
#include "types/owned_paths.h"
#include "types/owned_row.h"
#include "types/record.h"

namespace ptwop::types {
namespace {

bool is_about_author(const Operation& op) { return op.key.empty(); }

std::optional<list::PublicKey> author_of(BytesView key) {
  const auto owner = owner_of(key);
  return owner ? *owner : std::nullopt;
}

/// Returns the highest-ranked operation on `row` that was written by `time_ms`.
Result<std::optional<OwnedRank>> highest_rank(const StateReader& state, BytesView row,
                                              uint64_t time_ms = UINT64_MAX) {
  std::optional<OwnedRank> found;
  PTWOP_CHECK(each_rank(state, row, {}, true, [&](const OwnedRank& rank) {
    if (rank.written_ms() <= time_ms) found = rank;
    return !found;
  }));
  return found;
}

Result<void> set_hidden(State& state, const list::PublicKey& author, bool hidden) {
  const Bytes prefix = author_prefix(author);
  return each_row(state, prefix, after_prefix(prefix), false,
                  [&](const Bytes& key) -> Result<bool> {
                    PTWOP_TRY(const auto stored, state.get(Space::state, key));
                    PTWOP_TRY(OwnedRow row, OwnedRow::from(stored ? BytesView(*stored) : ""));
                    const uint64_t gone_ms = row.gone_ms();
                    row.hidden = hidden;
                    PTWOP_CHECK(move_path_entry(state, key, gone_ms, row.gone_ms()));
                    PTWOP_CHECK(state.put(Space::state, key, row.bytes()));
                    return true;
                  });
}

/// Puts `next` into effect in place of `last`. Either may be null.
Result<void> replace_row(State& state, BytesView key, const OwnedRow* last, const OwnedRow* next) {
  assert(last || next);
  PTWOP_CHECK(move_expiry(state, key, last ? last->op.time_ms : 0, next ? next->op.time_ms : 0));
  PTWOP_CHECK(move_path_entry(state, key, last ? last->gone_ms() : 0, next ? next->gone_ms() : 0));
  PTWOP_CHECK(next ? state.put(Space::state, key, next->bytes()) : state.erase(Space::state, key));
  const bool blocks = next && next->blocks();
  if (blocks == (last && last->blocks())) return {};
  return set_hidden(state, list::PublicKey::from(key.substr(kBlockRows.size())), blocks);
}

/// Decides which operations compaction may drop. README.md states the rules.
class OwnedJudge final : public Judge {
 public:
  OwnedJudge(const StateReader& state, uint64_t since_ms) : state_(state), since_ms_(since_ms) {}

  Result<Verdict> judge(const OpContext& at, BytesView encoded) override {
    PTWOP_TRY(const Operation op, owned_type().read(encoded));
    const OwnedRow subject = OwnedRow::of(at, op, encoded);
    const bool has_value = !op.value.empty();
    PTWOP_TRY(const auto by, superseder(owned_type().row_of(at.id, op), subject.rank));
    if (by) return Verdict{.fate = Verdict::Fate::dead, .by = {*by}, .has_dead_value = has_value};
    if (!has_value || !is_past(subject.rank)) return Verdict{};
    if (subject.gone_ms() <= since_ms_) return restated(subject, {});
    PTWOP_TRY(const auto block, past_block(op.key));
    return block ? restated(subject, {*block}) : Verdict{};
  }

 private:
  bool is_past(const OwnedRank& rank) const { return rank.written_ms() < since_ms_; }

  /// Tries only the next operation and the highest one. If neither is past, the next one soon is.
  Result<std::optional<OpId>> superseder(BytesView row, const OwnedRank& subject) const {
    std::optional<OpId> found;
    for (const bool highest : {false, true}) {
      const auto after = highest ? std::nullopt : std::optional(subject.bytes());
      PTWOP_CHECK(each_rank(state_, row, after, highest, [&](const OwnedRank& other) {
        // A tombstone's own record is about to be erased, so it supersedes nothing.
        const bool is_original =
            subject.is_tombstone && !other.is_tombstone && other.is_same_write(subject);
        if (other.id != subject.id && is_past(other) && !is_original) found = other.id;
        return false;
      }));
      if (found) break;
    }
    return found;
  }

  /// Returns the operation that blocks the key's author, if it predates the window.
  Result<std::optional<OpId>> past_block(std::string_view key) const {
    const std::optional<OpId> none;
    const auto owner = owner_of(key);
    if (!owner || !*owner) return none;
    PTWOP_TRY(const auto stored, state_.get(Space::state, block_row(**owner)));
    if (!stored) return none;
    PTWOP_TRY(const OwnedRow row, OwnedRow::from(*stored));
    return row.blocks() && is_past(row.rank) ? row.rank.id : none;
  }

  Verdict restated(const OwnedRow& subject, std::vector<OpId> by) const {
    assert(is_past(subject.rank));  // Reads inside the window must not change.
    ipld::CborWriter tombstone;
    tombstone.array(4).text("erased").text(subject.op.key);
    tombstone.unsigned_integer(subject.rank.time_ms).bytes(subject.rank.hash.view());
    return {Verdict::Fate::restated, tombstone.take(), std::move(by), true};
  }

  const StateReader& state_;
  const uint64_t since_ms_;
};

class Owned final : public CrdtType {
 public:
  std::string_view name() const override { return "owned"; }
  std::string_view noun() const override { return "kv"; }
  Features features() const override { return {Feature::keys, Feature::signatures}; }
  CompactionRules compaction_rules() const override { return {.drops_tombstones = false}; }
  std::span<const Form> forms() const override {
    using enum Item;
    static constexpr Form kForms[] = {{"put", {key, signed_ms, value, signature}},
                                      {"put", {key, signed_ms, value, time_ms, signature}},
                                      {"del", {key, signed_ms, signature}},
                                      {"hide", {key, signed_ms}},
                                      {"erased", {key, signed_ms, hash}},
                                      {"block", {holder, signed_ms}},
                                      {"unblock", {holder, signed_ms}}};
    return kForms;
  }

  Bytes row_of(const OpId&, const Operation& op) const override {
    return is_about_author(op) ? block_row(op.holder) : Bytes(op.key);
  }
  Bytes hidden_prefix(const Operation& op) const override {
    return is_about_author(op) ? author_prefix(op.holder) : Bytes();
  }
  void add_touched(const OpId&, BytesView encoded, std::vector<Touched>& touched) const override {
    const auto op = read(encoded);
    if (op && is_about_author(*op)) touched.push_back({hidden_prefix(*op), {}, true});
    if (op && !is_about_author(*op)) touched.push_back({Bytes(op->key)});
  }

  Result<void> apply(State& state, const OpContext& at, BytesView encoded) const override {
    PTWOP_TRY(const Operation op, read(encoded));
    const Bytes key = row_of(at.id, op);
    OwnedRow next = OwnedRow::of(at, op, encoded);
    PTWOP_CHECK(state.put(Space::index, owned_index_key(key, next.rank), {}));
    PTWOP_TRY(const auto stored, state.get(Space::state, key));
    if (!stored) {
      if (const auto author = author_of(key)) {
        PTWOP_TRY(next.hidden, is_blocked(state, *author));
      }
      return replace_row(state, key, nullptr, &next);
    }
    PTWOP_TRY(const OwnedRow last, OwnedRow::from(*stored));
    if (last.rank.bytes() > next.rank.bytes()) return {};
    next.hidden = last.hidden;
    return replace_row(state, key, &last, &next);
  }

  Result<void> undo(State& state, const OpContext& at, BytesView encoded,
                    const NodeSource& source) const override {
    PTWOP_TRY(const Operation op, read(encoded));
    const Bytes key = row_of(at.id, op);
    PTWOP_CHECK(state.erase(Space::index, owned_index_key(key, OwnedRank::of(at.id, op, encoded))));
    PTWOP_TRY(const auto stored, state.get(Space::state, key));
    PTWOP_TRY(const OwnedRow last, OwnedRow::from(stored ? BytesView(*stored) : ""));
    if (last.rank.id != at.id) return {};
    PTWOP_TRY(const auto rank, highest_rank(state, key));
    if (!rank) return replace_row(state, key, &last, nullptr);
    PTWOP_TRY(const Bytes loaded, load_row(source, rank->id, last.hidden));
    PTWOP_TRY(const OwnedRow next, OwnedRow::from(loaded));
    return replace_row(state, key, &last, &next);
  }

  Result<std::optional<VisibleValue>> show(const StateReader&, BytesView, BytesView stored,
                                           uint64_t now_ms) const override {
    PTWOP_TRY(const OwnedRow row, OwnedRow::from(stored));
    if (row.gone_ms() <= now_ms) return std::optional<VisibleValue>();
    return std::optional(
        VisibleValue{Bytes(row.op.value), row.writer, row.rank.time_ms, row.op.time_ms});
  }
  Result<SignedWrite> signed_write(BytesView stored) const override {
    PTWOP_TRY(const OwnedRow row, OwnedRow::from(stored));
    return SignedWrite{row.writer, row.rank.time_ms,
                       is_record(row.op) && !row.hidden ? Bytes(row.encoded) : Bytes()};
  }
  uint64_t gone_ms(BytesView stored) const override {
    const auto row = OwnedRow::from(stored);
    return row ? row->gone_ms() : UINT64_MAX;
  }

  Result<bool> row_as_of(const StateReader& now, const NodeSource& source, std::string_view key,
                         uint64_t time_ms, State& then) const override {
    PTWOP_TRY(const auto rank, highest_rank(now, key, time_ms));
    if (!rank) return true;
    std::optional<OwnedRank> block;
    if (const auto author = author_of(key)) {
      PTWOP_TRY(block, highest_rank(now, block_row(*author), time_ms));
    }
    PTWOP_TRY(Bytes stored, load_row(source, rank->id, block && block->hash.raw[0] != 0));
    PTWOP_CHECK(then.put(Space::state, key, std::move(stored)));
    return true;
  }

  std::unique_ptr<Judge> make_judge(const StateReader& state, const NodeSource&,
                                    const RetentionWindow& window, const list::At&) const override {
    return std::make_unique<OwnedJudge>(state, window.since_ms);
  }
  uint64_t stamp_of(const OpId&, const Operation& op) const override { return op.signed_ms; }
  Result<Cover> cover(const StateReader& state, const OpId& id, const Operation& op, uint64_t floor,
                      BytesView) const override {
    PTWOP_TRY(const auto stored, state.get(Space::state, row_of(id, op)));
    if (!stored) return Cover{};
    PTWOP_TRY(const OwnedRow row, OwnedRow::from(*stored));
    return row.rank.time_ms < floor ? Cover{} : Cover{{row.rank.id}, true};
  }
  Result<Fingerprint> fingerprint(const StateReader& state, BytesView key,
                                  uint64_t now_ms) const override {
    PTWOP_TRY(const auto stored, state.get(Space::state, key));
    if (!stored) return Fingerprint{};
    PTWOP_TRY(const OwnedRow row, OwnedRow::from(*stored));
    if (row.gone_ms() > now_ms || row.blocks()) return Fingerprint{Bytes(row.rank.hash.view())};
    // The stamp includes a part of the hash, because that decides between records of one time.
    const uint64_t stamp = row.rank.time_ms << 16 | read_be64(row.rank.hash.view()) >> 48;
    return Fingerprint{{}, stamp, row.hidden ? 0 : row.op.time_ms};
  }
};

}  // namespace

const CrdtType& owned_type() {
  static const Owned type;
  return type;
}

Bytes owned_hide_op(std::string_view key, uint64_t time_ms) {
  return ipld::CborWriter().array(3).text("hide").text(key).unsigned_integer(time_ms).take();
}

Bytes owned_block_op(const list::PublicKey& author, bool blocked, uint64_t time_ms) {
  ipld::CborWriter out;
  out.array(3).text(blocked ? "block" : "unblock").bytes(author.view());
  return out.unsigned_integer(time_ms).take();
}

}  // namespace ptwop::types
