// What control nodes say: the operations of a channel's membership (list/README.md, "Membership").
//
// Strict DAG-CBOR maps:
//   {"id": key, "op": "grant", "role": text, "adopt": [list…], "ticket": key}
//                                           adopt only if not empty, ticket only of a one-use one
//   {"id": key, "op": "revoke", "last": [[list, number, tag]…]}
//   {"id": key, "op": "succeed", "last": as in `revoke`}
//   {"id": key, "op": "name", "name": UTF-8, padded with zeros to 64 bytes}   only when sealed
//   {"op": "epoch", "eph": X25519 key, "key": X25519 public key, "prev": [[epoch's key, sealed
//    secret]…], "boxes": bytes, "commit": BLAKE2b-256 of the secret}
//   {"op": "invite", "key": ticket's key, "once": bool, "role": text, "expires": ms}
//   {"op": "share", "eph": X25519 key, "key": epoch's public key, "boxes": bytes}
//   {"op": "sealed", "key": epoch's public key, "body": bytes, "nonce": 24 bytes}
//   {"op": "keep", "keep": ms, "history": ms or null}
//   {"op": "compact", "copy": [[list, number, tag]…], "head": CID's bytes, "list": [writer,
//    incarnation], "time": time of the node `head`, "after"?: like "copy", "grant": [list, number,
//    tag] or null, "known": [[number, tag]…], "since": ms, "number": of the node `head`}
//    The first of "known" is [0, horizon in ms], except from releases that write no tombstones.
//   {"op": "sums", "list": 16 bytes, "rows": [[key, sum]…], "number": N}
//   {"op": "purge", "before": ms}
//   {"op": "tombstones", "keep": ms}
//   {"op": "quote", "node": block of a control node}
//   {"op": "upgrade", "require": bool}
//   {"op": "journal", "nonce": 16 bytes, "table": text in lower case}
// A node with an unknown operation or role is void. So each of the latter eight operations has a
// node of its own, and so have `name`, and a grant or invitation of `relay`.
//
// Boxes: boxes.h. A predecessor's secret is XChaCha20-Poly1305 under a key derived from the new
// one, its nonce the first 24 bytes of the predecessor's public key. A sealed operation is a grant
// of `read`, the revocation of a reader, an invitation, a name, or sums, under a key derived from
// the epoch's secret. So only readers know who the readers are. The node that opens an epoch names
// that epoch by its public key, because a node cannot contain its own CID.
#pragma once
#include <algorithm>
#include <optional>
#include <variant>
#include <vector>

#include "access/boxes.h"
#include "list/node.h"

namespace ptwop::access {

/// One operation names at most this many lists, positions or epochs.
inline constexpr size_t kNamesMax = 4096;

enum class Role : uint8_t { none, relay, read, send, write, admin };
std::string_view role_name(Role role);
std::optional<Role> role_from(std::string_view name);
/// Whether this role gives the channel's keys.
constexpr bool reads(Role role) {
  return role == Role::read || role == Role::write || role == Role::admin;
}

/// Whether this role may write data.
constexpr bool writes(Role role) { return role >= Role::send; }

/// What two roles come to: who may send and read writes.
constexpr Role both(Role a, Role b) {
  const Role more = std::max(a, b), less = std::min(a, b);
  return more == Role::send && less == Role::read ? Role::write : more;
}

struct GrantOp {
  PublicKey id;
  Role role = Role::none;
  std::vector<list::ListId> adopt;    ///< Lists of theirs that count under this grant, too.
  std::optional<PublicKey> ticket{};  ///< The first grant for it counts, and no other one's.
};
struct InviteOp {
  PublicKey key;
  bool once = false;
  Role role = Role::none;
  uint64_t expires_ms = 0;
};
struct RevokeOp {
  PublicKey id;
  list::ClockMap last;  ///< The last position that counts in each of their lists; unnamed: none.
};
/// The creator's own: from here on another key of theirs is in their place.
struct SucceedOp {
  PublicKey id;
  list::ClockMap last;  ///< What counts of the data lists of the old one.
};
struct EpochOp {
  Bytes ephemeral, key, boxes, commitment;
  std::vector<std::pair<Bytes, Bytes>> prev;  ///< Predecessor's public key, its sealed secret.
};
struct ShareOp {
  Bytes ephemeral, key, boxes;
};
struct SealedOp {
  Bytes key, body, nonce;
};
struct KeepOp {
  /// How long what was overwritten or deleted stays in the channel; nothing: for ever.
  std::optional<uint64_t> history_ms;
  uint64_t keep_ms = 0;  ///< Entries of a `log` go after so long; 0: never.
  bool forgets() const { return history_ms || keep_ms; }
  /// Where it forgets: nothing goes that is younger.
  uint64_t window_ms() const { return history_ms.value_or(keep_ms); }
};
/// A data list was compacted: of its nodes up to this one those that anybody can still see
/// something of were written again, and nobody needs the others.
struct CompactOp {
  list::ListName list;
  uint64_t number = 0;  ///< The last node's.
  ipld::Cid head;
  uint64_t time = 0;
  std::optional<list::At> grant;  ///< The one that its first node names.
  std::vector<list::At> copy;     ///< Up to here they were written again.
  std::vector<list::At> after;    ///< Up to here stands what took the place of others.
  /// Some of the nodes before the last one. They prove which nodes lie on the compacted branch.
  std::vector<list::Position> known;
  uint64_t since_ms = 0;  ///< All that could be seen since then can still be.
  /// Every later deletion of the list has a tombstone. Unset if the admin's version writes none.
  std::optional<uint64_t> horizon_ms = {};
  list::Position last() const { return {number, head.tag()}; }
  /// True if, judging by its number and timestamp, a node of the list lies in the compacted range.
  bool covers(const list::Node& node) const { return node.number <= number && node.time <= time; }
};
/// Values that were superseded before this time are erased now, whatever the retention.
struct PurgeOp {
  uint64_t before_ms = 0;
};
/// How long a deletion's tombstone is kept.
struct TombstonesOp {
  uint64_t keep_ms = 365 * 86'400'000ull;
};
/// What the operations of a list whose type adds up come to, to this node
/// (types::CrdtType::add_row).
inline constexpr size_t kSumsMax = 500;
struct SumsOp {
  list::ListId list;
  uint64_t number = 0;
  std::vector<std::pair<Bytes, Bytes>> rows;
};
/// Passes on a control node that some replicas lack (quotes.h). It stays invalid, so it gives no
/// role.
struct QuoteOp {
  Bytes block;
};
/// With `schema=own`: whether a device whose app is behind may not write.
struct UpgradeOp {
  bool is_required = false;
};
/// With `schema=own`: names the app's table of applied migrations. It applies only if the
/// manifest's salt is salt(), so nobody can add or change it once the channel exists.
struct JournalOp {
  static constexpr size_t kNonceSize = 16;
  Bytes nonce;        ///< Random, so that the salt is too.
  std::string table;  ///< In lower case, and valid by is_journal_name().
  Bytes salt() const;
};
/// True for 1 to 200 bytes of UTF-8 without control characters, unless they begin with `ptwop_` or
/// `sqlite_` in any case.
bool is_journal_name(std::string_view name);

/// Names an identity, or the identity that redeems a single-use ticket. It affects no role.
struct NameOp {
  PublicKey id;
  std::string name;  ///< Valid by is_member_name(), or empty to remove the name.
};
/// True for 1 to 64 bytes of UTF-8 without control characters, unless they begin with `/` or
/// `did:`.
bool is_member_name(std::string_view name);

using ControlOp =
    std::variant<GrantOp, RevokeOp, SucceedOp, EpochOp, ShareOp, SealedOp, InviteOp, KeepOp,
                 CompactOp, SumsOp, PurgeOp, TombstonesOp, QuoteOp, UpgradeOp, JournalOp, NameOp>;

Bytes encode(const ControlOp& op);
Result<ControlOp> read_control(BytesView op);
/// Reads the operations of a node. An error means that the whole node is void.
Result<std::vector<ControlOp>> read_controls(const std::vector<Bytes>& ops);

/// An operation that only readers of the epoch see.
Bytes seal_control(const ControlOp& op, BytesView epoch_key, BytesView secret, Entropy& entropy);
/// Error: the secret is another, or what is in it may not be sealed.
Result<ControlOp> open_control(const SealedOp& op, BytesView secret);

/// Of an epoch's secret.
Bytes public_part(BytesView secret);
Bytes commitment_of(BytesView secret);
/// A predecessor's secret for those who hold the new one.
Bytes seal_prev(BytesView prev_key, BytesView prev_secret, BytesView secret);
std::optional<Secret> open_prev(BytesView prev_key, BytesView sealed, BytesView secret);

}  // namespace ptwop::access
