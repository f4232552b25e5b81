#include "store/log_reader.h"

#include <bit>
#include <boost/crc.hpp>
#include <boost/endian/conversion.hpp>

namespace ptwop::store {
namespace {

constexpr size_t kLogBlockBytes = 32 << 10;
/// A fragment starts with a checksum (4 bytes), its length (2) and its type (1).
constexpr size_t kLengthAt = 4, kTypeAt = 6, kFragmentHeadBytes = 7;
enum FragmentType : char { kWhole = 1, kFirst, kMiddle, kLast };

uint32_t masked_crc32c(BytesView bytes) {
  boost::crc_optimal<32, 0x1edc6f41, 0xffffffff, 0xffffffff, true, true> crc;
  crc.process_bytes(bytes.data(), bytes.size());
  return std::rotr(static_cast<uint32_t>(crc.checksum()), 15) + 0xa282ead8;
}

/// Returns the payload of the fragment with which `block` starts, if that is intact.
std::optional<BytesView> payload_in(BytesView block) {
  const size_t size = boost::endian::load_little_u16(u8(block) + kLengthAt);
  if (block[kTypeAt] < kWhole || block[kTypeAt] > kLast ||
      kFragmentHeadBytes + size > block.size() ||
      masked_crc32c(block.substr(kTypeAt, 1 + size)) != boost::endian::load_little_u32(u8(block)))
    return std::nullopt;
  return block.substr(kFragmentHeadBytes, size);
}

}  // namespace

std::optional<Bytes> LogReader::next() {
  std::optional<Bytes> record;
  while (offset_ < log_.size()) {
    const BytesView block = log_.substr(offset_, kLogBlockBytes - offset_ % kLogBlockBytes);
    if (block.size() < kFragmentHeadBytes) {  // Padding.
      offset_ += block.size();
      continue;
    }
    const auto payload = payload_in(block);
    if (!payload) {
      skipped_ = true;
      record.reset();
      ++offset_;
      continue;
    }
    offset_ += kFragmentHeadBytes + payload->size();
    const char type = block[kTypeAt];
    if (type == kWhole || type == kFirst) record.emplace();
    if (!record) continue;
    *record += *payload;
    if (type == kWhole || type == kLast) return record;
  }
  return std::nullopt;
}

}  // namespace ptwop::store
