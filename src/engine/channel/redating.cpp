#include "engine/channel/redating.h"

#include <algorithm>

#include "base/log.h"
#include "engine/channel/entry_writer.h"
#include "engine/channel/writer.h"
#include "engine/lists/periods.h"
#include "types/keys.h"
#include "types/log.h"
#include "types/log_deletions.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kClockPollMs = 2'000;
/// An entry is read, deleted and appended again.
constexpr uint64_t kStepsPerEntry = 128;

}  // namespace

// The uptime after the newest entry is not known after a restart. It counts as downtime, so the
// corrected times may be too late, but never too early.
Result<void> Redating::load() {
  const StoreReader& store = world_.ports.store;
  PTWOP_TRY(const auto saved, store.get(Table::meta, key()));
  if (saved && saved->size() == 16) correction_ = {read_be64(*saved), read_be64(saved->substr(8))};
  const Bytes from = key(types::log_key_at(correction_ ? correction_->until_ms : 0));
  return store.scan(Table::meta, from, after_prefix(key()), true, [&](BytesView last, BytesView) {
    if (const auto id = types::op_id_from(last.substr(key().size())))
      newest_ = {id->time >> 16, world_.now_ms()};
    return false;
  });
}

// A copy is stored, because a member with the role `send` cannot read its own nodes, and because
// compaction may erase an entry as soon as the clock is right.
void Redating::note_written(const list::Node& node, const std::vector<Bytes>& ops, bool guessed) {
  const types::CrdtType& type = *core_.type();
  const bool keeps = guessed && type.has(types::Feature::sequence) && membership_->kept().keep_ms;
  if (keeps) {
    newest_ = {node.time_ms(), world_.now_ms()};
    guessed_[node.id] = node.position();
  }
  for (uint32_t index = 0; (newest_ || correction_) && index < ops.size(); ++index) {
    const types::OpId id = op_id(node, index);
    if (const Bytes row = type.row_of(id, *type.read(ops[index])); row != types::op_id_bytes(id))
      turn_.txn.erase(Table::meta, key(row));  // The operation deletes that entry.
    else if (keeps)
      turn_.txn.put(Table::meta, key(row), ops[index]);
  }
}

Result<void> Redating::advance() {
  if (!membership_ || world_.rebuilding) return {};
  if (newest_ && !correction_ && !world_.ports.clock.is_guess()) begin_correction();
  const uint64_t now_ms = world_.now_ms();
  if (now_ms < due_ms()) return {};
  due_ms_ = now_ms + kClockPollMs;
  if (correction_) {
    if (core_.view->revoked) correction_->shift_ms = 0;
    // The nodes that are on their way may delete some of the entries.
    const bool is_behind = membership_->readable() && talk_.replicator().wanted() > 0;
    if (correction_->shift_ms && (!core_.view->writable || is_behind)) return {};
    PTWOP_TRY(const Entries entries, take(correction_->until_ms));
    due_ms_ = now_ms;
    if (!entries.empty()) return append_again(entries, correction_->shift_ms);
    correction_.reset();
    turn_.txn.erase(Table::meta, key());
    return {};
  }
  if (const uint64_t keep_ms = membership_->kept().keep_ms) {
    PTWOP_TRY(const Entries expired, take(earlier_by(guess_ms(), keep_ms)));
    if (!expired.empty()) due_ms_ = now_ms;
  }
  return {};
}

std::optional<list::ClockMap> Redating::replacements(const list::At& at) const {
  const auto last = guessed_.find(at.list);
  if (last == guessed_.end() || at.position.number > last->second.number ||
      world_.ports.clock.is_guess())
    return list::ClockMap();
  if (newest_ || (correction_ && correction_->shift_ms)) return std::nullopt;
  return corrected_;
}

void Redating::begin_correction() {
  const uint64_t keep_ms = membership_->kept().keep_ms;
  const uint64_t error_ms = earlier_by(world_.wall_ms(), guess_ms());
  const uint64_t shift_ms = keep_ms && error_ms > keep_ms / 2 ? error_ms : 0;
  correction_ = {std::exchange(newest_, std::nullopt)->time_ms + 1, shift_ms};
  due_ms_ = 0;
  turn_.txn.put(Table::meta, key(), be64(correction_->until_ms) + be64(shift_ms));
  if (shift_ms)
    log::warn("engine", "appending entries again that were written before the clock was set",
              {{"channel", core_.view->address}, {"early_by_ms", shift_ms}});
}

Result<Redating::Entries> Redating::take(uint64_t until_ms) {
  Entries entries;
  const Bytes from = key(taken_) + '\0', until = key(types::log_key_at(until_ms));
  if (until <= from) return entries;
  const Share share = world_.budget.share();
  PTWOP_CHECK(turn_.txn.scan(Table::meta, from, until, false, [&](BytesView row, BytesView op) {
    if (const auto id = types::op_id_from(row.substr(key().size()))) entries.emplace_back(*id, op);
    world_.budget.spend(kStepsPerEntry);
    world_.budget.spend_bytes(op.size());
    return !world_.budget.is_spent(share);
  }));
  for (const auto& [id, op] : entries)
    turn_.txn.erase(Table::meta, key(taken_ = types::op_id_bytes(id)));
  return entries;
}

// Each entry shares a node with the deletion of its first copy, so no replica shows both.
Result<void> Redating::append_again(const Entries& entries, uint64_t shift_ms) {
  if (shift_ms == 0) return {};
  std::vector<Bytes> ops;
  size_t bytes = 0;
  for (auto entry = entries.begin(); entry != entries.end(); ++entry) {
    const auto& [id, op] = *entry;
    const list::PublicKey writer = entry_writer(core_, id).value_or(world_.me.key());
    PTWOP_TRY(const auto deleted_by, types::log_deletion(applier_.state(), id, writer));
    if (!deleted_by) {
      PTWOP_TRY(Bytes deletion, types::log_del_op(types::log_id(id)));
      bytes += deletion.size() + op.size();
      ops.insert(ops.end(), {std::move(deletion), op});
    }
    const auto next = std::next(entry);
    const bool joins_next = next != entries.end() && next->first.time == id.time &&
                            bytes + next->second.size() < kOpsBytesTarget;
    if (joins_next || ops.empty()) continue;
    const list::At at = writer_.write_backdated(
        std::exchange(ops, {}), std::min(id.time + (shift_ms << 16), world_.wall_ms() << 16));
    corrected_[at.list] = at.position;
    bytes = 0;
  }
  return {};
}

}  // namespace ptwop::engine
