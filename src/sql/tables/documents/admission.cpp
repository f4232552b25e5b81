#include "sql/tables/documents/admission.h"

#include "base/answers.h"
#include "types/document.h"
#include "types/tables.h"

namespace ptwop::tables {
namespace {

using Now = const types::StateReader&;

Result<uint64_t> version_in(const types::StateReader& state, std::string_view id) {
  PTWOP_TRY(const auto row, types::Document::row(state, id));
  return row && row->there() ? row->version() : 0;
}

Result<bool> has_news(const View& view, Now now) {
  PTWOP_TRY(const auto stored, now.get(types::Space::index, engine::kJournalEndRow));
  PTWOP_TRY(const uint64_t end, engine::decode_journal_end(stored));
  return end != view.journal_end();
}

Error row_has_changed() {
  return fail(Code::other_version,
              "Another member's change to one of the transaction's rows has just arrived, so "
              "nothing was written. Begin the transaction again.");
}

Result<void> check_row(const View& view, Now now, std::string_view id, Error (*error)()) {
  PTWOP_TRY(const uint64_t before, version_in(view.state(), id));
  PTWOP_TRY(const uint64_t after, version_in(now, id));
  return before == after ? Result<void>() : error();
}

Error converted_row_has_changed() {
  return fail(
      Code::other_version,
      "Another member has just changed a row that this migration converts, so the schema was not "
      "changed. Run the migration again. It skips the values that it has converted already.");
}

Result<void> check_rows(const View& view, Now now, const std::vector<Bytes>& ops) {
  for (const Bytes& bytes : ops) {
    PTWOP_TRY(const types::Operation op, types::tables_type().read(bytes));
    PTWOP_CHECK(check_row(view, now, op.key, row_has_changed));
  }
  return {};
}

/// `check` takes the view, the present state, the operations, and the result of has_news().
template <class Check>
engine::Admit admit_with(const std::shared_ptr<const View>& view, Check check) {
  return [weak = std::weak_ptr(view), check = std::move(check)](
             Now now, std::vector<Bytes>& ops) -> Result<void> {
    const auto kept = weak.lock();
    if (!kept) return ending();
    PTWOP_TRY(const bool is_behind, has_news(*kept, now));
    return check(*kept, now, ops, is_behind);
  };
}

}  // namespace

engine::Admit admit_if_unchanged(const std::shared_ptr<const View>& view) {
  return admit_with(view, [](const View& kept, Now now, const auto& ops, bool is_behind) {
    return is_behind ? check_rows(kept, now, ops) : Result<void>();
  });
}

engine::Admit admit_if_unchanged(const std::shared_ptr<const View>& view,
                                 std::vector<std::string> ids) {
  return admit_with(view, [ids = std::move(ids)](const View& kept, Now now, auto&, bool is_behind) {
    Result<void> done;
    for (auto id = ids.begin(); done && is_behind && id != ids.end(); ++id)
      done = check_row(kept, now, *id, converted_row_has_changed);
    return done;
  });
}

engine::Admit admit_if_nothing_arrived(const std::shared_ptr<const View>& view) {
  return admit_with(view, [](const View& kept, Now now, const auto& ops, bool is_behind) {
    return is_behind ? row_has_changed() : check_rows(kept, now, ops);
  });
}

}  // namespace ptwop::tables
