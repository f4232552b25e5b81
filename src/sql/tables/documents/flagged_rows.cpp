#include "sql/tables/documents/flagged_rows.h"

namespace ptwop::tables {

FlaggedRows decode_flagged(BytesView note) {
  FlaggedRows rows;
  for (ipld::CborReader in(note); in.ok() && !in.at_end();) {
    uint64_t& count = rows[Bytes(in.bytes())];
    count = in.unsigned_integer();
  }
  return rows;
}

Result<std::optional<FlaggedRows>> read_all_flagged(const View& view, const Definition& table,
                                                    Flag flag) {
  const Bytes key = flagged_key(table.prefix, flag);
  PTWOP_TRY(const Bytes rule, view.note(kTestedNote + key.substr(1)));
  PTWOP_TRY(const Bytes note, view.note(key));
  FlaggedRows rows = decode_flagged(note);
  return rule.empty() || rows.size() >= kFlaggedMax ? std::nullopt : std::optional(std::move(rows));
}

bool FlaggedList::follows(BytesView rule) const { return value_at(notes_, rule_key_) == rule; }

void FlaggedList::clear() {
  notes_.erase(key_);
  invalidate();
}

Result<void> FlaggedList::update(const RowTest& test, std::set<std::string> changed) {
  FlaggedRows rows;
  bool is_incomplete = !follows(test.rule);
  if (!is_incomplete) {
    const FlaggedRows listed = decode_flagged(value_at(notes_, key_));
    for (const auto& [id, count] : listed) changed.insert(id);
    for (auto id = changed.begin(); id != changed.end() && rows.size() < kFlaggedMax; ++id) {
      PTWOP_TRY(const uint64_t count, test.count(*id));
      if (count > 0) rows[*id] = count;
    }
    is_incomplete = listed.size() >= kFlaggedMax && rows.size() < kFlaggedMax;
  }
  if (is_incomplete) PTWOP_CHECK(test.scan(rows));
  clear();
  notes_[rule_key_] = test.rule;
  ipld::CborWriter out;
  for (const auto& [id, count] : rows) out.bytes(id).unsigned_integer(count);
  if (!rows.empty()) notes_[key_] = out.take();
  return {};
}

}  // namespace ptwop::tables
