#include "ipld/car.h"

#include <fmt/format.h>

#include <algorithm>

#include "ipld/dag_cbor.h"

namespace ptwop::ipld {
namespace {

constexpr size_t kPieceBytes = 64 << 10;
constexpr size_t kVarintBytesMax = 9;

}  // namespace

Bytes car_header(const std::vector<Cid>& roots) {
  CborWriter w;
  w.map(2).key("roots").array(roots.size());
  for (const Cid& root : roots) w.link(root);
  w.key("version").unsigned_integer(1);
  Bytes out;
  append_varint(out, w.out().size());
  return out + w.out();
}

void append_car_block(Bytes& out, const Cid& cid, BytesView block) {
  append_varint(out, cid.bytes().size() + block.size());
  out += cid.bytes();
  out += block;
}

Error CarReader::damaged(std::string_view what) const {
  return fail(Code::corrupt, "Invalid or damaged CAR file: {} at byte {}.", what, position_);
}

/// False where the input ends before.
Result<bool> CarReader::fill(size_t bytes) {
  while (buffer_.size() - taken_ < bytes && !ended_) {
    buffer_.erase(0, std::exchange(taken_, 0));
    const size_t had = buffer_.size();
    const size_t piece = std::max(kPieceBytes, bytes - had);
    buffer_.resize(had + piece);
    const auto got = read_(buffer_.data() + had, piece);
    buffer_.resize(had + (got ? std::min(*got, piece) : 0));
    if (!got) return got.error();
    ended_ = *got < piece;
  }
  return buffer_.size() - taken_ >= bytes;
}

/// What follows one length; nothing at the end of the input.
Result<std::optional<BytesView>> CarReader::section(size_t bytes_max) {
  PTWOP_TRY(const bool more, fill(kVarintBytesMax));
  BytesView rest = BytesView(buffer_).substr(taken_);
  if (!more && rest.empty()) return std::optional<BytesView>();
  const size_t before = rest.size();
  const auto bytes = read_varint(rest);
  if (!bytes) return damaged("invalid section length");
  if (*bytes == 0) return damaged("empty section");
  if (*bytes > bytes_max) return damaged(fmt::format("oversized section of {} bytes", *bytes));
  const size_t head = before - rest.size(), size = static_cast<size_t>(*bytes);
  PTWOP_TRY(const bool whole, fill(head + size));
  if (!whole) return damaged("truncated section");
  const BytesView part = BytesView(buffer_).substr(taken_ + head, size);
  taken_ += head + size;
  position_ += head + size;
  return std::optional(part);
}

Result<std::vector<Bytes>> CarReader::roots() {
  PTWOP_TRY(const auto header, section(kCarHeaderBytesMax));
  if (!header) return damaged("missing header");
  CborReader r(*header);
  r.map(2);
  std::vector<Bytes> roots =
      r.expect_key("roots").array_of(SIZE_MAX, [](CborReader& in) { return Bytes(in.link()); });
  if (r.expect_key("version").unsigned_integer() != 1) r.fail();
  if (!r.finish("CAR header").ok()) return damaged("no valid version 1 header");
  return roots;
}

Result<std::optional<CarBlock>> CarReader::next() {
  PTWOP_TRY(const auto part, section(kCarSectionBytesMax));
  if (!part) return std::optional<CarBlock>();
  const auto size = cid_size(*part);
  if (!size) return damaged("a block without a CID");
  return std::optional(CarBlock{part->substr(0, *size), part->substr(*size)});
}

}  // namespace ptwop::ipld
