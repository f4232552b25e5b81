// The part of Applier that detects changes which the change feed cannot read from the lists.
// Dropping a compacted node normally changes nothing that clients see. Where it does, no node is
// left to report the change from, so followers must be reset.
#include "engine/channel/applier.h"

#include "base/limits.h"
#include "engine/channel/source.h"
#include "engine/directory.h"

namespace ptwop::engine {
namespace {

/// A channel's state that detects whether writes change a value that clients see.
class ObservedState final : public ChannelState {
 public:
  /// Ignores the rows before `first`.
  ObservedState(const ChannelState& state, const types::Type& type, Bytes first, uint64_t wall_ms)
      : ChannelState(state), type_(type), first_(std::move(first)), wall_ms_(wall_ms) {}

  Result<void> put(types::Space space, BytesView key, Bytes value) override {
    if (space == types::Space::state) PTWOP_CHECK(observe(key, value));
    return ChannelState::put(space, key, std::move(value));
  }
  Result<void> erase(types::Space space, BytesView key) override {
    if (space == types::Space::state) PTWOP_CHECK(observe(key, std::nullopt));
    return ChannelState::erase(space, key);
  }

  /// A client that last read before this time may hold an outdated value. 0 if nothing changed.
  uint64_t changed_ms() const { return changed_ms_; }

 private:
  using Shown = std::optional<types::VisibleValue>;

  /// Returns the value that a row shows until it expires.
  Result<Shown> show(BytesView row, std::optional<BytesView> stored) const {
    if (!stored) return Shown();
    return type_.show(*this, row, *stored, 0);
  }

  /// When replacing `before` with `after` takes effect for clients, or 0 if it has no effect.
  uint64_t change_ms(const Shown& before, const Shown& after) const {
    if (before && after) return before->value == after->value ? 0 : wall_ms_ + 1;
    if (!before && !after) return 0;
    const bool expired = before && before->expires_ms && before->expires_ms <= wall_ms_;
    return expired ? before->expires_ms : wall_ms_ + 1;
  }

  Result<void> observe(BytesView row, std::optional<BytesView> stored) {
    if (row < first_) return {};
    PTWOP_TRY(const auto old, get(types::Space::state, row));
    if (old == stored) return {};
    const auto before = show(row, old), after = show(row, stored);
    // A large document is unreadable while it is being removed.
    changed_ms_ =
        std::max(changed_ms_, before && after ? change_ms(*before, *after) : wall_ms_ + 1);
    return {};
  }

  const types::Type& type_;
  const Bytes first_;
  const uint64_t wall_ms_;
  uint64_t changed_ms_ = 0;
};

}  // namespace

void Applier::note_traceless(uint64_t until_ms) {
  if (until_ms == 0) return;
  // Followers may have read the current value before its time has come: in the same millisecond, or
  // because the clock was set back. Only a different value resets them again.
  if (traceless_ms_ == core_.view->traceless_ms && traceless_ms_ >= world_.wall_ms())
    until_ms = std::max(until_ms, traceless_ms_ + 1);
  if (until_ms <= traceless_ms_) return;
  traceless_ms_ = until_ms;
  Bytes row;
  append_be64(row, until_ms);
  turn_.txn.put(Table::meta, meta_key('e', core_.number), row);
}

Result<void> Applier::undo_dropped(const types::OpContext& at, BytesView op,
                                   const types::NodeSource& source) {
  const types::CrdtType& type = *core_.type();
  const uint64_t wall_ms = world_.wall_ms();
  // The feed does not report log entries that exceed `keep_ms`. The admin's clock may be ahead.
  ObservedState observed(state(), type, first_shown(*core_.view, wall_ms + limits::kFutureMs),
                         wall_ms);
  PTWOP_CHECK(type.undo(observed, at, op, source));
  note_traceless(observed.changed_ms());
  dropped_ = true;
  return {};
}

// A type defers work to `finish` only for operations that affected a value.
void Applier::finish_drops() {
  if (!std::exchange(dropped_, false) || turn_.broken) return;
  const auto unfinished = core_.type()->unfinished(state());
  if (!unfinished) return core_.break_turn(unfinished.error());
  if (!*unfinished) return;
  finish();
  reset_followers();
}

void Applier::note_other_branch(const list::Node& node) {
  const auto scanned = again_.each(node.id, node.number, [&](const list::Node& copy) {
    if (!is_copy_of(copy, node)) reset_followers();
  });
  if (!scanned) core_.break_turn(scanned.error());
}

}  // namespace ptwop::engine
