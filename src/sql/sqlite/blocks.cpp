#include "sql/sqlite/blocks.h"

#include <fcntl.h>
#include <sodium.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <ranges>

namespace ptwop::sql {
namespace {

/// This many blocks always stay in memory, so that a run of small writes needs no disk access.
constexpr size_t kBlocksInMemoryMin = 16;
constexpr const char* kOverflowFile = "the transaction's temporary file";

off_t offset_of_slot(uint32_t slot) { return static_cast<off_t>(uint64_t{slot} * kPageBytes); }

}  // namespace

void Blocks::crypt(Bytes& data, uint64_t nonce) const {
  const Bytes its_nonce = be64(nonce);
  crypto_stream_chacha20_xor(u8(data), u8(data), data.size(), u8(its_nonce), u8(key_));
}

std::vector<uint32_t> Blocks::numbers() const {
  const auto all = std::views::keys(blocks_);
  return {all.begin(), all.end()};
}

Result<Bytes> Blocks::read(uint32_t number) const {
  const auto found = blocks_.find(number);
  if (found != blocks_.end() && !found->second.data.empty()) return found->second.data;
  Bytes data(kPageBytes, '\0');
  if (found == blocks_.end()) return data;
  errno = EIO;  // for a short read
  if (::pread(file_.get(), data.data(), kPageBytes, offset_of_slot(found->second.slot)) !=
      static_cast<ssize_t>(kPageBytes))
    return files::system_error("read", kOverflowFile);
  crypt(data, found->second.nonce);
  return data;
}

Result<void> Blocks::write(uint32_t number, size_t offset, BytesView bytes,
                           const std::string& overflow) {
  auto found = blocks_.find(number);
  if (found == blocks_.end() || found->second.data.empty()) {
    if (!overflow.empty() && in_memory_.size() >= kBlocksInMemoryMin) PTWOP_CHECK(evict(overflow));
    PTWOP_TRY(Bytes data, read(number));
    if (found != blocks_.end()) free_slots_.push_back(found->second.slot);
    found = blocks_.insert_or_assign(number, Block{std::move(data)}).first;
    in_memory_.push_back(number);
  }
  found->second.data.replace(offset, bytes.size(), bytes);
  return {};
}

Result<void> Blocks::evict(const std::string& folder) {
  if (!file_) {
    std::string path = folder + "/sql-XXXXXX";
    file_ = files::Fd(::mkostemp(path.data(), O_CLOEXEC));
    if (!file_) return files::system_error("create a temporary file in", folder);
    ::unlink(path.c_str());
    key_.resize(crypto_stream_chacha20_KEYBYTES);
    randombytes_buf(key_.data(), key_.size());
  }
  const auto oldest = blocks_.find(in_memory_.front());
  Bytes data = oldest->second.data;
  crypt(data, ++last_nonce_);
  if (free_slots_.empty()) free_slots_.push_back(slots_++);
  errno = ENOSPC;  // for a short write
  if (::pwrite(file_.get(), data.data(), kPageBytes, offset_of_slot(free_slots_.back())) !=
      static_cast<ssize_t>(kPageBytes))
    return files::system_error("write", kOverflowFile);
  Bytes().swap(oldest->second.data);
  oldest->second.slot = free_slots_.back();
  oldest->second.nonce = last_nonce_;
  free_slots_.pop_back();
  in_memory_.pop_front();
  return {};
}

Result<std::pair<uint32_t, Bytes>> Blocks::take_first() {
  const uint32_t number = blocks_.begin()->first;
  PTWOP_TRY(Bytes data, read(number));
  blocks_.erase(blocks_.begin());
  if (blocks_.empty()) truncate(0);
  return std::pair(number, std::move(data));
}

void Blocks::truncate(uint64_t from) {
  const size_t before = blocks_.size();
  while (!blocks_.empty() && blocks_.rbegin()->first >= from) {
    const auto last = std::prev(blocks_.end());
    if (last->second.data.empty()) free_slots_.push_back(last->second.slot);
    blocks_.erase(last);
  }
  if (blocks_.empty()) {
    in_memory_.clear();
    free_slots_.clear();
    slots_ = 0;
    file_.close();
  } else if (blocks_.size() < before) {
    std::erase_if(in_memory_, [from](uint32_t number) { return number >= from; });
  }
}

}  // namespace ptwop::sql
