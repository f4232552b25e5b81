#include "types/owned_row.h"

#include "base/mutant.h"
#include "ipld/cid.h"
#include "types/record.h"

namespace ptwop::types {
namespace {

using RecordHash = decltype(OwnedRank::hash);
constexpr size_t kRankIdAt = 8 + RecordHash::kSize + 1;
constexpr size_t kOwnedRankBytes = kRankIdAt + kOpIdBytes;

Bytes inverted(Bytes bytes) {
  for (char& byte : bytes) byte = static_cast<char>(~byte);
  return bytes;
}

}  // namespace

// An admin's `hide` or `block` wins against everything else of the same time.
OwnedRank OwnedRank::of(const OpId& id, const Operation& op, BytesView encoded) {
  OwnedRank rank{.time_ms = op.signed_ms, .is_tombstone = op.word == "erased", .id = id};
  if (is_record(op))
    rank.hash = RecordHash::from(ipld::sha256(PTWOP_MUTANT(tie_unbroken) ? "" : encoded));
  else if (rank.is_tombstone)
    rank.hash = RecordHash::from(op.hash);
  else if (op.word != "unblock")
    rank.hash.raw.fill(0xff);
  return rank;
}

std::optional<OwnedRank> OwnedRank::from(BytesView bytes) {
  if (bytes.size() != kOwnedRankBytes) return std::nullopt;
  const auto id = op_id_from(inverted(Bytes(bytes.substr(kRankIdAt))));
  if (!id) return std::nullopt;
  return OwnedRank{read_be64(bytes), RecordHash::from(bytes.substr(8)), !bytes[kRankIdAt - 1], *id};
}

Bytes OwnedRank::bytes() const {
  Bytes out = be64(time_ms);
  out += hash.view();
  out += static_cast<char>(!is_tombstone);
  return out += inverted(op_id_bytes(id));
}

OwnedRow OwnedRow::of(const OpContext& at, const Operation& op, BytesView encoded) {
  OwnedRow row{OwnedRank::of(at.id, op, encoded), false, at.writer, encoded, op};
  if (is_record(op))
    if (const auto owner = owner_of(op.key); owner && *owner) row.writer = **owner;
  return row;
}

Result<OwnedRow> OwnedRow::from(BytesView stored) {
  constexpr size_t kWriterAt = kOwnedRankBytes + 1, kOpAt = kWriterAt + list::PublicKey::kSize;
  if (stored.size() < kOpAt) return corrupt_state("owned");
  const auto rank = OwnedRank::from(stored.substr(0, kOwnedRankBytes));
  const auto op = owned_type().read(stored.substr(kOpAt));
  if (!rank || !op) return corrupt_state("owned");
  return OwnedRow{*rank, stored[kOwnedRankBytes] != 0,
                  list::PublicKey::from(stored.substr(kWriterAt)), stored.substr(kOpAt), *op};
}

Bytes OwnedRow::bytes() const {
  Bytes out = rank.bytes();
  out += static_cast<char>(hidden);
  out += writer.view();
  return out += encoded;
}

Result<void> each_rank(const StateReader& state, BytesView row, const std::optional<Bytes>& after,
                       bool reverse, const std::function<bool(const OwnedRank&)>& visit) {
  const Bytes prefix = escaped(row);
  const KeyRange range =
      page_range(prefix, after ? std::optional(prefix + *after) : std::nullopt, reverse);
  return try_scan(state, Space::index, range, reverse,
                  [&](BytesView key, BytesView) -> Result<bool> {
                    const auto rank = OwnedRank::from(key.substr(prefix.size()));
                    if (!rank) return corrupt_state("owned");
                    return visit(*rank);
                  });
}

Result<Bytes> load_row(const NodeSource& source, const OpId& id, bool hidden) {
  PTWOP_TRY(const SourceNode node, source.node(id));
  PTWOP_TRY(const Bytes encoded, source.operation(id));
  PTWOP_TRY(const Operation op, owned_type().read(encoded));
  OwnedRow row = OwnedRow::of({id, node.writer}, op, encoded);
  row.hidden = hidden;
  return row.bytes();
}

}  // namespace ptwop::types
