#include "owned_model.h"

#include <fmt/format.h>
#include <sodium.h>

#include <algorithm>

#include "access/again.h"
#include "access/identity.h"

namespace ptwop::sim {
namespace {

constexpr BytesView kRecordDomain{"ptwop/record/1\0", 15};

bool claims_admin(const list::Node& node) {
  return node.list.incarnation.view().starts_with("\xad\x31\x9e\x5c");
}

/// Encodes `op` up to `last`.
ipld::CborWriter begin_op(const OwnedOp& op) {
  ipld::CborWriter out;
  const bool has_last = op.is_record() || op.word == "erased";
  out.array(3u + !op.value.empty() + (op.expires_ms > 0) + has_last).text(op.word);
  (op.is_about_author() ? out.bytes(op.key) : out.text(op.key)).unsigned_integer(op.time_ms);
  if (!op.value.empty()) out.raw(op.value);
  if (op.expires_ms) out.unsigned_integer(op.expires_ms);
  return out;
}

std::tuple<uint64_t, Bytes, bool> rank_of(const OwnedOp& op) {
  if (op.is_record()) return {op.time_ms, ipld::sha256(op.encode()), true};
  if (op.word == "erased") return {op.time_ms, op.last, false};
  return {op.time_ms, Bytes(32, op.word == "unblock" ? '\0' : '\xff'), true};
}

std::string describe_value(const OwnedValue& shown) {
  return fmt::format("{:.12} at {} by {:.8}", ipld::CborReader(shown.value).text(), shown.time_ms,
                     hex(shown.author.view()));
}

}  // namespace

OwnedOp OwnedOp::decode(BytesView encoded) {
  ipld::CborReader in(encoded);
  OwnedOp op;
  const size_t size = in.array();
  op.word = in.text();
  op.key = op.is_about_author() ? in.bytes() : in.text();
  op.time_ms = in.unsigned_integer();
  if (size > 4) op.value = in.item();
  if (size > 5) op.expires_ms = in.unsigned_integer();
  if (size > 3) op.last = in.bytes();
  return op;
}

Bytes OwnedOp::encode() const {
  return last.empty() ? begin_op(*this).take() : begin_op(*this).bytes(last).take();
}

Bytes OwnedOp::signed_part(std::string_view address) const {
  return begin_op(*this).text(address).take();
}

std::string OwnedOp::describe() const {
  return fmt::format("{} {} at {} {:.12}{}", word,
                     is_about_author() ? prefix_of(list::PublicKey::from(key)) : key, time_ms,
                     ipld::CborReader(value).text(), expires_ms ? " (expires)" : "");
}

std::string prefix_of(const list::PublicKey& author) {
  return '~' + access::did_from(author) + '/';
}

std::optional<list::PublicKey> OwnedModel::owner(const std::string& key) const {
  for (const auto& [prefix, author] : authors_)
    if (key.starts_with(prefix)) return author;
  return std::nullopt;
}

bool OwnedModel::is_valid(const OwnedOp& op, const list::Node& node) const {
  if (op.word != "erased" && op.time_ms > node.time_ms() + kSignedLeadMsMax) return false;
  if (op.is_about_author()) return claims_admin(node);
  const auto author = owner(op.key);
  if (!author && op.key.starts_with('~')) return false;
  if (!op.is_record()) return claims_admin(node);
  if (!author && !claims_admin(node)) return false;
  const Bytes text = Bytes(kRecordDomain) + op.signed_part(address_);
  const list::PublicKey signer = author.value_or(node.list.writer);
  return crypto_sign_verify_detached(u8(op.last), u8(text), text.size(), signer.raw.data()) == 0;
}

bool OwnedModel::add(const list::Node& node, bool under_admin_grant) {
  if (claims_admin(node) && !under_admin_grant) return false;
  const std::vector<Bytes> ops = *access::unframe_ops(node.body);
  if (access::is_again(ops)) return add(*list::decode(access::block_of(ops[0])), under_admin_grant);
  for (const Bytes& op : ops)
    if (!is_valid(OwnedOp::decode(op), node)) return false;
  for (const Bytes& encoded : ops) {
    const OwnedOp op = OwnedOp::decode(encoded);
    writes_.push_back({op, owner(op.key).value_or(node.list.writer), node.cid, rank_of(op)});
    if (op.word == "block") blocked_in_round_.insert(list::PublicKey::from(op.key));
  }
  return true;
}

void OwnedModel::take_back(const ipld::Cid& node) {
  for (Write& write : writes_) write.taken_back |= write.node == node;
}

void OwnedModel::end_round() {
  for (Write& write : writes_) write.was_hidden |= blocked_in_round_.contains(write.author);
  blocked_in_round_ = blocked();
}

const OwnedModel::Write* OwnedModel::winner(const std::string& key) const {
  const Write* best = nullptr;
  for (const Write& write : writes_)
    if (write.op.key == key && !write.taken_back && (!best || write.rank >= best->rank))
      best = &write;
  return best;
}

uint64_t OwnedModel::time_ms(const std::string& key) const {
  const Write* write = winner(key);
  return write ? write->op.time_ms : 0;
}

std::set<list::PublicKey> OwnedModel::blocked() const {
  std::set<list::PublicKey> out;
  for (const auto& [prefix, author] : authors_)
    if (const Write* write = winner(Bytes(author.view())); write && write->op.word == "block")
      out.insert(author);
  return out;
}

std::string OwnedModel::forged_in(const OwnedValues& shown) const {
  for (const auto& entry : shown) {
    const auto matches = [&](const Write& write) {
      return write.op.key == entry.first &&
             entry.second == OwnedValue{write.op.value, write.author, write.op.time_ms};
    };
    if (std::ranges::none_of(writes_, matches))
      return fmt::format("{} is {}, which is in no valid node", entry.first,
                         describe_value(entry.second));
  }
  return {};
}

std::string OwnedModel::wrong_in(const OwnedValues& shown, uint64_t now_ms) const {
  const std::set<list::PublicKey> hidden = blocked();
  for (const Write& write : writes_) {
    const OwnedOp& op = write.op;
    const Write* best = winner(op.key);
    if (best && best != &write) continue;
    const bool is_owned = op.key.starts_with('~');
    const bool visible = best && op.word == "put" && (!op.expires_ms || now_ms < op.expires_ms) &&
                         !(is_owned && hidden.contains(write.author));
    const bool may_be_erased =
        forgets_ && is_owned && (write.was_hidden || blocked_in_round_.contains(write.author));
    const auto found = shown.find(op.key);
    if (found == shown.end()) {
      if (visible && !may_be_erased) return "it lacks " + op.describe();
    } else if (!visible || found->second != OwnedValue{op.value, write.author, op.time_ms}) {
      return fmt::format("it shows {} despite {}{}", describe_value(found->second), op.describe(),
                         best ? "" : ", which was taken back");
    }
  }
  return forged_in(shown);
}

}  // namespace ptwop::sim
