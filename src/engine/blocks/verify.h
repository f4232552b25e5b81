// Looks through one channel: what the store has of its lists, and what Kubo has of them. Nothing is
// changed. From any thread, in pieces, beside writes: what is looked at is what was there when it
// began, or later.
#pragma once
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "engine/blocks/outbox.h"
#include "engine/common/directory.h"
#include "engine/common/ports.h"
#include "list/node.h"

namespace ptwop::engine {

/// A stretch of nodes with one thing wrong.
struct Problem {
  /// missing: the store has nothing there; unreadable: it cannot read what it has; damaged: not the
  /// bytes that the node after it (or the list's record) names; signature: not the writer's; order:
  /// of another list or number, or no later than the node before it; record: the list's own record
  /// is gone, or says something else than its nodes; proof: the other node of a fork is not what it
  /// should be; manifest: the channel's.
  const char* kind = "";
  std::optional<list::ListId> list;  ///< None: of the channel itself.
  uint64_t number = 0;               ///< The first node; 0: none in particular.
  uint64_t count = 0;                ///< Of nodes.
  std::string why;
};

struct ListChecked {
  list::ListId list;
  list::ListName name;
  uint64_t countable = 0;         ///< The last number that may count.
  uint64_t nodes = 0, bytes = 0;  ///< That are as they should be.
  uint64_t problems = 0;
};

inline constexpr size_t kProblemsMax = 10'000;

struct Checked {
  std::vector<ListChecked> lists;  ///< Control lists first.
  uint64_t nodes = 0, bytes = 0;
  uint64_t found = 0;             ///< Problems, all of them…
  std::vector<Problem> problems;  ///< …and the first kProblemsMax.
};

/// Told now and then; an error of it ends the look.
using Looked = std::function<Result<void>(uint64_t bytes)>;

/// Every node of every list up to the one that its record names: bytes, signatures, order; beyond a
/// cut also the fork's proof. Names go from the list's record downwards, each node naming the one
/// before it, and one signature covers what is linked to it by names, as in syncing. Errors:
/// no_channel (it was left), no_manifest, internal.
Result<Checked> check_lists(const StateStore& store, const ChannelView& channel,
                            const Looked& looked);

struct KuboChecked {
  uint64_t blocks = 0, bytes = 0;  ///< That are there, as they should be.
  uint64_t missing = 0;            ///< Blocks that Kubo does not have…
  uint64_t spoiled = 0;            ///< …and those in whose place it gives something else.
  std::vector<ipld::Cid> lacking;  ///< The first of both.
  std::set<list::ListId> lists;    ///< Whose they are.
  bool pinned = false;             ///< The channel's block, and so all that it links.
  uint64_t waiting = 0;            ///< Nodes that are on their way to Kubo yet.
};

/// The channel's pinned block and all that it links, and all that the lists' newest roots link:
/// what Kubo has itself, without looking elsewhere. Errors: as BlockView's, and of check_lists.
Result<KuboChecked> check_kubo(const StateStore& store, const ChannelView& channel, BlockView& kubo,
                               const Looked& looked);

/// Nodes first…last of a list as they stand below this root, wherever Kubo finds it: those that can
/// be had, by number. Unchecked but for the hashes of the blocks they stand in. At most about
/// `bytes_max` of them: the last ones. Without `fetch`, Kubo does not ask the network.
Result<std::map<uint64_t, Bytes>> nodes_below(BlockView& kubo, const ipld::Cid& root,
                                              uint64_t first, uint64_t last, size_t bytes_max,
                                              bool fetch = true);

}  // namespace ptwop::engine
