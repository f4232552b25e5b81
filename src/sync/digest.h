// What a replica holds of a channel, in few bytes: one hash for each part of its lists. Replicas
// that hold the same say the same, and tell each other the entries of the parts that differ.
#pragma once
#include <array>
#include <map>

#include "list/node.h"

namespace ptwop::sync {

/// What this replica holds and has checked of a list.
struct Held {
  list::Position position;
  uint64_t cut = 0;               ///< lowest forked number, 0 if none
  uint64_t root_number = 0;       ///< Up to where its newest root goes…
  ipld::Cid root;                 ///< …and that root, which our Kubo has; or none.
  uint64_t ceiling = UINT64_MAX;  ///< Nothing beyond it is wanted: the writer's role was revoked.
  uint64_t compacted = 0;         ///< Up to here its nodes went: no fork can be proved there.
  bool control = false;
};
using Holdings = std::map<list::ListId, Held>;
/// How many nodes of a list.
inline uint64_t number_held(const Holdings& holdings, const list::ListId& list) {
  const auto it = holdings.find(list);
  return it == holdings.end() ? 0 : it->second.position.number;
}

inline constexpr size_t kDigestParts = 64;
/// By part: the first 8 bytes of SHA-256 over list, number, tag and cut of each of its lists, in
/// order; 0 for a part without lists.
using Digest = std::array<uint64_t, kDigestParts>;

/// Sent in place of a digest by a replica that carries no data of others. Its clock names all its
/// lists. Released daemons take it for a digest that differs in every part.
inline constexpr Digest kOwnListsOnly = [] {
  Digest all{};
  all.fill(UINT64_MAX);
  return all;
}();

/// The part that a list belongs to. Names of lists are hashes, and the lists of one part lie side
/// by side.
inline size_t part_of(const list::ListId& list) { return list.raw[0] * kDigestParts / 256; }

inline Digest digest_of(const Holdings& holdings) {
  Digest out{};
  Bytes text;
  for (auto it = holdings.begin(); it != holdings.end();) {
    const size_t part = part_of(it->first);
    text.clear();
    for (; it != holdings.end() && part_of(it->first) == part; ++it) {
      text += it->first.view();
      append_be64(text, it->second.position.number);
      append_be64(text, it->second.position.tag);
      append_be64(text, it->second.cut);
    }
    out[part] = read_be64(ipld::sha256(text));
  }
  return out;
}

}  // namespace ptwop::sync
