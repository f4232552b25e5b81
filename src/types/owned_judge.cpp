// Decides which operations of an `owned` channel compaction may drop. README.md states the rules.
#include "ipld/dag_cbor.h"
#include "types/owned_row.h"
#include "types/record.h"

namespace ptwop::types {
namespace {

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

  static Verdict restated(const OwnedRow& subject, std::vector<OpId> by) {
    ipld::CborWriter tombstone;
    tombstone.array(4).text("erased").text(subject.op.key);
    tombstone.unsigned_integer(subject.rank.time_ms).bytes(subject.rank.hash.view());
    return {Verdict::Fate::restated, tombstone.take(), std::move(by), true};
  }

  const StateReader& state_;
  const uint64_t since_ms_;
};

}  // namespace

std::unique_ptr<Judge> make_owned_judge(const StateReader& state, uint64_t since_ms) {
  return std::make_unique<OwnedJudge>(state, since_ms);
}

}  // namespace ptwop::types
