// The naive reference for an `owned` channel. It keeps every node that was ever written, and uses
// nothing from src/types or from the engine to decide which are valid and what reads must show.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "list/node.h"

namespace ptwop::sim {

inline constexpr uint64_t kSignedLeadMsMax = 5 * 60'000;

/// An operation of an `owned` channel.
struct OwnedOp {
  std::string word;
  std::string key;  ///< In `block` and `unblock`, the author's public key.
  uint64_t time_ms = 0;
  Bytes value;
  uint64_t expires_ms = 0;
  Bytes last;  ///< A record's signature, or a tombstone's hash.

  static OwnedOp decode(BytesView encoded);
  Bytes encode() const;
  /// What the author of a record signs, after the domain prefix.
  Bytes signed_part(std::string_view address) const;
  bool is_record() const { return word == "put" || word == "del"; }
  bool is_about_author() const { return word == "block" || word == "unblock"; }
  std::string describe() const;
};

/// What a read returns for a key.
struct OwnedValue {
  Bytes value;
  list::PublicKey author;
  uint64_t time_ms = 0;
  bool operator==(const OwnedValue&) const = default;
};
using OwnedValues = std::map<std::string, OwnedValue>;

std::string prefix_of(const list::PublicKey& author);

class OwnedModel {
 public:
  OwnedModel(std::string address, bool forgets) : address_(std::move(address)), forgets_(forgets) {}
  /// A key with `~` is valid only if it has the prefix of an author that was added.
  void add_author(const list::PublicKey& author) { authors_[prefix_of(author)] = author; }

  /// Adds an unencrypted node. `under_admin_grant` tells how its list was opened. Returns false if
  /// the node must have no effect.
  bool add(const list::Node& node, bool under_admin_grant);
  /// Removes the operations of a node that a revocation has cut off.
  void take_back(const ipld::Cid& node);
  /// Call it whenever all replicas are equal.
  void end_round();

  /// Returns the signed time in effect for `key`, or 0.
  uint64_t time_ms(const std::string& key) const;
  std::set<list::PublicKey> blocked() const;
  /// Describes a value in `shown` that no valid node ever held. Empty if there is none.
  std::string forged_in(const OwnedValues& shown) const;
  /// Describes a difference from what a replica with all nodes must show. Empty if there is none.
  std::string wrong_in(const OwnedValues& shown, uint64_t now_ms) const;

 private:
  struct Write {
    OwnedOp op;
    list::PublicKey author;
    ipld::Cid node;
    std::tuple<uint64_t, Bytes, bool> rank;
    bool taken_back = false;
    bool was_hidden = false;  ///< Its author may have been blocked, so compaction may erase it.
  };
  std::optional<list::PublicKey> owner(const std::string& key) const;
  bool is_valid(const OwnedOp& op, const list::Node& node) const;
  const Write* winner(const std::string& key) const;

  const std::string address_;
  const bool forgets_;
  std::map<std::string, list::PublicKey> authors_;  ///< By prefix.
  std::vector<Write> writes_;
  std::set<list::PublicKey> blocked_in_round_;  ///< At any replica and any time of this round.
};

}  // namespace ptwop::sim
