#include "types/doc_row.h"

#include "ipld/dag_cbor.h"
#include "list/node.h"

namespace ptwop::types {
namespace {

constexpr std::array<std::string_view, 6> kWords = {"put", "patch", "del",
                                                    // Indexed by DocWord.
                                                    "over", "!hold", "!free"};

// Most ranks in a row equal `last`, so that case is encoded as a single `true`.
void write_rank(ipld::CborWriter& out, const Rank& rank, const Rank& last) {
  if (rank == Rank{})
    out.null();
  else if (rank == last)
    out.boolean(true);
  else
    out.bytes(rank_bytes(rank));
}

Rank read_rank(ipld::CborReader& in, const Rank& last) {
  if (in.try_null()) return {};
  if (in.peek() == ipld::CborKind::boolean) return in.boolean() ? last : Rank{};
  const auto rank = rank_from(in.bytes(kRankBytes));
  if (!rank) in.fail();
  return rank.value_or(Rank{});
}

}  // namespace

DocWord doc_word(const Operation& op) {
  return static_cast<DocWord>(std::ranges::find(kWords, op.word) - kWords.begin());
}

Bytes encode(const DocRow& row) {
  ipld::CborWriter out;
  const bool has_removed = row.places > 0 && row.removed_bytes;
  out.array(14 + row.holds.has_value() + has_removed)
      .bytes(rank_bytes(row.last))
      .unsigned_integer(static_cast<uint8_t>(row.last_word));
  out.bytes(row.last_writer.view());
  for (const Rank* rank : {&row.over, &row.root, &row.del, &row.shown})
    write_rank(out, *rank, row.last);
  if (row.shown == Rank{} || row.shown == row.last)
    out.null();
  else
    out.bytes(row.shown_writer.view());
  out.unsigned_integer(row.expires_ms).unsigned_integer(row.places);
  out.unsigned_integer(row.base_bytes).unsigned_integer(row.places_bytes);
  out.unsigned_integer(row.marks).bytes(row.value);
  if (row.holds) {
    out.array(1 + row.holds->holders.size());
    write_rank(out, row.holds->last, row.last);
    for (const list::PublicKey& holder : row.holds->holders) out.bytes(holder.view());
  }
  if (has_removed) out.unsigned_integer(*row.removed_bytes);
  return out.take();
}

Result<DocRow> doc_row_from(BytesView stored) {
  ipld::CborReader in(stored);
  DocRow row;
  const size_t parts = in.array();  // 14, and the optional `holds` and `removed_bytes`
  const auto last = rank_from(in.bytes(kRankBytes));
  const uint64_t word = in.unsigned_integer();
  if (!last || word > static_cast<uint8_t>(DocWord::free)) return corrupt_state("doc");
  row.last = *last;
  row.last_word = static_cast<DocWord>(word);
  row.last_writer = list::read_octets<list::PublicKey>(in);
  for (Rank* rank : {&row.over, &row.root, &row.del, &row.shown}) *rank = read_rank(in, row.last);
  row.shown_writer = in.try_null() ? row.last_writer : list::read_octets<list::PublicKey>(in);
  row.expires_ms = in.unsigned_integer();
  row.places = in.unsigned_integer();
  row.base_bytes = in.unsigned_integer();
  row.places_bytes = in.unsigned_integer();
  row.marks = in.unsigned_integer();
  row.value = in.bytes();
  if (parts > 14 && in.peek() == ipld::CborKind::array) {
    size_t left = in.array();
    row.holds = DocRow::Holds{read_rank(in, row.last), {}};
    while (in.ok() && --left > 0)
      row.holds->holders.push_back(list::read_octets<list::PublicKey>(in));
  }
  if (parts > 14U + row.holds.has_value())
    row.removed_bytes = in.unsigned_integer();
  else if (row.places > 0)
    row.removed_bytes.reset();
  if (parts < 14 || !in.finish("document")) return corrupt_state("doc");
  return row;
}

uint64_t doc_row_gone_ms(BytesView stored) {
  ipld::CborReader in(stored);
  in.array();
  const auto skip_null = [&] {
    const bool null = in.peek() == ipld::CborKind::null;
    in.item();
    return null;
  };
  for (int field = 0; field < 5; ++field) in.item();  // up to `root`
  const bool deleted = !skip_null();
  const bool shown = !skip_null();
  in.item();
  const uint64_t expires_ms = in.unsigned_integer();
  if (!in.ok()) return UINT64_MAX;
  if (deleted || !shown) return 0;
  return expires_ms ? expires_ms : UINT64_MAX;
}

}  // namespace ptwop::types
