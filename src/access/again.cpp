#include "access/again.h"

#include <atomic>

#include "access/admin_list.h"
#include "access/excerpt.h"
#include "base/mutant.h"
#include "ipld/dag_cbor.h"

namespace ptwop::access {
namespace {

constexpr std::string_view kAgain = "again", kSettle = "settle", kExcerpt = "!excerpt";

Bytes op_of(std::string_view word, BytesView block) {
  return ipld::CborWriter().array(2).text(word).bytes(block).take();
}

bool starts_with(const std::vector<Bytes>& ops, std::string_view word) {
  return !ops.empty() && ops.front().starts_with(ipld::CborWriter().array(2).text(word).out());
}

/// As in a list, a node's signature also covers the predecessor that it names by hash.
bool are_signed(const std::vector<Repeated>& nodes, const ForEach& for_each) {
  std::atomic<bool> valid = true;
  for_each(nodes.size(), [&](size_t index) {
    const list::Node& node = nodes[index].node;
    const list::Node* next = index + 1 < nodes.size() ? &nodes[index + 1].node : nullptr;
    const bool covered = next && next->id == node.id && next->prev == node.cid;
    if (valid && !covered &&
        !verify(node.list.writer, "node", list::encode_unsigned(node), node.signature))
      valid = false;
  });
  return valid;
}

}  // namespace

Bytes again_op(BytesView block) { return op_of(kAgain, block); }
Bytes settle_op(BytesView block) { return op_of(kSettle, block); }
Bytes excerpt_op(BytesView block) { return op_of(kExcerpt, block); }

BytesView block_of(BytesView op) {
  ipld::CborReader in(op);
  in.array(2);
  in.text();
  return in.bytes();
}

bool is_again(const std::vector<Bytes>& ops) {
  return starts_with(ops, kAgain) || starts_with(ops, kSettle) || starts_with(ops, kExcerpt);
}

Result<std::vector<Repeated>> read_again(const list::Node& outer, const std::vector<Bytes>& ops,
                                         bool by_admin, const ForEach& for_each) {
  const bool settles = starts_with(ops, kSettle), excerpts = starts_with(ops, kExcerpt);
  if (excerpts && !may_carry_excerpts(outer.list))
    return fail(Code::invalid_params, "excerpts are not allowed in this list");
  if (settles && (!by_admin || outer.list.control))
    return fail(Code::invalid_params, "only an admin may settle a list of another writer");
  std::vector<Repeated> out;
  for (const Bytes& op : ops) {
    ipld::CborReader r(op);
    r.array(2);
    if (r.text() != (excerpts ? kExcerpt : settles ? kSettle : kAgain)) r.fail();
    const BytesView block = r.bytes();
    PTWOP_CHECK(r.finish("again"));
    PTWOP_TRY(list::Node node, list::decode_copy(block));
    const bool own = node.list.writer == outer.list.writer;
    const bool may = (excerpts ? own || by_admin : own != settles) &&
                     (by_admin || !is_admin_list(node.list) || PTWOP_MUTANT(admin_node_carried));
    if (node.channel != outer.channel || (!may && !PTWOP_MUTANT(anybodys_again)) ||
        (node.excerpt > 0) != excerpts || node.list.control != outer.list.control ||
        (node.id == outer.id && !PTWOP_MUTANT(again_in_place)) ||
        (node.time >= outer.time && !PTWOP_MUTANT(again_of_later)))
      return fail(Code::invalid_params, "this batch may not be re-appended here");
    out.push_back({std::move(node), Bytes(block)});
  }
  if (!PTWOP_MUTANT(again_unsigned) && !are_signed(out, for_each))
    return fail(Code::invalid_params, "a re-appended batch has an invalid signature");
  return out;
}

}  // namespace ptwop::access
