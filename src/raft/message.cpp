#include "raft/message.h"

#include <array>

#include "base/limits.h"

namespace ptwop::raft {
namespace {

/// The flags of a message on the wire, from the lowest bit up.
constexpr std::array kFlags{&Message::refused,     &Message::pre_vote, &Message::forced,
                            &Message::commit_only, &Message::quiesce,  &Message::lost_log};

Bytes keys(const std::vector<Id>& ids) {
  Bytes out;
  for (const Id& id : ids) out += id.view();
  return out;
}

/// Reads concatenated keys, which must be sorted and unique.
std::vector<Id> read_keys(ipld::CborReader& in) {
  const BytesView bytes = in.bytes();
  std::vector<Id> out;
  if (bytes.size() % Id::kSize != 0 || bytes.size() > limits::kVotersMax * Id::kSize) in.fail();
  for (size_t at = 0; in.ok() && at < bytes.size(); at += Id::kSize) {
    out.push_back(Id::from(bytes.substr(at)));
    if (out.size() > 1 && out[out.size() - 2] >= out.back()) in.fail();
  }
  return out;
}

void write_entry(ipld::CborWriter& out, const Entry& entry) {
  const bool data = entry.kind == Entry::Kind::data;
  out.array(data ? 3 : 4).unsigned_integer(entry.at.term).unsigned_integer(entry.time_ms);
  if (data)
    out.bytes(entry.data);
  else
    write_members(out, entry.members);
}

Entry read_entry(ipld::CborReader& in, uint64_t index) {
  Entry entry;
  const size_t items = in.array();
  entry.at = {in.unsigned_integer(), index};
  entry.time_ms = in.unsigned_integer();
  if (items == 3) {
    entry.data = Bytes(in.bytes());
  } else if (items == 4) {
    entry.kind = Entry::Kind::members;
    entry.members = read_members(in);
  } else {
    in.fail();
  }
  return entry;
}

}  // namespace

void write_members(ipld::CborWriter& out, const Members& members) {
  out.bytes(keys(members.voters)).bytes(keys(members.learners));
}

Members read_members(ipld::CborReader& in) { return {read_keys(in), read_keys(in)}; }

Bytes encode(const Entry& entry) {
  ipld::CborWriter out;
  write_entry(out, entry);
  return out.take();
}

Result<Entry> entry_from(BytesView bytes, uint64_t index) {
  ipld::CborReader in(bytes);
  Entry entry = read_entry(in, index);
  PTWOP_CHECK(in.finish("entry", Code::corrupt));
  return entry;
}

Bytes encode(const Message& m) {
  ipld::CborWriter out;
  out.array(8).unsigned_integer(static_cast<uint64_t>(m.kind)).unsigned_integer(m.term);
  out.array(2).unsigned_integer(m.at.term).unsigned_integer(m.at.index);
  uint64_t flags = 0;
  for (size_t bit = 0; bit < kFlags.size(); ++bit) flags |= uint64_t{m.*kFlags[bit]} << bit;
  out.unsigned_integer(m.committed).unsigned_integer(flags);
  out.unsigned_integer(m.number);
  out.bytes(m.leader ? m.leader->view() : m.fingerprint ? m.fingerprint->view() : "");
  out.array(m.entries.size());
  for (const Entry& entry : m.entries) write_entry(out, entry);
  return out.take();
}

Result<Message> decode(BytesView bytes) {
  ipld::CborReader in(bytes);
  Message m;
  in.array(8);
  const uint64_t kind = in.unsigned_integer();
  if (kind > static_cast<uint64_t>(Message::Kind::redirect)) in.fail();
  m.kind = static_cast<Message::Kind>(kind);
  m.term = in.unsigned_integer();
  in.array(2);
  m.at = {in.unsigned_integer(), in.unsigned_integer()};
  m.committed = in.unsigned_integer();
  const uint64_t flags = in.unsigned_integer();
  if (flags >> kFlags.size() != 0) in.fail();
  for (size_t bit = 0; bit < kFlags.size(); ++bit) m.*kFlags[bit] = (flags >> bit & 1) != 0;
  m.number = in.unsigned_integer();
  const BytesView leader = in.bytes();
  if (leader.size() == Id::kSize && m.kind == Message::Kind::redirect)
    m.leader = Id::from(leader);
  else if (leader.size() == Fingerprint::kSize)
    m.fingerprint = Fingerprint::from(leader);
  else if (!leader.empty())
    in.fail();
  const size_t count = in.array();
  for (size_t i = 0; in.ok() && i < count; ++i) {
    Entry entry = read_entry(in, m.at.index + i + 1);
    const uint64_t before = m.entries.empty() ? m.at.term : m.entries.back().at.term;
    if (entry.at.term < before || entry.at.term > m.term) in.fail();
    m.entries.push_back(std::move(entry));
  }
  // Reject values so large that later arithmetic could overflow.
  if (m.at.index > UINT64_MAX / 2 || m.term > UINT64_MAX / 2) in.fail();
  PTWOP_CHECK(in.finish("Raft message"));
  return m;
}

}  // namespace ptwop::raft
