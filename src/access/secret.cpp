#include "access/secret.h"

#include <sodium.h>

#include <algorithm>
#include <cassert>
#include <memory_resource>
#include <new>

namespace ptwop::access {
namespace {

/// Whole pages, between others that cannot be touched.
class LockedPages final : public std::pmr::memory_resource {
  void* do_allocate(size_t size, size_t alignment) override {
    // Such memory ends where its last page does.
    void* const memory = sodium_malloc((size + alignment - 1) / alignment * alignment);
    if (!memory) throw std::bad_alloc();
    return memory;
  }
  void do_deallocate(void* memory, size_t, size_t) override { sodium_free(memory); }
  bool do_is_equal(const memory_resource& other) const noexcept override { return this == &other; }
};

// For as long as the process lives: some secrets are freed at its very end.
std::pmr::memory_resource& pool() {
  static std::pmr::memory_resource& shared = [&]() -> std::pmr::memory_resource& {
    [[maybe_unused]] const int ready = sodium_init();  // 1: done before
    assert(ready >= 0);
    return *new std::pmr::synchronized_pool_resource(new LockedPages);
  }();
  return shared;
}

}  // namespace

unsigned char* LockedAllocator<unsigned char>::allocate(size_t size) {
  return static_cast<unsigned char*>(pool().allocate(size));
}

void LockedAllocator<unsigned char>::deallocate(unsigned char* memory, size_t size) noexcept {
  sodium_memzero(memory, size);
  pool().deallocate(memory, size);
}

Secret Secret::copy_of(BytesView bytes) {
  Secret out(bytes.size());
  std::copy(bytes.begin(), bytes.end(), out.data());
  return out;
}

Secret Secret::drawn(size_t size, Entropy& entropy) {
  Secret out(size);
  entropy.fill(out.data(), size);
  return out;
}

Secret Secret::derived(size_t size, BytesView text, BytesView key) {
  Secret out(size);
  crypto_generichash(out.data(), size, u8(text), text.size(), u8(key), key.size());
  return out;
}

void Secret::shrink(size_t size) {
  assert(size <= this->size());
  sodium_memzero(data() + size, this->size() - size);
  bytes_.resize(size);
}

bool Secret::operator==(BytesView other) const {
  return size() == other.size() && sodium_memcmp(data(), other.data(), size()) == 0;
}

bool Secret::can_be_locked() {
  void* const page = sodium_malloc(1);
  const bool locked = page && sodium_mlock(page, 1) == 0;
  sodium_free(page);
  return locked;
}

}  // namespace ptwop::access
