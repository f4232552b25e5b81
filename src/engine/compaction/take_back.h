// Whether a replica forgets a list that it has erased under a `compact` which is no longer valid.
// See "Recovery" in README.md.
#pragma once
#include <cstdint>

namespace ptwop::engine {

struct InvalidErasure {
  bool is_summed = false;      ///< Totals have replaced the list.
  bool lacks_totals = false;   ///< They are applied, but no stored node has them any more.
  bool is_void = false;        ///< No node of the list is valid.
  bool is_past_limit = false;  ///< A revocation ends the list within the erased range.
  bool can_refetch = false;    ///< This replica would receive and apply the list again.
  bool is_restated = false;    ///< An admin writes the totals again if this replica reports them.
};

enum class TakeBack : uint8_t {
  nothing,
  totals,         ///< They are subtracted, and later nodes are set aside.
  invalid_nodes,  ///< The list is forgotten.
  valid_nodes,    ///< The same, but its remaining nodes stay in effect as orphans.
};

// A sum stays correct whoever wrote it. But a value that only an invalid write had overwritten is
// nowhere else on this replica.
constexpr TakeBack take_back_of(const InvalidErasure& list) {
  if (!list.is_void && !list.can_refetch) return TakeBack::nothing;
  const bool is_invalid = list.is_void || list.is_past_limit;
  if (!list.is_summed) return is_invalid ? TakeBack::invalid_nodes : TakeBack::valid_nodes;
  return list.lacks_totals || (list.is_restated && !is_invalid) ? TakeBack::nothing
                                                                : TakeBack::totals;
}

}  // namespace ptwop::engine
