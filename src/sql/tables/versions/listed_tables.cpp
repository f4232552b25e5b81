#include "sql/tables/versions/listed_tables.h"

#include "ipld/cid.h"
#include "sql/tables/documents/metadata.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

Bytes op_with_member(const std::string& name, BytesView content) {
  return types::doc_put_op(metadata_id(Metadata::version, '-' + hex(ipld::sha256(content))),
                           ipld::CborWriter().map(1).key(name).bytes(content).take(), {});
}

}  // namespace

void ListedTables::add(BytesView document) {
  ipld::CborReader outer(document);
  outer.map();
  const std::string_view member = outer.key();
  ipld::CborReader in(outer.bytes());
  const StepTable table{in.unsigned_integer(), Bytes(in.bytes())};
  if (member == "a") {
    Acceptance acceptance{read_steps(in), read_positions(in)};
    if (in.ok()) acceptances_.emplace(table, std::move(acceptance));
  } else if (member == "l") {
    const RunId run = in.unsigned_integer();
    const BytesView list = in.bytes(list::ListId::kSize);
    const uint64_t number = in.unsigned_integer(), time = in.unsigned_integer();
    const BytesView writer = in.bytes(list::PublicKey::kSize);
    if (in.ok())
      listings_[table].insert(
          {{time, list::ListId::from(list), number}, list::PublicKey::from(writer), run});
  }
}

std::map<StepTable, LackedWrite> ListedTables::open() const {
  std::map<StepTable, LackedWrite> out;
  for (const auto& [table, writes] : listings_)
    for (const LackedWrite& write : writes)
      if (!is_accepted(table, write)) out.try_emplace(table, write);
  return out;
}

bool ListedTables::is_accepted(const StepTable& table, const LackedWrite& write) const {
  const auto [first, last] = acceptances_.equal_range(table);
  return std::any_of(first, last, [&write](const auto& one) {
    return one.second.runs.contains(write.run) && covers(one.second.writes, write.op);
  });
}

Bytes ListedTables::listing_op(const StepTable& table, const LackedWrite& write) {
  ipld::CborWriter out;
  out.unsigned_integer(table.first).bytes(table.second).unsigned_integer(write.run);
  out.bytes(write.op.list.view()).unsigned_integer(write.op.number);
  return op_with_member("l", out.unsigned_integer(write.op.time).bytes(write.writer.view()).out());
}

Bytes ListedTables::accepting_op(const StepTable& table, std::set<RunId> runs,
                                 ListPositions writes) const {
  for (const LackedWrite& write : listings_.at(table)) {
    runs.insert(write.run);
    // `writes` lacks a list that compaction has erased.
    uint64_t& number = writes.try_emplace(write.op.list, UINT32_MAX).first->second;
    number = std::max(number, write.op.number);
  }
  ipld::CborWriter out;
  write_steps(out.unsigned_integer(table.first).bytes(table.second), runs);
  write_positions(out, writes);
  return op_with_member("a", out.out());
}

}  // namespace ptwop::tables
