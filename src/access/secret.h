// Private keys and passphrases in memory.
#pragma once
#include <cstddef>
#include <vector>

#include "base/bytes.h"
#include "base/clock.h"

namespace ptwop::access {

/// Takes memory from pages that are never swapped out as far as the system allows it
/// (RLIMIT_MEMLOCK), nor part of a core dump, between pages that cannot be touched (libsodium's
/// `sodium_malloc`), and wipes it when it is given back. Small pieces share a page.
template <class T>
struct LockedAllocator;
template <>
struct LockedAllocator<unsigned char> {
  using value_type = unsigned char;
  unsigned char* allocate(size_t size);
  void deallocate(unsigned char* memory, size_t size) noexcept;
  bool operator==(const LockedAllocator&) const = default;
};

/// Bytes that nobody else may know, in such memory.
class Secret {
 public:
  Secret() = default;
  explicit Secret(size_t size) : bytes_(size) {}  ///< Zeros.
  static Secret copy_of(BytesView bytes);
  static Secret drawn(size_t size, Entropy& entropy);
  /// BLAKE2b of `text`, keyed with `key`.
  static Secret derived(size_t size, BytesView text, BytesView key);

  unsigned char* data() { return bytes_.data(); }
  const unsigned char* data() const { return bytes_.data(); }
  size_t size() const { return bytes_.size(); }
  bool empty() const { return bytes_.empty(); }
  void shrink(size_t size);  ///< Wipes what is cut off.
  operator BytesView() const { return {reinterpret_cast<const char*>(data()), size()}; }
  bool operator==(BytesView other) const;
  bool operator==(const Secret& other) const { return *this == BytesView(other); }

  /// Whether the system lets this process lock memory.
  static bool can_be_locked();

 private:
  std::vector<unsigned char, LockedAllocator<unsigned char>> bytes_;
};

}  // namespace ptwop::access
