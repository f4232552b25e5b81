// What a replica holds of a channel, in few bytes: one hash for each part of its lists. Replicas
// that hold the same say the same, and tell each other the entries of the parts that differ.
#pragma once
#include <array>
#include <map>
#include <vector>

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
/// True if compaction has erased all nodes of the list.
inline bool is_erased(const Held& held) {
  return held.compacted == held.position.number && !held.cut;
}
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
/// control lists, and the data lists that it offers.
inline constexpr Digest kOwnListsOnly = [] {
  Digest all{};
  all.fill(UINT64_MAX);
  return all;
}();

/// The part that a list belongs to. Names of lists are hashes, and the lists of one part lie side
/// by side.
inline size_t part_of(const list::ListId& list) { return list.raw[0] * kDigestParts / 256; }

/// Returns the first entry of a map by list ID whose part is `part` or a later one.
template <class Map>
auto begin_of_part(Map& lists, size_t part) {
  if (part == kDigestParts) return lists.end();
  list::ListId first{};
  first.raw[0] = static_cast<uint8_t>(part * 256 / kDigestParts);
  return lists.lower_bound(first);
}

/// The digest and the control lists of `holdings`. Only the parts that changed are read again.
class HoldingsSummary {
 public:
  explicit HoldingsSummary(const Holdings& holdings) : holdings_(&holdings) {}

  /// Call when a list is added or removed, or its position, cut or kind changes.
  void note_changed(const list::ListId& list) { current_ &= ~(uint64_t{1} << part_of(list)); }
  Digest digest() const {
    refresh();
    return digest_;
  }
  std::vector<list::ListId> controls() const {
    refresh();
    std::vector<list::ListId> all;
    for (const auto& part : controls_) all.insert(all.end(), part.begin(), part.end());
    return all;
  }

 private:
  void refresh() const {
    for (size_t part = 0; part < kDigestParts; ++part) {
      if (current_ >> part & 1) continue;
      Bytes text;
      controls_[part].clear();
      for (auto it = begin_of_part(*holdings_, part);
           it != holdings_->end() && part_of(it->first) == part; ++it) {
        const auto& [list, held] = *it;
        text += list.view();
        append_be64(text, held.position.number);
        append_be64(text, held.position.tag);
        append_be64(text, held.cut);
        if (held.control) controls_[part].push_back(list);
      }
      digest_[part] = text.empty() ? 0 : read_be64(ipld::sha256(text));
    }
    current_ = UINT64_MAX;
  }

  const Holdings* holdings_;
  mutable uint64_t current_ = 0;  ///< One bit for each part that is up to date.
  mutable Digest digest_{};
  mutable std::array<std::vector<list::ListId>, kDigestParts> controls_;
};

inline Digest digest_of(const Holdings& holdings) { return HoldingsSummary(holdings).digest(); }

}  // namespace ptwop::sync
