#include "access/control.h"

#include <sodium.h>

#include <array>

#include "access/body.h"
#include "base/limits.h"
#include "ipld/dag_cbor.h"

namespace ptwop::access {
namespace {

constexpr size_t kMacBytes = crypto_aead_xchacha20poly1305_ietf_ABYTES;

/// Indexed by Role.
constexpr std::array<std::string_view, 6> kRoles = {"none", "relay", "read",
                                                    "send", "write", "admin"};

Secret derived_key(std::string_view context, BytesView secret) {
  return Secret::derived(crypto_aead_xchacha20poly1305_ietf_KEYBYTES, context, secret);
}

constexpr std::string_view kPrevContext = "ptwop/prev/1", kSealedContext = "ptwop/control-key/1";

Bytes encrypt(BytesView plain, BytesView nonce, BytesView key) {
  Bytes out(plain.size() + kMacBytes, '\0');
  crypto_aead_xchacha20poly1305_ietf_encrypt(u8(out), nullptr, u8(plain), plain.size(), nullptr, 0,
                                             nullptr, u8(nonce), u8(key));
  return out;
}

std::optional<Secret> decrypt(BytesView sealed, BytesView nonce, BytesView key) {
  if (sealed.size() < kMacBytes) return std::nullopt;
  Secret out(sealed.size() - kMacBytes);
  if (crypto_aead_xchacha20poly1305_ietf_decrypt(out.data(), nullptr, nullptr, u8(sealed),
                                                 sealed.size(), nullptr, 0, u8(nonce),
                                                 u8(key)) != 0)
    return std::nullopt;
  return out;
}

bool is_printable(std::string_view name, size_t bytes_max) {
  return !name.empty() && name.size() <= bytes_max && valid_utf8(name) && !has_control(name);
}

using Pairs = std::vector<std::pair<Bytes, Bytes>>;

void write_pairs(ipld::CborWriter& w, const Pairs& pairs) {
  w.array(pairs.size());
  for (const auto& [name, bytes] : pairs) w.array(2).bytes(name).bytes(bytes);
}

void write_lists(ipld::CborWriter& w, const std::vector<list::At>& lists) {
  w.array(lists.size());
  for (const list::At& at : lists) list::write_at(w, at);
}

std::pair<Bytes, Bytes> read_prev(ipld::CborReader& r) {
  r.array(2);
  const BytesView key = r.bytes(32);
  return {Bytes(key), Bytes(r.bytes(kSecretBytes + kMacBytes))};
}

std::pair<Bytes, Bytes> read_sum(ipld::CborReader& r) {
  r.array(2);
  const BytesView key = r.bytes();
  return {Bytes(key), Bytes(r.bytes())};
}

Bytes read_boxes(ipld::CborReader& r) {
  const BytesView boxes = r.bytes();
  if (boxes.size() % kBoxBytes != 0 || boxes.size() / kBoxBytes > limits::kReadersMax) r.fail();
  return Bytes(boxes);
}

struct Encoder {
  ipld::CborWriter w;

  void operator()(const GrantOp& op) {
    w.map(3 + !op.adopt.empty() + op.ticket.has_value());
    w.key("id").bytes(op.id.view()).key("op").text("grant").key("role").text(role_name(op.role));
    if (!op.adopt.empty()) w.key("adopt").array(op.adopt.size());
    for (const list::ListId& list : op.adopt) w.bytes(list.view());
    if (op.ticket) w.key("ticket").bytes(op.ticket->view());
  }
  void operator()(const InviteOp& op) {
    w.map(5).key("op").text("invite").key("key").bytes(op.key.view());
    w.key("once").boolean(op.once).key("role").text(role_name(op.role));
    w.key("expires").unsigned_integer(op.expires_ms);
  }
  void ending(std::string_view kind, const PublicKey& id, const list::ClockMap& last) {
    w.map(3).key("id").bytes(id.view()).key("op").text(kind);
    w.key("last").array(last.size());
    for (const auto& [list, position] : last) list::write_at(w, {list, position});
  }
  void operator()(const RevokeOp& op) { ending("revoke", op.id, op.last); }
  void operator()(const SucceedOp& op) { ending("succeed", op.id, op.last); }
  void operator()(const EpochOp& op) {
    w.map(6).key("op").text("epoch").key("eph").bytes(op.ephemeral).key("key").bytes(op.key);
    write_pairs(w.key("prev"), op.prev);
    w.key("boxes").bytes(op.boxes).key("commit").bytes(op.commitment);
  }
  void operator()(const ShareOp& op) {
    w.map(4).key("op").text("share").key("eph").bytes(op.ephemeral);
    w.key("key").bytes(op.key).key("boxes").bytes(op.boxes);
  }
  void operator()(const SealedOp& op) {
    w.map(4).key("op").text("sealed").key("key").bytes(op.key);
    w.key("body").bytes(op.body).key("nonce").bytes(op.nonce);
  }
  void operator()(const KeepOp& op) {
    w.map(3).key("op").text("keep").key("keep").unsigned_integer(op.keep_ms).key("history");
    if (op.history_ms)
      w.unsigned_integer(*op.history_ms);
    else
      w.null();
  }
  void operator()(const CompactOp& op) {
    w.map(9 + !op.after.empty()).key("op").text("compact");
    write_lists(w.key("copy"), op.copy);
    w.key("head").bytes(op.head.bytes());
    w.key("list").array(2).bytes(op.list.writer.view()).bytes(op.list.incarnation.view());
    w.key("time").unsigned_integer(op.time);
    if (!op.after.empty()) write_lists(w.key("after"), op.after);
    w.key("grant");
    if (op.grant)
      list::write_at(w, *op.grant);
    else
      w.null();
    w.key("known").array(op.known.size() + op.horizon_ms.has_value());
    if (op.horizon_ms) list::write_position(w, {0, *op.horizon_ms});
    for (const list::Position& position : op.known) list::write_position(w, position);
    w.key("since").unsigned_integer(op.since_ms).key("number").unsigned_integer(op.number);
  }
  void operator()(const SumsOp& op) {
    w.map(4).key("op").text("sums").key("list").bytes(op.list.view());
    write_pairs(w.key("rows"), op.rows);
    w.key("number").unsigned_integer(op.number);
  }
  void operator()(const PurgeOp& op) {
    w.map(2).key("op").text("purge").key("before").unsigned_integer(op.before_ms);
  }
  void operator()(const QuoteOp& op) {
    w.map(2).key("op").text("quote").key("node").bytes(op.block);
  }
  void operator()(const TombstonesOp& op) {
    w.map(2).key("op").text("tombstones").key("keep").unsigned_integer(op.keep_ms);
  }
  void operator()(const UpgradeOp& op) {
    w.map(2).key("op").text("upgrade").key("require").boolean(op.is_required);
  }
  void operator()(const JournalOp& op) {
    w.map(3).key("op").text("journal").key("nonce").bytes(op.nonce).key("table").text(op.table);
  }
  // The padding hides the name's length from members that lack the key.
  void operator()(const NameOp& op) {
    Bytes padded = op.name;
    padded.resize(limits::kNameBytesMax, '\0');
    w.map(3).key("id").bytes(op.id.view()).key("op").text("name").key("name").bytes(padded);
  }
};

Role read_role(ipld::CborReader& r) {
  const auto role = role_from(r.text());
  if (!role) r.fail();
  return role.value_or(Role::none);
}

NameOp read_name(ipld::CborReader& r, const PublicKey& id) {
  const BytesView padded = r.expect_key("name").bytes(limits::kNameBytesMax);
  NameOp op{id, std::string(padded.substr(0, padded.find('\0')))};
  if (!op.name.empty() && !is_member_name(op.name)) r.fail();
  return op;
}

ControlOp read_about(ipld::CborReader& r) {
  const auto id = list::read_octets<PublicKey>(r);
  const std::string_view kind = r.expect_key("op").text();
  if (kind == "name") return read_name(r, id);
  if (kind != "grant") {
    list::ClockMap last;
    for (const list::At& at : r.expect_key("last").array_of(kNamesMax, list::read_at))
      last[at.list] = at.position;
    if (kind == "succeed") return SucceedOp{id, std::move(last)};
    return RevokeOp{id, std::move(last)};
  }
  GrantOp op;
  op.id = id;
  op.role = read_role(r.expect_key("role"));
  if (r.try_key("adopt")) op.adopt = r.array_of(kNamesMax, list::read_octets<list::ListId>);
  if (r.try_key("ticket")) op.ticket = list::read_octets<PublicKey>(r);
  return op;
}

KeepOp read_keep(ipld::CborReader& r) {
  KeepOp op;
  op.keep_ms = r.expect_key("keep").unsigned_integer();
  if (!r.expect_key("history").try_null()) op.history_ms = r.unsigned_integer();
  return op;
}

CompactOp read_compact(ipld::CborReader& r) {
  CompactOp op;
  op.copy = r.expect_key("copy").array_of(kNamesMax, list::read_at);
  op.head = list::read_cid(r.expect_key("head"));
  r.expect_key("list").array(2);
  op.list.writer = list::read_octets<PublicKey>(r);
  op.list.incarnation = list::read_octets<list::Incarnation>(r);
  op.time = r.expect_key("time").unsigned_integer();
  if (r.try_key("after")) op.after = r.array_of(kNamesMax, list::read_at);
  if (!r.expect_key("grant").try_null()) op.grant = list::read_at(r);
  op.known = r.expect_key("known").array_of(kNamesMax, list::read_position);
  if (!op.known.empty() && op.known.front().number == 0) {
    op.horizon_ms = op.known.front().tag;
    op.known.erase(op.known.begin());
  }
  op.since_ms = r.expect_key("since").unsigned_integer();
  op.number = r.expect_key("number").unsigned_integer();
  if (op.number == 0 || op.number > limits::kNumberMax || !op.head) r.fail();
  return op;
}

SumsOp read_sums(ipld::CborReader& r) {
  SumsOp op;
  op.list = list::read_octets<list::ListId>(r.expect_key("list"));
  op.rows = r.expect_key("rows").array_of(kSumsMax, read_sum);
  op.number = r.expect_key("number").unsigned_integer();
  return op;
}

JournalOp read_journal(ipld::CborReader& r) {
  JournalOp op;
  op.nonce = Bytes(r.expect_key("nonce").bytes(JournalOp::kNonceSize));
  op.table = std::string(r.expect_key("table").text());
  if (!is_journal_name(op.table) || op.table != lower(op.table)) r.fail();
  return op;
}

ControlOp read_rest(ipld::CborReader& r) {
  const std::string_view kind = r.text();
  if (kind == "keep") return read_keep(r);
  if (kind == "compact") return read_compact(r);
  if (kind == "sums") return read_sums(r);
  if (kind == "purge") return PurgeOp{r.expect_key("before").unsigned_integer()};
  if (kind == "quote") return QuoteOp{Bytes(r.expect_key("node").bytes())};
  if (kind == "tombstones") return TombstonesOp{r.expect_key("keep").unsigned_integer()};
  if (kind == "upgrade") return UpgradeOp{r.expect_key("require").boolean()};
  if (kind == "journal") return read_journal(r);
  if (kind == "sealed") {
    SealedOp op;
    op.key = Bytes(r.expect_key("key").bytes(32));
    op.body = Bytes(r.expect_key("body").bytes());
    op.nonce = Bytes(r.expect_key("nonce").bytes(kNonceBytes));
    return op;
  }
  if (kind == "invite") {
    InviteOp op;
    op.key = list::read_octets<PublicKey>(r.expect_key("key"));
    op.once = r.expect_key("once").boolean();
    op.role = read_role(r.expect_key("role"));
    op.expires_ms = r.expect_key("expires").unsigned_integer();
    return op;
  }
  const BytesView ephemeral = r.expect_key("eph").bytes(32);
  const BytesView key = r.expect_key("key").bytes(32);
  if (kind == "share")
    return ShareOp{Bytes(ephemeral), Bytes(key), read_boxes(r.expect_key("boxes"))};
  EpochOp op{Bytes(ephemeral), Bytes(key), {}, {}, {}};
  op.prev = r.expect_key("prev").array_of(kNamesMax, read_prev);
  op.boxes = read_boxes(r.expect_key("boxes"));
  op.commitment = Bytes(r.expect_key("commit").bytes(32));
  return op;
}

}  // namespace

std::string_view role_name(Role role) {
  const auto index = static_cast<size_t>(role);
  return index < kRoles.size() ? kRoles[index] : "none";
}

std::optional<Role> role_from(std::string_view name) {
  for (size_t index = 1; index < kRoles.size(); ++index)  // "none" cannot be granted
    if (kRoles[index] == name) return static_cast<Role>(index);
  return std::nullopt;
}

Bytes JournalOp::salt() const { return commitment_of(encode(*this)).substr(0, 16); }

bool is_journal_name(std::string_view name) {
  constexpr size_t kBytesMax = 200;
  if (!is_printable(name, kBytesMax)) return false;
  const std::string folded = lower(std::string(name));
  return !folded.starts_with("ptwop_") && !folded.starts_with("sqlite_");
}

bool is_member_name(std::string_view name) {
  return is_printable(name, limits::kNameBytesMax) && !name.starts_with('/') &&
         !name.starts_with("did:");
}

Bytes encode(const ControlOp& op) {
  Encoder encoder;
  std::visit(encoder, op);
  return encoder.w.take();
}

Result<ControlOp> read_control(BytesView bytes) {
  ipld::CborReader r(bytes);
  r.map();
  const bool about = r.try_key("id");
  ControlOp op = about ? read_about(r) : read_rest(r.expect_key("op"));
  PTWOP_CHECK(r.finish("control operation"));
  // Counts of pairs, kinds and order: what does not come out the same was none of ours.
  if (encode(op) != bytes) return fail(Code::invalid_params, "not a control operation");
  return op;
}

Result<std::vector<ControlOp>> read_controls(const std::vector<Bytes>& ops) {
  std::vector<ControlOp> out;
  for (const Bytes& bytes : ops) {
    PTWOP_TRY(ControlOp op, read_control(bytes));
    out.push_back(std::move(op));
  }
  return out;
}

Bytes seal_control(const ControlOp& op, BytesView epoch_key, BytesView secret, Entropy& entropy) {
  const Bytes nonce = entropy.bytes(kNonceBytes);
  return encode(SealedOp{Bytes(epoch_key),
                         encrypt(encode(op), nonce, derived_key(kSealedContext, secret)), nonce});
}

Result<ControlOp> open_control(const SealedOp& sealed, BytesView secret) {
  const auto plain = decrypt(sealed.body, sealed.nonce, derived_key(kSealedContext, secret));
  if (!plain) return fail(Code::invalid_params, "cannot decrypt a control operation");
  PTWOP_TRY(ControlOp op, read_control(*plain));
  const auto* grant = std::get_if<GrantOp>(&op);
  if (!std::holds_alternative<RevokeOp>(op) && !std::holds_alternative<InviteOp>(op) &&
      !std::holds_alternative<SumsOp>(op) && !std::holds_alternative<NameOp>(op) &&
      !(grant && grant->role == Role::read))
    return fail(Code::invalid_params, "this control operation must not be encrypted");
  return op;
}

Bytes public_part(BytesView secret) {
  Bytes out(crypto_scalarmult_BYTES, '\0');
  crypto_scalarmult_base(u8(out), u8(secret));
  return out;
}

Bytes commitment_of(BytesView secret) {
  Bytes out(32, '\0');
  crypto_generichash(u8(out), out.size(), u8(secret), secret.size(), nullptr, 0);
  return out;
}

Bytes seal_prev(BytesView prev_key, BytesView prev_secret, BytesView secret) {
  return encrypt(prev_secret, prev_key.substr(0, kNonceBytes), derived_key(kPrevContext, secret));
}

std::optional<Secret> open_prev(BytesView prev_key, BytesView sealed, BytesView secret) {
  return decrypt(sealed, prev_key.substr(0, kNonceBytes), derived_key(kPrevContext, secret));
}

}  // namespace ptwop::access
