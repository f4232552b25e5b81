#include "sql/tables/derivation/hidden_rows.h"

#include "base/mutant.h"
#include "ipld/cid.h"
#include "types/document.h"

namespace ptwop::tables {
namespace {

/// One id can begin with another, so the key has a hash instead.
Bytes duplicates_prefix(BytesView shown) {
  return kDuplicateNote + ipld::sha256(shown).substr(0, 16);
}

}  // namespace

Result<std::vector<std::string>> duplicates_of(const View& view, const std::string& id) {
  const Bytes prefix = duplicates_prefix(id);
  PTWOP_TRY(const Notes notes, view.notes(prefix));
  std::vector<std::string> ids;
  for (const auto& [key, note] : notes) ids.push_back(key.substr(prefix.size()));
  return ids;
}

Result<bool> lacks_hidden_index(const View& view) {
  PTWOP_TRY(const uint64_t count, view.hidden_count());
  PTWOP_TRY(const Notes first, view.notes_between({&kHiddenNote, 1}, kHiddenNotesEnd, 1));
  return count == 0 && !first.empty();
}

Result<Bytes> HiddenRows::note(const Bytes& key) const {
  if (count_ == 0) return Bytes();
  const auto changed = changes_.find(key);
  return changed == changes_.end() ? view_.note(key) : changed->second;
}

Result<Notes> HiddenRows::notes(const Bytes& prefix, size_t limit) const {
  if (count_ == 0) return Notes();
  const std::ranges::subrange changed(changes_.lower_bound(prefix),
                                      changes_.lower_bound(types::after_prefix(prefix)));
  if (limit != SIZE_MAX) limit += static_cast<size_t>(std::ranges::distance(changed));
  PTWOP_TRY(Notes out, view_.notes(prefix, limit));
  for (const auto& [key, note] : changed)
    note.empty() ? void(out.erase(key)) : void(out[key] = note);
  return out;
}

void HiddenRows::set_hidden(const std::string& id, const Bytes& cause, bool is_hidden) {
  is_hidden ? ++count_ : --count_;
  set_note(Bytes(kHiddenCountNote), count_ > 0 ? be64(count_) : "");
  set_note(kHiddenNote + id, is_hidden ? cause : "");
  if (cause.starts_with('\0')) return;
  set_note(duplicates_prefix(cause) + id, is_hidden ? "1" : "");
  if (!is_hidden) set_note(kEqualNote + id, "");
}

Result<void> HiddenRows::release_table(const std::string& prefix) {
  PTWOP_TRY(const Notes hidden, notes(kHiddenNote + prefix));
  for (const auto& [key, cause] : hidden) set_hidden(key.substr(1), cause, false);
  return {};
}

Result<void> HiddenRows::release(const std::string& id) {
  PTWOP_TRY(const Bytes cause, note(kHiddenNote + id));
  if (!cause.empty()) set_hidden(id, cause, false);
  if (count_ == 0 || PTWOP_MUTANT(duplicate_stays_hidden)) return {};
  const Bytes prefix = duplicates_prefix(id);
  PTWOP_TRY(const Notes duplicates, notes(prefix));
  for (const auto& [key, note] : duplicates) {
    PTWOP_TRY(Age age, age_of(key.substr(prefix.size())));
    retries_.insert(std::move(age));
  }
  return {};
}

Result<void> HiddenRows::place(sqlite3* connection, const Definition& table, const std::string& id,
                               const Cells& row, const OnDisplace& on_displace) {
  const auto hide = [&](const Bytes& cause) -> Result<void> {
    set_hidden(id, cause, true);
    return {};
  };
  const std::string insert = table.insert_or_find();
  PTWOP_TRY(const Age age, age_of(id));
  for (;;) {
    const auto inserted = first_row(connection, insert, row);
    if (!inserted)
      return is_refusal(connection, inserted.error()) ? hide('\0' + inserted.error().message)
                                                      : inserted.error();
    const Cells key = inserted->value_or(Cells());
    PTWOP_TRY(const std::string rival, row_id(table, key));
    if (rival == id) return {};
    PTWOP_TRY(Age its_age, age_of(rival));
    if (its_age < age) return hide(rival);
    PTWOP_CHECK(release(rival));
    PTWOP_CHECK(on_displace(rival, key));
    PTWOP_CHECK(run_with(connection, table.delete_by_key(), key));
    retries_.insert(std::move(its_age));
  }
}

std::optional<std::string> HiddenRows::take_retry() {
  if (retries_.empty()) return std::nullopt;
  return std::get<3>(std::move(retries_.extract(retries_.begin()).value()));
}

Result<HiddenRows::Age> HiddenRows::age_of(const std::string& id) const {
  PTWOP_TRY(const auto row, types::Document::row(state_, id));
  if (row && types::has_put(*row)) return Age{false, row->root.stamp, "", id};
  PTWOP_TRY(const auto object, document_at(state_, id, true));
  return object ? Age{true, 0, types::first_seed(*object), id} : Age{true, 1, "", id};
}

}  // namespace ptwop::tables
