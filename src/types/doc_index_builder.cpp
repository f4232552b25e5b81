#include "types/doc_index_builder.h"

#include <algorithm>

#include "types/keys.h"

namespace ptwop::types {

Result<void> DocIndexBuilder::load(const StateReader& state) {
  PTWOP_TRY(indexes_, doc_indexes(state));
  if (!indexes_.ready.empty()) {
    PTWOP_TRY(const bool have_nulls, doc_indexes_have_nulls(state));
    indexes_.pending |= !have_nulls;
  }
  begin_pass();
  return {};
}

Result<void> DocIndexBuilder::change(State& state, const std::string& path, bool drop) {
  const std::vector<std::string> paths = indexes_.all();
  if ((std::ranges::count(paths, path) > 0) != drop) return {};
  if (drop) {
    for (auto* list : {&indexes_.ready, &indexes_.building, &pass_.builds}) std::erase(*list, path);
  } else {
    PTWOP_CHECK(doc_check_new_index(paths, path));
    indexes_.building.push_back(path);
  }
  indexes_.pending = true;
  // A pass that builds an index continues, so that later changes cannot delay that index for ever.
  if (pass_.builds.empty())
    begin_pass();
  else
    pass_.outdated = true;
  return doc_save_indexes(state, indexes_);
}

Result<void> DocIndexBuilder::advance(const Type& type, State& state, const Spend& spend) {
  while (indexes_.pending) {
    PTWOP_TRY(const bool at_end, pass_.counting ? count(state, spend) : update(type, state, spend));
    if (!at_end) break;
    pass_.next.clear();
    if (!std::exchange(pass_.counting, false)) PTWOP_CHECK(end_pass(state));
  }
  return {};
}

Result<bool> DocIndexBuilder::count(const State& state, const Spend& spend) {
  // Counting this many documents costs about as much as indexing one.
  constexpr uint64_t kCountedPerIndexed = 16;
  bool more = true;
  const Bytes from = pass_.next;
  PTWOP_CHECK(state.scan(Space::state, from, {}, false, [&](BytesView id, BytesView row) {
    if (++pass_.total % kCountedPerIndexed == 0) more = spend(row.size());
    if (!more) pass_.next = Bytes(id) + '\0';
    return more;
  }));
  return more;
}

Result<bool> DocIndexBuilder::update(const Type& type, State& state, const Spend& spend) {
  const std::vector<std::string> paths = indexes_.all();
  bool more = true;
  const auto update_one = [&](const Bytes& id) -> Result<bool> {
    PTWOP_TRY(const auto row, state.get(Space::state, id));
    Bytes value;
    if (row && !paths.empty()) {
      // At time 0 nothing has expired. Writes index expired documents too.
      PTWOP_TRY(auto shown, type.show(state, id, *row, 0));
      if (shown) value = std::move(shown->value);
    }
    PTWOP_CHECK(doc_reindex(state, paths, id, value));
    pass_.next = id + '\0';
    ++pass_.done;
    more = spend(value.size());
    return more;
  };
  PTWOP_CHECK(each_row(state, pass_.next, {}, false, update_one));
  return more;
}

Result<void> DocIndexBuilder::end_pass(State& state) {
  for (const std::string& path : pass_.builds) {
    std::erase(indexes_.building, path);
    indexes_.ready.push_back(path);
  }
  PTWOP_CHECK(doc_mark_nulls_indexed(state));
  indexes_.pending = pass_.outdated;
  begin_pass();
  return doc_save_indexes(state, indexes_);
}

}  // namespace ptwop::types
