// `again`: how the owner of a forked list makes cut-off nodes of its own count after all
// (list/README.md, "Fork").
//
// A node of a later list of the same writer, and of the same sort (data or control), holds nothing
// but operations
//   ["again", block]
// each with one cut-off node as it was, signature and all. Such a node applies with its own time
// and ids, once for each CID, wherever it is written. The nodes travel along
// instead of only their CIDs, so that they are there wherever the list is that names them, whoever
// else may have dropped a branch that did not count.
//
// `settle`: how an admin makes the nodes of one branch of another writer's forked list count.
// Operations ["settle", block] in a data list that was opened under a grant of `admin`, with nodes
// of other writers' data lists; all else is the same.
//
// ["!excerpt", block]: the same for excerpts (excerpt.h), in a list that is named for them: the
// writer's own and, under a grant of `admin`, those of others.
#pragma once
#include "access/body.h"
#include "base/for_each.h"

namespace ptwop::access {

Bytes again_op(BytesView block);
Bytes settle_op(BytesView block);
Bytes excerpt_op(BytesView block);
/// The block in one of these operations.
BytesView block_of(BytesView op);
/// A node of these operations writes others again (read_again says whether it may).
bool is_again(const std::vector<Bytes>& ops);

/// A node that is written again, and its block.
struct Repeated {
  list::Node node;
  Bytes block;
};
inline Repeated with_block(list::Node node) {
  Bytes block = list::encode(node);
  return {std::move(node), std::move(block)};
}

/// What `ops` of `outer` write again. Errors (the outer node is void): an operation of another
/// kind, a node of another channel or sort, of another writer (`settle`: of the same), of the same
/// list, not older, or of no valid signature. `by_admin`: whether `outer` may settle.
Result<std::vector<Repeated>> read_again(const list::Node& outer, const std::vector<Bytes>& ops,
                                         bool by_admin = false,
                                         const ForEach& for_each = for_each_in_order);

}  // namespace ptwop::access
