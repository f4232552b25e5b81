#include "ipld/multibase.h"

#include <algorithm>
#include <cstdint>
#include <vector>

namespace ptwop::ipld {
namespace {

constexpr std::string_view kBase32 = "abcdefghijklmnopqrstuvwxyz234567";
constexpr std::string_view kBase36 = "0123456789abcdefghijklmnopqrstuvwxyz";
constexpr std::string_view kBase58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

// Bases that are no power of two cost the square of the length; no CID in use comes near this.
constexpr size_t kRadixCharsMax = 256;

/// Digits of any base; each leading zero digit is a zero byte.
std::optional<Bytes> from_radix(std::string_view text, std::string_view alphabet, bool fold) {
  if (text.size() > kRadixCharsMax) return std::nullopt;
  std::vector<uint32_t> number;  // little-endian
  size_t zeros = 0;
  while (zeros < text.size() && text[zeros] == alphabet[0]) ++zeros;
  for (const char c : text.substr(zeros)) {
    const size_t digit = alphabet.find(fold ? lower(c) : c);
    if (digit == alphabet.npos) return std::nullopt;
    uint64_t carry = digit;
    for (uint32_t& word : number) {
      carry += uint64_t{word} * alphabet.size();
      word = static_cast<uint32_t>(carry);
      carry >>= 32;
    }
    if (carry > 0) number.push_back(static_cast<uint32_t>(carry));
  }
  Bytes out;
  for (auto word = number.rbegin(); word != number.rend(); ++word) append_be32(out, *word);
  return out.replace(0, out.find_first_not_of('\0'), zeros, '\0');
}

}  // namespace

std::string to_base32(BytesView bytes) {
  std::string out;
  out.reserve((bytes.size() * 8 + 4) / 5);
  uint32_t window = 0;
  int bits = 0;
  for (const char c : bytes) {
    window = window << 8 | static_cast<uint8_t>(c);
    for (bits += 8; bits >= 5; bits -= 5) out += kBase32[window >> (bits - 5) & 31];
  }
  if (bits > 0) out += kBase32[window << (5 - bits) & 31];
  return out;
}

std::optional<Bytes> from_base32(std::string_view text) {
  Bytes out;
  out.reserve(text.size() * 5 / 8);
  uint32_t window = 0;
  int bits = 0;
  for (const char c : text) {
    const size_t digit = kBase32.find(lower(c));
    if (digit == kBase32.npos) return std::nullopt;
    window = window << 5 | static_cast<uint32_t>(digit);
    bits += 5;
    if (bits < 8) continue;
    bits -= 8;
    out += static_cast<char>(window >> bits);
  }
  if (bits >= 5 || (window & ((1u << bits) - 1)) != 0) return std::nullopt;
  return out;
}

// Each step takes four bytes, and each limb holds five digits. A query converts a key for each row.
std::string to_base58(BytesView bytes) {
  constexpr size_t kStepBytes = 4, kLimbDigits = 5;
  constexpr uint64_t kLimbBase = uint64_t{58} * 58 * 58 * 58 * 58;
  const size_t zeros = std::min(bytes.find_first_not_of('\0'), bytes.size());
  std::vector<uint32_t> limbs;  // little-endian
  limbs.reserve(bytes.size() / 3 + 1);
  for (size_t at = zeros; at < bytes.size(); at += kStepBytes) {
    const BytesView step = bytes.substr(at, kStepBytes);
    uint64_t carry = 0;
    for (const char c : step) carry = carry << 8 | static_cast<uint8_t>(c);
    for (uint32_t& limb : limbs) {
      carry += uint64_t{limb} << (8 * step.size());
      limb = static_cast<uint32_t>(carry % kLimbBase);
      carry /= kLimbBase;
    }
    for (; carry > 0; carry /= kLimbBase) limbs.push_back(static_cast<uint32_t>(carry % kLimbBase));
  }
  std::string out(zeros + limbs.size() * kLimbDigits, kBase58[0]);
  auto digit = out.rbegin();
  for (uint32_t limb : limbs)
    for (size_t i = 0; i < kLimbDigits; ++i, limb /= 58) *digit++ = kBase58[limb % 58];
  if (!limbs.empty()) out.erase(zeros, out.find_first_not_of(kBase58[0]) - zeros);
  return out;
}

std::optional<Bytes> from_base58(std::string_view text) { return from_radix(text, kBase58, false); }

std::optional<Bytes> from_multibase(std::string_view text) {
  if (text.empty()) return std::nullopt;
  const std::string_view digits = text.substr(1);
  switch (text.front()) {
    case 'b':
    case 'B':
      return from_base32(digits);
    case 'k':
    case 'K':
      return from_radix(digits, kBase36, true);
    case 'z':
      return from_base58(digits);
    default:
      return std::nullopt;
  }
}

}  // namespace ptwop::ipld
