// Lists in which operations may carry stamps (types/lww.h) are known by their names. A daemon
// that did not know the form has passed over such operations: once it does, it finds them without
// looking through all that it holds.
#pragma once
#include <algorithm>
#include <array>
#include <span>

#include "engine/channel/core.h"

namespace ptwop::engine {

/// How such a list's incarnation begins; the rest is random.
inline constexpr std::array<uint8_t, 2> kStampedList = {0x57, 0x1a};

inline bool may_carry_stamps(const list::Incarnation& incarnation) {
  return std::ranges::equal(kStampedList, std::span(incarnation.raw).first(kStampedList.size()));
}

/// This operation can be read, and may carry the stamp that it has in that list.
inline bool is_sound(const types::CrdtType& type, const Bytes& op,
                     const list::Incarnation& incarnation) {
  const auto read = type.read(op);
  return read && (!read->stamp || may_carry_stamps(incarnation));
}

/// How late it is in a channel: by the nodes that are held, and by the stamps of operations.
class Stamps : ChannelPart {
 public:
  explicit Stamps(ChannelCore& core) : ChannelPart(core) {}
  /// False: the store is of a daemon that did not know the form.
  Result<bool> load();
  /// The state has all that this version keeps: else see CrdtType::upgrade.
  bool upgraded() const { return upgraded_; }
  void save();

  /// Of a node of ours that follows one of the time `last`.
  uint64_t next_time(uint64_t last) const;
  void note_time(uint64_t time) { time_max_ = std::max(time_max_, time); }
  void note(std::span<const Bytes> ops);
  /// Nothing here is later.
  uint64_t latest() const { return std::max(time_max_, stamp_max_); }
  uint64_t stamp_max() const { return stamp_max_; }
  /// This list goes from here, and with it deletions that others may still have.
  void note_compacted(const access::CompactOp& op);
  /// What a write has to be later than, though the state does not show it: such deletions, and the
  /// own writes of who cannot read the channel.
  uint64_t unseen() const;

 private:
  uint64_t time_max_ = 0;   ///< Of all nodes held: own stamps follow it.
  uint64_t stamp_max_ = 0;  ///< Of all that operations carry here.
  uint64_t forgotten_ = 0;  ///< No deletion that went had a later stamp.
  bool upgraded_ = true;
};

}  // namespace ptwop::engine
