#include "raft/log.h"

#include "raft/message.h"

namespace ptwop::raft {

std::optional<Fingerprint> Log::fingerprint(uint64_t index) const {
  if (!term(index)) return std::nullopt;
  while (index > base_.index && at(index).is_no_op()) --index;
  if (index == base_.index) return base_fingerprint_;
  const Slot& slot = entries_[index - base_.index - 1];
  if (!slot.fingerprint)
    slot.fingerprint = Fingerprint::from(ipld::sha256(encode(slot.entry) + be64(index)));
  return slot.fingerprint;
}

void Log::forget(uint64_t index) {
  index = std::min(index, last_index());
  if (index <= base_.index) return;
  base_fingerprint_ = fingerprint(index);
  while (base_.index < index) {
    base_ = entries_.front().entry.at;
    bytes_ -= size_of(entries_.front().entry);
    entries_.pop_front();
  }
}

}  // namespace ptwop::raft
