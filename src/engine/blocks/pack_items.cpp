#include "engine/blocks/pack_items.h"

#include <algorithm>

#include "base/limits.h"
#include "engine/common/records.h"
#include "list/pack.h"

namespace ptwop::engine {

Result<void> PackItems::each(const Span& span, const std::function<bool(Item)>& use) {
  // Cache limit. Larger than the number of links in a large pack.
  constexpr size_t kLinksMax = 16'384;
  const auto key_of = [&](uint64_t number) { return node_key(span.channel, span.list, number); };
  if (links_.size() >= kLinksMax) links_.clear();
  const Bytes end = after_prefix(key_of(span.last));
  if (span.unchanged < span.last)
    links_.erase(links_.upper_bound(key_of(span.unchanged)), links_.lower_bound(end));
  bool more = true;
  for (uint64_t next = span.first; more && next <= span.last;) {
    const Bytes from = key_of(next);
    const auto known = links_.lower_bound(from);
    if (known != links_.end() && known->first == from) {
      more = use({next++, known->second, list::link_to(known->second), {}});
      continue;
    }
    const Bytes until = known == links_.end() ? end : std::min(end, known->first);
    PTWOP_CHECK(store_.scan(Table::nodes, from, until, false, [&](BytesView key, BytesView node) {
      if (key != key_of(next)) return false;
      if (node.size() <= limits::kInlineNodeBytesMax)
        return more = use({next++, {}, Bytes(node), node});
      const ipld::Cid cid = links_[Bytes(key)] = ipld::Cid::of(node);
      return more = use({next++, cid, list::link_to(cid), node});
    }));
    more &= key_of(next) == until;
  }
  return {};
}

Result<std::vector<Bytes>> PackItems::all(const Span& span) {
  std::vector<Bytes> out;
  PTWOP_CHECK(each(span, [&](Item item) {
    out.push_back(std::move(item.bytes));
    return true;
  }));
  if (span.first + out.size() != span.last + 1)
    return fail(Code::corrupt, "an expected batch is missing from the store");
  return out;
}

}  // namespace ptwop::engine
