#include "raft/log.h"

#include <algorithm>

namespace ptwop::raft {

size_t size_of(const Entry& entry) {
  constexpr size_t kHeadBytes = 32;
  return kHeadBytes + entry.data.size() +
         (entry.members.voters.size() + entry.members.learners.size()) * Id::kSize;
}

Log::Log(Point base, uint64_t time_ms, std::vector<Entry> entries)
    : base_(base), time_ms_(time_ms) {
  for (Entry& entry : entries) append(std::move(entry));
}

std::optional<uint64_t> Log::term(uint64_t index) const {
  if (index == base_.index) return base_.term;
  if (index < base_.index || index > last_index()) return std::nullopt;
  return at(index).at.term;
}

uint64_t Log::last_not_after(uint64_t index, uint64_t term) const {
  index = std::min(index, last_index());
  while (index > base_.index && at(index).at.term > term) --index;
  return index == base_.index && base_.term > term ? index - 1 : index;
}

void Log::append(Entry entry) {
  bytes_ += size_of(entry);
  time_ms_ = entry.time_ms;
  entries_.push_back(std::move(entry));
}

void Log::truncate(uint64_t index) {
  while (last_index() > index && !entries_.empty()) {
    bytes_ -= size_of(entries_.back());
    entries_.pop_back();
  }
}

void Log::forget(uint64_t index) {
  while (base_.index < index && !entries_.empty()) {
    base_ = entries_.front().at;
    bytes_ -= size_of(entries_.front());
    entries_.pop_front();
  }
}

std::vector<Entry> Log::from(uint64_t index, size_t bytes_max) const {
  std::vector<Entry> out;
  size_t bytes = 0;
  for (; index > base_.index && index <= last_index(); ++index) {
    const Entry& entry = at(index);
    bytes += size_of(entry);
    if (!out.empty() && bytes > bytes_max) break;
    out.push_back(entry);
  }
  return out;
}

}  // namespace ptwop::raft
